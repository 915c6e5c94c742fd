"""The rule replicas-reset."""

import pytest

from tests.findings.rules.cases.replicas_reset import CASES
from tests.findings.sets import found

pytestmark = pytest.mark.usefixtures("any_definition")


@pytest.mark.parametrize("name", CASES)
def test_findings(name: str) -> None:
    snapshot, parts, expected = CASES[name]

    assert found(snapshot, *parts) == expected
