"""Finds the field that a text would need for the diagnosis of its JSON.

Without a field that kubectl does not print, a cluster has the same text. If it then has another
diagnosis, no reader can tell the two apart.
"""

import json
from typing import Any, Final

from tests.judges.describe.compare import Raw, Result, answer

NEVER: Final = {
    "node affinity": ("affinity.nodeAffinity",),
    "pod affinity": ("affinity.podAffinity", "affinity.podAntiAffinity"),
    "sidecar marks and overhead": ("initContainers.restartPolicy", "spec.overhead"),
    "gates and scheduler name": ("spec.schedulingGates", "spec.schedulerName"),
    "device claims": ("spec.resourceClaims", "resources.claims"),
    "a claim's request": ("Claim.spec.resources", "Claim.spec.selector", "Claim.spec.accessModes"),
    "hostIP": ("ports.hostIP",),
    "options of spread rules": (
        "minDomains",
        "nodeTaintsPolicy",
        "nodeAffinityPolicy",
        "matchLabelKeys",
    ),
    "messages of conditions": (
        "Deployment.status.conditions.message",
        "Set.status.conditions.message",
        "waiting.message",
    ),
    "revisions and owners' uids": (
        "status.updateRevision",
        "metadata.generation",
        "ownerReferences.uid",
    ),
    "a template's runtime class": ("template.spec.runtimeClassName",),
}
"""The ends of the paths that no kubectl prints."""
OLD: Final = {
    "spread rules": ("spec.topologySpreadConstraints",),
    "pod-level resources": ("Pod.spec.resources",),
    "ReadWriteOncePod": ("spec.accessModes",),
    "CSINodes": ("CSINode.spec",),
}
"""Those that kubectl 1.17 does not print either."""


def _without(value: Any, ends: tuple[str, ...], path: str) -> Any:
    if isinstance(value, list):
        return [_without(member, ends, path) for member in value]
    if not isinstance(value, dict):
        return value
    paths = {key: f"{path}.{key}" for key in value}
    return {
        key: _without(value[key], ends, at) for key, at in paths.items() if not at.endswith(ends)
    }


def _agreements(result: Result) -> list[Any]:
    return [explanation["agreement"] for explanation in result.report.get("explanations", ())]


def deciding_field(record: Raw, whole: Result, text: Result, *, is_old: bool) -> str:
    """Name the first unprinted field that the diagnosis needs, or else the replay's message."""
    if not text.report:
        return "kubectl cannot describe the object"
    cluster, changes_message = record["cluster"], ""
    for name, ends in (NEVER | OLD if is_old else NEVER).items():
        items = [_without(item, ends, item["kind"]) for item in cluster["items"]]
        if items != cluster["items"]:
            twin = answer(record["args"], json.dumps(cluster | {"items": items}))
            if twin.codes != whole.codes:
                return f"the diagnosis depends on {name}"
            if not changes_message and _agreements(twin) != _agreements(whole):
                changes_message = f"the message depends on {name}"
    has_message = any(agreement and agreement["recorded"] for agreement in _agreements(whole))
    return changes_message or (
        "not explained" if has_message or not _agreements(whole) else "no message"
    )
