"""Gives each case one more node, like the first ready one without its pods, for node groups.

    python -m tests.judges.kube_scheduler.gen mix SEED 300 |
        python -m tests.judges.kube_scheduler.blank_node > cases.jsonl
    oracle < cases.jsonl > verdicts.jsonl
    python -m tests.conformance.node_groups cases.jsonl verdicts.jsonl [RECORD.jsonl.gz]

The copy is made here from what Cluster Autoscaler's source says, not by kschedx.
"""

import copy
import json
import sys
from typing import Any, Final

Object = dict[str, Any]

GROUP_LABEL: Final = "eks.amazonaws.com/nodegroup"
BLANK: Final = "new-like-"
"""Begins the new node's name."""
_LOST: Final = (
    "node.kubernetes.io/",
    "node.cloudprovider.kubernetes.io/",
    "ToBeDeletedByClusterAutoscaler",
    "DeletionCandidateOfClusterAutoscaler",
    "startup-taint.cluster-autoscaler.kubernetes.io/",
    "ignore-taint.cluster-autoscaler.kubernetes.io/",
    "status-taint.cluster-autoscaler.kubernetes.io/",
)
"""Beginnings of the taints that a new node does not have."""


def with_blank(case: Object) -> Object | None:
    """The case with the node in a group, and its copy; None if no node is ready."""
    objects: list[Object] = case["objects"]
    like = next((item for item in objects if item["kind"] == "Node" and _ready(item)), None)
    if like is None:
        return None
    name = like["metadata"]["name"]
    like["metadata"].setdefault("labels", {})[GROUP_LABEL] = "workers"
    blank = _renamed(like, BLANK + name)
    labels = blank["metadata"]["labels"]
    if "kubernetes.io/hostname" in labels:
        labels["kubernetes.io/hostname"] = BLANK + name
    spec = blank.setdefault("spec", {})
    spec["taints"] = [
        taint for taint in spec.get("taints") or [] if not taint["key"].startswith(_LOST)
    ]
    more = [blank]
    for member in objects:
        metadata = member["metadata"]
        if member["kind"] == "CSINode" and metadata["name"] == name:
            more.append(_renamed(member, BLANK + name))
        if member["kind"] == "Pod" and member["spec"].get("nodeName") == name and _stays(member):
            pod = _renamed(member, f"{BLANK}{metadata['name']}")
            pod["spec"]["nodeName"] = BLANK + name
            more.append(pod)
    return {**case, "objects": [*objects, *more]}


def _ready(node: Object) -> bool:
    conditions = node.get("status", {}).get("conditions") or []
    ready = all(
        condition["status"] == "True" for condition in conditions if condition["type"] == "Ready"
    )
    return ready and not node.get("spec", {}).get("unschedulable")


def _stays(pod: Object) -> bool:
    """Whether every node of the group has such a pod."""
    owners = pod["metadata"].get("ownerReferences") or []
    return any(
        owner.get("controller") and owner["kind"] in ("DaemonSet", "Node") for owner in owners
    )


def _renamed(item: Object, name: str) -> Object:
    item = copy.deepcopy(item)
    item["metadata"]["name"] = name
    item["metadata"].pop("uid", None)
    return item


if __name__ == "__main__":
    for line in sys.stdin:
        changed = with_blank(json.loads(line))
        if changed is not None:
            sys.stdout.write(json.dumps(changed, separators=(",", ":")) + "\n")
