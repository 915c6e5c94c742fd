"""The cases of the rule not-created, each with its expected findings."""

from tests.findings.rules.objects import TWO, Case, bare, limits, quota
from tests.findings.sets import (
    Mentions,
    cluster,
    node,
    running,
    workload,
)

CASES: dict[str, Case] = {
    "a quota for some of the replicas": (
        cluster(node("a"), quota(**{"requests.cpu": "3"})),
        [workload("Deployment", "x", 5, "1")],
        [
            (
                "not-created",
                "Deployment prod/x",
                Mentions("2 of the 5 pods of Deployment prod/x", "ResourceQuota q"),
            )
        ],
    ),
    "a quota and a bare pod": (
        cluster(node("a"), quota(pods="1"), running("y", "1", "a")),
        [bare("x", "1")],
        [
            (
                "not-created",
                "Pod prod/x",
                Mentions("refuse Pod prod/x", "ResourceQuota q"),
            )
        ],
    ),
    "a container above what a LimitRange allows": (
        cluster(node("a"), limits({"type": "Container", "max": {"cpu": "1"}})),
        [
            workload(
                "Deployment", "x", 1, "1", resources={"requests": {"cpu": 2}, "limits": {"cpu": 2}}
            )
        ],
        [
            (
                "not-created",
                "Deployment prod/x",
                Mentions("refuse the pods of Deployment prod/x", "LimitRange l"),
            )
        ],
    ),
    "a pod below what a LimitRange wants": (
        cluster(node("a"), limits({"type": "Pod", "min": {"memory": "1Gi"}})),
        [workload("Deployment", "x", 1, "1")],
        [
            (
                "not-created",
                "Deployment prod/x",
                Mentions("refuse the pods of Deployment prod/x", "LimitRange l"),
            )
        ],
    ),
    "a limit too far above its request": (
        cluster(node("a"), limits({"type": "Container", "maxLimitRequestRatio": {"cpu": "2"}})),
        [
            workload(
                "Deployment", "x", 1, "1", resources={"requests": {"cpu": 1}, "limits": {"cpu": 3}}
            )
        ],
        [
            (
                "not-created",
                "Deployment prod/x",
                Mentions("refuse the pods of Deployment prod/x", "LimitRange l"),
            )
        ],
    ),
    "classes that do not exist": (
        TWO,
        [workload("Deployment", "x", 1, "1", priorityClassName="p", runtimeClassName="r")],
        [
            (
                "not-created",
                "Deployment prod/x",
                "the API server would refuse the pods of Deployment prod/x: PriorityClass p does "
                "not exist",
            ),
            (
                "not-created",
                "Deployment prod/x",
                "the API server would refuse the pods of Deployment prod/x: RuntimeClass r does "
                "not exist",
            ),
        ],
    ),
    "a request above its limit": (
        TWO,
        [
            workload(
                "Deployment", "x", 1, "1", resources={"requests": {"cpu": 2}, "limits": {"cpu": 1}}
            )
        ],
        [
            (
                "not-created",
                "Deployment prod/x",
                "the API server would refuse the pods of Deployment prod/x: container main "
                "requests 2 cpu, above its limit of 1",
            )
        ],
    ),
}
