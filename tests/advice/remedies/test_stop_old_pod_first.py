"""A rollout that is in its own way stops an old pod before it starts a new one."""

from tests.advice.cards import in_why_and_try, of_cell, of_release, output_of
from tests.advice.objects import with_container
from tests.questions import ask
from tests.replay.simulate.clusters import cluster, deployment, node
from tests.replay.simulate.stuck_restarts import TWO_NODES, fix_with, restart_report


def test_strategy_fix_lets_a_deployment_delete_a_pod_first() -> None:
    workload_spec = {
        "strategy": {"type": "RollingUpdate", "rollingUpdate": {"maxSurge": 1, "maxUnavailable": 0}}
    }
    report = restart_report(
        cluster(*TWO_NODES, deployment("web", "3", "n1", "n2", workload_spec=workload_spec))
    )
    fix = fix_with(report, "set-strategy")

    assert fix.message == "set maxSurge 0 and maxUnavailable 1 in Deployment default/web"
    assert [(each.policy, each.outcome) for each in report.policies[1:]] == [
        ("hold", None),
        ("reserve", None),
    ]


@in_why_and_try
def test_old_pod_that_holds_the_room_stops_first(command):
    new = with_container(deployment("web", "3", ""), image="app:2")

    first = of_release(command, [node("n1")], deployment("web", "3", "n1"), new).shown[0]

    assert (first.codes, first.is_complete) == ("set-strategy", True)


@in_why_and_try
def test_daemon_set_gives_up_the_surge_that_its_own_port_blocks(command):
    first = of_cell(command, "own-port.surging-daemonset").shown[0]

    assert (first.codes, first.is_complete) == ("change-strategy", True)
    assert "maxSurge: 0" in first.text


@in_why_and_try
def test_strategy_stays_if_the_new_pod_would_not_fit_an_empty_node(command):
    card = of_release(
        command, [node("n1")], deployment("web", "1", "n1"), deployment("web", "9", "")
    )

    assert card.shown
    assert "set-strategy" not in [fix.codes for fix in card.fixes]


def test_verdict_of_a_restart_names_the_surge_and_the_resource():
    items = [node("n1"), *deployment("web", "3", "n1")]

    screen = " ".join(output_of(items, "simulate-upgrade", "deploy/web").split())

    assert "No node has enough free cpu for the extra pod of its rollout" in screen


def test_surge_is_not_blamed_if_the_larger_replicas_would_not_fit_without_it():
    items = [node("n1"), *deployment("web", "1", "n1", "n1")]

    screen = output_of(items, "simulate-upgrade", "deploy/web", "--requests", "cpu=3")

    assert screen.startswith("Stuck")
    assert "extra pod" not in " ".join(screen.split())


def test_drop_in_the_next_rollout_starts_from_the_new_number_of_replicas():
    screen = ask("simulate-upgrade", "deploy/web", "--replicas=6", "-f", "example:upgrade").out

    assert "prod/web drops from 6 to 5 Ready pods during the rollout" in screen
