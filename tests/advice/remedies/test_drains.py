"""The fixes of a drain that gets stuck have no needless step, and explain a long duration."""

import pytest

from kschedx.answers.nodes.drain import DrainPlan, simulate_drain
from tests.advice.cards import asked, tried
from tests.replay.simulate.clusters import (
    budget,
    choice,
    cluster,
    deployment,
    node,
    spread_over_nodes,
)


def fixes(*parts):
    return simulate_drain(cluster(*parts), ["n1"], choice(), DrainPlan()).fixes


def test_a_remedy_that_was_tried_in_vain_is_no_step_of_a_fix():
    snapshot = cluster(
        node("n1", "11"),
        node("n2", "2"),
        node("n3", "2"),
        deployment("web", "1", "n2", "n1", "n3", **spread_over_nodes("web")),
        budget("web", "web", maxUnavailable=0),
        deployment("api", "3", "n1", "n1", "n1"),
        budget("api", "api", minAvailable="50%"),
    )

    report = simulate_drain(snapshot, ["n1"], choice(), DrainPlan())

    found = report.fixes
    assert [fix.codes for fix in found] == [
        ("add-node", "allow-one-eviction"),
        ("add-node", "restart-elsewhere"),
    ]
    # A patch of the spread rule rolls web out before the cordon, so that a pod returns to n1.
    (failing,) = (fix for fix in report.rejected_fixes if fix.rule == "fails-as-printed")
    assert "Honor" in failing.message
    # With one node, the restart would leave a pod Pending. With two, api needs no restart.
    assert found[1].action.startswith("Add 2 nodes")
    assert all(fix.solves_problem and not any(fix.count_losses()) for fix in found)
    assert not any("default/api" in fix.action for fix in found)


def test_a_fix_says_where_its_minutes_come_from():
    web = deployment("web", "1", "n1", "n2", terminationGracePeriodSeconds=300)

    first, *_ = fixes(node("n1"), node("n2"), web, budget("web", "web", maxUnavailable=0))

    assert 300 <= first.outcome.drain.seconds < 360
    assert any(row.label == "Note" and "grace period of 5m" in row.text for row in first.rows)


def test_replica_is_added_for_a_budget_that_allows_no_eviction():
    web = [*deployment("web", "1", "n1"), budget("web", "web", minAvailable=1)]

    card = tried([node("n1"), node("n2"), *web], "kubectl drain n1")

    assert card.shown[0].is_complete
    assert "--disable-eviction" not in " ".join(fix.text for fix in card.shown)


def test_drain_that_no_budget_blocks_gets_no_fix():
    web = [*deployment("web", "1", "n1", "n2"), budget("web", "web", minAvailable=1)]

    assert tried([node("n1"), node("n2"), *web], "kubectl drain n1").fixes == []


@pytest.mark.parametrize(("drained", "is_split"), [("n1 n2", False), ("n1 n2 n3", True)])
def test_nodes_are_taken_in_turn_if_the_unblocked_drain_leaves_pods_no_node(drained, is_split):
    nodes = [node(name, labels={"old": str(name in drained)}) for name in ("n1", "n2", "n3")]
    items = [*nodes, *deployment("web", "1", "n1"), budget("web", "web", minAvailable=1)]

    card = asked(items, "simulate-drain", "-l", "old=True")

    assert card.shown[0].is_complete
    assert {"one node at a time" in fix.action for fix in card.shown} == {is_split}
    assert not any("ends with no Ready pod" in fix.text for fix in card.shown)
