"""The description of a simulated rollout: evictions, duration, and who holds the room."""

from kschedx.answers.rollouts.upgrade import simulate_upgrade
from kschedx.changes.scenarios.rollout.change import with_replicas, with_requests
from kschedx.changes.scenarios.rollout.description import describe
from kschedx.changes.scenarios.rollout.report import RolloutRun
from kschedx.changes.verdicts.risk import ChangeOutcome
from kschedx.model.cluster.workloads.revisions import with_restart
from tests.replay.simulate.clusters import (
    choice,
    cluster,
    daemon_set,
    node,
    options,
    pod,
    rolled,
    stateful_set,
    workload,
)

SET = stateful_set("web", "2", "n1")
URGENT = pod("urgent", "2", priority=1000)
"""It only gets a node by preemption, with or without a rollout."""


def _told(run: RolloutRun) -> list[str]:
    return [entry.message for entry in run.timeline]


def test_an_earlier_eviction_is_in_the_timeline_but_not_caused_by_the_rollout() -> None:
    snapshot = cluster(node("n1"), pod("low", "2", on="n1", priority=-1), URGENT, SET)

    run = describe(rolled(snapshot, with_replicas(workload(snapshot, "web"), 0)))

    assert (run.outcome, run.evicted) == (ChangeOutcome.COMPLETES, ())
    assert _told(run)[0] == "urgent evicts low on n1"


def test_a_rollout_ends_with_the_last_event_of_its_own_pods() -> None:
    late = pod("late", "2", on="n1", priority=-1)
    late["spec"]["terminationGracePeriodSeconds"] = 300
    snapshot = cluster(node("n1"), late, URGENT, SET)

    run = describe(rolled(snapshot, workload(snapshot, "web")))

    assert (run.outcome, run.seconds) == (ChangeOutcome.COMPLETES, 0)


def test_pod_too_large_for_all_nodes_is_not_blocked_by_other_pods() -> None:
    snapshot = cluster(node("n1"), pod("waiter", "3"), SET)
    item = workload(snapshot, "web")

    fitting = describe(rolled(snapshot, with_restart(item)))
    oversized = describe(rolled(snapshot, with_requests(item, "c", {"cpu": "9"})))

    assert fitting.waits[0].message == "web-0 waits for room held by waiter"
    assert oversized.waits[0].message == "web-0 waits for a node"


def test_undoing_a_daemon_set_needs_no_deletion_by_hand() -> None:
    snapshot = cluster(node("n1"), daemon_set("web", "2", "n1"), pod("waiter", "4", priority=1))

    report = simulate_upgrade(
        snapshot,
        [with_restart(workload(snapshot, "web"))],
        choice(),
        options(with_fixes=False),
    )

    assert report.worst.undo is not None
    assert report.worst.undo.message == (
        "undoing the restart does not help: web-aaaad stays Pending, 0 of 1 node: "
        "1 insufficient cpu"
    )


def test_every_pending_pod_is_reported_once_even_without_uids() -> None:
    workload_spec = {"podManagementPolicy": "Parallel", "updateStrategy": {"type": "OnDelete"}}
    web = stateful_set("web", "3", "", "", workload_spec=workload_spec)
    for raw in web[1:]:
        raw["metadata"]["uid"] = ""
    snapshot = cluster(node("n1"), pod("full", "2", on="n1"), stateful_set("db", "1", "n1"), web)

    run = describe(rolled(snapshot, other_workloads=(with_restart(workload(snapshot, "db")),)))

    pending = [entry.pod for entry in run.timeline if entry.event == "unschedulable"]
    assert pending == ["default/web-0", "default/web-1"]
