"""The rule blocks-drain."""

import pytest

from tests.check.rules.cases import TWO, Case
from tests.check.sets import (
    Mentions,
    budget,
    cluster,
    existing_set,
    found,
    manifests,
    node,
    report,
    workload,
)

CASES: dict[str, Case] = {
    "a budget that allows nothing": (
        TWO,
        [workload("Deployment", "x", 2, "1"), budget("x", "x", minAvailable="51%")],
        [
            (
                "blocks-drain",
                "PodDisruptionBudget prod/x",
                "PodDisruptionBudget prod/x would never allow an eviction: it has minAvailable "
                "51%, and covers 2 pods of Deployment prod/x",
            )
        ],
    ),
    "a budget without a number": (
        TWO,
        [workload("Deployment", "x", 2, "1"), budget("x", "x")],
        [
            (
                "blocks-drain",
                "PodDisruptionBudget prod/x",
                "PodDisruptionBudget prod/x would never allow an eviction: it has no minAvailable"
                " or maxUnavailable, and covers 2 pods of Deployment prod/x",
            )
        ],
    ),
    "a size too small for the budget that is there": (
        cluster(node("a"), budget("x", "x", minAvailable=1)),
        [workload("Deployment", "x", 1, "1")],
        [
            (
                "blocks-drain",
                "Deployment prod/x",
                "PodDisruptionBudget prod/x would never allow an eviction: it has minAvailable 1,"
                " and covers 1 pod of Deployment prod/x",
            )
        ],
    ),
    "a node whose pods find no other": (
        cluster(node("a"), node("b", "1")),
        [workload("Deployment", "x", 3, "1"), budget("x", "x", minAvailable=2)],
        [
            (
                "blocks-drain",
                "PodDisruptionBudget prod/x",
                Mentions("PodDisruptionBudget prod/x", "drain of a:", "stays Pending"),
            )
        ],
    ),
}


@pytest.mark.parametrize("name", CASES)
def test_findings(name: str) -> None:
    snapshot, parts, expected = CASES[name]

    assert found(snapshot, *parts) == expected


@pytest.mark.parametrize(
    ("nodes", "replicas", "new", "known"), [("a", 1, 0, 1), ("ab", 1, 1, 0), ("a", 2, 0, 0)]
)
def test_budget_of_the_cluster_is_new_only_if_the_change_makes_it_block(
    nodes, replicas, new, known
):
    running = existing_set("x", "1", *nodes)
    snapshot = cluster(node("a"), node("b"), running, budget("x", "x", minAvailable=1))
    base = manifests(workload("StatefulSet", "x", len(nodes), "1"))

    got = report(snapshot, manifests(workload("StatefulSet", "x", replicas, "2")), base=base)

    assert ([each.rule for each in got.findings], got.in_base) == (["blocks-drain"] * new, known)
