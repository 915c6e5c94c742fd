"""The table that says, for any kind, what a simulation makes of a write to it."""

from enum import Enum, auto
from typing import Final

from kschedx.api.optional import QUEUE_LABEL, VOLCANO_JOB
from kschedx.api.workloads.workload import PodOwner
from kschedx.apiserver.named import OtherKind
from kschedx.apiserver.write import Write
from kschedx.snapshot.kinds import BY_TYPE, OPERATED, WORKLOADS, Kind


class Treatment(Enum):
    """What a simulation makes of a write."""

    SIMULATED = auto()
    DEFERRED = auto()
    """An operator or a scheduler makes pods of it, which are simulated after the script."""
    REFERRED_TO = auto()
    """Pods name it, so it matters whether it and its keys exist."""
    DEFINES_KIND = auto()
    """Its deletion takes along all objects of the kind, and what these own."""
    MAY_CHANGE_PODS = auto()
    """It can refuse or make pods, in ways that are not simulated. Any write is a doubt."""
    GIVES_ACCESS = auto()
    """It decides about traffic or rights. A write is noted, and a deletion is a doubt."""
    NOTED = auto()
    """No pod depends on it to start. A write is noted."""


_BY_KIND: Final = {
    "ConfigMap": Treatment.REFERRED_TO,
    "Secret": Treatment.REFERRED_TO,
    "CustomResourceDefinition": Treatment.DEFINES_KIND,
    "Binding": Treatment.MAY_CHANGE_PODS,
    "Eviction": Treatment.MAY_CHANGE_PODS,
    "Service": Treatment.GIVES_ACCESS,
    "Event": Treatment.NOTED,
}
_BY_GROUP: Final = {
    "": Treatment.SIMULATED,
    "autoscaling": Treatment.SIMULATED,
    "batch": Treatment.SIMULATED,
    "node.k8s.io": Treatment.SIMULATED,
    "policy": Treatment.SIMULATED,
    "scheduling.k8s.io": Treatment.SIMULATED,
    "storage.k8s.io": Treatment.SIMULATED,
    "apiregistration.k8s.io": Treatment.GIVES_ACCESS,
    "rbac.authorization.k8s.io": Treatment.GIVES_ACCESS,
    "certificates.k8s.io": Treatment.NOTED,
    "coordination.k8s.io": Treatment.NOTED,
    "discovery.k8s.io": Treatment.NOTED,
    "flowcontrol.apiserver.k8s.io": Treatment.NOTED,
    "networking.k8s.io": Treatment.NOTED,
}
"""Any other group may change pods."""


def treatment_of(kind: Kind | OtherKind, name: str) -> Treatment:
    """Return the treatment of the object with this kind and name."""
    if isinstance(kind, OtherKind):
        if kind.is_custom:
            return Treatment.MAY_CHANGE_PODS
        found = _BY_KIND.get(kind.name) or _BY_GROUP.get(kind.group, Treatment.MAY_CHANGE_PODS)
        return Treatment.NOTED if found is Treatment.SIMULATED else found
    if kind.type in WORKLOADS:
        return Treatment.SIMULATED
    if kind in OPERATED or kind.source is VOLCANO_JOB:
        return Treatment.DEFERRED
    if kind.custom or name in kind.only:  # such as the ConfigMap with a scheduler's settings
        return Treatment.MAY_CHANGE_PODS
    return _BY_KIND.get(kind.name) or _BY_GROUP.get(kind.groups[0], Treatment.MAY_CHANGE_PODS)


def changes_only_marks(write: Write) -> bool:
    """Return whether at most labels and annotations change, as with each version of a chart."""
    marks = ("metadata", "labels"), ("metadata", "annotations")
    return write.is_compared and all(change.path[:2] in marks for change in write.changes)


def is_deferred(write: Write) -> bool:
    """Return whether the pods of a written object come only when another controller acts."""
    item = write.new
    if item is None or not write.changes_spec or item.metadata.controller is not None:
        return False
    is_queued = write.old is None and QUEUE_LABEL in item.labels
    is_scheduled = isinstance(item, PodOwner) and item.runs_on_schedule
    is_operated = treatment_of(BY_TYPE[type(item)], item.name) is Treatment.DEFERRED
    return is_queued or is_scheduled or is_operated
