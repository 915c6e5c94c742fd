"""Clusters and objects that the cases of several rules use."""

from typing import Any

from kschedx.model.snapshot.snapshot import Snapshot
from tests.findings.sets import (
    cluster,
    document,
    existing_set,
    node,
    pod_spec,
)

TWO = cluster(node("a"), node("b"))
CLAIM = {
    "accessModes": ["ReadWriteOnce"],
    "storageClassName": "disk",
    "resources": {"requests": {"storage": "1Gi"}},
}
USES_CLAIM = [{"name": "d", "persistentVolumeClaim": {"claimName": "c"}}]
APART = {
    "podAntiAffinity": {
        "requiredDuringSchedulingIgnoredDuringExecution": [
            {
                "topologyKey": "kubernetes.io/hostname",
                "labelSelector": {"matchLabels": {"rev": "2"}},
            }
        ]
    }
}
OWNER = {"kind": "Deployment", "name": "x", "uid": "x", "controller": True}
OF_X = {"uid": "x-1", "ownerReferences": [OWNER]}
SET = cluster(node("a"), node("b"), existing_set("db", "3", "a", "b"))


RECREATED = {"annotations": {"argocd.argoproj.io/sync-options": "Force=true,Replace=true"}}


def claims(size: str) -> dict[str, Any]:
    """Claim templates with one claim."""
    spec = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": size}}}
    return {"volumeClaimTemplates": [{"metadata": {"name": "d"}, "spec": spec}]}


def bare(name: str, cpu: str) -> str:
    return document("v1", "Pod", {"name": name, "namespace": "prod"}, spec=pod_spec(cpu))


def quota(**hard: str) -> str:
    metadata = {"name": "q", "namespace": "prod", "uid": "q"}
    return document("v1", "ResourceQuota", metadata, spec={"hard": hard})


def limits(*items: dict[str, Any]) -> str:
    metadata = {"name": "l", "namespace": "prod", "uid": "l"}
    return document("v1", "LimitRange", metadata, spec={"limits": items})


def claim(name: str = "c") -> str:
    metadata = {"name": name, "namespace": "prod"}
    return document("v1", "PersistentVolumeClaim", metadata, spec=CLAIM)


def storage_class(mode: str, provisioner: str = "disk.csi.example.com") -> str:
    metadata = {"name": "disk", "uid": "disk"}
    api = "storage.k8s.io/v1"
    return document(api, "StorageClass", metadata, provisioner=provisioner, volumeBindingMode=mode)


def volume(size: str, mode: str = "ReadWriteOnce") -> str:
    spec = {"capacity": {"storage": size}, "accessModes": [mode], "storageClassName": "disk"}
    status = {"phase": "Available"}
    metadata = {"name": "pv", "uid": "pv"}
    return document("v1", "PersistentVolume", metadata, spec=spec, status=status)


def priority_class(name: str, value: int) -> str:
    return document("scheduling.k8s.io/v1", "PriorityClass", {"name": name}, value=value)


Case = tuple[Snapshot, list[str], list[tuple[str, str, str]]]
"""A cluster, manifests, and all findings as (rule, object, message)."""
