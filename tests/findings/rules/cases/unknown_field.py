"""The cases of the rule unknown-field, each with its expected findings."""

from tests.findings.rules.objects import TWO, Case
from tests.findings.sets import (
    document,
    workload,
)

FIXED = {"podFixed": {"cpu": "1"}}
CASES: dict[str, Case] = {
    "an overhead under kube-scheduler 1.11": (
        TWO,
        [
            document(
                "node.k8s.io/v1", "RuntimeClass", {"name": "vm"}, handler="vm", overhead=FIXED
            ),
            workload("Job", "x", None, "1", runtimeClassName="vm", overhead={"cpu": "1"}),
        ],
        [
            (
                "unknown-field",
                "Job prod/x",
                "Job prod/x has a field without effect: kube-scheduler 1.11 ignores spec.overhead",
            )
        ],
    ),
}
