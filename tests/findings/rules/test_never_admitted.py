"""The rule never-admitted, and the placement of the pods of Kueue's jobs."""

import pytest

from tests.findings.rules.cases.never_admitted import (
    CASES,
    NO_NODE,
    job,
    queues,
)
from tests.findings.sets import (
    Mentions,
    cluster,
    found,
    manifests,
    node,
    report,
    running,
)

pytestmark = pytest.mark.usefixtures("any_definition")


@pytest.mark.parametrize("name", CASES)
def test_findings(name: str) -> None:
    snapshot, parts, expected = CASES[name]

    assert found(snapshot, *parts) == expected


def test_suspended_job_is_checked_against_the_nodes_even_if_its_queue_was_not_read() -> None:
    findings = found(cluster(node("a"), complete=False), job(1, "6"))

    assert findings[0] == NO_NODE
    assert [rule for rule, _, _ in findings] == ["unschedulable", "not-checked"]


def test_job_that_only_the_webhook_suspends_is_not_checked_if_its_queue_was_not_read() -> None:
    dump = cluster(node("a"), running("other", "1", "a"), complete=False)
    findings = found(dump, job(1, "1", suspend=False))

    assert [rule for rule, _, _ in findings] == ["not-checked"]
    assert found(cluster(node("a")), job(1, "1", suspend=False)) == []


def test_rows_compare_the_need_of_all_pods_with_the_quota() -> None:
    (finding,) = report(cluster(node("a"), *queues("2")), manifests(job(2, "2"))).findings

    rows = {row.label: row.text for row in finding.rows}
    assert (rows["Needs"], rows["Quota"]) == (Mentions("4 cpu"), Mentions("2 cpu"))
