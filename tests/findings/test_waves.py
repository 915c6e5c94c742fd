"""A pod that needs an object of a later sync wave stops the sync."""

import json

import pytest

from tests.findings.sets import document, node, workload

DATA = [{"name": "data", "persistentVolumeClaim": {"claimName": "data"}}]


def value(text):
    return json.loads(text.removeprefix("---"))


def marks(wave, hook=""):
    own = {"argocd.argoproj.io/hook": hook} if hook else {}
    return {"annotations": {"argocd.argoproj.io/sync-wave": str(wave), **own}}


def job(wave, hook="Sync", **more):
    text = workload(
        "Job", "fill", None, "1", metadata=marks(wave, hook), restartPolicy="Never", **more
    )
    return value(text)


def claim(wave, hook=""):
    spec = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}}
    metadata = {"name": "data", "namespace": "prod", **marks(wave, hook)}
    return value(document("v1", "PersistentVolumeClaim", metadata, spec=spec))


NODE = value(node("a"))
DISKS = {
    "apiVersion": "storage.k8s.io/v1",
    "kind": "StorageClass",
    "metadata": {
        "name": "a",
        "annotations": {"storageclass.kubernetes.io/is-default-class": "true"},
    },
    "provisioner": "disk.example",
    "volumeBindingMode": "WaitForFirstConsumer",
}
CLASS = {"apiVersion": "scheduling.k8s.io/v1", "kind": "PriorityClass", "value": 1}
CASES = {
    "a hook before its claim": ([job(-1, volumes=DATA), claim(0)], ["claim-unusable"]),
    "a Job before its claim": ([job(0, "", volumes=DATA), claim(1)], ["claim-unusable"]),
    "the same wave": ([job(0, volumes=DATA), claim(0)], []),
    "a later phase": ([job(-1, "PostSync", volumes=DATA), claim(0)], []),
    "two hooks": ([job(1, "PreSync", volumes=DATA), claim(2, "PreSync")], ["claim-unusable"]),
    "a class": (
        [job(0, priorityClassName="high"), CLASS | {"metadata": {"name": "high", **marks(1)}}],
        ["not-created"],
    ),
}


@pytest.mark.parametrize("name", CASES)
def test_order(found, name):
    manifests, expected = CASES[name]

    assert [rule for rule, _ in found([NODE, DISKS], manifests)] == expected


def test_a_claim_that_exists_already_may_come_later(found):
    manifests = [job(-1, volumes=DATA), claim(0)]

    assert found([NODE, DISKS, claim(0)], manifests) == []
    assert found([NODE, DISKS], manifests, base=[claim(0)]) == []
