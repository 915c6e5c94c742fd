"""New pods that are created during a rollout: which are considered, and what they do."""

from __future__ import annotations

from typing import Any

import pytest
from hypothesis import assume, given

from kschedx.answers.rollouts.upgrade import simulate_upgrade
from kschedx.changes.scenarios.rollout.change import with_requests
from kschedx.changes.scenarios.rollout.new_pods import MAX_SIMULATED_CASES, extra_pods
from kschedx.changes.verdicts.risk import ChangeOutcome
from kschedx.model.api.pod import Pod
from kschedx.model.cluster.workloads.revisions import with_restart
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.output.reports.upgrade import RolloutReport
from kschedx.replay.simulate.orders import Choices
from tests.advice.cards import output_of
from tests.advice.objects import job
from tests.builders import control_plane
from tests.laws import conditional_law
from tests.replay.simulate.clusters import (
    choice,
    cluster,
    crowded,
    daemon_set,
    deployment,
    node,
    options,
    pod,
    rolled,
    scheduler,
    stateful_set,
    workload,
)

CROWDED = (
    node("n1"),
    node("n2"),
    stateful_set("db", "3", "n1", "n2"),
    deployment("web", "1", "n1"),
)
FULL = pod("full", "1", on="n2")


def _report(snapshot: Snapshot, name: str = "db", **fields: Any) -> RolloutReport:
    steps = [with_restart(workload(snapshot, name))]
    return simulate_upgrade(snapshot, steps, choice(), options(**{"with_fixes": False, **fields}))


def _extra(snapshot: Snapshot) -> list[str]:
    return [str(owner) for owner in extra_pods(control_plane(scheduler()), snapshot)]


# Which pods


def test_new_pod_is_considered_for_each_workload_without_free_capacity() -> None:
    assert _extra(cluster(*CROWDED, FULL)) == [
        "Deployment default/web",
        "StatefulSet default/db",
    ]


def test_new_pod_is_not_considered_if_it_already_fits() -> None:
    assert "Deployment default/web" not in _extra(cluster(*CROWDED))


def test_new_pod_is_not_considered_if_it_can_already_preempt() -> None:
    above = deployment("web", "1", "n1", priority=10)

    assert "Deployment default/web" not in _extra(cluster(*CROWDED[:3], above, FULL))


def test_new_pods_are_not_considered_for_daemon_sets_or_bare_pods() -> None:
    full = cluster(node("n1"), daemon_set("agent", "1", "n1"), pod("bare", "3", on="n1"))

    assert _extra(full) == []


def test_new_pod_is_not_considered_if_its_claim_is_unknown() -> None:
    claim: dict[str, Any] = {
        "volumes": [{"name": "d", "persistentVolumeClaim": {"claimName": "data"}}]
    }
    full = cluster(node("n1", "1"), deployment("web", "1", "n1", **claim))

    assert _extra(full) == []


def test_new_pods_are_ordered_by_highest_priority() -> None:
    low, high = deployment("low", "1", "n1"), deployment("z", "1", "n1", priority=5)
    full = cluster(node("n1", "2"), low, high)

    assert _extra(full) == ["Deployment default/low"]
    never = deployment("z", "1", "n1", priority=5, preemptionPolicy="Never")
    assert _extra(cluster(node("n1", "2"), low, never)) == [
        "Deployment default/z",
        "Deployment default/low",
    ]


# What it does


def test_new_pod_that_takes_the_freed_capacity_puts_the_rollout_at_risk() -> None:
    report = _report(cluster(*CROWDED, FULL))

    assert report.outcome is ChangeOutcome.AT_RISK
    assert report.new_pod is not None
    assert report.new_pod.condition("default") == (
        "if Deployment web gets one more pod when db-1 stops"
    )
    assert report.best is not None
    assert report.best.outcome is ChangeOutcome.COMPLETES
    assert [competitor.pod for competitor in report.worst.thieves] == ["default/web-new"]


def test_a_new_pod_does_no_harm_if_the_replacement_fits_next_to_it() -> None:
    snapshot = cluster(*CROWDED, FULL)
    smaller = with_requests(workload(snapshot, "db"), "c", {"cpu": "2"})
    report = simulate_upgrade(snapshot, [smaller], choice(), options(with_fixes=False))

    assert report.outcome is ChangeOutcome.COMPLETES
    assert report.new_pods is not None
    assert (report.new_pods.workloads, report.new_pods.complete) == (1, True)


def test_a_new_pod_does_no_harm_if_the_replacement_preempts_it() -> None:
    high: dict[str, Any] = {"priority": 10}
    snapshot = cluster(*CROWDED[:2], stateful_set("db", "3", "n1", "n2", **high), CROWDED[3], FULL)
    report = _report(snapshot)

    assert report.outcome is ChangeOutcome.COMPLETES
    assert report.new_pods is not None
    assert report.new_pods.runs > 0


def test_no_new_pods_are_simulated_if_the_rollout_stops_anyway() -> None:
    report = _report(cluster(*CROWDED, FULL, pod("hungry", "3")))

    assert report.outcome is ChangeOutcome.STUCK
    assert report.new_pods is None


def test_no_new_pods_are_simulated_on_request_or_in_the_best_order() -> None:
    snapshot = cluster(*CROWDED, FULL)

    assert _report(snapshot, tests_arriving_pods=False).outcome is ChangeOutcome.COMPLETES
    assert _report(snapshot, event_order="best").outcome is ChangeOutcome.COMPLETES
    assert _report(snapshot, event_order="worst").outcome is ChangeOutcome.AT_RISK


def test_the_report_shows_that_the_limit_was_reached() -> None:
    # Each is evicted again, so all of them are tried up to the bound.
    others = [deployment(f"d{i}", "1", "n1") for i in range(6)]
    snapshot = cluster(
        node("n1", "9"), node("n2"), stateful_set("db", "3", "n1", "n2", priority=9), *others, FULL
    )
    report = _report(snapshot)

    assert report.new_pods is not None
    assert (report.new_pods.runs, report.new_pods.complete) == (MAX_SIMULATED_CASES, False)


def test_a_new_pod_may_be_created_after_the_scheduler_has_tried_the_waiting_ones() -> None:
    arriving = cluster(pod("late", "3", priority=1000)).all(Pod)["default/late"]
    snapshot = cluster(node("n1"), stateful_set("db", "3", "n1"), pod("hungry", "3"))

    ends = [
        rolled(
            snapshot,
            name="db",
            extra_pods_by_trigger={"default/db-0": arriving},
            choices=Choices((0, late)),
        )
        for late in (0, 1)
    ]

    bound = [[m.pod.key for m in rollout.events if m.code == "bound"] for rollout in ends]
    assert bound == [["default/late"], ["default/hungry", "default/late"]]


def test_a_new_pod_may_wait_for_room_that_a_later_step_frees() -> None:
    """It fits only where the second old pod stops, and is by then ahead of its replacement."""
    nodes = node("n0", "3500m"), node("n1", "1500m"), node("n2", "2")
    others = deployment("web", "1500m", "n0"), deployment("api", "1", "n0")
    report = _report(cluster(*nodes, deployment("db", "1", "n0", "n1", "n2"), *others))

    assert report.outcome is ChangeOutcome.AT_RISK
    assert report.new_pod is not None
    assert report.new_pod.pod == "default/web-new"


def test_fixes_are_tested_with_the_new_pod() -> None:
    report = _report(cluster(*CROWDED, FULL), with_fixes=True)

    assert [(each.policy, each.outcome) for each in report.policies] == [
        ("today", ChangeOutcome.AT_RISK),
        ("hold", ChangeOutcome.AT_RISK),
        ("reserve", ChangeOutcome.COMPLETES),
    ]
    assert {"hold-new-pods", "raise-priority"} <= {fix.edits[0].code for fix in report.fixes}


# The pods that are not simulated do no harm


@conditional_law(examples=40)
@given(crowded())
def test_no_new_pod_stops_a_rollout_that_is_reported_to_complete(snapshot: Snapshot) -> None:
    report = _report(snapshot)
    assume(report.outcome is ChangeOutcome.COMPLETES)
    assume(report.new_pods is not None and report.new_pods.complete)
    undisturbed = rolled(snapshot, name="db")
    stopped = [event for event in undisturbed.events if event.code == "stopped"]
    stops = {event.pod.key for event in stopped if event.workload == undisturbed.owner}
    extra = extra_pods(control_plane(scheduler()), snapshot)
    others = [new for owner, new in extra.items() if owner.name != "db"]
    assume(stops and others)

    for new in others:
        for key in sorted(stops):
            assert rolled(snapshot, name="db", extra_pods_by_trigger={key: new.pod}).succeeds, (
                new,
                key,
            )


@pytest.mark.parametrize(
    ("fields", "has_cron_job", "is_considered"),
    [
        ({}, False, False),
        ({"completions": 1}, False, False),
        ({"completions": 5}, False, True),
        ({}, True, True),
    ],
)
def test_job_is_considered_only_if_another_pod_is_to_come(
    fields: dict[str, int], has_cron_job: bool, is_considered: bool
) -> None:
    item, its_pod = job("etl", "1", "n2", **fields)
    if has_cron_job:
        owner = {"kind": "CronJob", "name": "nightly", "uid": "nightly", "controller": True}
        item["metadata"]["ownerReferences"] = [owner]

    owners = _extra(cluster(*CROWDED, item, its_pod))

    assert any("Job" in owner for owner in owners) == is_considered


@pytest.mark.parametrize(
    ("script", "may_arrive"),
    [
        ("kubectl scale deploy/big --replicas=0 && {restart}", False),
        ("kubectl delete deploy/big && {restart}", False),
        ("{restart} && kubectl rollout status sts/db && kubectl delete deploy/big", True),
    ],
)
def test_workload_that_the_script_has_stopped_gets_no_new_pod(
    script: str, may_arrive: bool
) -> None:
    items = [
        node("n1", labels={"pool": "a"}),
        node("n2"),
        *stateful_set("db", "3", "n1", nodeSelector={"pool": "a"}),
        *deployment("big", "3", "n2", terminationGracePeriodSeconds=600),
    ]
    commands = script.format(restart="kubectl rollout restart sts/db")

    answer = " ".join(output_of(items, "try", "--no-fixes", commands).split())

    assert ("Deployment big could take" in answer) == may_arrive
