"""Checks whether the label requirements of a pod are compatible with those of a node.

A node that Karpenter has not launched yet has no fixed labels, only requirements such as "zone in
(a, b)". It suits a pod that requires "zone in (b, c)", because both allow zone b. So both sides are
given as `Requirements`: the set of allowed values for each label key.

Upstream: sigs.k8s.io/karpenter pkg/scheduling/requirements.go Compatible, Intersects (v1.15.0).
"""

from collections.abc import Collection, Iterator

from kschedx.model.api.selectors import DOES_NOT_EXIST, NOT_IN
from kschedx.replay.autoscalers.karpenter.refusals import Clash, Clashes, UnknownLabel
from kschedx.replay.autoscalers.karpenter.requirements import KarpenterRequirement, Requirements


def find_clashes(node: Requirements, pod: Requirements) -> Clashes | None:
    """Return the labels on which the node's and the pod's requirements conflict, or None."""
    clashes = sorted(
        (Clash(key, pod[key], node[key]) for key in _conflicting_keys(node, pod)), key=str
    )
    return Clashes(tuple(clashes)) if clashes else None


def are_compatible(node: Requirements, pod: Requirements) -> bool:
    """Return whether some value satisfies both sides, for each label that both mention."""
    return next(_conflicting_keys(node, pod), None) is None


def _conflicting_keys(node: Requirements, pod: Requirements) -> Iterator[str]:
    """Yield the keys of the labels that both sides mention, and on which they cannot agree."""
    for key in node.keys() & pod.keys():
        offered = node[key]
        wanted = pod[key]
        if offered is wanted or offered.intersects(wanted):
            continue
        # Without a common value, both sides may still be satisfied by a node without the label.
        if not (_accepts_absence(offered) and _accepts_absence(wanted)):
            yield key


def _accepts_absence(requirement: KarpenterRequirement) -> bool:
    return requirement.operator in (NOT_IN, DOES_NOT_EXIST)


def meets_requirements(
    node: Requirements, pod: Requirements, well_known: Collection[str] = ()
) -> bool:
    """Return whether the node meets the pod's requirements, like `find_mismatch` but faster."""
    return _unknown_label(node, pod, well_known) is None and are_compatible(node, pod)


def _unknown_label(
    node: Requirements, pod: Requirements, well_known: Collection[str]
) -> str | None:
    """Return a label that the pod needs but the node cannot have; None if there is none."""
    for key, requirement in pod.items():
        if key not in node and not _accepts_absence(requirement) and key not in well_known:
            return key
    return None


def find_mismatch(
    node: Requirements, pod: Requirements, well_known: Collection[str] = ()
) -> UnknownLabel | Clashes | None:
    """Return why the node's label requirements conflict with the pod's; None if they do not.

    The pod may require a label in `well_known` even if the node does not define it. A node that is
    not created yet can still get any value for such a label.
    """
    key = _unknown_label(node, pod, well_known)
    if key is not None:
        return UnknownLabel(key, _similar_label(node, key, well_known))
    return find_clashes(node, pod)


def _similar_label(node: Requirements, key: str, well_known: Collection[str]) -> str:
    """Return a label that the user may have meant instead of the unknown label `key`.

    The candidates are `well_known` and the node's labels. The result is empty if none is similar.
    """
    suffix = key.partition("/")[2] or key
    labels = sorted(well_known) + sorted(node)
    return next((label for label in labels if key in label or label.endswith(suffix)), "")
