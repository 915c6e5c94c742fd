"""The cases of the rule immutable-field, each with its expected findings."""

from tests.findings.rules.objects import TWO, Case, claims
from tests.findings.sets import (
    cluster,
    existing_set,
    node,
    workload,
)

CASES: dict[str, Case] = {
    "another selector": (
        cluster(node("a"), workload("Deployment", "x", 0, "1", metadata={"uid": "x"})),
        [workload("Deployment", "x", 0, "1").replace('"app": "x"', '"app": "y"')],
        [
            (
                "immutable-field",
                "Deployment prod/x",
                "the API server would refuse Deployment prod/x: "
                "spec.selector.matchLabels.app cannot be changed from x to y",
            )
        ],
    ),
    "a selector for other pods": (
        TWO,
        [
            workload(
                "Deployment", "x", 0, "1", workload_spec={"selector": {"matchLabels": {"app": "y"}}}
            )
        ],
        [
            (
                "immutable-field",
                "Deployment prod/x",
                "the API server would refuse Deployment prod/x: spec.selector does not match the "
                "labels of the template",
            )
        ],
    ),
    "a larger claim of a StatefulSet": (
        cluster(node("a"), existing_set("db", "1", "a", workload_spec=claims("1Gi"))),
        [workload("StatefulSet", "db", 1, "1", workload_spec=claims("2Gi"))],
        [
            (
                "immutable-field",
                "StatefulSet prod/db",
                "the API server would refuse StatefulSet prod/db: spec.volumeClaimTemplates[d]"
                ".spec.resources.requests.storage cannot be changed from 1Gi to 2Gi",
            )
        ],
    ),
    "another image of a Job that exists": (
        cluster(node("a"), workload("Job", "x", None, "1", metadata={"uid": "x"})),
        [workload("Job", "x", None, "1", image="app:2")],
        [
            (
                "immutable-field",
                "Job prod/x",
                "the API server would refuse Job prod/x: spec.template of a Job cannot change its "
                "image",
            )
        ],
    ),
}
