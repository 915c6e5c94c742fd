"""A StatefulSet's stored maxUnavailable shows that its feature gate may be on."""

import pytest

from tests.changes.detection.manifests import messages, saved
from tests.changes.detection.recordings import tried
from tests.unread.clusters import BASE, replicated

RESTART = "kubectl rollout restart sts web -n shop"
GATE = "--feature-gate=MaxUnavailableStatefulSet"


@pytest.mark.parametrize(
    ("limit", "script", "options", "verdict"),
    [
        (2, RESTART, [], "not-checked"),
        ("100%", RESTART, [], "not-checked"),
        (2, RESTART, [f"{GATE}=true"], "unsafe"),
        (2, RESTART, [f"{GATE}=false"], "ok"),
        (1, RESTART, [], "ok"),
        (2, "kubectl scale sts web -n shop --replicas=3", [], "ok"),
    ],
)
def test_a_rollout_is_not_checked_if_the_gate_decides(limit, script, options, verdict, tmp_path):
    app = replicated("StatefulSet", updateStrategy={"rollingUpdate": {"maxUnavailable": limit}})
    cluster = "-f", saved(tmp_path, *BASE, *app), "--complete", "--k8s-version=1.34"

    report = tried(cluster, script, "--no-fixes", *options)

    assert report["assessment"]["verdict"] == verdict
    assert ("feature gate" in messages(report, "not-read")) == (verdict == "not-checked")
