"""The rule rollout-deadlock."""

import pytest

from tests.check.rules.cases import Case
from tests.check.sets import (
    Mentions,
    cluster,
    existing_set,
    found,
    manifests,
    node,
    report,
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


@pytest.mark.parametrize("name", CASES)
def test_findings(name: str) -> None:
    snapshot, parts, expected = CASES[name]

    assert found(snapshot, *parts) == expected


def test_finding_names_the_pod_that_takes_the_freed_resources_and_has_a_fix() -> None:
    snapshot = cluster(
        node("a"), node("b"), existing_set("db", "3", "a", "b"), running("w", "3", "")
    )
    new = manifests(workload("StatefulSet", "db", 2, "3", image="app:2"))
    (finding,) = report(snapshot, new).findings

    assert Mentions("Used by: prod/w", " b ", "3 cpu", "priority 0") in finding.details
    assert finding.fix is not None
