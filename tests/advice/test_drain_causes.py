"""A stuck drain gets the fix that removes its cause: to wait, or to leave out a step."""

import pytest

from tests.advice.cards import asked, output_of, tried
from tests.replay.simulate.clusters import budget, deployment, node, pod
from tests.screens import flat

NODES = [node("n1"), node("n2")]
WEB = [*deployment("web", "1", "n1", "n1"), budget("web", "web", minAvailable=1)]
DRAIN = "simulate-drain", "n1", "--force"


def ci_pods(restart_policy="Never", owner=None, limit=0):
    build = pod("build", "1", on="n1", owner=owner, restartPolicy=restart_policy)
    # For an unknown owner, the budget's own status counts.
    status = {"disruptionsAllowed": 0, "currentHealthy": 1}
    return [build, budget("ci", "build", maxUnavailable=limit) | {"status": status}]


@pytest.mark.parametrize("owner", [None, ("Workflow", "nightly")])
def test_first_fix_waits_for_pods_that_run_to_completion(owner):
    items = [*NODES, *ci_pods(owner=owner)]

    first = asked(items, *DRAIN).shown[0]

    assert first.kind == "wait"
    assert "kubectl cordon n1" in first.text
    assert "waits at least until the pod has finished" in flat(output_of(items, *DRAIN))


@pytest.mark.parametrize(
    "pods", [ci_pods("Always"), ci_pods(owner=("VirtualMachineInstance", "vm"))]
)
def test_waiting_is_no_fix_for_pods_that_keep_running(pods):
    assert "wait" not in {fix.kind for fix in asked([*NODES, *pods], *DRAIN).fixes}


def test_waiting_does_not_come_first_if_another_budget_blocks_too():
    web = [*deployment("web", "1", "n1"), budget("web", "web", minAvailable=1)]

    card = asked([*NODES, *ci_pods(), *web], *DRAIN)

    assert card.shown[0].is_complete
    assert all("not enough" in fix.text for fix in card.fixes if fix.kind == "wait")


def test_upgrade_by_hand_keeps_its_other_nodes_open_while_it_waits():
    nodes = [node(name, labels={"pool": "a"}) for name in ("n1", "n2")]
    items = [*nodes, *ci_pods(owner=("Workflow", "nightly"))]

    first = asked(items, "simulate-upgrade", "--nodes", "pool=a").shown[0]

    assert first.action.startswith("Cordon n1, and wait")


@pytest.mark.parametrize("command", [DRAIN, ("check", "--all")])
@pytest.mark.parametrize(("limit", "is_count_decisive"), [(0, False), (1, True)])
def test_missing_count_is_the_reason_only_if_a_count_would_help(command, limit, is_count_decisive):
    screen = flat(output_of([*NODES, *ci_pods(limit=limit)], *command))

    assert ("ci cannot count its pods" in screen) is is_count_decisive
    assert ("never allow" in screen) is not is_count_decisive


def test_cordon_in_the_script_is_named_and_left_out():
    script = "kubectl cordon n2\nkubectl drain n1"

    screen = flat(output_of([*NODES, *WEB], "try", "-", script=script))

    assert "n1 and n2 are cordoned" in screen
    assert "1. Leave out the cordon of Node n2" in screen


def test_step_that_does_not_block_the_drain_stays():
    web = [*deployment("web", "1", "n1"), budget("web", "web", minAvailable=1)]

    card = tried([*NODES, node("n3"), *web], "kubectl cordon n2\nkubectl drain n1")

    assert "take-back" not in card.mentioned


def test_drain_of_the_only_node_is_left_out_before_budgets_are_bypassed():
    card = tried([node("n1"), *WEB], "kubectl drain n1\nkubectl uncordon n1")

    assert card.shown[0].action.startswith("Leave the drain out")
    assert any("--disable-eviction" in fix.action for fix in card.shown[1:])


def test_drain_is_not_left_out_if_it_is_the_whole_script():
    card = tried([node("n1"), *WEB], "kubectl drain n1")

    assert not any("Leave" in fix.action for fix in card.fixes)


def test_pending_pod_that_needs_the_drained_node_is_not_the_first_thing_to_repair():
    host = {"kubernetes.io/hostname": "n1"}
    *api, unready, pending = deployment("api", "3", "n1", "", nodeSelector=host)
    unready["status"]["conditions"] = [{"type": "Ready", "status": "False"}]
    items = [*NODES, *api, unready, pending, budget("api", "api", maxUnavailable=1)]

    assert asked(items, *DRAIN).shown[0].is_complete
