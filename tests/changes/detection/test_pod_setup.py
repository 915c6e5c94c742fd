"""A kubelet sets up the mounted volumes, the variables and the host name, or starts no pod."""

import json
from pathlib import Path

import pytest

from tests.changes.detection.manifests import both_reports, deployment, manifest, running, saved
from tests.changes.detection.recordings import merged, tried
from tests.questions import ask

MOUNT = {"volumeMounts": [{"name": "a", "mountPath": "/a"}]}
DEVICE = {"volumeDevices": [{"name": "a", "devicePath": "/dev/a"}]}
SECRET = {"secret": {"secretName": "tls"}}
POD_NAME = {"name": "POD", "valueFrom": {"fieldRef": {"fieldPath": "metadata.name"}}}
BINARY = manifest("v1", "ConfigMap", binaryData={"k": "YQ=="})
KEY = {"env": [{"name": "K", "valueFrom": {"configMapKeyRef": {"name": "new", "key": "k"}}}]}
CLASS = {
    "apiVersion": "storage.k8s.io/v1",
    "kind": "StorageClass",
    "metadata": {"name": "fast"},
    "provisioner": "disk.example.com",
    "volumeBindingMode": "WaitForFirstConsumer",
}


def with_volume(source, container=MOUNT):
    return deployment(container, volumes=[{"name": "a", **source}])


def with_key(name, key):
    return with_volume({"configMap": {"name": name, "items": [{"key": key, "path": "a"}]}})


def sub_path(text, **container):
    mounts = [{"name": "a", "mountPath": "/a", "subPathExpr": text}]
    return with_volume({"emptyDir": {}}, {"volumeMounts": mounts, **container})


def claim_spec(mode):
    size = {"requests": {"storage": "1Gi"}}
    spec = {"accessModes": ["ReadWriteMany"], "resources": size, "storageClassName": "fast"}
    return spec | {"volumeMode": mode}


def with_claim(mode, container):
    claim = manifest("v1", "PersistentVolumeClaim", spec=claim_spec(mode))
    return [claim, with_volume({"persistentVolumeClaim": {"claimName": "new"}}, container)]


def stateful_set(item, **fields):
    return merged(item | {"kind": "StatefulSet"}, ["spec"], fields)


def qualified(length, **pod):
    return deployment(setHostnameAsFQDN=True, subdomain="s" * length, **pod)


BLOCKS = [{"metadata": {"name": "a"}, "spec": claim_spec("Block")}]
CASES = {
    "a Secret without a mount": ([with_volume(SECRET, {})], "ok"),
    "a mounted Secret": ([with_volume(SECRET)], "not-checked"),
    "the root certificate": ([with_key("kube-root-ca.crt", "ca.crt")], "ok"),
    "another key beside it": ([with_key("kube-root-ca.crt", "ca.pem")], "stuck"),
    "a medium in lower case": ([with_volume({"emptyDir": {"medium": "memory"}})], "stuck"),
    "that without a mount": ([with_volume({"emptyDir": {"medium": "memory"}}, {})], "ok"),
    "a known medium": ([with_volume({"emptyDir": {"medium": "Memory"}})], "ok"),
    "a missing variable": ([sub_path("$(POD)")], "stuck"),
    "an empty variable": ([sub_path("$(POD)", env=[{"name": "POD"}])], "stuck"),
    "a variable from a field": ([sub_path("$(POD)", env=[POD_NAME])], "ok"),
    "an escaped variable": ([sub_path("$$(POD)")], "ok"),
    "a variable that envFrom may have": (
        [sub_path("$(POD)", envFrom=[{"configMapRef": {"name": "a", "optional": True}}])],
        "not-checked",
    ),
    "a mounted block device": (with_claim("Block", MOUNT), "stuck"),
    "a block device": (with_claim("Block", DEVICE), "ok"),
    "a file system as a device": (with_claim("Filesystem", DEVICE), "stuck"),
    "a mounted block device of a set": (
        [stateful_set(deployment(MOUNT), volumeClaimTemplates=BLOCKS)],
        "stuck",
    ),
    "a short host name": ([qualified(10)], "ok"),
    "a host name that depends on the domain": ([qualified(30)], "not-checked"),
    "a long host name": ([qualified(40)], "stuck"),
    "that on the node's network": ([qualified(40, hostNetwork=True)], "ok"),
    "a long name of a set's Service": ([stateful_set(qualified(1), serviceName="s" * 50)], "stuck"),
    "a binary key as a variable": ([BINARY, deployment(KEY)], "stuck"),
    "a binary key as a file": ([BINARY, with_key("new", "k")], "ok"),
}


@pytest.mark.parametrize("case", CASES)
def test_try_and_check_say_whether_the_pods_start(case, tmp_path):
    items, expected = CASES[case]

    for report in both_reports(tmp_path, *items, cluster=running(tmp_path, CLASS)):
        assert report["assessment"]["verdict"] == expected


@pytest.mark.parametrize(("container", "expected"), [({}, "ok"), (MOUNT, "stuck")])
def test_a_restart_needs_a_deleted_secret_only_if_it_is_mounted(container, expected, tmp_path):
    cluster = running(tmp_path, with_volume(SECRET, container))
    script = "kubectl delete secret tls -n prod\nkubectl rollout restart deploy/new -n prod"

    assert tried(cluster, script, "--no-fixes")["assessment"]["verdict"] == expected


def test_a_ready_pod_disproves_a_missing_variable(tmp_path):
    cluster = running(tmp_path, item := sub_path("$(POD)"))
    file = saved(tmp_path, merged(item, ["spec", "template", "metadata", "labels", "v"], "2"))

    assert tried(cluster, f"kubectl apply -f {file}", "--no-fixes")["assessment"]["verdict"] == "ok"


@pytest.fixture
def snapshot(tmp_path):
    """Of a workload that kubectl has not applied, so that a part of it can be applied."""
    file, cluster = str(tmp_path / "saved.json"), running(tmp_path, with_volume(SECRET))
    source = Path(cluster[1])
    source.write_text(source.read_text().replace("last-applied", "other"))
    ask("snapshot", file, *cluster)
    return file


def test_a_snapshot_does_not_keep_the_setup(snapshot):
    assert "setup" not in Path(snapshot).read_text()


@pytest.mark.parametrize("is_patch", [True, False])
def test_a_volume_of_a_snapshot_counts_as_mounted(is_patch, snapshot, tmp_path):
    volumes = [{"name": "a", "secret": {"secretName": "other"}}]
    part = manifest("apps/v1", "Deployment", spec={"template": {"spec": {"volumes": volumes}}})
    patch = f"kubectl patch deploy/new -n prod -p '{json.dumps(part)}'"
    apply = f"kubectl apply --server-side --force-conflicts -f {saved(tmp_path, part)}"

    report = tried(("-f", snapshot), patch if is_patch else apply, "--no-fixes")

    assert "reference" in [each["code"] for each in report["assessment"]["doubts"]]
