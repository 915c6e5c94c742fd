"""Orders of events: what may differ, how many are simulated, and what at-risk means."""

from typing import Any

from kschedx.answers.rollouts.upgrade import simulate_upgrade
from kschedx.base import work
from kschedx.changes.verdicts.risk import ChangeOutcome
from kschedx.model.cluster.workloads.revisions import with_restart
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.output.reports.upgrade import RolloutReport
from kschedx.replay.simulate.orders import Choices, explore
from tests.replay.simulate.clusters import (
    choice,
    cluster,
    node,
    options,
    places,
    pod,
    rolled,
    stateful_set,
    workload,
)

TWO = (node("n1"), node("n2"))
HUNGRY = pod("hungry", "3")


def _report(snapshot: Snapshot, order: str = "both") -> RolloutReport:
    steps = [with_restart(workload(snapshot, "web"))]
    return simulate_upgrade(snapshot, steps, choice(), options(with_fixes=False, event_order=order))


def test_a_waiting_pod_of_equal_priority_wins_whether_the_scheduler_is_idle_or_busy() -> None:
    report = _report(cluster(*TWO, stateful_set("web", "3", "n1", "n2"), HUNGRY))

    assert report.outcome is ChangeOutcome.STUCK
    assert report.search.complete


def test_a_priority_without_preemption_helps_only_if_the_scheduler_is_busy() -> None:
    never: dict[str, Any] = {"priority": 1000, "preemptionPolicy": "Never"}
    snapshot = cluster(*TWO, stateful_set("web", "3", "n1", "n2", **never), HUNGRY)

    report = _report(snapshot)

    assert report.outcome is ChangeOutcome.AT_RISK
    assert report.worst.outcome is ChangeOutcome.STUCK
    assert report.best is not None
    assert report.best.outcome is ChangeOutcome.COMPLETES
    assert _report(snapshot, "worst").outcome is ChangeOutcome.STUCK
    assert _report(snapshot, "best").outcome is ChangeOutcome.COMPLETES


def test_without_choices_there_is_only_one_order() -> None:
    report = _report(cluster(node("n1"), stateful_set("web", "3", "n1")))

    assert (report.search.runs, report.search.complete) == (1, True)


def test_the_search_ends_at_its_limit_and_reports_it() -> None:
    big = pod("giant", "64")
    names = ["n1", "n2", "n3", "n4"]
    snapshot = cluster(*(node(n, "8") for n in names), stateful_set("web", "3", *names), big)

    explored = explore(lambda choices: rolled(snapshot, choices=choices), max_runs=3)

    assert (explored.runs, explored.complete) == (3, False)


def test_a_large_rollout_is_no_deadlock_before_the_best_order_was_tried(monkeypatch) -> None:
    monkeypatch.setattr("kschedx.base.work.MAX_EXTRA_WORK", 0)
    never: dict[str, Any] = {"priority": 1000, "preemptionPolicy": "Never"}

    report = _report(cluster(*TWO, stateful_set("web", "3", "n1", "n2", **never), HUNGRY))

    assert (report.outcome, report.search.runs) == (ChangeOutcome.AT_RISK, 2)


def test_long_rollout_among_few_nodes_gets_all_its_orders(monkeypatch) -> None:
    names = ["n1", "n2", "n3", "n4"]
    snapshot = cluster(
        *(node(n, "8") for n in names), stateful_set("web", "3", *names), pod("giant", "64")
    )
    before = work.work_done()
    assert _report(snapshot).search.runs == 8
    monkeypatch.setattr(work, "MAX_EXTRA_WORK", (work.work_done() - before) // 10)

    assert _report(snapshot).search.runs == 8


def test_a_run_that_never_settles_is_not_checked() -> None:
    """The victim returns to another node of the zone, which repels the waiting pod again."""
    term = {"topologyKey": "zone", "labelSelector": {"matchLabels": {"app": "web"}}}
    apart = {"podAntiAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": [term]}}
    nodes = [node(f"n{i}", "2", labels={"zone": f"z{i % 2}"}) for i in range(4)]
    above = pod("above", "1", priority=20, labels={"app": "web"})

    report = _report(cluster(*nodes, stateful_set("web", "1", "n0", "n1", affinity=apart), above))

    assert report.outcome is ChangeOutcome.NOT_CHECKED
    assert report.worst.reason == "the simulation never settles: the same events repeat"
    assert len(report.worst.timeline) < 200


def test_choices_follow_the_given_prefix_and_then_a_fixed_default() -> None:
    choices = Choices(preset=(1,), takes_last_option=True)

    assert [choices.choose(3) for _ in range(2)] == [1, 2]
    assert (choices.made, choices.option_counts) == ([1, 2], [3, 3])


def test_equal_waiting_pods_are_tried_in_different_orders() -> None:
    # In one order the large one takes what the set needs, in the other the small one leaves it.
    wide = stateful_set("web", "2", "n1")
    snapshot = cluster(
        node("n1", "3"), wide, pod("side", "1", on="n1"), pod("a", "2"), pod("b", "1500m")
    )

    report = _report(snapshot)

    assert report.search.runs > 1
    assert report.outcome is ChangeOutcome.STUCK


def test_waiting_pods_of_a_stateful_set_are_tried_in_different_orders() -> None:
    web, db = stateful_set("web", "3", "n1"), stateful_set("db", "3", "", "")
    snapshot = cluster(node("n1"), web, db)

    placed = [
        places(rolled(snapshot, choices=choices)) for choices in (Choices((0,)), Choices((1,)))
    ]

    assert [(found["db-0"], found["db-1"]) for found in placed] == [("n1", ""), ("", "n1")]
