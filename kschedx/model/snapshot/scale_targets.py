"""Finds the kind of workload that the `scaleTargetRef` of an autoscaler means.

The controller looks a kind up by its API group and its name, and tries each version of that group.

Upstream: pkg/controller/podautoscaler/horizontal.go reconcileAutoscaler.
"""

from kschedx.model.api.horizontal_autoscaler import ScaleTarget
from kschedx.model.api.workloads.workload import Workload
from kschedx.model.snapshot.kinds import BY_TYPE, WORKLOADS


def kinds_named_like(target: ScaleTarget) -> list[type[Workload]]:
    """Return the known kinds with the target's name for a kind, in whichever API group."""
    return [kind for kind in WORKLOADS if target.refers_to_kind(BY_TYPE[kind].kind)]


def scaled_kinds(target: ScaleTarget) -> list[type[Workload]]:
    """Return the known kinds that the target may mean. Without an apiVersion, any group counts."""
    # Only the first group of a kind is still served. The others, such as extensions, once were.
    return [
        kind
        for kind in kinds_named_like(target)
        if not target.api_version or target.group == BY_TYPE[kind].groups[0]
    ]


def scaled_kind(target: ScaleTarget) -> str:
    """Return the kind of workload that an autoscaler targets, spelled as in manifests.

    A kind that kschedx does not know is returned as the target spells it. If it has the name of a
    known one, its group is added.
    """
    if kinds := scaled_kinds(target):
        return BY_TYPE[kinds[0]].kind
    return f"{target.kind}.{target.group or 'core'}" if kinds_named_like(target) else target.kind
