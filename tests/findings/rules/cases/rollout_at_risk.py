"""The cases of the rule rollout-at-risk, each with its expected findings."""

from tests.findings.rules.objects import Case
from tests.findings.sets import (
    Mentions,
    cluster,
    document,
    existing_set,
    node,
    running,
    workload,
)

CASES: dict[str, Case] = {
    "room for one pod more only without the others": (
        cluster(node("a"), running("other", "3", "a")),
        [workload("Deployment", "x", 1, "1")],
        [
            (
                "rollout-at-risk",
                "Deployment prod/x",
                Mentions("today's cluster", "next rollout of Deployment prod/x", "free cpu"),
            )
        ],
    ),
    "a change into which a waiting pod steps if the scheduler is idle": (
        cluster(
            node("a"),
            node("b"),
            document(
                "scheduling.k8s.io/v1",
                "PriorityClass",
                {"name": "calm", "uid": "calm"},
                value=10,
                preemptionPolicy="Never",
            ),
            existing_set("db", "3", "a", "b", priorityClassName="calm", priority=10),
            running("w", "3", ""),
        ),
        [workload("StatefulSet", "db", 2, "3", image="app:2", priorityClassName="calm")],
        [
            (
                "rollout-at-risk",
                "StatefulSet prod/db",
                "the rollout of StatefulSet prod/db may deadlock at its first pod: pod w takes "
                "its place",
            )
        ],
    ),
}
