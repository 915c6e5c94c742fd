"""Which of several equal pods goes first."""

from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.replay.simulate.orders import Choices, explore
from kschedx.replay.simulate.rollout import SimulatedRollout
from tests.replay.simulate.clusters import (
    Raw,
    cluster,
    daemon_set,
    deployment,
    node,
    pod,
    rolled,
)

ONE_BY_ONE = {
    "strategy": {"type": "RollingUpdate", "rollingUpdate": {"maxSurge": 0, "maxUnavailable": 1}}
}
PICKY: Raw = {"nodeSelector": {"kubernetes.io/hostname": "n2"}}


def _played(snapshot: Snapshot, choices: Choices) -> SimulatedRollout:
    return rolled(snapshot, choices=choices)


def _first_deleted(rollout: SimulatedRollout) -> str:
    return next(m.pod.key for m in rollout.events if m.code == "deleted")


def _web(*strangers: Raw) -> Snapshot:
    nodes = [node("n1"), node("n2"), node("n3")]
    return cluster(
        nodes, deployment("web", "3", "n1", "n2", "n3", workload_spec=ONE_BY_ONE), *strangers
    )


def test_worst_order_first_deletes_the_pod_whose_capacity_a_pending_pod_can_use() -> None:
    snapshot = _web(pod("picky", "3", **PICKY))

    worst, best = _played(snapshot, Choices()), _played(snapshot, Choices(takes_last_option=True))

    assert _first_deleted(worst) == "default/web-old-1"
    assert _first_deleted(best) == "default/web-old-0"


def test_deletion_order_is_not_varied_if_it_frees_capacity_for_the_same_pods() -> None:
    snapshot = _web(pod("huge", "6", **PICKY))
    choices = Choices()

    rollout = _played(snapshot, choices)

    assert (rollout.complete, choices.made) == (True, [])


def test_the_order_of_equal_pods_can_decide_whether_a_rollout_stops() -> None:
    one = cluster(
        [node("n1"), node("n2")],
        deployment("web", "3", "n1", "n2", workload_spec=ONE_BY_ONE),
        pod("picky", "3", **PICKY),
    )

    explored = explore(lambda choices: _played(one, choices))

    assert (explored.worst.succeeds, explored.runs > 1) == (False, True)


def test_lower_uid_is_deleted_first_among_pods_of_nearly_equal_age() -> None:
    parts = deployment("web", "3", "n1", "n2", "n3", workload_spec=ONE_BY_ONE)
    for number, raw in enumerate(parts[2:]):
        since = f"2026-03-01T08:00:0{number}Z"
        raw["metadata"]["creationTimestamp"] = since
        raw["metadata"]["uid"] = "cab"[number]
        raw["status"]["conditions"][0]["lastTransitionTime"] = since
    late = pod("picky", "3", **PICKY)
    late["metadata"]["creationTimestamp"] = "2026-03-01T08:59:00Z"
    nodes = [node("n1"), node("n2"), node("n3")]
    snapshot = cluster(nodes, parts, late)

    rollout = _played(snapshot, Choices(takes_last_option=True))

    assert _first_deleted(rollout) == "default/web-old-1"


def test_a_daemon_set_begins_on_the_node_that_a_waiting_pod_can_use() -> None:
    nodes = [node("n1"), node("n2"), node("n3")]
    snapshot = cluster(nodes, daemon_set("web", "3", "n1", "n2", "n3"), pod("picky", "3", **PICKY))

    worst, best = _played(snapshot, Choices()), _played(snapshot, Choices(takes_last_option=True))

    assert _first_deleted(worst) == "default/web-n2"
    assert _first_deleted(best) == "default/web-n1"
