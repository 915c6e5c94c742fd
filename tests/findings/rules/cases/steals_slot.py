"""The cases of the rule steals-slot, each with its expected findings."""

from tests.findings.rules.objects import SET, Case
from tests.findings.sets import (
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
                "the rollout of StatefulSet prod/db would deadlock at its first pod: a pod of "
                "Deployment x takes its place",
            ),
            (
                "steals-slot",
                "Deployment prod/x",
                "Deployment prod/x would take the room that the rollout of StatefulSet prod/db "
                "frees",
            ),
            (
                "unschedulable",
                "Deployment prod/x",
                (
                    "the only pod of Deployment prod/x would not get a node: "
                    "both nodes have too little free cpu"
                ),
            ),
        ],
    ),
}
