"""Stored objects of small clusters with Volcano."""

from __future__ import annotations

from typing import Any

from tests.conformance.volcano import Object


def stored(kind: str, name: str, spec: Object, status: Object, **metadata: Any) -> Object:
    version = "v1" if kind in ("Node", "Pod") else "scheduling.volcano.sh/v1beta1"
    if kind in ("Pod", "PodGroup"):
        metadata["namespace"] = "ml"
    named = {"name": name, "uid": name, **metadata}
    return {"apiVersion": version, "kind": kind, "metadata": named, "spec": spec, "status": status}


def node(name: str, cpu: int = 4, pods: int = 110) -> Object:
    room = {"cpu": str(cpu), "memory": "64Gi", "pods": str(pods)}
    labels = {"kubernetes.io/hostname": name}
    return stored("Node", name, {}, {"allocatable": room}, labels=labels)


def queue(name: str, **spec: Any) -> Object:
    return stored("Queue", name, {"weight": 1, **spec}, {"state": "Open"})


def gang(
    name: str,
    *cpu: str,
    on: str = "",
    queue: str = "q",
    least: int | None = None,
    **pod_spec: Any,
) -> list[Object]:
    """A PodGroup and a pod for each of these requests, all on one node or waiting."""
    phase = "Running" if on else "Pending"
    group = {"minMember": len(cpu) if least is None else least, "queue": queue}
    objects = [stored("PodGroup", name, group, {"phase": phase})]
    annotations = {"scheduling.k8s.io/group-name": name, "volcano.sh/task-spec": "worker"}
    for number, request in enumerate(cpu):
        resources = {"requests": {"cpu": request} if request != "0" else {}}
        spec: Object = {
            "schedulerName": "volcano",
            "containers": [{"name": "main", "resources": resources}],
            **({"nodeName": on} if on else {}),
            **pod_spec,
        }
        pod_name = f"{name}-worker-{number}"
        labels = {"job": name}
        objects.append(
            stored("Pod", pod_name, spec, {"phase": phase}, annotations=annotations, labels=labels)
        )
    return objects
