"""A workload that is recreated without its pods adopts them, and replaces all of them."""

import pytest

from tests.findings.small_changes import findings, workload


@pytest.mark.parametrize("kind", ["DaemonSet", "Deployment"])
def test_rollout_after_the_adoption_completes(tmp_path, kind):
    base = workload(kind, {"app": "web", "team": "yard"})

    (finding,) = findings(tmp_path, [base], [workload(kind, {"app": "web"})])

    recreation = finding["fixes"][0]
    assert "--cascade=orphan" in recreation["steps"][0]["command"]
    assert recreation["outcome"]["reachesGoal"]
    assert recreation["outcome"]["ready"] == recreation["outcome"]["wanted"]
