"""Edits of a recorded cluster that take away one obstacle that a report names, and nothing else."""

import copy
import re
from collections.abc import Callable
from typing import NamedTuple

import yaml

from tests.recorded.change import report_in


class Cure(NamedTuple):
    kind: str
    """The kind that it edits. It does not apply if the change itself writes that kind."""
    pattern: str
    """Finds what the cause names, such as the quota."""
    edit: Callable[..., None]
    """Gets the objects, the workload's namespace and the groups of `pattern`."""


def of_kind(kind, items):
    return [item for item in items if item.get("kind") == kind]


def _removal(kind):
    def remove(items, namespace, name):
        for item in of_kind(kind, items):
            if (item["metadata"].get("namespace"), item["metadata"]["name"]) == (namespace, name):
                items.remove(item)

    return Cure(kind, rf"{kind} ([\w.-]*\w)", remove)


def _creation(kind, version, **fields):
    def create(items, namespace, name):
        if of_kind("Node", items):  # the other list has the manifests
            metadata = {"name": name} | ({"namespace": namespace} if version == "v1" else {})
            items.append({"apiVersion": version, "kind": kind, "metadata": metadata, **fields})

    return Cure(kind, rf"{kind} (\S+) does not exist", create)


def _stop_enforcing(items, namespace):
    for item in of_kind("Namespace", items):
        if item["metadata"]["name"] == namespace:
            item["metadata"]["labels"].pop("pod-security.kubernetes.io/enforce", None)


def _untaint(items, _, key):
    for node in of_kind("Node", items):
        taints = node.setdefault("spec", {}).get("taints", ())
        node["spec"]["taints"] = [taint for taint in taints if taint["key"] != key]


def _uncordon(items, namespace):
    _untaint(items, namespace, "node.kubernetes.io/unschedulable")
    for node in of_kind("Node", items):
        node["spec"].pop("unschedulable", None)


def _label(items, _, key, value):
    for node in of_kind("Node", items):
        node["metadata"]["labels"][key] = value


def _enlarge(items, _, resources):
    for node in of_kind("Node", items):
        for resource in resources.split(" and "):
            node["status"]["allocatable"][resource] = {"cpu": "9999", "memory": "999Ti"}[resource]


def _without(field):
    def remove(value, *_):
        if isinstance(value, dict):
            value.pop(field, None)
            value = list(value.values())
        for part in value if isinstance(value, list) else ():
            remove(part)

    return remove


_TAINT = Cure("Node", r"the taint ([^=:, ]+)", _untaint)
_ROOM = Cure("Node", r"(?:little free|more) ((?:cpu|memory)(?: and (?:cpu|memory))?)", _enlarge)
CURES = {
    "budget": _removal("PodDisruptionBudget"),
    "quota-exceeded": _removal("ResourceQuota"),
    "limit-range-violated": _removal("LimitRange"),
    "service-account-missing": _creation("ServiceAccount", "v1"),
    "priority-class-missing": _creation("PriorityClass", "scheduling.k8s.io/v1", value=0),
    "runtime-class-missing": _creation("RuntimeClass", "node.k8s.io/v1", handler="runc"),
    "pod-security-violated": Cure("Namespace", "", _stop_enforcing),
    "all-tainted": _TAINT,
    "selected-nodes-tainted": _TAINT,
    "cordoned-nodes": Cure("Node", "", _uncordon),
    "no-matching-node": Cure("Node", r"no node has the label (\S+)=(\S+)$", _label),
    "nodes-full": _ROOM,
    "daemon-node-full": _ROOM,
    "pod-too-large": _ROOM,
    "host-port-in-use": Cure("Pod", "", _without("hostPort")),
    "more-replicas-than-domains": Cure("Pod", "anti-affinity", _without("podAntiAffinity")),
}
"""By the code of an obstacle, or by why a pod blocks a drain."""


class Blocker(NamedTuple):
    code: str
    cause: str
    namespace: str

    def is_among(self, blockers):
        """Return whether one of them is the same. Its code may tell more about the same nodes."""
        cures = [CURES.get(each.code, each.code) for each in blockers]
        return CURES.get(self.code, self.code) in cures

    def is_curable(self, report):
        """Return whether an edit of the cluster or of the manifests can take it away."""
        written = {change["object"]["kind"] for change in report["assessment"]["changes"]}
        if report.get("drain"):
            written.add("Node")
        cure = CURES.get(self.code)
        return bool(cure and cure.kind not in written and re.search(cure.pattern, self.cause))


def _forget_refusals(items):
    """Remove what controllers have reported, since it would still quote a blocker."""
    items[:] = [item for item in items if item["kind"] != "Event"]
    for item in items:
        if conditions := (item.get("status") or {}).get("conditions"):
            conditions[:] = [each for each in conditions if each.get("reason") != "FailedCreate"]


def report_without(blockers, change):
    """Return the report on the change in a cluster that lacks these blockers."""
    items = copy.deepcopy(list(change.items))
    manifests = {
        name: list(filter(None, yaml.safe_load_all(text)))
        for name, text in change.content.files.items()
    }
    _forget_refusals(items)
    for blocker in blockers:
        cure = CURES[blocker.code]
        for objects in (items, *manifests.values()):
            cure.edit(objects, blocker.namespace, *re.search(cure.pattern, blocker.cause).groups())
    files = {name: yaml.safe_dump_all(objects) for name, objects in manifests.items()}
    options = "--complete", "-o", "json", *change.without_fixes
    return report_in(change.ask(*options, items=items, files=files))
