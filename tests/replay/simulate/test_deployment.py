"""The Deployment and DaemonSet controllers: rounding, order, what bounds them."""

from typing import Any

from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.replay.simulate.rollout import SimulatedRollout
from tests.replay.simulate.clusters import (
    Raw,
    cluster,
    daemon_set,
    deployment,
    node,
    places,
    pod,
    rolled,
)


def _rolling(surge: Any, unavailable: Any) -> Raw:
    fields = {"maxSurge": surge, "maxUnavailable": unavailable}
    return {"strategy": {"type": "RollingUpdate", "rollingUpdate": fields}}


def _nodes(count: int, cpu: str = "4") -> list[Raw]:
    return [node(f"n{i}", cpu) for i in range(count)]


def _snapshot(size: int, workload_spec: Raw, spare: int = 0) -> Snapshot:
    names = [f"n{i}" for i in range(size)]
    return cluster(
        _nodes(size + spare), deployment("web", "3", *names, workload_spec=workload_spec)
    )


def _running(rollout: SimulatedRollout) -> list[bool]:
    return [bool(node) for node in places(rollout).values()]


def test_surge_pod_waits_and_old_pods_stay_without_free_capacity() -> None:
    rollout = rolled(_snapshot(2, _rolling(1, 0)))

    assert _running(rollout).count(True) == 2
    assert len(_running(rollout)) == 3


def test_rollout_completes_with_capacity_for_one_more_pod() -> None:
    assert rolled(_snapshot(2, _rolling(1, 0), spare=1)).complete


def test_recreate_waits_for_all_old_pods() -> None:
    rollout = rolled(_snapshot(2, {"strategy": {"type": "Recreate"}}))
    codes = [m.code for m in rollout.events if m.code in ("stopped", "created")]

    assert rollout.complete
    assert codes == ["stopped", "stopped", "created", "created"]


def test_replacement_is_created_before_the_old_pod_stops() -> None:
    rollout = rolled(_snapshot(1, _rolling(0, 1)))
    codes = [m.code for m in rollout.events if m.code in ("deleted", "created", "stopped")]

    assert sorted(codes[:2]) == ["created", "deleted"]
    assert codes[2:] == ["stopped"]


def test_a_paused_deployment_is_held() -> None:
    rollout = rolled(_snapshot(2, {**_rolling(1, 0), "paused": True}, spare=1))

    assert rollout.hold_reason == "the Deployment is paused"


def test_old_pods_that_are_not_ready_go_first() -> None:
    item = deployment("web", "3", "n0", "n1", "n2", workload_spec=_rolling(0, 1))
    item[-2]["status"]["conditions"] = [{"type": "Ready", "status": "False"}]

    rollout = rolled(cluster(_nodes(3), item))
    first = next(m.pod.key for m in rollout.events if m.code == "deleted")

    assert first == "default/web-old-1"


def test_a_daemon_pod_is_made_for_its_node_alone() -> None:
    rollout = rolled(cluster(_nodes(2), daemon_set("web", "3", "n0", "n1")))

    assert rollout.complete
    assert sorted(places(rollout).values()) == ["n0", "n1"]


def test_a_daemon_set_skips_tainted_nodes_and_runs_on_cordoned_ones() -> None:
    cordoned, tainted = node("n0"), node("n1")
    cordoned["spec"] = {
        "unschedulable": True,
        "taints": [{"key": "node.kubernetes.io/unschedulable", "effect": "NoSchedule"}],
    }
    tainted["spec"] = {"taints": [{"key": "dedicated", "effect": "NoSchedule"}]}

    rollout = rolled(cluster(cordoned, tainted, daemon_set("web", "3", "n0")))

    assert rollout.complete
    assert rollout.desired_count == 1


def test_pending_pod_can_take_the_capacity_of_a_daemon_pod() -> None:
    rollout = rolled(cluster(_nodes(1), daemon_set("web", "3", "n0"), pod("hungry", "3")))

    assert places(rollout)["hungry"] == "n0"
    assert not rollout.complete
