"""The rule broken-link."""

import pytest

from tests.findings.rules.cases.broken_link import CASES
from tests.findings.sets import (
    found,
)


@pytest.mark.parametrize("name", CASES)
def test_findings(name: str) -> None:
    snapshot, parts, expected = CASES[name]

    assert found(snapshot, *parts) == expected
