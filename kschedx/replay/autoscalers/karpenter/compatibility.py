"""Checks whether the label requirements of a pod are compatible with those of a node.

Upstream: sigs.k8s.io/karpenter pkg/scheduling/requirements.go Compatible, Intersects (v1.15.0).
"""

from collections.abc import Collection, Iterator

from kschedx.model.api.selectors import DOES_NOT_EXIST, NOT_IN
from kschedx.replay.autoscalers.karpenter.refusals import Clash, Clashes, UnknownLabel
from kschedx.replay.autoscalers.karpenter.requirements import KarpenterRequirement, Requirements


def clash(node: Requirements, pod: Requirements) -> Clashes | None:
    """Return the labels on which the node's and the pod's requirements conflict, or None."""
    found = sorted((Clash(key, pod[key], node[key]) for key in _conflicts(node, pod)), key=str)
    return Clashes(tuple(found)) if found else None


def are_compatible(node: Requirements, pod: Requirements) -> bool:
    """Return whether some value satisfies both sides, for each label that both mention."""
    return next(_conflicts(node, pod), None) is None


def _conflicts(node: Requirements, pod: Requirements) -> Iterator[str]:
    for key in node.keys() & pod.keys():
        one = node[key]
        other = pod[key]
        if one is other or one.intersects(other):
            continue
        if not (_accepts_absence(one) and _accepts_absence(other)):
            yield key


def _accepts_absence(requirement: KarpenterRequirement) -> bool:
    return requirement.operator in (NOT_IN, DOES_NOT_EXIST)


def is_met(node: Requirements, pod: Requirements, well_known: Collection[str] = ()) -> bool:
    """Return whether `mismatch` finds nothing, without the work of saying what it finds."""
    return _unknown_label(node, pod, well_known) is None and are_compatible(node, pod)


def _unknown_label(
    node: Requirements, pod: Requirements, well_known: Collection[str]
) -> str | None:
    for key, requirement in pod.items():
        if key not in node and not _accepts_absence(requirement) and key not in well_known:
            return key
    return None


def mismatch(
    node: Requirements, pod: Requirements, well_known: Collection[str] = ()
) -> UnknownLabel | Clashes | None:
    """Return why the node's label requirements conflict with the pod's; None if they do not.

    The pod may require a label in `well_known` even if the node does not define it. A node that is
    not created yet can still get any value for such a label.
    """
    key = _unknown_label(node, pod, well_known)
    if key is not None:
        return UnknownLabel(key, _similar_label(node, key, well_known))
    return clash(node, pod)


def _similar_label(node: Requirements, key: str, well_known: Collection[str]) -> str:
    """Return a label that the user may have meant instead of the unknown label `key`.

    The candidates are `well_known` and the node's labels. The result is empty if none is similar.
    """
    suffix = key.partition("/")[2] or key
    labels = sorted(well_known) + sorted(node)
    return next((label for label in labels if key in label or label.endswith(suffix)), "")
