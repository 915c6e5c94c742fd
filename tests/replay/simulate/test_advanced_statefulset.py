"""OpenKruise's StatefulSet: its order, its limit, its partition and updates in place."""

import pytest

from kschedx.changes.scenarios.rollout.change import with_requests
from kschedx.model.cluster.workloads.ownership import Owner
from tests.replay.simulate.clusters import (
    cluster,
    drained,
    node,
    places,
    pod,
    rolled,
    stateful_set,
    workload,
)
from tests.replay.simulate.custom_workloads import advanced_set, steps_of, with_claims

NODES = [node("n1", "8"), node("n2", "8")]


# The figures of TestStatefulSetControlRollingUpdateBlockByMaxUnavailable: 6 pods, partition 3,
# maxUnavailable 2, and pods that are terminating.
@pytest.mark.parametrize(
    ("terminating", "deleted"),
    [((), ["web-5", "web-4"]), ((0,), ["web-5"]), ((0, 2), [])],
)
def test_terminating_pods_use_up_max_unavailable(terminating, deleted):
    item, *pods = advanced_set("1", *["n1"] * 6, parallel=True, partition=3, maxUnavailable=2)
    for number in terminating:
        pods[number]["metadata"].update(
            deletionTimestamp="2026-03-01T09:00:00Z", finalizers=["a/b"]
        )
    rollout = rolled(cluster(NODES, item, pods))

    at_once = [e.pod.pod.name for e in rollout.events if e.code == "deleted" and e.at_seconds == 0]
    assert at_once == deleted


def test_pods_are_replaced_from_the_highest_down_to_the_partition():
    rollout = rolled(cluster(NODES, advanced_set("1", "n1", "n1", "n2", partition=1)))

    assert steps_of(rollout, "deleted", "ready") == [
        *("deleted web-2", "ready web-2", "deleted web-1", "ready web-1")
    ]
    assert rollout.hold_reason == (
        "its update strategy has partition 1, which keeps ordinals below 1 at the old revision"
    )


def test_paused_set_replaces_no_pod():
    rollout = rolled(cluster(NODES, advanced_set("1", "n1", paused=True)))

    assert (steps_of(rollout), rollout.hold_reason) == ([], "the StatefulSet is paused")


@pytest.mark.parametrize(
    ("parallel", "nodes", "completes"),
    [
        (False, ("n1", "n2", ""), False),
        (True, ("n1", "n2", ""), True),
        (True, ("", "n1", "n2"), False),
    ],
)
def test_fix_reaches_a_pending_pod_only_if_parallel_and_no_ready_pod_is_before_it(
    parallel, nodes, completes
):
    held = cluster(NODES, advanced_set("5", *nodes, parallel=parallel))
    rollout = rolled(held, with_requests(workload(held, "web"), "", {"cpu": "1"}))

    assert (rollout.complete, bool(steps_of(rollout))) == (completes, completes)


def test_update_in_place_needs_no_room():
    in_place = advanced_set("5", "n1", "n2", podUpdatePolicy="InPlaceOnly")
    rollout = rolled(cluster(NODES, in_place, pod("report", "5")))

    assert steps_of(rollout) == [
        *("updated-in-place web-1", "ready web-1", "updated-in-place web-0", "ready web-0")
    ]
    assert places(rollout) == {"report": "", "web-0": "n1", "web-1": "n2"}


def test_evicted_pod_returns_with_its_name_and_claim():
    world = drained(cluster(NODES, with_claims(advanced_set("1", "n1"))), "n1").world

    live = world.store.pods["default/web-0"]
    claim = live.pod.spec.volumes[0].persistent_volume_claim.claim_name
    assert (live.node, live.ready, claim) == ("n2", True, "data-web-0")


def test_built_in_set_of_the_same_name_does_not_get_its_pods():
    held = cluster(NODES, advanced_set("1", "n1"), stateful_set("web", "1"))
    rollout = rolled(held, name="asts/web")

    assert rollout.complete
    assert rollout.world.store.pods_of(Owner("StatefulSet", "default", "web")) == []


def test_reserved_ordinals_are_not_checked():
    item, *pods = advanced_set("1", "n1")
    item["spec"]["reserveOrdinals"] = [1, "3-4"]

    assert list(rolled(cluster(NODES, item, pods)).world.not_checked.values()) == [
        "reserveOrdinals is not modelled"
    ]
