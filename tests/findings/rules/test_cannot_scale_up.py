"""The rule cannot-scale-up, which only `check --all` has."""

import pytest

from tests.findings.rules.cases.cannot_scale_up import CASES
from tests.findings.sets import audit_report


@pytest.mark.parametrize("name", CASES)
def test_findings(name: str) -> None:
    snapshot, _, expected = CASES[name]

    findings = audit_report(snapshot).findings
    assert [(each.rule, str(each.object), each.message) for each in findings] == expected
