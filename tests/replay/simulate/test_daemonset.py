"""The DaemonSet controller: which pods a node keeps, and who waits for whom."""

from typing import Any

import pytest

from kschedx.base.record import replace
from kschedx.model.api.workloads.daemonset import DaemonSet
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.replay.simulate import simulation
from kschedx.replay.simulate.controllers import daemonset
from kschedx.replay.simulate.rollout import SimulatedRollout
from tests.replay.simulate.clusters import Raw, cluster, daemon_set, node, places, rolled, workload

SURGE = {
    "updateStrategy": {
        "type": "RollingUpdate",
        "rollingUpdate": {"maxSurge": 1, "maxUnavailable": 0},
    }
}


def _step(snapshot: Snapshot, label: str, **spec: Any) -> DaemonSet:
    """The set web with another label in its template, and other fields of the pods' spec."""
    item = workload(snapshot, "web")
    assert isinstance(item, DaemonSet)
    template = item.spec.template
    labels = {**template.metadata.labels, "step": label}
    metadata = replace(template.metadata, labels=labels)
    changed = replace(template, metadata=metadata, spec=replace(template.spec, **spec))
    result = item.with_template(changed)
    assert isinstance(result, DaemonSet)
    return result


def _deleted(rollout: SimulatedRollout) -> list[tuple[str, Any]]:
    return [(m.pod.key, m.facts["why"]) for m in rollout.events if m.code == "deleted"]


def _quota(pods: int) -> Raw:
    return {
        "apiVersion": "v1",
        "kind": "ResourceQuota",
        "metadata": {"name": "few", "namespace": "default"},
        "spec": {"hard": {"pods": str(pods)}},
    }


def test_surge_pod_of_an_intermediate_revision_is_deleted() -> None:
    snapshot = cluster(node("n1"), daemon_set("web", "3", "n1", workload_spec=SURGE))

    rollout = rolled(snapshot, _step(snapshot, "second"), _step(snapshot, "third"))

    assert list(places(rollout).values()) == ["", "n1"]
    assert [why for _, why in _deleted(rollout)] == ["one too many on its node"]


def test_old_pod_stays_beside_its_unready_replacement_only_while_it_is_ready() -> None:
    snapshot = cluster(node("n1"), daemon_set("web", "1", "n1", workload_spec=SURGE))

    rollout = rolled(
        snapshot, _step(snapshot, "second"), _step(snapshot, "third"), never_ready=True
    )

    assert _deleted(rollout)[0][1] == "one too many on its node"
    assert rollout.complete


def test_a_node_that_is_no_longer_selected_loses_its_pod() -> None:
    zones = [node("n1", labels={"zone": "a"}), node("n2", labels={"zone": "b"})]
    snapshot = cluster(*zones, daemon_set("web", "3", "n1", "n2"))

    rollout = rolled(snapshot, _step(snapshot, "second", node_selector={"zone": "a"}))

    assert _deleted(rollout)[0] == ("default/web-n2", "its node should not run it")
    assert (rollout.complete, list(places(rollout).values())) == (True, ["n1"])


def test_the_rolling_step_waits_while_a_quota_refuses_a_pod_elsewhere() -> None:
    workload_spec = {
        "updateStrategy": {
            "type": "RollingUpdate",
            "rollingUpdate": {"maxSurge": 0, "maxUnavailable": 2},
        }
    }
    nodes = [node("n1"), node("n2")]
    snapshot = cluster(*nodes, _quota(1), daemon_set("web", "3", "n2", workload_spec=workload_spec))

    rollout = rolled(snapshot)

    assert _deleted(rollout) == []


def _on_nodes(count: int, workload_spec: Raw | None = None) -> Snapshot:
    names = [f"n{number}" for number in range(count)]
    return cluster(*map(node, names), daemon_set("web", "1", *names, workload_spec=workload_spec))


@pytest.mark.parametrize("min_ready_seconds", [0, 7])
@pytest.mark.parametrize(("surge", "unavailable"), [(0, 1), (0, "20%"), (1, 0), ("20%", 0)])
def test_syncing_changed_nodes_equals_syncing_all_nodes(
    surge: int | str,
    unavailable: int | str,
    min_ready_seconds: int,
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    rolling = {"maxSurge": surge, "maxUnavailable": unavailable}
    strategy = {"type": "RollingUpdate", "rollingUpdate": rolling}
    snapshot = _on_nodes(45, {"updateStrategy": strategy, "minReadySeconds": min_ready_seconds})

    def events() -> list[object]:
        steps = _step(snapshot, "second"), _step(snapshot, "third")
        rollout = rolled(snapshot, *steps, never_ready=True)
        assert rollout.complete
        return [
            (event.at_seconds, event.code, event.pod.key, event.node) for event in rollout.events
        ]

    remembering = events()
    monkeypatch.setattr(daemonset._IncrementalSync, "is_current", lambda *_: False)

    assert remembering == events()


def test_a_long_rollout_does_not_count_as_endless(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(simulation, "MAX_EVENTS", 20)

    rollout = rolled(_on_nodes(10, {"minReadySeconds": 5}))

    assert (rollout.world.settled, rollout.complete) == (True, True)
