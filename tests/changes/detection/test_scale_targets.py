"""An autoscaler finds its target also if the kind is written in lower case."""

import pytest

from tests.changes.detection.manifests import both_reports, deployment, manifest, running
from tests.questions import ask


def autoscaler(kind, minimum):
    target = {"apiVersion": "apps/v1", "kind": kind, "name": "new"}
    spec = {"scaleTargetRef": target, "minReplicas": minimum, "maxReplicas": 1000}
    return manifest("autoscaling/v2", "HorizontalPodAutoscaler", spec=spec)


@pytest.mark.parametrize(
    ("kind", "is_undone"), [("Deployment", True), ("deployment", True), ("DEPLOYMENT", False)]
)
def test_autoscaler_undoes_a_scaling(kind, is_undone, tmp_path):
    cluster = running(tmp_path, deployment(), autoscaler(kind, 1))

    text = ask("try", *cluster, "kubectl scale deploy/new -n prod --replicas=1001").out

    assert ("HorizontalPodAutoscaler" in text) == is_undone


def test_new_autoscaler_raises_the_replicas_beyond_the_room(tmp_path):
    cluster = running(tmp_path, deployment({"resources": {"requests": {"cpu": "5"}}}))

    def verdicts(kind):
        reports = both_reports(tmp_path, autoscaler(kind, 2), cluster=cluster)
        return [report["assessment"]["verdict"] for report in reports]

    assert verdicts("deployment") == verdicts("Deployment") == ["stuck", "stuck"]
