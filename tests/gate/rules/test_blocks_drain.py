"""The rule blocks-drain."""

import pytest

from tests.gate.rules.cases import TWO, Case
from tests.gate.sets import (
    budget,
    cluster,
    found,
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
                "never allows an eviction: minAvailable 51%, 2 pods in Deployment prod/x",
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
                "never allows an eviction: no minAvailable or maxUnavailable, "
                "2 pods in Deployment prod/x",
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
                "PodDisruptionBudget prod/x never allows an eviction: "
                "minAvailable 1, 1 pod in Deployment prod/x",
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
                "a cannot be drained: PodDisruptionBudget prod/x needs 2 Ready pods and has 2",
            )
        ],
    ),
}


@pytest.mark.parametrize("name", CASES)
def test_findings(name: str) -> None:
    snapshot, parts, expected = CASES[name]

    assert found(snapshot, *parts) == expected
