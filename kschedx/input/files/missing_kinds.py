"""Tells the kind of an object that does not state it.

The API server leaves `kind` and `apiVersion` out of the items of a list such as a PodList. So they
are missing if someone saves only those items, from a client library or with `jq .items`. Custom
resources always keep both, so an object without them is of a built-in kind.
"""

from typing import Any, Final

from kschedx.base.lazy_regex import lazy_compile
from kschedx.base.nested_values import value_at
from kschedx.model.snapshot.kinds import find_kind

_SELF_LINK: Final = lazy_compile(
    r"/(?:api|apis/(?P<group>[^/]+))/(?P<version>[^/]+)"
    r"(?:/namespaces/[^/]+)?/(?P<plural>[^/.]+)/[^/]+"
)
"""Pattern of the `selfLink` of old releases, such as "/api/v1/namespaces/shop/pods/web"."""
_TELLING_FIELDS: Final = frozendict() | {
    ("v1", "Pod"): ("spec.containers", "status.phase"),
    ("v1", "Node"): ("status.allocatable", "status.nodeInfo"),
    ("v1", "PersistentVolumeClaim"): ("spec.accessModes", "spec.resources", "status.phase"),
    ("v1", "PersistentVolume"): ("spec.capacity", "spec.persistentVolumeReclaimPolicy"),
    ("v1", "Event"): ("involvedObject", "reason"),
    ("v1", "ResourceQuota"): ("spec.hard", "status.used"),
    ("apps/v1", "Deployment"): ("spec.template", "spec.strategy.type", "spec.selector.matchLabels"),
    ("apps/v1", "ReplicaSet"): ("spec.template", "spec.selector.matchLabels.pod-template-hash"),
    ("apps/v1", "StatefulSet"): ("spec.template", "spec.podManagementPolicy"),
    ("apps/v1", "DaemonSet"): ("spec.template", "status.desiredNumberScheduled"),
    ("batch/v1", "Job"): ("spec.template", "spec.parallelism"),
    ("batch/v1", "CronJob"): ("spec.jobTemplate", "spec.schedule"),
    ("policy/v1", "PodDisruptionBudget"): ("status.disruptionsAllowed",),
    ("storage.k8s.io/v1", "StorageClass"): ("provisioner", "reclaimPolicy"),
}
"""For each (apiVersion, kind), fields that no other built-in kind has together."""


def infer_type(value: dict[str, Any]) -> tuple[str, str]:
    """Return the apiVersion and kind of a stored object; both are "" unless they are certain."""
    # Without this field, the value is handwritten, or a program has renamed or dropped its fields.
    if not value_at(value, "metadata.creationTimestamp"):
        return "", ""
    if link := _SELF_LINK.fullmatch(str(value_at(value, "metadata.selfLink"))):
        group = link["group"] or ""
        kind = find_kind(link["plural"])
        if kind is None or group not in kind.groups:
            return "", ""
        return f"{group}/{link['version']}".removeprefix("/"), kind.kind
    matches = [
        version_and_kind
        for version_and_kind, paths in _TELLING_FIELDS.items()
        if all(value_at(value, path) is not None for path in paths)
    ]
    return matches[0] if len(matches) == 1 else ("", "")
