"""`why` names a cordoned node whose last pods a budget holds, as in a drain that hangs."""

import json

import pytest

from tests.questions import ask_about
from tests.replay.simulate.clusters import budget, daemon_set, deployment, node
from tests.screens import Screen

HELD = "PodDisruptionBudget default/ledger allows no eviction of its last pod"


def cluster(*others, is_cordoned=True, allowed=0, expected=1):
    drained = node("n1") | {"spec": {"unschedulable": is_cordoned}}
    status = {"disruptionsAllowed": allowed, "expectedPods": expected}
    rule = budget("ledger", "ledger", minAvailable=1) | {"status": status}
    agent = daemon_set("agent", "100m", "n1", "n2")
    return [drained, node("n2"), *deployment("ledger", "1", "n1"), *agent, rule, *others]


def test_overview_names_the_node_and_the_exit_code_stays(tmp_path):
    answer = ask_about(tmp_path, cluster(), "why", "--exit-code")

    screen = Screen.of(answer.out)
    assert screen.verdict.endswith(", but node n1 cannot be drained now.")
    assert HELD in screen.rows["Nodes"]
    assert screen.rows["Check"].startswith("kschedx simulate-drain n1 --ignore-daemonsets")
    assert answer.code == 0


def test_json_has_the_node_and_its_budget(tmp_path):
    report = json.loads(ask_about(tmp_path, cluster(), "why", "-o", "json").out)

    (held,) = report["heldNodes"]
    assert (held["name"], held["budgets"]) == ("n1", ["default/ledger"])


@pytest.mark.parametrize(
    "items",
    [
        pytest.param(cluster(is_cordoned=False), id="no cordon"),
        pytest.param(cluster(allowed=1), id="the budget allows an eviction"),
        pytest.param(cluster(expected=0), id="the budget has no status"),
        pytest.param(cluster(*deployment("web", "1", "n1")), id="nothing has evicted other pods"),
    ],
)
def test_overview_is_silent_without_signs_of_a_hanging_drain(tmp_path, items):
    screen = Screen.of(ask_about(tmp_path, items, "why").out)

    assert (screen.verdict, screen.rows) == ("No pod is Pending in any namespace.", {})


@pytest.mark.parametrize(
    ("target", "allowed", "verdict"),
    [
        ("node/n1", 0, f"Node n1 cannot be drained now: it is cordoned, and {HELD}"),
        ("node/n1", 1, "Node n1 is closed to ordinary pods: it is cordoned."),
        ("pdb/ledger", 0, "PodDisruptionBudget default/ledger allows no eviction now: it has minA"),
    ],
)
def test_verdict_on_a_node_or_a_budget_says_what_it_allows(tmp_path, target, allowed, verdict):
    answer = ask_about(tmp_path, cluster(allowed=allowed), "why", target)

    assert Screen.of(answer.out).verdict.startswith(verdict)
