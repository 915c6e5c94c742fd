"""Less input never gives a better verdict, and a doubt never hides a known risk."""

import gzip
import json

import pytest

from tests.changes.detection.manifests import both_reports, deployment, listed, running
from tests.changes.detection.recordings import (
    FOLDER,
    RECORDED,
    certain_alarms,
    cluster_of,
    merged,
    risks_of,
    tried,
)
from tests.judges.safety.verdicts import real_risks

KINDS = (
    *("ReplicaSet", "ControllerRevision", "Deployment", "StatefulSet", "DaemonSet", "Job"),
    *("PersistentVolumeClaim", "PersistentVolume", "StorageClass", "PodDisruptionBudget"),
    *(
        "ResourceQuota",
        "PriorityClass",
        "Namespace",
        "ServiceAccount",
        "ConfigMap",
        "Secret",
        "Service",
    ),
)
"""The kinds in the recordings that another object refers to or counts."""
HARMFUL = [name for name, case in RECORDED.items() if real_risks(case)]
RECREATED = merged(deployment(), ["spec", "strategy"], {"type": "Recreate"})
RESTART = "kubectl rollout restart deploy/new -n prod"


@pytest.fixture(scope="module")
def without(tmp_path_factory):
    folder = tmp_path_factory.mktemp("without")

    def file_without(kind, recording):
        if not (file := folder / f"{recording}-{kind}.json").exists():
            dump = json.loads(
                gzip.decompress((FOLDER / recording / "cluster.json.gz").read_bytes())
            )
            file.write_text(json.dumps(listed(e for e in dump["items"] if e["kind"] != kind)))
        return str(file)

    return file_without


@pytest.mark.law
@pytest.mark.parametrize("kind", KINDS)
@pytest.mark.parametrize("recording", sorted({name.partition("-")[0] for name in HARMFUL}))
def test_no_harmful_script_is_ok_because_a_kind_is_missing(kind, recording, without):
    cluster, own = (
        ("-f", without(kind, recording)),
        (n for n in HARMFUL if n.startswith(f"{recording}-")),
    )

    reports = {name: tried(cluster, RECORDED[name]["script"], "--no-fixes") for name in own}

    assert [
        n for n, each in reports.items() if each and each["assessment"]["verdict"] == "ok"
    ] == []


@pytest.mark.law
@pytest.mark.parametrize("name", [name for name in RECORDED if name not in HARMFUL])
def test_no_harmless_script_gets_a_certain_alarm_because_a_kind_is_missing(name, without):
    def alarms(cluster):
        return certain_alarms(tried(cluster, RECORDED[name]["script"], "--no-fixes"))

    known = alarms(cluster_of(name))
    new = {kind: alarms(("-f", without(kind, name.partition("-")[0]))) for kind in KINDS}

    assert {kind: found for kind, found in new.items() if found and not known} == {}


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
