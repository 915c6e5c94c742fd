"""A request of the pod is lowered, so that it fits a node, a quota or a LimitRange."""

from kschedx.answers.rollouts.upgrade import simulate_upgrade
from kschedx.changes.scenarios.rollout.change import with_requests
from tests.advice.cards import applied, in_why_and_try, of_cell, of_new_workload, output_of, why
from tests.advice.objects import limit_range, with_container
from tests.replay.simulate.clusters import (
    choice,
    cluster,
    daemon_set,
    deployment,
    node,
    options,
    workload,
)
from tests.replay.simulate.stuck_restarts import TWO_NODES, fix_with
from tests.screens import flat


def test_a_daemon_sets_request_is_lowered_until_it_fits_the_fullest_node() -> None:
    others = deployment("a", "1800m", "n1"), deployment("b", "2200m", "n2")
    snapshot = cluster(*TWO_NODES, daemon_set("web", "1", "n1", "n2"), *others)
    bigger = with_requests(workload(snapshot, "web"), "c", {"cpu": "2500m"})

    fix = fix_with(simulate_upgrade(snapshot, [bigger], choice(), options()), "lower-request")

    assert (fix.codes, fix.solves_problem) == (("lower-request",), True)
    assert "DaemonSet web from 2500m to 1800m" in fix.action


@in_why_and_try
def test_request_that_no_node_could_hold_is_lowered(command):
    recreated = deployment("web", "6", "", workload_spec={"strategy": {"type": "Recreate"}})

    card = of_new_workload(command, [node("n1")], recreated)

    assert "from 6 to 4" in card.fix("lower-request").action


def test_deep_cut_of_a_request_that_a_node_could_hold_is_a_detail():
    card = why([node("n1"), *deployment("db", "2", "n1"), *deployment("web", "3", "")])

    assert card.detail("lower-request").rule == "request-can-be-met"


def test_request_far_above_a_limit_range_goes_back_to_that_of_the_running_pods():
    bounds = limit_range(default={"cpu": "1"}, max={"cpu": "1"})
    items = [node("a"), bounds, *deployment("web", "700m", "a")]

    first = applied(items, deployment("web", "3", "a")[0], command="check").shown[0]

    assert (first.codes, "+ cpu: 700m" in first.text) == ("lower-request", True)


@in_why_and_try
def test_lower_request_leaves_room_for_the_next_rollout(command):
    """A pod of 5 cpu would fit n1, but a rollout then starts a second one, which needs n2."""
    web = deployment("web", "9", "")

    fix = of_new_workload(command, [node("n1", "5"), node("n2", "4600m")], web).fix("lower-request")

    assert "+ cpu: 4500m" in fix.text
    assert "room for the next rollout" in fix.text


@in_why_and_try
def test_earlier_number_in_a_larger_unit_is_corrected_and_gets_no_larger_nodes(command):
    card = of_cell(command, "wrong-unit.statefulset")

    assert card.shown[0].kind == "correct-value"
    assert card.shown[0].action.endswith("from 512Gi to 512Mi")
    assert "add-node" not in card.offered


def test_request_that_is_a_little_too_large_is_not_cut_to_what_a_full_node_has_left():
    full_node = [node("n1"), *daemon_set("logs", "300m", "n1"), *deployment("db", "3200m", "n1")]
    items = [*full_node, *deployment("web", "3800m", "")]

    card = why(items)
    screen = flat(output_of(items, "why", "deploy/web"))

    assert card.shown[0].codes == "add-node"
    assert card.detail("lower-request").rule == "request-can-be-met"
    assert "and at most 3700m cpu after its DaemonSets" in screen


def test_title_names_the_limit_that_follows_only_one_of_two_requests():
    resources = {"requests": {"cpu": "6", "memory": "20Gi"}, "limits": {"memory": "20Gi"}}
    web = with_container(deployment("web", "6", ""), resources=resources)

    action = why([node("n1"), *web]).fix("lower-request").action

    assert "memory (and the memory limit with it)" in action


def test_note_of_a_fix_with_two_edits_says_what_the_app_must_do_with():
    tainted = node("n1") | {"spec": {"taints": [{"key": "team", "effect": "NoSchedule"}]}}

    card = why([tainted, *deployment("web", "4500m", "")])

    (fix,) = (each for each in card.shown if "lower-request" in each.codes)
    assert "only if the app can do with the lower request" in fix.text
