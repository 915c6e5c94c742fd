"""New nodes join one by one, so even a Pending pod of a lower priority may get onto one first."""

import pytest

from tests.advice.cards import why
from tests.replay.simulate.clusters import budget, deployment, node

NEVER = {"preemptionPolicy": "Never"}


def new_nodes(policy, *others):
    web = deployment("web", "1", "n1", "", "", priority=100, **policy)
    return why([node("n1", "1"), *web, *others]).fix("add-node")


@pytest.mark.parametrize(
    ("policy", "batch", "count"),
    [
        (NEVER, deployment("batch", "1", ""), 3),
        (NEVER, deployment("batch", "2", ""), 2),
        (NEVER, deployment("batch", "1", "", nodeSelector={"pool": "other"}), 2),
        ({}, deployment("batch", "1", ""), 2),
    ],
    ids=["stays", "too-large", "other-pool", "is-preempted"],
)
def test_nodes_are_also_for_a_pod_that_would_keep_their_room(policy, batch, count):
    fix = new_nodes(policy, *batch)

    assert f"dd {count} nodes" in fix.action
    assert fix.text.startswith("both waiting pods are scheduled")


def test_pod_that_may_take_the_room_is_named_if_the_nodes_are_not_for_it():
    fix = new_nodes(NEVER, *deployment("batch", "1", *[""] * 12))

    assert "at best" in fix.text
    assert "of Deployment batch may take the room first" in fix.text


@pytest.mark.parametrize(("cpu", "may_break"), [("1", True), ("2", False)])
def test_budget_of_a_pod_that_may_start_and_be_preempted_is_named(cpu, may_break):
    fix = new_nodes({}, *deployment("batch", cpu, ""), budget("batch", "batch", minAvailable=1))

    assert ("may break PodDisruptionBudget batch" in fix.text) is may_break
