"""The cases of the rule not-checked, each with its expected findings."""

from tests.findings.rules.objects import TWO, Case, bare
from tests.findings.sets import (
    cluster,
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
                "Pod prod/x is not checked: schedulerName is yunikorn, but this scheduler only "
                "serves default-scheduler",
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
        [
            (
                "not-checked",
                "Pod prod/x",
                "Pod prod/x is not checked: it waits for the scheduling gate g",
            )
        ],
    ),
    "a class of which the snapshot knows nothing": (
        cluster(node("a"), complete=False),
        [workload("Deployment", "x", 1, "1", priorityClassName="p")],
        [
            (
                "not-checked",
                "Deployment prod/x",
                "Deployment prod/x is not checked: no PriorityClass objects were read, so "
                "p is unknown",
            )
        ],
    ),
}
