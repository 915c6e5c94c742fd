"""Clusters in which a Deployment was scaled up until one of its pods found no node.

The running replicas are what lets a text prove a fix, so these clusters test that proof. The pod
keeps the rules of the scheduler's generator, among them those that `kubectl describe` hides.
"""

import copy
import itertools
import random
from collections.abc import Iterator
from typing import Final

from kschedx.model.api.quantity import scheduler_amount
from tests.judges.fixes.random_clusters import KINDS, enriched, scheduler
from tests.judges.live import generated
from tests.judges.live.control_plane import Raw

_HASH: Final = "5d8f7c9b6"
_MAX_REPLICAS: Final = 16
_TAINT: Final = {"key": "example.com/reserved", "value": "yes", "effect": "NoSchedule"}
_CORDON: Final = {"key": "node.kubernetes.io/unschedulable", "effect": "NoSchedule"}


def scaled_cases(seed: str) -> Iterator[Raw]:
    """Yield cases with at least one running replica. Rules about other pods get a double share."""
    families = {name: generated.cases(name, seed, 100_000) for name in KINDS}
    for name in itertools.cycle((*KINDS, "interpod")):
        yield next(filter(None, map(_scaled, families[name])))


def _scaled(case: Raw) -> Raw | None:
    draw, objects = random.Random(case["id"]), case["objects"]
    (pod,) = filter(generated.is_pending, objects)
    nodes = {item["metadata"]["name"]: item for item in objects if item["kind"] == "Node"}
    if not nodes or any("ephemeral" in volume for volume in pod["spec"].get("volumes", ())):
        return None
    largest = max(
        scheduler_amount("cpu", node["status"]["allocatable"]["cpu"]) for node in nodes.values()
    )
    resources = pod["spec"]["containers"][0].setdefault("resources", {})
    resources.get("limits", {}).pop("cpu", None)
    resources.setdefault("requests", {})["cpu"] = f"{largest * 2 // draw.choice((5, 7, 9))}m"
    pod["spec"]["serviceAccountName"] = "default"  # as admission sets it
    owners = _owners(pod, f"web-{case['pod'].rpartition('-')[2]}")
    key = "{namespace}/{name}".format(**pod["metadata"])
    closed_after, count = draw.choice((2, 3, 5, None, None, None, None, None)), 0
    while selected := scheduler(key, objects).get("selected"):
        if count == _MAX_REPLICAS:
            return None
        if closed_after and count >= closed_after:
            spec = nodes[selected[0]].setdefault("spec", {})
            if any(mark in spec.get("taints", ()) for mark in (_TAINT, _CORDON)):
                return None  # the pod tolerates it
            spec["taints"] = [*spec.get("taints", ()), taint := draw.choice((_TAINT, _CORDON))]
            spec["unschedulable"] = taint is _CORDON
            continue
        replica, count = copy.deepcopy(pod), count + 1
        name = f"{owners[1]['metadata']['name']}-r{count:04}"
        replica["metadata"] |= {"name": name, "uid": name}
        replica["spec"]["nodeName"] = selected[0]
        replica["status"] = {
            "phase": "Running",
            "conditions": [{"type": "Ready", "status": "True"}],
        }
        objects.append(replica)
    for owner in owners:
        owner["spec"]["replicas"] = count + 1
    objects = enriched([*objects, *owners], draw)
    return {"id": f"scaled-{case['id']}", "pod": key, "objects": objects} if count else None


def _owners(pod: Raw, name: str) -> list[Raw]:
    """Make the pod one of a Deployment. Return that and its ReplicaSet."""
    metadata, found = pod["metadata"], list[Raw]()
    added = ("priority", "preemptionPolicy")
    spec = {key: value for key, value in pod["spec"].items() if key not in added}
    labels = metadata.get("labels", {}) | {"deployment": name}
    above: Raw = {}
    for kind, its_name in (("Deployment", name), ("ReplicaSet", f"{name}-{_HASH}")):
        labels = labels | ({"pod-template-hash": _HASH} if above else {})
        template = {"metadata": {"labels": labels}, "spec": copy.deepcopy(spec)}
        identity = {"name": its_name, "namespace": metadata["namespace"], "uid": its_name}
        head = {"apiVersion": "apps/v1", "kind": kind}
        body = {"selector": {"matchLabels": labels}, "template": template}
        found.append(head | {"metadata": identity | above, "spec": body})
        above = {
            "ownerReferences": [head | {"name": its_name, "uid": its_name, "controller": True}]
        }
    metadata |= above | {"name": f"{name}-{_HASH}-waits", "labels": labels}
    return found
