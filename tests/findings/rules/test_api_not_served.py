"""The rule api-not-served."""

import pytest

from kschedx.base.record import replace
from tests.findings.rules.cases.api_not_served import CASES, FLOW
from tests.findings.rules.objects import TWO
from tests.findings.sets import found


@pytest.mark.parametrize("name", CASES)
def test_findings(name: str) -> None:
    snapshot, parts, expected = CASES[name]

    assert found(snapshot, *parts) == expected


def test_version_that_some_release_serves_is_not_checked_if_the_release_is_a_guess() -> None:
    assert [rule for rule, _, _ in found(replace(TWO, version=None), FLOW)] == ["not-checked"]
