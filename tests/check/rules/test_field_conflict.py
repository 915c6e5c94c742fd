"""The rule field-conflict."""

import pytest

from tests.check.rules.cases import Case
from tests.check.sets import (
    cluster,
    found,
    node,
    workload,
)
from tests.upgrades.objects import db, managed, stored

CASES: dict[str, Case] = {
    "replicas that another manager has set": (
        cluster(
            node("a"),
            stored(db("1"), managed(db("1"), "helm", "Apply", {"replicas": 1})),
            complete=False,
        ),
        [workload("StatefulSet", "db", 2, "1")],
        [
            (
                "field-conflict",
                "StatefulSet prod/db",
                "helm upgrade would fail with a conflict in StatefulSet prod/db: somebody else "
                "has set spec.replicas since, such as an autoscaler or kubectl",
            )
        ],
    ),
}


@pytest.mark.parametrize("name", CASES)
def test_findings(name: str) -> None:
    snapshot, parts, expected = CASES[name]

    assert found(snapshot, *parts) == expected
