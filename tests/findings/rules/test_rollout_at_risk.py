"""The rule rollout-at-risk."""

import pytest

from tests.findings.rules.cases.rollout_at_risk import CASES
from tests.findings.sets import (
    cluster,
    document,
    existing_set,
    found,
    node,
    workload,
)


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
