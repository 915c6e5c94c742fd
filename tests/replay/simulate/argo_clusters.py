"""Rollouts of Argo Rollouts with their ReplicaSets and pods, as a cluster stores them."""

from __future__ import annotations

import copy
from typing import Any

from tests.replay.simulate.clusters import Raw, deployment, pod

HASH = "rollouts-pod-template-hash"
ROUTED = {"trafficRouting": {"smi": {}}, "stableService": "web", "canaryService": "web-canary"}


def canary(*steps: int | Raw, **more: Any) -> Raw:
    """A canary strategy; a number stands for a setWeight step."""
    written = [{"setWeight": step} if isinstance(step, int) else step for step in steps]
    return {"canary": {"steps": written, **more}}


def template(cpu: str, image: str = "app:1") -> Raw:
    """A pod template as people write it, without the API server's defaults."""
    container = {"name": "c", "image": image, "resources": {"requests": {"cpu": cpu}}}
    return {"metadata": {"labels": {"app": "web"}}, "spec": {"containers": [container]}}


def replica_set(name: str, cpu: str, *nodes: str, image: str = "app:1", **more: Any) -> list[Raw]:
    """A ReplicaSet of the Rollout web with the hash `name`; an empty node leaves a pod waiting."""
    labels = {"app": "web", HASH: name}
    _, item, *_ = deployment("web", cpu, *nodes, **more)
    owner = {"apiVersion": "argoproj.io/v1alpha1", "kind": "Rollout", "name": "web"}
    item["metadata"] |= {
        "name": f"web-{name}",
        "labels": labels,
        "ownerReferences": [{**owner, "controller": True}],
    }
    item["spec"]["template"]["metadata"]["labels"] = labels
    del item["spec"]["template"]["spec"]["priority"]
    pods = [
        pod(
            f"web-{name}-{i}", cpu, on=n, owner=("ReplicaSet", f"web-{name}"), labels=labels, **more
        )
        for i, n in enumerate(nodes)
    ]
    for spec in (item["spec"]["template"]["spec"], *(each["spec"] for each in pods)):
        spec["containers"][0]["image"] = image
    return [item, *pods]


def rollout(strategy: Raw, cpu: str, *nodes: str, **fields: Any) -> list[Raw]:
    """The Rollout web at rest, with a Ready pod on each of these nodes."""
    spec = {"replicas": len(nodes), "selector": {"matchLabels": {"app": "web"}}}
    item = {
        "apiVersion": "argoproj.io/v1alpha1",
        "kind": "Rollout",
        "metadata": {"name": "web", "namespace": "default", "uid": "web"},
        "spec": {**spec, "template": template(cpu), "strategy": copy.deepcopy(strategy), **fields},
        "status": {"stableRS": "old", "currentPodHash": "old"},
    }
    return [item, *replica_set("old", cpu, *nodes)]


def updating(objects: list[Raw], cpu: str, *nodes: str, step: int = 0, **more: Any) -> list[Raw]:
    """The Rollout in the middle of an update to app:2, with new pods on these nodes."""
    item = objects[0]
    item["spec"]["template"] = template(cpu, "app:2")
    item["status"] |= {"currentPodHash": "new", "currentStepIndex": step}
    return [*objects, *replica_set("new", cpu, *nodes, image="app:2", **more)]


def with_workload_ref(objects: list[Raw], *nodes: str, **reference: Any) -> list[Raw]:
    """The Rollout with its template in Deployment web, which has a pod on each of these nodes."""
    spec = objects[0]["spec"]
    cpu = spec.pop("template")["spec"]["containers"][0]["resources"]["requests"]["cpu"]
    spec["workloadRef"] = {
        "apiVersion": "apps/v1",
        "kind": "Deployment",
        "name": "web",
        **reference,
    }
    source, old_set, *pods = deployment("web", cpu, *nodes)
    del source["spec"]["template"]["spec"]["priority"]
    old_set["metadata"]["name"] = "web-own"
    for number, each in enumerate(pods):
        each["metadata"] |= {"name": f"web-own-{number}", "uid": f"own-{number}"}
        each["metadata"]["ownerReferences"][0]["name"] = "web-own"
    return [*objects, source, old_set, *pods]
