"""The rule not-checked."""

import pytest

from tests.gate.rules.cases import TWO, Case, bare
from tests.gate.sets import (
    cluster,
    found,
    node,
    workload,
)

CASES: dict[str, Case] = {
    "another scheduler": (
        TWO,
        [bare("x", "1").replace('"containers"', '"schedulerName": "yunikorn", "containers"')],
        [
            (
                "not-checked",
                "Pod prod/x",
                "x is not scheduled: schedulerName is yunikorn, "
                "but this scheduler only serves default-scheduler",
            )
        ],
    ),
    "a gate": (
        TWO,
        [
            bare("x", "1").replace(
                '"containers"', '"schedulingGates": [{"name": "g"}], "containers"'
            )
        ],
        [("not-checked", "Pod prod/x", "x is not scheduled: waits for scheduling gate g")],
    ),
    "a class of which the snapshot knows nothing": (
        cluster(node("a"), complete=False),
        [workload("Deployment", "x", 1, "1", priorityClassName="p")],
        [
            (
                "not-checked",
                "Deployment prod/x",
                "the snapshot has no PriorityClass objects, so p is unknown",
            )
        ],
    ),
}


@pytest.mark.parametrize("name", CASES)
def test_findings(name: str) -> None:
    snapshot, parts, expected = CASES[name]

    assert found(snapshot, *parts) == expected
