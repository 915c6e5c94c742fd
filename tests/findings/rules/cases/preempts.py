"""The cases of the rule preempts, each with its expected findings."""

from tests.findings.rules.objects import Case, priority_class
from tests.findings.sets import (
    cluster,
    node,
    running,
    workload,
)

CASES: dict[str, Case] = {
    "pods that evict others": (
        cluster(node("a"), running("low", "3", "a")),
        [
            priority_class("high", 1000),
            workload("Deployment", "x", 1, "2", priorityClassName="high"),
        ],
        [
            (
                "preempts",
                "Deployment prod/x",
                "Deployment prod/x would evict pod prod/low: its pods have a higher priority, and "
                "take the room on a",
            )
        ],
    ),
}
