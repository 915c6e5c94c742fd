"""The cases of the rule rollout-deadlock, each with its expected findings."""

from tests.findings.rules.objects import Case
from tests.findings.sets import (
    cluster,
    existing_set,
    node,
    running,
    workload,
)

CASES: dict[str, Case] = {
    "a change into which a waiting pod steps": (
        cluster(node("a"), node("b"), existing_set("db", "3", "a", "b"), running("w", "3", "")),
        [workload("StatefulSet", "db", 2, "3", image="app:2")],
        [
            (
                "rollout-deadlock",
                "StatefulSet prod/db",
                "the rollout of StatefulSet prod/db would deadlock at its first pod: pod w takes "
                "its place",
            )
        ],
    ),
}
