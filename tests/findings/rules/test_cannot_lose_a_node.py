"""The rule cannot-lose-a-node."""

import pytest

from tests.findings.rules.cases.cannot_lose_a_node import CASES
from tests.findings.sets import (
    found,
)


@pytest.mark.parametrize("name", CASES)
def test_findings(name: str) -> None:
    snapshot, parts, expected = CASES[name]

    assert found(snapshot, *parts, node_loss=True) == expected
