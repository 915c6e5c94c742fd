"""Manifests about which no rule reports anything, and settings that change the findings."""

import pytest

from kschedx.findings.findings import Severity
from kschedx.findings.settings import CheckSettings
from tests.findings.rules.objects import (
    CLAIM,
    RECREATED,
    SET,
    TWO,
    USES_CLAIM,
    Case,
    claim,
    claims,
    priority_class,
    storage_class,
    volume,
)
from tests.findings.sets import (
    budget,
    cluster,
    existing_set,
    found,
    manifests,
    node,
    report,
    workload,
)

CASES: dict[str, Case] = {
    "all fits": (TWO, [workload("Deployment", "x", 2, "2")], []),
    "the same claim in other words": (
        cluster(node("a"), existing_set("db", "1", "a", workload_spec=claims("1Gi"), mounted="d")),
        [workload("StatefulSet", "db", 1, "1", workload_spec=claims("1024Mi"), mounted="d")],
        [],
    ),
    "a Job that exists, and one that Argo CD recreates": (
        cluster(node("a"), *(workload("Job", n, None, "1", metadata={"uid": n}) for n in "xy")),
        [
            workload("Job", "x", None, "1"),
            workload("Job", "y", None, "1", image="app:2", metadata=RECREATED),
        ],
        [],
    ),
    "nothing changes": (SET, [workload("StatefulSet", "db", 2, "3")], []),
    "a class that the manifests bring": (
        TWO,
        [priority_class("p", 10), workload("Deployment", "x", 1, "1", priorityClassName="p")],
        [],
    ),
    "a claim that is provisioned at once": (
        cluster(node("a"), storage_class("Immediate")),
        [claim(), workload("Deployment", "x", 1, "1", volumes=USES_CLAIM)],
        [],
    ),
    "a claim that finds a volume": (
        cluster(node("a"), volume("2Gi")),
        [claim(), workload("Deployment", "x", 1, "1", volumes=USES_CLAIM)],
        [],
    ),
    "claims of a set, provisioned at once": (
        cluster(node("a"), storage_class("Immediate")),
        [
            workload(
                "StatefulSet",
                "x",
                2,
                "1",
                workload_spec={
                    "volumeClaimTemplates": [{"metadata": {"name": "d"}, "spec": CLAIM}]
                },
            )
        ],
        [],
    ),
    "an ephemeral volume": (
        cluster(node("a"), storage_class("WaitForFirstConsumer")),
        [
            workload(
                "Deployment",
                "x",
                2,
                "1",
                volumes=[{"name": "d", "ephemeral": {"volumeClaimTemplate": {"spec": CLAIM}}}],
            )
        ],
        [],
    ),
    "a budget that allows one at a time": (
        TWO,
        [workload("Deployment", "x", 2, "1"), budget("x", "x", maxUnavailable=1)],
        [],
    ),
    "a change that rolls": (SET, [workload("StatefulSet", "db", 2, "3", image="app:2")], []),
}


@pytest.mark.parametrize("name", CASES)
def test_findings(name: str) -> None:
    snapshot, parts, expected = CASES[name]

    assert found(snapshot, *parts) == expected


def test_severities_can_be_changed_and_rules_disabled() -> None:
    new = manifests(workload("Deployment", "x", 1, "1"), budget("x", "x", minAvailable=1))
    louder = CheckSettings().with_options(["blocks-drain=error"])
    silent = CheckSettings().with_options(disabled=["blocks-drain"])

    assert [f.severity for f in report(TWO, new).findings] == [Severity.WARNING]
    assert [f.severity for f in report(TWO, new, louder).failing_findings] == [Severity.ERROR]
    assert report(TWO, new, silent).findings == ()
