"""The objects of which the invented clusters are made, and how they become a file."""

from __future__ import annotations

import json
from collections.abc import Iterable, Iterator, Sequence
from pathlib import Path
from typing import Any

import yaml

Raw = dict[str, Any]
CREATED = "2026-01-01T00:00:00Z"
ZONE = "topology.kubernetes.io/zone"
HOST = "kubernetes.io/hostname"
API_VERSIONS = {
    "apps/v1": ("DaemonSet", "Deployment", "ReplicaSet", "StatefulSet"),
    "autoscaling/v2": ("HorizontalPodAutoscaler",),
    "batch/v1": ("Job",),
    "karpenter.sh/v1": ("NodeClaim", "NodePool"),
    "policy/v1": ("PodDisruptionBudget",),
    "resource.k8s.io/v1": ("DeviceClass", "ResourceClaim", "ResourceSlice"),
    "scheduling.k8s.io/v1": ("PriorityClass",),
    "scheduling.volcano.sh/v1beta1": ("PodGroup", "Queue"),
    "storage.k8s.io/v1": ("CSINode", "StorageClass", "VolumeAttachment"),
    "v1": (
        "ConfigMap",
        "Namespace",
        "Node",
        "PersistentVolume",
        "PersistentVolumeClaim",
        "Pod",
        "ResourceQuota",
    ),
}
WITHOUT_NAMESPACE = {
    "CSINode",
    "DeviceClass",
    "Namespace",
    "Node",
    "NodeClaim",
    "NodePool",
    "PersistentVolume",
    "PriorityClass",
    "Queue",
    "ResourceSlice",
    "StorageClass",
    "VolumeAttachment",
}
NAMESPACE = "prod"
VERSION_OF = {kind: version for version, kinds in API_VERSIONS.items() for kind in kinds}


def write_list(path: Path, items: Iterable[Raw]) -> None:
    """One List with an object in each line, as `kubectl get -o json` has it but for the spaces."""
    with path.open("w") as file:
        file.write('{"apiVersion":"v1","kind":"List","metadata":{"resourceVersion":""},"items":[')
        for number, item in enumerate(items):
            file.write((",\n" if number else "") + json.dumps(item, separators=(",", ":")))
        file.write("]}\n")


def write_yaml_list(path: Path, items: Iterable[Raw]) -> None:
    """Write one List as `kubectl get -o yaml` does."""
    with path.open("w") as file:
        file.write("apiVersion: v1\nitems:\n")
        for item in items:
            copy = json.loads(json.dumps(item))  # shared values would become aliases
            yaml.dump([copy], file, Dumper=yaml.CSafeDumper)
        file.write('kind: List\nmetadata:\n  resourceVersion: ""\n')


def write_case(path: Path, items: Iterable[Raw], pod_name: str) -> None:
    """One line for the judge of tests/judges/kube_scheduler, which judges the pod once."""
    key = ""
    with path.open("w") as file:
        file.write('{"id":"large","runs":1,"objects":[')
        for number, item in enumerate(items):
            file.write(("," if number else "") + json.dumps(item, separators=(",", ":")))
            if item["metadata"]["name"] == pod_name:
                key = f"{item['metadata']['namespace']}/{pod_name}"
        file.write(f'],"pod":"{key}"}}\n')


def manifest(kind: str, name: str, spec: Raw, **metadata: Any) -> Raw:
    """What a user would write."""
    space = {} if kind in WITHOUT_NAMESPACE else {"namespace": NAMESPACE}
    whole = {"name": name, **space, **metadata}
    return {"apiVersion": VERSION_OF[kind], "kind": kind, "metadata": whole, "spec": spec}


def stored(item: Raw, status: Raw | None = None, owner: tuple[str, str] | None = None) -> Raw:
    """What the API server makes of it."""
    metadata = {
        **item["metadata"],
        "uid": f"{item['kind']}-{item['metadata']['name']}",
        "creationTimestamp": CREATED,
    }
    if owner is not None:
        kind, name = owner
        reference = {"apiVersion": VERSION_OF[kind], "kind": kind, "name": name}
        metadata["ownerReferences"] = [{**reference, "uid": f"{kind}-{name}", "controller": True}]
    return {**item, "metadata": metadata, **({"status": status} if status else {})}


def node(number: int, cpu: str = "16", labels: Raw | None = None, **resources: Any) -> Raw:
    name = node_name(number)
    room = {"cpu": cpu, "memory": "64Gi", "pods": "110", **resources}
    item = manifest("Node", name, {}, labels={HOST: name, ZONE: f"z{number % 3}", **(labels or {})})
    return stored(item, {"capacity": room, "allocatable": room})


def node_name(number: int) -> str:
    return f"node-{number:04}"


def pod_spec(cpu_milli: int, *, image: str = "app:1", **more: Any) -> Raw:
    requests = {"cpu": f"{cpu_milli}m", "memory": "256Mi", **more.pop("requests", {})}
    container = {"name": "main", "image": image, "resources": {"requests": requests}}
    return {"containers": [container], **more}


def pod(
    name: str, spec: Raw, on: str = "", owner: tuple[str, str] | None = None, **metadata: Any
) -> Raw:
    """It runs where it has a node, and waits where it has none."""
    defaults = {
        "schedulerName": "default-scheduler",
        "priority": 0,
        "restartPolicy": "Always",
        "terminationGracePeriodSeconds": 30,
    }
    placed = {"nodeName": on} if on else {}
    condition = (
        {"type": "Ready", "status": "True", "lastTransitionTime": CREATED}
        if on
        else {"type": "PodScheduled", "status": "False", "reason": "Unschedulable"}
    )
    status = {"phase": "Running" if on else "Pending", "conditions": [condition]}
    return stored(manifest("Pod", name, {**defaults, **spec, **placed}, **metadata), status, owner)


def workload(kind: str, name: str, spec: Raw, **more_spec: Any) -> Raw:
    """Its manifest; `own` is what stands beside the selector and the template."""
    labels = {"app": name}
    template = {"metadata": {"labels": labels}, "spec": spec}
    selector = {} if kind == "Job" else {"selector": {"matchLabels": labels}}
    return manifest(kind, name, {**selector, "template": template, **more_spec})


def running(kind: str, name: str, spec: Raw, homes: Sequence[str]) -> Iterator[Raw]:
    """A Deployment or StatefulSet with a Ready pod on each of these nodes."""
    item = workload(kind, name, spec, replicas=len(homes))
    revision = f"{name}-1"
    labels = {"app": name}
    owner = (kind, name)
    if kind == "StatefulSet":
        yield stored(item, {"currentRevision": revision, "updateRevision": revision})
        labels["controller-revision-hash"] = revision
    else:
        yield stored(item)
        replica_set = manifest("ReplicaSet", revision, item["spec"])
        yield stored(replica_set, owner=owner)
        owner = ("ReplicaSet", revision)
    for number, home in enumerate(homes):
        yield pod(f"{owner[1]}-{number}", spec, home, owner, labels=labels)


def budget(app: str) -> Raw:
    spec = {"maxUnavailable": 1, "selector": {"matchLabels": {"app": app}}}
    return manifest("PodDisruptionBudget", app, spec)


def spread_over_zones(app: str, when_not: str = "DoNotSchedule") -> Raw:
    """For the spec of pods."""
    constraint = {
        "maxSkew": 1,
        "topologyKey": ZONE,
        "whenUnsatisfiable": when_not,
        "labelSelector": {"matchLabels": {"app": app}},
    }
    return {"topologySpreadConstraints": [constraint]}


def apart(app: str) -> Raw:
    """For the spec of pods: at most one on a node."""
    term = {"topologyKey": HOST, "labelSelector": {"matchLabels": {"app": app}}}
    return {
        "affinity": {"podAntiAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": [term]}}
    }
