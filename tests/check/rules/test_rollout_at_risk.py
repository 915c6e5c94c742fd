"""The rule rollout-at-risk."""

import pytest

from tests.check.rules.cases import Case
from tests.check.sets import (
    Mentions,
    cluster,
    document,
    existing_set,
    found,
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


@pytest.mark.parametrize("name", CASES)
def test_findings(name: str) -> None:
    snapshot, parts, expected = CASES[name]

    assert found(snapshot, *parts) == expected


@pytest.mark.parametrize(("existing", "rules"), [("other", ["rollout-at-risk"]), ("high", [])])
def test_unchanged_workload_is_named_if_its_next_pod_would_be_refused(existing, rules) -> None:
    priority = document("scheduling.k8s.io/v1", "PriorityClass", {"name": existing}, value=0)
    snapshot = cluster(
        node("n1"), priority, existing_set("db", "1", "n1", priorityClassName="high")
    )
    same = workload("StatefulSet", "db", 1, "1", priorityClassName="high")

    assert [rule for rule, *_ in found(snapshot, same)] == rules
