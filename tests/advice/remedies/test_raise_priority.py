"""A higher priority lets the pod preempt others, or get a node before them."""

from kschedx.diagnosis.rows.row import Label
from tests.advice.cards import in_why_and_try, of_new_workload
from tests.advice.found import texts
from tests.replay.simulate.clusters import cluster, daemon_set, deployment, node, pod
from tests.replay.simulate.stuck_restarts import (
    FULL_SET,
    HUNGRY,
    TWO_NODES,
    fix_with,
    restart_report,
)


def test_higher_priority_fix_evicts_the_competing_pod() -> None:
    owned = pod("hungry", "3", owner=("Job", "hungry"))
    fix = fix_with(restart_report(cluster(*TWO_NODES, FULL_SET, owned)), "raise-priority")

    assert (fix.complete, fix.evicts) == (True, ("default/hungry",))
    assert "Job hungry" in texts(fix, Label.HARM)
    assert "any pod of lower priority" in texts(fix, Label.HARM)
    assert "come back" in texts(fix, Label.UNSURE)
    assert fix.commands[0] == "kubectl create priorityclass priority-1 --value=1"
    assert fix.commands[1].startswith("kubectl patch statefulset/web -n default --type=merge -p")


def test_eviction_of_a_pod_that_nothing_recreates_is_named_as_harm() -> None:
    report = restart_report(cluster(*TWO_NODES, FULL_SET, HUNGRY))
    fix = fix_with(report, "raise-priority")

    assert (fix.evicts, report.avoid) == (("default/hungry",), ())
    assert "hungry, which has no controller and would not come back" in texts(fix, Label.HARM)


def test_priority_fix_fails_if_a_pending_pod_has_the_maximum_priority() -> None:
    vip = pod("vip", "3", priority=1_000_000_000, preemptionPolicy="Never")
    report = restart_report(cluster(*TWO_NODES, FULL_SET, vip))
    failed = {each.codes: each.reason for each in report.failed_edits}

    assert failed["raise-priority",] == (
        "a waiting pod has priority 1000000000, the highest that a class can have"
    )


def test_fix_that_displaces_a_pod_in_the_first_second_is_harmful() -> None:
    held = cluster(
        *TWO_NODES,
        daemon_set("web", "1", "n2"),
        deployment("dns", "4", "n1"),
        deployment("api", "3", "n2"),
        pod("huge", "9"),
    )

    fix = fix_with(restart_report(held), "raise-priority")

    assert fix.losses() == (1, 1)
    assert "Deployment dns, which ends with no running pod" in texts(fix, Label.HARM)


@in_why_and_try
def test_daemon_set_without_room_gets_a_priority(command):
    item, waiting = daemon_set("agent", "1", "n1")
    del waiting["spec"]["nodeName"]
    waiting["status"] = {"phase": "Pending"}
    others = [node("n1"), *deployment("web", "2", "n1", "n1")]

    assert of_new_workload(command, others, [item, waiting]).shown[0].kind == "priority"


@in_why_and_try
def test_pod_that_only_finds_the_nodes_full_gets_no_priority(command):
    others = [node("n1"), *deployment("other", "4", "n1")]

    card = of_new_workload(command, others, deployment("web", "1", ""))

    assert card.shown
    assert "raise-priority" not in card.offered
