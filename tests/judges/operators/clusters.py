"""Clusters around the real pods of a resource: a healthy one, and those with a Pending pod."""

from __future__ import annotations

import json
from collections.abc import Iterator, Sequence
from typing import Final

from tests.judges.operators.generate import (
    HOST,
    NAME,
    NAMESPACE,
    PRIORITIES,
    RUNTIME,
    ZONE,
    Raw,
    stated,
)
from tests.judges.operators.pods import total_requests

_ROOM: Final = {
    "cpu": "64",
    "memory": "256Gi",
    "ephemeral-storage": "100Gi",
    "hugepages-2Mi": "8Gi",
    "nvidia.com/gpu": "8",
    "pods": "110",
}
_LONG_AGO: Final = "2026-01-01T00:00:00Z"
_SIGNS: Final = {
    "taint": "",
    "full": "",
    "disk": '"disk"',
    "capitals": '"ssd"',
    "zone": f'"key": "{ZONE}"',
    "no-cache": '"cache"',
    "batch": '"batch"',
    "siblings": '"podAntiAffinity": {"required',
    "skew": '"DoNotSchedule"',
}
"""The troubles other than a lack of a resource, each with text of the pod specs that it can hit."""


def troubles_for(pods: Raw) -> list[str]:
    """Return what can keep a pod of this set Pending."""
    text = json.dumps(pods["spec"])
    return [*total_requests(pods["spec"]), *(name for name, sign in _SIGNS.items() if sign in text)]


def pod_name(made: Raw, pods: Raw, number: int) -> str:
    return f"{pods['name']}-{number + (made['stored']['kind'] == 'Cluster')}"


def cluster(made: Raw, waiting: Raw | None = None, troubles: Sequence[str] = ()) -> list[Raw]:
    """Return a cluster in which all pods run, or the first of `waiting` has these troubles."""
    nodes = [_node(zone, waiting, troubles) for zone in "abc"]
    items = [*nodes, _object("v1", "Namespace", NAMESPACE, namespace=None)]
    runtime = _object("node.k8s.io/v1", "RuntimeClass", RUNTIME, namespace=None)
    items.append(runtime | {"handler": RUNTIME})
    for name, value in PRIORITIES.items():
        items.append(_object("scheduling.k8s.io/v1", "PriorityClass", name, namespace=None))
        items[-1]["value"] = value
    for zone in "abc":
        if "no-cache" not in troubles:
            items.append(_pod(f"cache-{zone}", {"app": "cache"}, _requesting("0"), zone))
        if waiting and "batch" in troubles:
            labels = dict.fromkeys(waiting["labels"], "batch")
            items.append(_pod(f"batch-{zone}", labels, _requesting("0"), zone))
        if "full" in troubles:
            items.append(_pod(f"big-{zone}", {}, _requesting("64") | {"priority": 100}, zone))
    stored = made["stored"]
    resource = stored | {"metadata": stored["metadata"] | {"uid": NAME, "generation": 1}}
    for pods in made["sets"]:
        zones = ["abc"[n % 3] for n in range(pods["count"])]
        if waiting is not None:
            others = "abc" if "siblings" in troubles else "ab" if "skew" in troubles else ""
            zones = ["", *others] if pods is waiting else []
        items += _set(made, resource, pods, zones)
    return [*items, resource]


def _object(api_version: str, kind: str, name: str, **metadata: object) -> Raw:
    usual = {"name": name, "namespace": NAMESPACE, "uid": name, "creationTimestamp": _LONG_AGO}
    return {"apiVersion": api_version, "kind": kind, "metadata": stated(**usual | metadata)}


def _node(zone: str, waiting: Raw | None, troubles: Sequence[str]) -> Raw:
    disk = "hdd" if "disk" in troubles else "SSD" if "capitals" in troubles else "ssd"
    labels = {HOST: zone, ZONE: zone * (1 + ("zone" in troubles)), "disk": disk, "pool": "db"}
    room = dict(_ROOM)
    for name, amount in total_requests(waiting["spec"]).items() if waiting else ():
        if name in troubles:
            room[name] = f"{amount * 3 // 4}m" if name == "cpu" else str(amount * 3 // 4000)
    keys = (["spot"] if "taint" in troubles else []) + (
        ["broken"] if "skew" in troubles and zone == "c" else []
    )
    taints = [{"key": key, "value": "true", "effect": "NoSchedule"} for key in keys]
    ready = [{"type": "Ready", "status": "True"}]
    return _object("v1", "Node", zone, namespace=None, labels=labels) | {
        "spec": stated(taints=taints),
        "status": {"allocatable": room, "capacity": room, "conditions": ready},
    }


def _requesting(cpu: str) -> Raw:
    return {"containers": [{"name": "main", "resources": {"requests": {"cpu": cpu}}}]}


def _pod(name: str, labels: Raw, spec: Raw, node: str, owners: Sequence[Raw] = ()) -> Raw:
    waits = {"type": "PodScheduled", "status": "False", "reason": "Unschedulable"}
    condition = {"type": "Ready", "status": "True"} if node else waits
    return _object("v1", "Pod", name, labels=labels, ownerReferences=list(owners)) | {
        "spec": spec | stated(nodeName=node or None),
        "status": {"phase": "Running" if node else "Pending", "conditions": [condition]},
    }


def _reference(owner: Raw) -> Raw:
    names = {key: owner["metadata"][key] for key in ("name", "uid")}
    return {"apiVersion": owner["apiVersion"], "kind": owner["kind"], "controller": True, **names}


def _set(made: Raw, resource: Raw, pods: Raw, zones: Sequence[str]) -> Iterator[Raw]:
    owners, labels = [_reference(resource)] * pods["isOwned"], pods["labels"]
    if spec := pods.get("statefulSet"):
        marks = {"uid": f"set-{pods['name']}", "labels": labels, "ownerReferences": owners}
        template = spec["template"] | {"metadata": {"labels": labels}}
        owner = _object("apps/v1", "StatefulSet", pods["name"], **marks)
        yield owner | {"spec": spec | {"replicas": len(zones), "template": template}}
        owners = [_reference(owner)]
    for number, zone in enumerate(zones):
        yield _pod(pod_name(made, pods, number), labels, pods["spec"], zone, owners)
