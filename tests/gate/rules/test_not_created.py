"""The rule not-created."""

import pytest

from kschedx.answers.why import WhyQuestion, why
from kschedx.api.release import Release
from tests.builders import setup
from tests.gate.rules.cases import TWO, Case, bare, limits, quota
from tests.gate.sets import (
    cluster,
    found,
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
                "2 of the 5 pods of Deployment prod/x would not be created: ResourceQuota q: 3 of"
                " 3 requests.cpu used, the next pod needs 1",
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
                "the API server would refuse Pod prod/x: ResourceQuota q: 1 of 1 pods used, the "
                "next pod needs 1",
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
                "the API server would refuse the pods of Deployment prod/x: LimitRange l: "
                "container main has a cpu limit of 2, the maximum is 1",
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
                "the API server would refuse the pods of Deployment prod/x: LimitRange l: the pod"
                " requests no memory, the minimum is 1Gi",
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
                "the API server would refuse the pods of Deployment prod/x: LimitRange l: "
                "container main requests 1 cpu and has a cpu limit of 3, the maximum ratio is 2",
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


@pytest.mark.parametrize("name", CASES)
def test_findings(name: str) -> None:
    snapshot, parts, expected = CASES[name]

    assert found(snapshot, *parts) == expected


def test_why_and_check_name_the_same_quota() -> None:
    """A quota on limits: `why` once knew only those on requests."""
    resources = {"requests": {"cpu": "1"}, "limits": {"cpu": "2"}}
    web = workload("ReplicaSet", "web", 1, "1", resources=resources)
    message = "ResourceQuota q: 0 of 1 limits.cpu used, the next pod needs 2"
    there = cluster(node("a"), quota(**{"limits.cpu": "1"}), web)

    state = why(there, WhyQuestion("rs/web", namespace="prod"), setup(Release())).workload

    assert state is not None
    assert [(cause.code, cause.message) for cause in state.not_created] == [
        ("quota-exceeded", message)
    ]
    assert found(cluster(node("a"), quota(**{"limits.cpu": "1"})), web) == [
        (
            "not-created",
            "ReplicaSet prod/web",
            f"the only pod of ReplicaSet prod/web would not be created: {message}",
        )
    ]
