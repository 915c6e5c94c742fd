"""OpenKruise's workloads and LeaderWorkerSets with their pods, as a cluster holds them."""

from __future__ import annotations

from typing import Any

from kschedx.model.api.workloads.kruise import STATE_LABEL
from kschedx.model.api.workloads.leaderworkerset import (
    GROUP_INDEX_LABEL,
    GROUP_KEY_LABEL,
    NAME_LABEL,
    TEMPLATE_REVISION_LABEL,
    WORKER_INDEX_LABEL,
)
from kschedx.replay.simulate.rollout import SimulatedRollout
from tests.replay.simulate.clusters import (
    Raw,
    pod,
    spec,
    stateful_set,
)

_KRUISE = "apps.kruise.io"


def _owned(item: Raw, owner: Raw) -> Raw:
    reference = {key: owner[key] for key in ("apiVersion", "kind")}
    identity = {key: owner["metadata"][key] for key in ("name", "uid")}
    item["metadata"]["ownerReferences"] = [{**reference, **identity, "controller": True}]
    return item


def clone_set(
    cpu: str, *nodes: str, workload_spec: Raw | None = None, **strategy: Any
) -> list[Raw]:
    """CloneSet web with a Ready pod on each node; an empty name leaves its pod waiting."""
    item, *pods = stateful_set(
        "web", cpu, *nodes, workload_spec={"updateStrategy": strategy, **(workload_spec or {})}
    )
    item.update(apiVersion=f"{_KRUISE}/v1alpha1", kind="CloneSet")
    for number, each in enumerate(pods):
        each["metadata"]["name"] = f"web-x{number}k7q"
    return [item, *(_owned(each, item) for each in pods)]


def advanced_set(cpu: str, *nodes: str, parallel: bool = False, **rolling: Any) -> list[Raw]:
    """OpenKruise's StatefulSet web with a Ready pod on each of these nodes."""
    workload_spec = {
        "podManagementPolicy": "Parallel" if parallel else "OrderedReady",
        "updateStrategy": {"type": "RollingUpdate", "rollingUpdate": rolling},
    }
    item, *pods = stateful_set("web", cpu, *nodes, workload_spec=workload_spec)
    item["apiVersion"] = f"{_KRUISE}/v1beta1"
    return [item, *(_owned(each, item) for each in pods)]


def leader_worker_set(
    cpu: str,
    *groups: tuple[str, ...],
    leader_cpu: str = "",
    workload_spec: Raw | None = None,
    **rolling: Any,
) -> list[Raw]:
    """LeaderWorkerSet web and its StatefulSets.

    A group is the nodes of its pods, the leader's first.
    """
    templates = {"size": len(groups[0]), "workerTemplate": {"spec": spec(cpu)}}
    if leader_cpu:
        templates["leaderTemplate"] = {"spec": spec(leader_cpu)}
    item = {
        "apiVersion": "leaderworkerset.x-k8s.io/v1",
        "kind": "LeaderWorkerSet",
        "metadata": {"name": "web", "namespace": "default", "uid": "lws"},
        "spec": {
            "replicas": len(groups),
            "leaderWorkerTemplate": templates,
            "rolloutStrategy": {"type": "RollingUpdate", "rollingUpdateConfiguration": rolling},
            **(workload_spec or {}),
        },
    }
    shared = {NAME_LABEL: "web", TEMPLATE_REVISION_LABEL: "6f9d8c7b5"}

    def stored_set(name: str, size: int, cpu: str, labels: Raw, owner: Raw) -> Raw:
        stored = stateful_set(
            name, cpu, *[""] * size, workload_spec={"podManagementPolicy": "Parallel"}
        )[0]
        stored["metadata"]["labels"] = labels
        stored["spec"]["template"]["metadata"]["labels"].update(labels)
        return _owned(stored, owner)

    leaders = stored_set("web", len(groups), leader_cpu or cpu, shared, item)
    objects = [item, leaders]
    for index, (first, *others) in enumerate(groups):
        labels = {**shared, GROUP_INDEX_LABEL: str(index), GROUP_KEY_LABEL: f"key{index}"}
        name, own_labels = f"web-{index}", {**labels, WORKER_INDEX_LABEL: "0"}
        leader = _owned(pod(name, leader_cpu or cpu, on=first, labels=own_labels), leaders)
        workers = stored_set(name, len(others), cpu, labels, leader)
        workers["spec"]["ordinals"] = {"start": 1}
        objects += [leader, workers] if others else [leader]
        for position, node in enumerate(others, 1):
            own_labels = {**labels, WORKER_INDEX_LABEL: str(position)}
            objects.append(
                _owned(pod(f"{name}-{position}", cpu, on=node, labels=own_labels), workers)
            )
    return objects


def with_claims(objects: list[Raw]) -> list[Raw]:
    """The workload and its pods with the claim template "data", and the claims and their class."""
    item, *pods = objects
    wish = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}}
    wish["storageClassName"] = "disk"
    item["spec"]["volumeClaimTemplates"] = [{"metadata": {"name": "data"}, "spec": wish}]
    disk = {"apiVersion": "storage.k8s.io/v1", "kind": "StorageClass", "metadata": {"name": "disk"}}
    more = [
        {**disk, "provisioner": "example.com/disk", "volumeBindingMode": "WaitForFirstConsumer"}
    ]
    for each in pods:
        name = f"data-{each['metadata']['name']}"
        each["spec"]["volumes"] = [{"name": "data", "persistentVolumeClaim": {"claimName": name}}]
        metadata = {"name": name, "namespace": "default"}
        more.append(
            {
                "apiVersion": "v1",
                "kind": "PersistentVolumeClaim",
                "metadata": metadata,
                "spec": wish,
            }
        )
    return [*objects, *more]


def steps_of(rollout: SimulatedRollout, *codes: str) -> list[str]:
    """What happens to the workload's pods, such as "deleted web-1"."""
    codes = codes or ("created", "ready", "deleted", "updated-in-place")
    of_rollout = (event for event in rollout.events if event.workload == rollout.owner)
    return [f"{event.code} {event.pod.pod.name}" for event in of_rollout if event.code in codes]


def hooked(objects, hook, state="", number=0):
    """Give the workload a lifecycle hook, and one of its pods a state."""
    objects[0]["spec"]["lifecycle"] = {hook: {"finalizersHandler": ["example.com/unregister"]}}
    for index, each in enumerate(objects[1:]):
        each["metadata"]["labels"][STATE_LABEL] = state if state and index == number else "Normal"
    return objects
