"""The table that says, for any kind, what a simulation makes of a write to it."""

from enum import Enum, auto
from typing import Final

from kschedx.apiserver.named import OtherKind
from kschedx.snapshot.kinds import WORKLOADS, Kind


class Treatment(Enum):
    """What a simulation makes of a write."""

    SIMULATED = auto()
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
    if kind.custom or name in kind.only:  # such as the ConfigMap with a scheduler's settings
        return Treatment.MAY_CHANGE_PODS
    return _BY_KIND.get(kind.name) or _BY_GROUP.get(kind.groups[0], Treatment.MAY_CHANGE_PODS)
