"""The cases of the rule cannot-lose-a-node, each with its expected findings."""

from tests.findings.rules.objects import TWO, Case
from tests.findings.sets import (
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
                    "no node has enough free cpu for the extra pod of its rollout"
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
