"""When a Deployment reports that its rollout makes no progress."""

from typing import Any

import pytest

from kschedx.changes.scenarios.rollout.change import with_replicas
from kschedx.changes.scenarios.rollout.description import describe
from kschedx.model.cluster.workloads.revisions import with_restart
from kschedx.replay.simulate.controllers.controller import MissedDeadline
from kschedx.replay.simulate.rollout import SimulatedRollout
from tests.replay.simulate.clusters import cluster, deployment, node, rolled, stateful_set, workload

FULL = (node("n1"), node("n2"))


def _surging(deadline: int | None, **more: Any) -> dict[str, Any]:
    rolling = {"maxSurge": 1, "maxUnavailable": 0}
    strategy = {"type": "RollingUpdate", "rollingUpdate": rolling}
    workload_spec = {"strategy": strategy, "progressDeadlineSeconds": deadline, **more}
    return {key: value for key, value in workload_spec.items() if value is not None}


def _stuck(deadline: int | None, **more: Any) -> SimulatedRollout:
    """One pod is created, and no other one follows."""
    workload_spec = _surging(deadline, **more)
    return rolled(cluster(*FULL, deployment("web", "3", "n1", "n2", workload_spec=workload_spec)))


def test_the_deadline_counts_from_the_last_progress() -> None:
    assert _stuck(60).missed_deadline == MissedDeadline(60, 60)


def test_the_default_deadline_is_ten_minutes() -> None:
    assert _stuck(None).missed_deadline == MissedDeadline(600, 600)


def test_max_int32_or_a_paused_deployment_has_no_deadline() -> None:
    assert _stuck(2**31 - 1).missed_deadline is None
    assert _stuck(60, paused=True).missed_deadline is None


def test_scaling_up_after_a_complete_rollout_has_no_deadline() -> None:
    snapshot = cluster(*FULL, deployment("web", "2", "n1", "n2", workload_spec=_surging(60)))
    item = with_restart(workload(snapshot, "web"))

    rollout = rolled(snapshot, item, with_replicas(item, 5))

    assert (rollout.complete, rollout.missed_deadline) == (False, None)


@pytest.mark.parametrize(
    ("deadline", "exceeded"),
    [
        # Made, placed at once, Ready after 5 s, available 20 s later: waits of 5 and 20 s.
        (19, 24),
        (20, None),
    ],
)
def test_ready_and_available_are_progress(deadline: int, exceeded: int | None) -> None:
    workload_spec = _surging(deadline, minReadySeconds=20)
    rollout = rolled(
        cluster(node("n1", "8"), deployment("web", "1", "n1", workload_spec=workload_spec))
    )

    assert rollout.complete
    assert (rollout.missed_deadline and rollout.missed_deadline.at) == exceeded


def test_fewer_old_pods_are_progress() -> None:
    rolling = {"maxSurge": 0, "maxUnavailable": 1}
    workload_spec = {
        "strategy": {"type": "RollingUpdate", "rollingUpdate": rolling},
        "progressDeadlineSeconds": 60,
    }
    # The second pod of the new revision finds no room: the last progress is its creation.
    snapshot = cluster(
        node("n1"),
        node("n2"),
        deployment("web", "3", "n1", "n2", workload_spec=workload_spec),
        stateful_set("x", "1"),
    )
    rollout = rolled(snapshot)

    assert rollout.complete
    assert rollout.missed_deadline is None


def test_a_change_of_size_alone_has_no_deadline() -> None:
    workload_spec = _surging(60)
    snapshot = cluster(*FULL, deployment("web", "3", "n1", "n2", workload_spec=workload_spec))

    assert rolled(snapshot, with_replicas(workload(snapshot, "web"), 3)).missed_deadline is None


def test_stateful_sets_have_no_deadline() -> None:
    snapshot = cluster(*FULL, stateful_set("web", "3", "n1", "n2"))

    assert rolled(snapshot).missed_deadline is None


def test_the_report_explains_what_the_deadline_does() -> None:
    assert describe(_stuck(60)).notes == (
        "at t+60s the Deployment reports ProgressDeadlineExceeded (progressDeadlineSeconds: "
        "60) and kubectl rollout status fails; Kubernetes does not roll back",
    )
