"""The rule not-created."""

import pytest

from kschedx.answers.pending.why import WhyQuestion, why
from kschedx.model.api.release import Release
from tests.builders import setup
from tests.findings.rules.cases.not_created import CASES
from tests.findings.rules.objects import quota
from tests.findings.sets import (
    Mentions,
    cluster,
    found,
    manifests,
    node,
    report,
    workload,
)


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
