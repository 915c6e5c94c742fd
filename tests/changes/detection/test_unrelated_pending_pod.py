"""A Pending pod that cannot be decided is no doubt about a change that does not touch it."""

import pytest

from tests.changes.detection.manifests import (
    both_reports,
    deployment,
    manifest,
    messages,
    running,
    template,
)


@pytest.mark.parametrize("item", [manifest("v1", "ConfigMap", data={}), deployment()])
def test_neither_command_doubts_it(item, tmp_path):
    volume = {"name": "data", "persistentVolumeClaim": {"claimName": "unread"}}
    spec = template(volumes=[volume])["spec"]
    pending = manifest("v1", "Pod", "other", spec=spec, status={"phase": "Pending"})
    *without_claims, _complete = running(tmp_path, pending)

    reports = both_reports(tmp_path, item, cluster=tuple(without_claims))

    assert [messages(report, "not-simulated") for report in reports] == ["", ""]
