"""The rule preempts."""

import pytest

from kschedx.findings.findings import Severity
from tests.findings.rules.cases.preempts import CASES
from tests.findings.rules.objects import priority_class
from tests.findings.sets import (
    Mentions,
    budget,
    cluster,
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


def test_details_name_the_victims_and_the_violated_budgets() -> None:
    snapshot = cluster(
        node("a"),
        running("low", "3", "a", labels={"app": "low"}),
        budget("low", "low", minAvailable=1),
    )
    new = manifests(
        priority_class("high", 1000),
        workload("Deployment", "x", 1, "2", priorityClassName="high"),
    )
    (finding,) = report(snapshot, new).findings

    assert finding.severity is Severity.ERROR
    assert finding.details == (Mentions("prod/low on a"),)
    assert finding.notes == (Mentions("Harm", "Budget low"), Mentions("prod/low", "0 at the end"))
