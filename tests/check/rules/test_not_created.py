"""The rule not-created."""

import pytest

from kschedx.answers.why import WhyQuestion, why
from kschedx.api.release import Release
from tests.builders import setup
from tests.check.rules.cases import TWO, Case, bare, limits, quota
from tests.check.sets import (
    Mentions,
    cluster,
    found,
    manifests,
    node,
    report,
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
    (finding,) = report(cluster(node("a"), quota(**{"limits.cpu": "1"})), manifests(web)).findings
    assert (finding.rule, finding.message) == (
        "not-created",
        Mentions("prod/web", "ResourceQuota q"),
    )
    assert finding.notes == tuple(
        f"{row.statement.text}." for row in state.diagnosis.rows if not row.is_detail
    )


AMOUNTS = {
    "a quota for some of the replicas": ("1 cpu", "3 of 3 cpu"),
    "a quota and a bare pod": ("1 of 1 pods",),
    "a container above what a LimitRange allows": ("limit of 2", "1"),
    "a pod below what a LimitRange wants": ("no memory", "1Gi"),
    "a limit too far above its request": ("1 cpu", "limit of 3", "2"),
}


@pytest.mark.parametrize("name", AMOUNTS)
def test_rows_have_the_amounts(name: str) -> None:
    snapshot, parts, _ = CASES[name]

    (finding,) = report(snapshot, manifests(*parts)).findings

    assert " ".join(finding.notes) == Mentions(*AMOUNTS[name])
