"""The cases of the rule field-conflict, each with its expected findings."""

from tests.findings.rules.objects import Case
from tests.findings.sets import (
    cluster,
    node,
    workload,
)
from tests.findings.upgrades.objects import db, managed, stored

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
