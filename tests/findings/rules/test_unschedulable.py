"""The rule unschedulable."""

import pytest

from tests.findings.rules.cases.unschedulable import CASES
from tests.findings.rules.objects import TWO
from tests.findings.sets import (
    Mentions,
    found,
    manifests,
    report,
    workload,
)


@pytest.mark.parametrize("name", CASES)
def test_findings(name: str) -> None:
    snapshot, parts, expected = CASES[name]

    assert found(snapshot, *parts) == expected


def test_finding_has_a_fix_and_explains_the_nodes() -> None:
    (finding,) = report(TWO, manifests(workload("Deployment", "x", 1, "5"))).findings

    assert finding.fix is not None
    assert finding.fix.message.startswith("lower container main's cpu request from 5 to 4")
    assert Mentions("Nodes: 2 nodes", "closest a", "5 cpu", "4 of 4 free") in finding.details
