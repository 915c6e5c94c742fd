"""The rule unknown-field."""

import pytest

from kschedx.answers.check import check
from kschedx.answers.setup import set_up
from kschedx.check.delivery import ManifestChange
from kschedx.schedulers.choice import SchedulerChoice
from tests.check.rules.cases import TWO, Case
from tests.check.sets import (
    manifests,
    workload,
)

CASES: dict[str, Case] = {
    "an overhead under kube-scheduler 1.11": (
        TWO,
        [workload("Job", "x", None, "1", overhead={"cpu": "1"})],
        [
            (
                "unknown-field",
                "Job prod/x",
                "Job prod/x has a field without effect: kube-scheduler 1.11 ignores spec.overhead",
            )
        ],
    ),
}


@pytest.mark.parametrize("name", CASES)
def test_findings(name: str) -> None:
    snapshot, parts, expected = CASES[name]
    change = ManifestChange(manifests(*parts))

    findings = check(snapshot, change, set_up(SchedulerChoice("legacy"), snapshot.version)).findings

    assert [(f.rule, str(f.object), f.message) for f in findings] == expected
