"""The rule already-failing."""

import pytest

from tests.findings.rules.cases.already_failing import CASES, PENDING, db
from tests.findings.sets import (
    cluster,
    document,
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


def test_finding_is_left_out_beside_an_error() -> None:
    assert [rule for rule, *_ in found(PENDING, *db(3))] == ["unschedulable"]


def test_base_does_not_hide_the_finding() -> None:
    same = manifests(*db(2))

    findings = report(PENDING, same, base=same).findings

    assert [(finding.rule, finding.severity) for finding in findings] == [
        ("already-failing", "warning")
    ]


@pytest.mark.parametrize(
    ("replicas", "outcome", "failed"),
    [(1, "completes", False), (2, "at-risk", False), (3, "stuck", True)],
)
def test_outcome_says_what_the_exit_code_does_not(
    replicas: int, outcome: str, failed: bool
) -> None:
    found = report(PENDING, manifests(*db(replicas)))

    assert (found.outcome, found.failed) == (outcome, failed)


def test_note_that_a_rollout_is_not_checked_does_not_replace_the_warning() -> None:
    denied = 'Error creating: admission webhook "policy.example" denied the request: no'
    about = {"kind": "StatefulSet", "name": "db", "namespace": "prod", "uid": "db"}
    fields = {"type": "Warning", "reason": "FailedCreate", "involvedObject": about}
    event = document("v1", "Event", {"name": "e", "namespace": "prod"}, message=denied, **fields)
    lacking = workload("StatefulSet", "db", 1, "1", metadata={"uid": "db"})
    new = workload("StatefulSet", "db", 1, "1", image="app:2")

    rules = {rule for rule, *_ in found(cluster(node("n1"), lacking, event), new)}

    assert rules == {"already-failing", "not-checked"}
