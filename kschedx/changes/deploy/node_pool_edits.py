"""Tells whether an edit of a Karpenter NodePool only lets it add more nodes.

The simulation models which nodes Karpenter adds, but not that it replaces the nodes which have
drifted from their NodePool. No node drifts if a limit is raised, or if a requirement allows one
more value. So such an edit can be simulated, and any other is a doubt.
"""

from typing import Final

from kschedx.base.record import replace
from kschedx.model.api.karpenter import FlexibleRequirement, NodePool
from kschedx.model.api.quantity import to_milli
from kschedx.model.api.selectors import IN
from kschedx.replay.apiserver.write import Write

_WIDENED_PATHS: Final = (("spec", "limits"), ("spec", "template", "spec", "requirements"))


def only_widens_node_pool(write: Write) -> bool:
    """Return whether a write leaves a NodePool with all the nodes that it allowed before."""
    old = write.before.typed_object
    new = write.after.typed_object
    if not (isinstance(old, NodePool) and isinstance(new, NodePool)):
        return False
    for change in write.changes:
        if not any(change.path[: len(path)] == path for path in _WIDENED_PATHS):
            return False
    for resource, limit in new.spec.limits.items():
        if resource not in old.spec.limits or to_milli(limit) < to_milli(old.spec.limits[resource]):
            return False
    return len(old.requirements) == len(new.requirements) and all(
        map(_allows_as_much, new.requirements, old.requirements, strict=False)
    )


def _allows_as_much(new: FlexibleRequirement, old: FlexibleRequirement) -> bool:
    has_more_values = old.operator == IN and set(new.values) >= set(old.values)
    return new == old or (has_more_values and replace(new, values=old.values) == old)
