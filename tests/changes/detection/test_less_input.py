"""What an input lacks is filled in or doubted, and a doubt never hides a known risk."""

import pytest

from tests.changes.detection.manifests import both_reports, deployment, running
from tests.changes.detection.recordings import (
    merged,
    risks_of,
    tried,
)

RECREATED = merged(deployment(), ["spec", "strategy"], {"type": "Recreate"})
RESTART = "kubectl rollout restart deploy/new -n prod"


def test_the_replica_set_of_a_complete_rollout_is_filled_in(tmp_path):
    cluster = running(tmp_path, RECREATED, without=["ReplicaSet"])

    assert risks_of(tried(cluster, RESTART)) == {"outage prod/new"}


def test_an_undo_to_a_filled_in_replica_set_needs_what_its_pods_have_needed(tmp_path):
    reader = deployment({"envFrom": [{"configMapRef": {"name": "settings"}}]})
    cluster = running(tmp_path, reader, without=["ReplicaSet"])
    patch = '[{"op": "remove", "path": "/spec/template/spec/containers/0/envFrom"}]'
    lines = (
        f"patch deploy/new --type=json -p '{patch}'",
        "rollout status deploy/new",
        "delete configmap settings",
        "rollout undo deploy/new",
    )

    report = tried(cluster, "\n".join(f"kubectl -n prod {line}" for line in lines), "--no-fixes")

    assert report["assessment"]["verdict"] == "stuck"


@pytest.mark.parametrize("kind", ["Pod", "ReplicaSet"])
def test_pods_that_cannot_be_filled_in_are_a_doubt(kind, tmp_path):
    ahead = merged(RECREATED, ["metadata", "generation"], 2)  # its status is about an older spec
    cluster = running(tmp_path, ahead, without=[kind])[:2]

    for report in both_reports(
        tmp_path, merged(RECREATED, ["spec", "replicas"], 0), cluster=cluster
    ):
        assert any(
            "the input lacks" in doubt["message"] for doubt in report["assessment"]["doubts"]
        )


def test_a_single_replica_goes_down_whatever_is_unknown_about_its_volume(tmp_path):
    volumes = [{"name": "data", "persistentVolumeClaim": {"claimName": "data"}}]
    cluster = running(tmp_path, merged(RECREATED, ["spec", "template", "spec", "volumes"], volumes))

    report = tried(cluster[:2], RESTART, "--no-fixes")

    assert risks_of(report) == {"outage prod/new"}
    assert report["assessment"]["doubts"]
