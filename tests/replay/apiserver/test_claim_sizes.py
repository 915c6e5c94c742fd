"""A script may expand a bound claim, if its StorageClass allows that."""

import json

import pytest

from tests.questions import ask
from tests.screens import flat

CLAIM = """
apiVersion: v1
kind: Node
metadata: {name: a}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: data, namespace: default}
spec: {storageClassName: disk, volumeName: v, resources: {requests: {storage: 2Gi}}}
status: {phase: Bound}
"""
CLASS = "---\n{apiVersion: storage.k8s.io/v1, kind: StorageClass, metadata: {name: disk}, %s}"


@pytest.mark.parametrize(
    ("storage_class", "size", "expected"),
    [
        (CLASS % "allowVolumeExpansion: true", "3Gi", "OK: "),
        (CLASS % "allowVolumeExpansion: true", "1Gi", "cannot shrink"),
        (CLASS % "allowVolumeExpansion: false", "3Gi", "does not allow expansion"),
        ("", "3Gi", "its StorageClass is not known"),
    ],
)
def test_a_claim_grows_as_its_class_allows(tmp_path, storage_class, size, expected):
    (tmp_path / "cluster.yaml").write_text(CLAIM + storage_class)
    patch = json.dumps({"spec": {"resources": {"requests": {"storage": size}}}})
    options = ["-f", str(tmp_path / "cluster.yaml"), *(["--complete"] if storage_class else [])]

    said = ask("try", *options, "kubectl", "patch", "pvc", "data", "-p", patch)

    assert expected in flat(said.out + said.err)
