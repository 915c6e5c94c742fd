"""The cases of the rule blocks-drain, each with its expected findings."""

from tests.findings.rules.objects import TWO, Case
from tests.findings.sets import (
    Mentions,
    budget,
    cluster,
    node,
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
