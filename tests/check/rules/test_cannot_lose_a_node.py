"""The rule cannot-lose-a-node."""

import pytest

from tests.check.rules.cases import TWO, Case
from tests.check.sets import (
    found,
    workload,
)

CASES: dict[str, Case] = {
    "the other node has no capacity": (
        TWO,
        [workload("Deployment", "x", 2, "3")],
        [
            (
                "can-never-roll",
                "Deployment prod/x",
                (
                    "no later rollout of Deployment prod/x could complete: "
                    "both nodes have too little free cpu"
                ),
            ),
            (
                "cannot-lose-a-node",
                "Deployment prod/x",
                "Deployment prod/x could not replace its pods if a were lost: its only pod there "
                "fits no other node",
            ),
        ],
    ),
    "the other node has capacity": (TWO, [workload("Deployment", "x", 2, "1")], []),
}


@pytest.mark.parametrize("name", CASES)
def test_findings(name: str) -> None:
    snapshot, parts, expected = CASES[name]

    assert found(snapshot, *parts, node_loss=True) == expected
