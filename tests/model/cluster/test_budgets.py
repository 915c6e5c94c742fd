"""How many evictions a disruption budget allows."""

from typing import Any

import pytest

from kschedx.model.api.policy import PodDisruptionBudgetSpec
from kschedx.model.cluster.workloads.budgets import budget_health


@pytest.mark.parametrize(
    ("rule", "healthy", "expected", "allowed"),
    [
        ({"min_available": 1}, 1, 1, 0),
        ({"min_available": 0}, 1, 1, 1),
        ({"min_available": 2}, 4, 5, 2),
        ({"min_available": 5}, 4, 5, 0),
        ({"min_available": "50%"}, 5, 5, 2),
        ({"max_unavailable": 2}, 4, 5, 1),
        ({"max_unavailable": "1%"}, 5, 5, 1),
        ({"max_unavailable": 9}, 4, 5, 4),
        ({"min_available": 0}, 0, 0, 0),
        ({}, 5, 5, 0),
    ],
)
def test_budget_allows_the_expected_number_of_evictions(
    rule: dict[str, Any], healthy: int, expected: int, allowed: int
) -> None:
    assert (
        budget_health(PodDisruptionBudgetSpec(**rule), healthy, expected).disruptions_allowed
        == allowed
    )
