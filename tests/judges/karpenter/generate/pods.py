"""Pods: running ones, and groups of equal ones that kube-scheduler gave up on."""

import copy
import json
from collections import defaultdict
from typing import Final

from tests.judges.karpenter.generate.words import APPS, condition
from tests.judges.kube_scheduler.generate.draw import Draw, Object

DEFAULT_TOLERATIONS: Final = [
    {
        "key": f"node.kubernetes.io/{key}",
        "operator": "Exists",
        "effect": "NoExecute",
        "tolerationSeconds": 300,
    }
    for key in ("not-ready", "unreachable")
]
"""The API server adds these to every pod."""


def container(draw: Draw, *, big: bool = False, gpus: bool = False) -> Object:
    """Draw a container."""
    cpu = ["100m", "250m", "500m", "1", "1500m", "2"]
    memory = ["128Mi", "512Mi", "1Gi", "2Gi"]
    if big:
        cpu += ["3", "3500m", "6", "12"]
        memory += ["6Gi", "12Gi"]
    requests = {"cpu": draw.pick(cpu), "memory": draw.pick(memory)}
    resources = {"requests": requests}
    if gpus:
        requests["nvidia.com/gpu"] = draw.pick(["1", "1", "2", "8"])
        resources["limits"] = {"nvidia.com/gpu": requests["nvidia.com/gpu"]}
    return {"name": "main", "image": "app:1", "resources": resources}


def pod(
    draw: Draw, name: str, node: str = "", namespace: str = "default", *, big: bool = False
) -> Object:
    """Draw a pod: running on the node, or pending without one."""
    draw.started += 1
    hour, minute = divmod(draw.started, 60)
    drawn: Object = {
        "apiVersion": "v1",
        "kind": "Pod",
        "metadata": {
            "name": name,
            "namespace": namespace,
            "uid": f"uid-{name}",
            "labels": {"app": draw.pick(APPS)},
            "creationTimestamp": f"2026-03-04T{hour:02}:{minute:02}:00Z",
        },
        "spec": {"containers": [container(draw, big=big)], "tolerations": DEFAULT_TOLERATIONS},
        "status": {
            "phase": "Pending",
            "conditions": [condition("PodScheduled", "False", "Unschedulable")],
        },
    }
    if node:
        drawn["spec"]["nodeName"] = node
        drawn["status"] = {"phase": "Running", "conditions": [condition("PodScheduled")]}
    return drawn


def running(draw: Draw, nodes: list[str]) -> list[Object]:
    """Draw small pods on the nodes that are there."""
    drawn = []
    for i in range(draw.whole(0, 4) if nodes else 0):
        drawn.append(pod(draw, f"run{i}", draw.pick(nodes)))
        requests = {"cpu": draw.pick(["100m", "500m"]), "memory": "256Mi"}
        drawn[-1]["spec"]["containers"][0]["resources"]["requests"] = requests
    return drawn


def pending(draw: Draw, high: int = 5, *, big: bool = False) -> list[Object]:
    """Draw p0, p1, p2 ... in a few groups: the pods of one Deployment are alike."""
    drawn: list[Object] = []
    for i in range(draw.whole(1, high)):
        if drawn and draw.chance(0.4):
            drawn.append(copy.deepcopy(drawn[-1]))
            drawn[-1]["metadata"] |= {"name": f"p{i}", "uid": f"uid-p{i}"}
        else:
            drawn.append(pod(draw, f"p{i}", big=big))
    return drawn


def alike(pods: list[Object]) -> list[list[Object]]:
    """Group equal pods: what a family gives to one of a group, it gives to all."""
    groups = defaultdict(list)
    for each in pods:
        groups[json.dumps(each["spec"]), app_of(each)].append(each)
    return list(groups.values())


def app_of(made: Object) -> str:
    """Read which application a pod belongs to."""
    app: str = made["metadata"]["labels"]["app"]
    return app
