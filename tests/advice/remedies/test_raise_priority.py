"""A higher priority lets the pod preempt others, or get a node before them."""

import pytest

from kschedx.diagnosis.forecasts.higher_priority import Priority, priority_for
from kschedx.model.api.pod import Pod
from kschedx.rows.row import Label
from tests.advice.cards import in_why_and_try, of_new_workload, stuck_rollout, why
from tests.advice.found import texts
from tests.advice.objects import attached_disk, claim_volume
from tests.advice.on_call import recorded_card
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

    assert (fix.solves_problem, fix.trial.evicted_pods) == (True, ("default/hungry",))
    assert "Job hungry" in texts(fix, Label.HARM)
    assert "any pod of lower priority" in texts(fix, Label.HARM)
    assert "come back" in texts(fix, Label.UNSURE)
    assert fix.commands[0] == "kubectl create priorityclass web-priority --value=1000"
    assert fix.commands[1].startswith("kubectl patch statefulset/web -n default --type=merge -p")


def test_eviction_of_a_pod_that_nothing_recreates_is_named_as_harm() -> None:
    report = restart_report(cluster(*TWO_NODES, FULL_SET, HUNGRY))
    fix = fix_with(report, "raise-priority")

    assert (fix.trial.evicted_pods, report.avoid) == (("default/hungry",), ())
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

    assert fix.count_losses() == (1, 1)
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


@pytest.mark.parametrize(("earlier_cpu", "is_offered"), [("1", False), ("3", True)])
def test_volume_is_no_reason_for_a_priority_if_the_own_change_is_to_blame(earlier_cpu, is_offered):
    claim, volume, driver = attached_disk("data")
    in_zone = {"key": "zone", "operator": "In", "values": ["a"]}
    volume["spec"]["nodeAffinity"] = {
        "required": {"nodeSelectorTerms": [{"matchExpressions": [in_zone]}]}
    }
    nodes = [node("n1", labels={"zone": "a"}), node("n2")]
    mounts = {"volumes": [claim_volume("data")]}
    recreate = {"strategy": {"type": "Recreate"}}
    old = deployment("web", earlier_cpu, "", workload_spec=recreate, **mounts)
    item, old_set, _, *new = stuck_rollout(old, deployment("web", "3", "", **mounts))
    old_set["spec"]["replicas"] = 0
    others = [*nodes, claim, volume, driver, *deployment("other", "2", "n1")]

    card = why([*others, item, old_set, *new])

    assert ("raise-priority" in card.offered) is is_offered


def priority_class(name, value, **more):
    head = {"apiVersion": "scheduling.k8s.io/v1", "kind": "PriorityClass"}
    return head | {"metadata": {"name": name}, "value": value} | more


def user_of(name, kind, namespace="default"):
    """Return a running pod with the PriorityClass `name`, whose controller is of this kind."""
    user = pod(f"uses-{name}", "1", on="n1", owner=(kind, name), priorityClassName=name)
    user["metadata"]["namespace"] = namespace
    return user


CLASSES = [
    priority_class("low", 5),
    priority_class("high", 100),
    priority_class("top", 1000),
    priority_class("polite", 50, preemptionPolicy="Never"),
]
NEW_CLASS = Priority(30, "", "own-priority", least=10)
HIGH = Priority(100, "high")
BORROWED = Priority(100, "high", least=10, is_borrowed=True)
SERVICE_AT_100 = pod("api", "1", on="n1", owner=("ReplicaSet", "api"), priority=100)


@pytest.mark.parametrize(
    ("kind", "others", "chosen"),
    [
        pytest.param("StatefulSet", [], BORROWED, id="unused"),
        pytest.param(
            "StatefulSet", [pod("between", "1", on="n1", priority=60)], NEW_CLASS, id="too-high"
        ),
        pytest.param(
            "StatefulSet",
            [pod("agent", "1", on="n1", owner=("DaemonSet", "logs"), priority=100)],
            NEW_CLASS,
            id="value-of-agents",
        ),
        pytest.param("Job", [SERVICE_AT_100], NEW_CLASS, id="value-of-services"),
        pytest.param(
            "StatefulSet",
            [user_of(name, "ReplicaSet") for name in ("low", "polite", "high", "top")],
            HIGH,
            id="lowest-of-peers",
        ),
        pytest.param("StatefulSet", [user_of("high", "ReplicaSet", "pay")], BORROWED, id="team"),
        pytest.param("StatefulSet", [user_of("high", "Job")], BORROWED, id="class-of-jobs"),
        pytest.param("Job", [user_of("high", "Job")], HIGH, id="job"),
        pytest.param("DaemonSet", [user_of("high", "DaemonSet", "logs")], HIGH, id="agents"),
        pytest.param("DaemonSet", [user_of("high", "ReplicaSet")], BORROWED, id="no-agent"),
        pytest.param(
            "Job",
            [priority_class("own-priority", 30)],
            Priority(30, "own-priority"),
            id="made-before",
        ),
        pytest.param(
            "Job",
            [priority_class("own-priority", 7), SERVICE_AT_100],
            Priority(30, "", "own-priority-2", least=10),
            id="name-taken",
        ),
    ],
)
def test_class_is_the_lowest_that_peers_use_or_else_one_that_exists_or_else_new(
    kind, others, chosen
):
    snapshot = cluster(node("n1"), CLASSES, others, pod("own", "1", owner=(kind, "own")))

    assert priority_for(snapshot.all(Pod)["default/own"], 10, snapshot) == chosen


def test_highest_class_is_not_borrowed_from_the_pods_that_use_it():
    own = pod("own", "1", owner=("StatefulSet", "own"))
    snapshot = cluster(node("n1"), CLASSES, pod("vital", "1", on="n1", priority=1000), own)

    assert not priority_for(snapshot.all(Pod)["default/own"], 101, snapshot).priority_class


@pytest.mark.parametrize(
    ("values", "least", "chosen"),
    [
        ([], 1, 1000),
        ([100, 1000], 101, 500),
        ([1000], 1001, 5000),
        ([1000, 2000], 1001, 1500),
        ([10, 11], 11, 11),
        ([999_999_999], 1_000_000_000, 1_000_000_000),
    ],
)
def test_new_class_gets_a_round_value_below_the_next_one_in_use(values, least, chosen):
    # A class that may preempt would be taken in place of a new one.
    classes = [priority_class(f"c-{value}", value, preemptionPolicy="Never") for value in values]
    snapshot = cluster(node("n1"), classes, pod("own", "1", owner=("Job", "own")))

    assert priority_for(snapshot.all(Pod)["default/own"], least, snapshot).priority == chosen


@pytest.mark.parametrize(
    ("name", "is_offered"),
    [("join-beside-its-primary", False), ("join-with-an-empty-claim", True)],
)
def test_job_of_a_new_replica_may_evict_others_but_not_its_primary(name, is_offered):
    card = recorded_card(name, "preempt", "job/pg/pg-2-join")

    assert "add-node" in card.offered
    assert ("raise-priority" in card.mentioned) == is_offered
