"""The rule unknown-field."""

import pytest

from kschedx.answers.manifests.check import check
from kschedx.answers.question.setup import set_up
from kschedx.changes.deploy.manifests.plan import ManifestChange
from kschedx.replay.schedulers.choice import SchedulerChoice
from tests.findings.rules.cases.unknown_field import CASES
from tests.findings.sets import (
    manifests,
)


@pytest.mark.parametrize("name", CASES)
def test_findings(name: str) -> None:
    snapshot, parts, expected = CASES[name]
    change = ManifestChange(manifests(*parts))

    findings = check(snapshot, change, set_up(SchedulerChoice("legacy"), snapshot.version)).findings

    assert [(f.rule, str(f.object), f.message) for f in findings] == expected
