"""The rule steals-slot."""

import pytest

from tests.gate.rules.cases import SET, Case
from tests.gate.sets import (
    found,
    workload,
)

CASES: dict[str, Case] = {
    "a new pod steps into a change": (
        SET,
        [
            workload("StatefulSet", "db", 2, "3", image="app:2"),
            workload("Deployment", "x", 1, "2"),
        ],
        [
            (
                "rollout-deadlock",
                "StatefulSet prod/db",
                "its rollout stops at step 1 of 2: "
                "db-1 stays Pending, 0 of 2 nodes: 2 insufficient cpu",
            ),
            (
                "unschedulable",
                "Deployment prod/x",
                "its only pod gets no node: it fits none of 2 nodes",
            ),
            (
                "steals-slot",
                "Deployment prod/x",
                "it takes the room that the rollout of StatefulSet prod/db frees, which then gets stuck",
            ),
        ],
    ),
}


@pytest.mark.parametrize("name", CASES)
def test_findings(name: str) -> None:
    snapshot, parts, expected = CASES[name]

    assert found(snapshot, *parts) == expected
