"""The rule rollout-deadlock."""

import pytest

from tests.findings.rules.cases.rollout_deadlock import CASES
from tests.findings.sets import (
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
