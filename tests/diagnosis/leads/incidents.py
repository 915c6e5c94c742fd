"""Small clusters in which pod shop/web waits for the invented product Zelkor, or for Kubernetes."""

import json
from collections.abc import Callable, Iterable
from pathlib import Path
from typing import Any

import msgspec

from tests.questions import ask

Raw = dict[str, Any]
NOW, JUST_NOW, OLD = "2026-03-10T10:00:00Z", "2026-03-10T09:59:55Z", "2026-03-10T09:00:00Z"
TAKEN_AT = "kschedx.io/taken-at"
DRIVER = "csi.zelkor.io"
_GROUPS = {
    "apps/v1": "ControllerRevision DaemonSet Deployment ReplicaSet StatefulSet",
    "batch/v1": "CronJob Job",
    "coordination.k8s.io/v1": "Lease",
    "node.k8s.io/v1": "RuntimeClass",
    "scheduling.k8s.io/v1": "PriorityClass",
    "resource.k8s.io/v1": "DeviceClass ResourceClaim",
    "storage.k8s.io/v1": "CSINode StorageClass",
}
_CLUSTER_WIDE = (
    "CSINode",
    "DeviceClass",
    "Node",
    "PersistentVolume",
    "PriorityClass",
    "RuntimeClass",
    "StorageClass",
)


def made(kind: str, key: str, meta: Raw | None = None, **fields: Any) -> Raw:
    """Return an object that is an hour old. `key` is a name in shop, or "namespace/name"."""
    namespace, _, name = key.rpartition("/")
    version = next(
        (api_version for api_version, kinds in _GROUPS.items() if kind in kinds.split()), "v1"
    )
    metadata = {"name": name, "uid": f"{kind}-{name}", "creationTimestamp": OLD}
    if kind not in _CLUSTER_WIDE:
        metadata["namespace"] = namespace or "shop"
    return {"apiVersion": version, "kind": kind, "metadata": metadata | (meta or {}), **fields}


def owned_by(owner: Raw, **more: Any) -> Raw:
    """Return the metadata of an object that `owner` controls."""
    names = {key: owner["metadata"][key] for key in ("name", "uid")}
    reference = {"apiVersion": owner["apiVersion"], "kind": owner["kind"], "controller": True}
    return {"ownerReferences": [reference | names], **more}


def node(name: str = "n1", meta: Raw | None = None, **spec: Any) -> Raw:
    room = {"cpu": "4", "memory": "8Gi", "pods": "110"}
    ready = [{"type": "Ready", "status": "True"}]
    status = {"capacity": room, "allocatable": room, "conditions": ready}
    return made("Node", name, meta, spec=spec, status=status)


def containers(image: str = "app:1", **requests: str) -> Raw:
    return {"containers": [{"name": "main", "image": image, "resources": {"requests": requests}}]}


def waiting(reason: str, message: str = "", phase: str = "Pending", **more: Any) -> Raw:
    state = {"waiting": {"reason": reason, "message": message}}
    return {"phase": phase, "containerStatuses": [{"name": "main", "state": state, **more}]}


READY = {"phase": "Running", "conditions": [{"type": "Ready", "status": "True"}]}
CRASHING = waiting("CrashLoopBackOff", phase="Running", restartCount=9)
NO_IMAGE = waiting("ImagePullBackOff")
CREATING = waiting("ContainerCreating")
REFUSED = {
    "phase": "Pending",
    "conditions": [{"type": "PodScheduled", "status": "False", "reason": "Unschedulable"}],
}


def pod(key: str = "web", status: Raw = REFUSED, meta: Raw | None = None, **spec: Any) -> Raw:
    return made("Pod", key, meta, spec=containers() | spec, status=status)


def program(
    kind: str, key: str, status: Raw, nodes: Iterable[str] = ("n1",), **spec: Any
) -> list[Raw]:
    """Return a workload, and a pod in this state on each of the nodes. "" is no node."""
    labels = {"app": key.rpartition("/")[2]}
    spec = containers() | {"tolerations": [{"operator": "Exists"}]} | spec
    template = {"metadata": {"labels": labels}, "spec": spec}
    owner = made(kind, key, spec={"selector": {"matchLabels": labels}, "template": template})
    found, name = [owner], key
    if kind == "Deployment":
        name = f"{key}-5d8f7c9b6d"
        found.append(made("ReplicaSet", name, owned_by(owner), spec=owner["spec"]))
    meta = owned_by(found[-1], labels=labels)
    pods = (
        pod(f"{name}-x7k{number:02}", status, meta, **spec, nodeName=host)
        for number, host in enumerate(nodes)
    )
    return [*found, *pods]


def event(about: Raw, reason: str, message: str = "", **more: Any) -> Raw:
    meta = about["metadata"]
    names = {key: meta[key] for key in ("name", "namespace", "uid") if key in meta}
    return made(
        "Event",
        f"{meta.get('namespace', 'default')}/{meta['name']}.{reason.lower()}",
        involvedObject={"kind": about["kind"], **names},
        **{"type": "Warning", "reason": reason, "message": message, "lastTimestamp": NOW} | more,
    )


def lease(key: str, holder: str, renewed: str = NOW) -> Raw:
    spec = {"holderIdentity": holder, "leaseDurationSeconds": 15, "renewTime": renewed}
    return made("Lease", key, spec=spec)


def failing(reason: str, message: str, **spec: Any) -> list[Raw]:
    """Return pod web on n1, with an event on why its containers are not created."""
    web = pod(status=CREATING, nodeName="n1", **spec)
    return [node(), web, event(web, reason, message)]


MOUNTS = [{"name": "data", "persistentVolumeClaim": {"claimName": "data"}}]
UNBOUND = [
    made("StorageClass", "fast", provisioner=DRIVER, volumeBindingMode="Immediate"),
    made("PersistentVolumeClaim", "data", spec={"storageClassName": "fast"}),
]
_BOUND = [
    made("PersistentVolume", "pv", spec={"csi": {"driver": DRIVER, "volumeHandle": "h"}}),
    made("PersistentVolumeClaim", "data", spec={"volumeName": "pv"}, status={"phase": "Bound"}),
]
_TAINTED = node(taints=[{"key": "zelkor.io/starting", "effect": "NoSchedule"}])
_DEVICE = {"name": "a", "exactly": {"deviceClassName": "fpga"}}
_OF_ZELKOR = {"cel": {"expression": 'device.driver == "fpga.zelkor.io"'}}
_INITIALIZING = waiting("PodInitializing") | {
    "initContainerStatuses": [{"name": "wait-for-zelkor", "state": {"running": {}}}]
}
_DELETED = {"deletionTimestamp": OLD, "finalizers": ["zelkor.io/backup"]}
_WEB = program("StatefulSet", "web", READY, ())[0]
_NO_ENDPOINTS = (
    'failed calling webhook "check.example.com": failed to call webhook: Post '
    '"https://zelkor-webhook.ops.svc:443/check": '
    'no endpoints available for service "zelkor-webhook"'
)

NEEDS: dict[str, tuple[list[Raw], str, str]] = {
    "decision": (
        [node(), pod(status={"phase": "Pending"}, schedulerName="zelkor")],
        "Deployment",
        "ops/zelkor-scheduler",
    ),
    "webhook": (
        [node(), _WEB, event(_WEB, "FailedCreate", _NO_ENDPOINTS)],
        "Deployment",
        "ops/zelkor-webhook",
    ),
    "gate": (
        [node(), pod(schedulingGates=[{"name": "zelkor.io/approval"}])],
        "Deployment",
        "ops/zelkor-controller",
    ),
    "finalizer": (
        [node(), pod(status=READY, meta=_DELETED, nodeName="n1")],
        "Deployment",
        "ops/zelkor-operator",
    ),
    "volume": ([node(), *UNBOUND, pod(volumes=MOUNTS)], "Deployment", "ops/zelkor-controller"),
    "attachment": (
        [*_BOUND, *failing("FailedAttachVolume", "timed out", volumes=MOUNTS)],
        "Deployment",
        "ops/zelkor-controller",
    ),
    "mount": (
        [*_BOUND, *failing("FailedMount", "timed out", volumes=MOUNTS)],
        "DaemonSet",
        "ops/zelkor-node",
    ),
    "network": (
        failing("FailedCreatePodSandBox", 'plugin type="zelkor" failed (add): EOF'),
        "DaemonSet",
        "ops/zelkor-node",
    ),
    "taint": ([_TAINTED, pod()], "DaemonSet", "ops/zelkor-agent"),
    "label": (
        [node(), pod(nodeSelector={"zelkor.io/runtime": "true"})],
        "DaemonSet",
        "ops/zelkor-installer",
    ),
    "resource": (
        [node(), pod(**containers(**{"zelkor.io/fpga": "1"}))],
        "DaemonSet",
        "ops/zelkor-plugin",
    ),
    "devices": (
        [
            node(),
            made("DeviceClass", "fpga", spec={"selectors": [_OF_ZELKOR]}),
            made("ResourceClaim", "fpga", spec={"devices": {"requests": [_DEVICE]}}),
            pod(resourceClaims=[{"name": "a", "resourceClaimName": "fpga"}]),
        ],
        "DaemonSet",
        "ops/zelkor-kubelet-plugin",
    ),
    "object": (
        failing("FailedMount", 'MountVolume.SetUp failed: secret "tls" not found'),
        "Job",
        "shop/web-zelkor-certgen",
    ),
    "service": (
        [
            node(),
            pod(status=_INITIALIZING, nodeName="n1", initContainers=[{"name": "wait-for-zelkor"}]),
        ],
        "StatefulSet",
        "shop/zelkor",
    ),
}
"""For each kind of need: the objects that wait, and the kind and key of Zelkor's workload."""


LOW = pod("low", READY, **containers(cpu="4"), nodeName="n1")
_NEW = {"creationTimestamp": JUST_NOW}
_URGENT = containers(cpu="4") | {"priority": 10}
_NOMINATED = REFUSED | {"nominatedNodeName": "n1"}
_LEAVING = LOW | {"metadata": LOW["metadata"] | {"deletionTimestamp": NOW}}
EPHEMERAL = [{"name": "tmp", "ephemeral": {"volumeClaimTemplate": {"spec": {}}}}]
_ONE_GI = {"accessModes": ["ReadWriteOnce"], "storageClassName": "fast"}
_CLAIMED = _ONE_GI | {"resources": {"requests": {"storage": "1Gi"}}}
_CHOSEN = _NEW | {"annotations": {"volume.kubernetes.io/selected-node": "n1"}}
_STARTING = [{"key": "zelkor.io/agent-not-ready", "effect": "NoSchedule"}]
_UNTRIED = {"phase": "Pending"}

FORECASTS: dict[str, list[Raw]] = {
    "decision": [node(), pod(status=_UNTRIED, meta=_NEW)],
    "next attempt": [node(), pod(meta=_NEW)],
    "nominated node is free": [node(), pod(status=_NOMINATED, meta=_NEW)],
    "preemption": [node(), LOW, pod(meta=_NEW, **_URGENT)],
    "nomination without victims": [node(), LOW, pod(status=_NOMINATED, meta=_NEW, **_URGENT)],
    "termination": [node(), _LEAVING, pod(status=_NOMINATED, meta=_NEW, **_URGENT)],
    "start": [node(), pod(status=CREATING, meta=_NEW, nodeName="n1")],
    "new node": [node(meta=_NEW, taints=_STARTING), pod(meta=_NEW)],
    "ephemeral claim": [node(), pod(meta=_NEW, volumes=EPHEMERAL)],
    "volume": [
        node(),
        UNBOUND[0],
        made("PersistentVolumeClaim", "data", _NEW, spec=_CLAIMED),
        pod(meta=_NEW, volumes=MOUNTS),
    ],
    "volume for a node": [
        node(),
        UNBOUND[0] | {"volumeBindingMode": "WaitForFirstConsumer"},
        made("PersistentVolumeClaim", "data", _CHOSEN, spec=_CLAIMED),
        pod(status=_UNTRIED, meta=_NEW, volumes=MOUNTS),
    ],
    "binding": [
        node(),
        made("StorageClass", "fast", provisioner="kubernetes.io/no-provisioner"),
        made(
            "PersistentVolume",
            "pv",
            spec=_ONE_GI | {"capacity": {"storage": "1Gi"}},
            status={"phase": "Available"},
        ),
        made("PersistentVolumeClaim", "data", _NEW, spec=_CLAIMED),
        pod(meta=_NEW, volumes=MOUNTS),
    ],
}
"""Clusters in which pod web is five seconds old, and waiting is the right answer."""

_HEALTHY = ("ValidationSucceeded", "NodeClassReady", "Ready")
_POOL = {"karpenter.sh/nodepool": "general"}
_NODE_POOL = {
    "apiVersion": "karpenter.sh/v1",
    "kind": "NodePool",
    "metadata": {"name": "general", "creationTimestamp": OLD},
    "spec": {
        "template": {
            "spec": {
                "nodeClassRef": {
                    "group": "karpenter.k8s.aws",
                    "kind": "EC2NodeClass",
                    "name": "default",
                }
            }
        }
    },
    "status": {"conditions": [{"type": condition, "status": "True"} for condition in _HEALTHY]},
}
NODE_CLAIM = {
    "apiVersion": "karpenter.sh/v1",
    "kind": "NodeClaim",
    "metadata": {"name": "general-abcde", "labels": _POOL, **_NEW},
    "status": {
        "providerID": "aws:///eu-west-1a/i-1",
        **dict.fromkeys(("capacity", "allocatable"), node()["status"]["capacity"]),
        "conditions": [{"type": "Launched", "status": "True"}],
    },
}
_WANTS_A_NODE = pod(meta=_NEW, **containers(cpu="1"))
_NOMINATION = event(_WANTS_A_NODE, "Nominated", type="Normal", source={"component": "karpenter"})
_NODE_CLASS = {
    "apiVersion": "karpenter.k8s.aws/v1",
    "kind": "EC2NodeClass",
    "metadata": {"name": "default"},
    "status": {"subnets": [{"zone": "eu-west-1a"}]},
}
AUTOSCALED = [node(), LOW, _NODE_POOL, _NODE_CLASS]
FORECASTS |= {
    "autoscaler": [*AUTOSCALED, _WANTS_A_NODE],
    "NodeClaim": [*AUTOSCALED, _WANTS_A_NODE, NODE_CLAIM],
    "nominated NodeClaim": [*AUTOSCALED, _WANTS_A_NODE, NODE_CLAIM, _NOMINATION],
    "scale-up": [
        node(),
        LOW,
        _WANTS_A_NODE,
        event(_WANTS_A_NODE, "TriggeredScaleUp", type="Normal"),
    ],
}


def target_of(need: str) -> str:
    return "statefulset/shop/web" if need == "webhook" else "shop/web"


def incident(need: str, status: Raw = CRASHING) -> list[Raw]:
    """Return the cluster for one of `NEEDS`, with Zelkor's pod in this state."""
    objects, kind, key = NEEDS[need]
    return [*objects, *program(kind, key, status)]


def save(folder: Path, items: Iterable[Raw], annotations: Raw | None = None) -> str:
    """Write the objects to a file, and return its path."""
    metadata = {"annotations": {TAKEN_AT: NOW} if annotations is None else annotations}
    path = folder / "cluster.json"
    whole = {"apiVersion": "v1", "kind": "List", "metadata": metadata, "items": list(items)}
    path.write_bytes(msgspec.json.encode(whole))
    return str(path)


def diagnoses(report: Raw) -> list[Raw]:
    """Return all diagnoses of a report of `why`. A PodGroup's explanation counts as one."""
    parts = (*report.get("admissions", ()), *report.get("explanations", ()), report.get("workload"))
    return [part["diagnosis"] for part in parts if part] or [report.get("group", {"leads": []})]


def all_leads(holder: Raw) -> list[Raw]:
    """Return the leads of a diagnosis, each followed by those behind it."""
    direct = holder.get("leads", holder.get("because", []))
    return [each for direct_lead in direct for each in (direct_lead, *all_leads(direct_lead))]


Why = Callable[..., Raw]


def asker(folder: Path) -> Why:
    """Return a function that asks about objects, and returns the diagnosis with its screen."""

    def why(items: Iterable[Raw], target: str = "shop/web", *options: str, **marks: str) -> Raw:
        annotations = {TAKEN_AT: NOW, "kschedx.io/kubernetes-version": "v1.35.4"}
        annotations |= {f"kschedx.io/{key}": value for key, value in marks.items()}
        question = ("why", target, "--complete", *options, "-f", save(folder, items, annotations))
        answer = ask(*question, "--no-fixes", "-o", "json")
        assert answer.out, answer.err
        return diagnoses(json.loads(answer.out))[0] | {"screen": ask(*question).out}

    return why
