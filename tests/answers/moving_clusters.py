"""Small clusters in the middle of a rollout, as dumps have them. `at(0)` is the present."""

from datetime import UTC, datetime, timedelta
from typing import Any

Item = dict[str, Any]
_NOW = datetime(2026, 3, 1, 12, tzinfo=UTC)
_DAY = 86400
QUOTA_MESSAGE = (
    'pods "web-2-x" is forbidden: exceeded quota: compute, '
    "requested: requests.cpu=1, used: requests.cpu=3, limited: requests.cpu=3"
)


def at(seconds: int) -> str:
    return f"{_NOW + timedelta(seconds=seconds):%Y-%m-%dT%H:%M:%SZ}"


def _item(version: str, kind: str, name: str, owner: Item | None = None, **parts: Any) -> Item:
    metadata: Item = {"name": name, "uid": f"{kind}-{name}", "creationTimestamp": at(-_DAY)}
    if kind != "Node":
        metadata["namespace"] = "shop"
    if owner:
        reference = {key: owner["metadata"][key] for key in ("name", "uid")}
        kind_of_owner = {key: owner[key] for key in ("apiVersion", "kind")}
        metadata["ownerReferences"] = [{**kind_of_owner, **reference, "controller": True}]
    return {"apiVersion": version, "kind": kind, "metadata": metadata, **parts}


def node(name: str = "n1", cpu: int = 16, ready: str = "True") -> Item:
    condition = {"type": "Ready", "status": ready, "lastHeartbeatTime": at(0)}
    allocatable = {"cpu": str(cpu), "memory": "64Gi", "pods": "110"}
    return _item("v1", "Node", name, status={"allocatable": allocatable, "conditions": [condition]})


def quota(hard: int, used: int | None = None) -> Item:
    limit = {"requests.cpu": str(hard)}
    status = {"hard": limit, "used": {"requests.cpu": str(hard if used is None else used)}}
    return _item("v1", "ResourceQuota", "compute", spec={"hard": limit}, status=status)


def template(app: str = "web", version: int = 1, cpu: int = 1, **spec: Any) -> Item:
    resources = {"requests": {"cpu": str(cpu)}}
    container = {"name": "main", "image": f"{app}:{version}", "resources": resources}
    return {"metadata": {"labels": {"app": app}}, "spec": {"containers": [container], **spec}}


def workload(kind: str, pods: Item, replicas: int, **spec: Any) -> Item:
    """Return a workload with the template `pods`, named after its label."""
    labels = pods["metadata"]["labels"]
    spec = {"selector": {"matchLabels": labels}, "template": pods, **spec}
    if kind == "Job":
        spec |= {"parallelism": replicas, "completions": replicas}
        return _item("batch/v1", kind, labels["app"], spec=spec, status={"startTime": at(-20)})
    return _item("apps/v1", kind, labels["app"], spec={"replicas": replicas, **spec})


def deployment(pods: Item, replicas: int, surge: int = 1) -> Item:
    limits = {"maxSurge": surge, "maxUnavailable": 0}
    return workload("Deployment", pods, replicas, strategy={"rollingUpdate": limits})


def replica_set(owner: Item, revision: int, pods: Item, replicas: int) -> Item:
    name = f"{owner['metadata']['name']}-{revision}"
    labels = {**pods["metadata"]["labels"], "pod-template-hash": str(revision)}
    pods = {**pods, "metadata": {"labels": labels}}
    spec = {"replicas": replicas, "selector": {"matchLabels": labels}, "template": pods}
    item = _item("apps/v1", "ReplicaSet", name, owner, spec=spec)
    item["metadata"]["labels"] = labels
    item["metadata"]["annotations"] = {"deployment.kubernetes.io/revision": str(revision)}
    item["metadata"]["creationTimestamp"] = at(-_DAY if revision == 1 else -7200)
    return item


def refused(owner: Item, first: int = -5, last: int = -2) -> Item:
    """Return the event in which a controller reports the full quota."""
    subject = {key: owner["metadata"][key] for key in ("name", "namespace", "uid")}
    event = _item(
        "v1",
        "Event",
        f"{subject['name']}.1",
        involvedObject={"kind": owner["kind"], **subject},
        type="Warning",
        reason="FailedCreate",
        message=f"Error creating: {QUOTA_MESSAGE}",
        lastTimestamp=at(last),
    )
    event["metadata"]["creationTimestamp"] = at(first)
    return event


def running(owner: Item, suffix: str, on: str = "n1") -> Item:
    """Return a Ready pod of the controller `owner`."""
    pods = owner["spec"]["template"]
    ready = {"type": "Ready", "status": "True", "lastTransitionTime": at(-3600)}
    status = {"phase": "Running", "conditions": [ready]}
    name = f"{owner['metadata']['name']}-{suffix}"
    pod = _item("v1", "Pod", name, owner, spec={**pods["spec"], "nodeName": on}, status=status)
    pod["metadata"] |= {"labels": pods["metadata"]["labels"], "creationTimestamp": at(-3600)}
    return pod


def stopping(pod: Item, due: int = 25, **metadata: Any) -> Item:
    """Return the pod as being deleted, with a grace period that ends at second `due`."""
    return {**pod, "metadata": {**pod["metadata"], "deletionTimestamp": at(due), **metadata}}


def waiting(pod: Item, reason: str = "ContainerCreating", restarts: int = 0) -> Item:
    """Return the pod as a new one whose container waits for this reason."""
    container = {"name": "main", "restartCount": restarts, "state": {"waiting": {"reason": reason}}}
    status = {
        "phase": "Running" if restarts else "Pending",
        "conditions": [{"type": "Ready", "status": "False", "lastTransitionTime": at(-4)}],
        "containerStatuses": [container],
    }
    return {**pod, "metadata": {**pod["metadata"], "creationTimestamp": at(-4)}, "status": status}


def unscheduled(pod: Item) -> Item:
    return {**waiting(pod), "spec": {**pod["spec"], "nodeName": ""}, "status": {"phase": "Pending"}}
