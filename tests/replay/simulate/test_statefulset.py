"""The StatefulSet controller: what it deletes and creates, and when, by version and strategy."""

from typing import Any

import pytest

from kschedx.base.record import replace
from kschedx.changes.scenarios.rollout.change import with_replicas
from kschedx.model.api.workloads.statefulset import StatefulSet, StatefulSetOrdinals
from kschedx.model.cluster.workloads.revisions import with_restart
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.replay.simulate.rollout import SimulatedRollout
from tests.replay.simulate.clusters import (
    Raw,
    cluster,
    node,
    places,
    pod,
    rolled,
    stateful_set,
    workload,
)

GATE = {"MaxUnavailableStatefulSet": True}
PARALLEL: Raw = {"podManagementPolicy": "Parallel"}
RECREATE: Raw = {"updateStrategy": {"type": "Recreate"}}


def _rolling(**fields: Any) -> Raw:
    return {"updateStrategy": {"type": "RollingUpdate", "rollingUpdate": fields}}


def _snapshot(size: int, workload_spec: Raw | None = None, *more: Raw) -> Snapshot:
    names = [f"n{i}" for i in range(size)]
    return cluster(
        *(node(n) for n in names),
        stateful_set("web", "3", *names, workload_spec=workload_spec),
        *more,
    )


def _told(rollout: SimulatedRollout, *codes: str) -> list[str]:
    """Codes and ordinals in order, such as "deleted 1"."""
    return [
        f"{m.code} {m.pod.key.rpartition('-')[2]}"
        for m in rollout.events
        if m.code in codes and m.pod.key.startswith("default/web-")
    ]


def test_pods_are_replaced_one_by_one_from_the_highest_ordinal_down() -> None:
    rollout = rolled(_snapshot(3))

    assert _told(rollout, "deleted", "created", "ready") == [
        "deleted 2",
        "created 2",
        "ready 2",
        "deleted 1",
        "created 1",
        "ready 1",
        "deleted 0",
        "created 0",
        "ready 0",
    ]


def test_parallel_set_updates_one_pod_at_a_time_if_the_gate_is_off() -> None:
    assert _told(rolled(_snapshot(2, PARALLEL)), "deleted", "ready") == [
        "deleted 1",
        "ready 1",
        "deleted 0",
        "ready 0",
    ]


def test_min_ready_seconds_are_waited_for() -> None:
    rollout = rolled(_snapshot(2, {"minReadySeconds": 100}))
    ready = next(m.at_seconds for m in rollout.events if m.code == "ready")
    second = [m.at_seconds for m in rollout.events if m.code == "deleted"][1]

    assert second - ready == 100


def test_on_delete_replaces_nothing() -> None:
    rollout = rolled(_snapshot(2, {"updateStrategy": {"type": "OnDelete"}}))

    assert _told(rollout, "deleted") == []
    assert rollout.hold_reason == "its update strategy is OnDelete"


def test_a_partition_counts_from_the_first_ordinal() -> None:
    workload_spec = {**_rolling(partition=1), "ordinals": {"start": 5}}
    item, first, second = stateful_set("web", "3", "n0", "n1", workload_spec=workload_spec)
    for raw, name in ((first, "web-5"), (second, "web-6")):
        raw["metadata"]["name"] = raw["metadata"]["uid"] = name

    rollout = rolled(cluster(node("n0"), node("n1"), item, first, second))

    assert _told(rollout, "deleted") == ["deleted 6"]
    assert "partition 1, which keeps ordinals below 6" in rollout.hold_reason


def test_scale_down_precedes_the_update_and_starts_at_the_highest_ordinal() -> None:
    snapshot = _snapshot(3)
    item = with_replicas(with_restart(workload(snapshot, "web")), 1)

    assert _told(rolled(snapshot, item), "deleted") == ["deleted 2", "deleted 1", "deleted 0"]


def test_moving_the_ordinals_creates_the_high_ones_first() -> None:
    snapshot = cluster(node("n0", "8"), node("n1", "8"), stateful_set("web", "3", "n0", "n1"))
    old = workload(snapshot, "web")
    assert isinstance(old, StatefulSet)
    moved = replace(old, spec=replace(old.spec, ordinals=StatefulSetOrdinals(start=1)))

    assert _told(rolled(snapshot, moved), "created", "deleted") == ["created 2", "deleted 0"]


def test_unready_pod_blocks_the_update_of_an_ordered_set() -> None:
    rollout = rolled(
        cluster(node("n0"), node("n1"), stateful_set("web", "3", "", "n1"), pod("f", "4", on="n0"))
    )

    assert _told(rollout, "deleted") == []
    assert not rollout.complete


def test_a_failed_pod_is_replaced_from_the_right_revision() -> None:
    item, failed = stateful_set("web", "3", "n0")
    failed["status"] = {"phase": "Failed"}

    assert rolled(cluster(node("n0"), item, failed)).complete


def test_without_a_rolling_update_a_low_ordinal_comes_back_at_the_old_revision() -> None:
    # The trap of the defaulting: type without rollingUpdate leaves it nil.
    for workload_spec, revision in (
        ({"updateStrategy": {"type": "RollingUpdate"}}, "web-old"),
        (_rolling(partition=0), "new"),
    ):
        item, _, *others = stateful_set("web", "3", "n0", "n1", "n2", workload_spec=workload_spec)
        nodes = [node(f"n{i}") for i in range(3)]
        rollout = rolled(cluster(*nodes, item, *others))
        first = next(m for m in rollout.events if m.code == "created")

        assert first.pod.key == "default/web-0"
        assert (first.pod.revision == "web-old") is (revision == "web-old")


TWO_AT_ONCE = {
    "the gate off: one by one": ({}, PARALLEL, "1.35", ["deleted 2"]),
    "the gate on, Parallel": (GATE, PARALLEL, "1.35", ["deleted 2", "deleted 1"]),
    "the gate on, OrderedReady": (GATE, {}, "1.35", ["deleted 2", "deleted 1"]),
    "on by default in 1.35.3": ({}, PARALLEL, "1.35.3", ["deleted 2", "deleted 1"]),
    "1.37, Parallel": ({}, PARALLEL, "1.37", ["deleted 2", "deleted 1"]),
    "1.37 with the gate off": (
        {"MaxUnavailableStatefulSet": False},
        PARALLEL,
        "1.37",
        ["deleted 2"],
    ),
}


@pytest.mark.parametrize("case", TWO_AT_ONCE)
def test_max_unavailable_depends_on_version_and_gate(case: str) -> None:
    gates, workload_spec, version, deleted = TWO_AT_ONCE[case]
    snapshot = _snapshot(3, {**workload_spec, **_rolling(maxUnavailable=2)})

    rollout = rolled(snapshot, version=version, gates=gates)

    at_once = [m for m in rollout.events if m.code == "deleted" and m.at_seconds == 0]
    assert [f"deleted {m.pod.key[-1]}" for m in at_once] == deleted


def test_ordered_set_with_max_unavailable_deletes_two_pods_and_recreates_them_ascending() -> None:
    rollout = rolled(_snapshot(3, _rolling(maxUnavailable=2)), gates=GATE)

    assert _told(rollout, "deleted", "created", "ready")[:6] == [
        "deleted 2",
        "deleted 1",
        "created 1",
        "ready 1",
        "created 2",
        "ready 2",
    ]


@pytest.mark.parametrize(
    ("gates", "version", "done"),
    [
        ({}, "1.35", True),
        (GATE, "1.35", False),
        (GATE, "1.36", False),
        ({}, "1.37", True),
    ],
)
def test_broken_old_pod_blocks_a_parallel_set_with_the_gate_before_1_37(
    gates: dict[str, bool], version: str, done: bool
) -> None:
    item, broken = stateful_set("web", "3", "n0", workload_spec=PARALLEL)
    broken["status"]["conditions"] = [{"type": "Ready", "status": "False"}]

    rollout = rolled(cluster(node("n0"), item, broken), gates=gates, version=version)

    assert rollout.complete is done


def test_broken_old_pods_are_deleted_first_and_count_towards_max_unavailable() -> None:
    workload_spec = {**PARALLEL, **_rolling(maxUnavailable=3)}
    names = [f"n{i}" for i in range(4)]
    item, *pods = stateful_set("web", "3", *names, workload_spec=workload_spec)
    for broken in pods[:2]:
        broken["status"]["conditions"] = [{"type": "Ready", "status": "False"}]

    rollout = rolled(cluster(*(node(n) for n in names), item, *pods), version="1.37")

    at_once = [m.pod.key[-1] for m in rollout.events if m.code == "deleted" and m.at_seconds == 0]
    assert at_once == ["1", "0", "3"]
    assert rollout.complete


def test_replacement_reuses_the_claims_of_its_ordinal() -> None:
    workload_spec: Raw = {
        "volumeClaimTemplates": [
            {"metadata": {"name": "data"}, "spec": {"storageClassName": "local"}}
        ]
    }
    rollout = rolled(
        cluster(
            node("n0"),
            node("n1"),
            stateful_set("web", "3", "n0", workload_spec=workload_spec),
            {
                "apiVersion": "storage.k8s.io/v1",
                "kind": "StorageClass",
                "metadata": {"name": "local", "uid": "local"},
                "provisioner": "example.com/disk",
                "volumeBindingMode": "WaitForFirstConsumer",
            },
        )
    )
    made = rollout.world.store.pods["default/web-0"].pod

    assert rollout.complete
    assert [
        v.persistent_volume_claim.claim_name for v in made.spec.volumes if v.persistent_volume_claim
    ] == ["data-web-0"]
    assert places(rollout)["web-0"] in ("n0", "n1")


def test_unmodelled_update_strategy_is_not_checked() -> None:
    rollout = rolled(_snapshot(1, {"updateStrategy": {"type": "Later"}}))

    assert rollout.world.not_checked == {
        "StatefulSet default/web": "update strategy Later is not modelled"
    }


def test_recreate_without_its_gate_is_not_checked() -> None:
    rollout = rolled(_snapshot(1, RECREATE), version="1.37")

    why = "update strategy Recreate needs the feature gate StatefulSetRecreateStrategy"
    assert rollout.world.not_checked == {"StatefulSet default/web": why}


@pytest.mark.parametrize(
    ("workload_spec", "starts"),
    [
        ({}, ["created 0", "ready 0", "created 1", "ready 1"]),
        (PARALLEL, ["created 0", "created 1", "ready 0", "ready 1"]),
    ],
)
def test_recreate_creates_no_pod_until_all_old_ones_are_gone(
    workload_spec: Raw, starts: list[str]
) -> None:
    rollout = rolled(_snapshot(2, RECREATE | workload_spec), version="1.38")

    stops = ["deleted 0", "deleted 1", "gone 0", "gone 1"]
    assert _told(rollout, "deleted", "gone", "created", "ready") == [*stops, *starts]
    assert rollout.world.not_checked == {}
