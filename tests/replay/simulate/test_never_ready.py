"""A revision that never becomes Ready, and the pods of other workloads."""

from kschedx.base.record import replace
from kschedx.changes.scenarios.rollout.change import with_image
from kschedx.model.api.workloads.rollable import Rollable
from kschedx.model.api.workloads.statefulset import StatefulSet
from kschedx.model.snapshot.snapshot import Snapshot
from tests.replay.simulate.clusters import (
    cluster,
    daemon_set,
    node,
    pod,
    rolled,
    stateful_set,
    workload,
)


def _step(snapshot: Snapshot, image: str) -> Rollable:
    return with_image(workload(snapshot, "web"), "c", image)


def test_pods_that_a_later_step_adds_are_not_ready_either() -> None:
    web = stateful_set("web", "3", "n1", workload_spec={"podManagementPolicy": "Parallel"})
    snapshot = cluster(node("n1"), node("n2"), web)
    broken = _step(snapshot, "app:bad")
    assert isinstance(broken, StatefulSet)
    larger = replace(broken, spec=replace(broken.spec, replicas=2))

    rollout = rolled(snapshot, broken, larger, never_ready=True)

    assert {live.key: live.ready for live in rollout.pods} == {
        "default/web-0": False,
        "default/web-1": False,
    }


def test_pods_of_other_workloads_become_ready() -> None:
    snapshot = cluster(node("n1", "4"), daemon_set("web", "3", "n1"), pod("hungry", "3"))

    rollout = rolled(snapshot, _step(snapshot, "app:bad"), never_ready=True)

    assert rollout.world.store.pods["default/hungry"].ready
