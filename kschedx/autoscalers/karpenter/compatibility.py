"""Checks whether the label requirements of a pod are compatible with those of a node.

Upstream: sigs.k8s.io/karpenter pkg/scheduling/requirements.go Compatible, Intersects (v1.15.0).
"""

from __future__ import annotations

from collections.abc import Collection

from kschedx.api.selectors import (
    DOES_NOT_EXIST,
    NOT_IN,
)
from kschedx.autoscalers.karpenter.refusals import Clash, Clashes, UnknownLabel
from kschedx.autoscalers.karpenter.requirements import Requirement, Requirements


def clash(node: Requirements, pod: Requirements) -> Clashes | None:
    """Return the labels for which the node and the pod allow no common value, if any.

    Labels that only one of them names are ignored.
    """
    few, many = (node, pod) if len(node) <= len(pod) else (pod, node)
    found = []
    for key in few:
        if key not in many:
            continue
        own, incoming = node[key], pod[key]
        if own.meets(incoming):
            continue
        if _accepts_absence(own) and _accepts_absence(incoming):
            continue
        found.append(Clash(key, incoming, own))
    return Clashes(tuple(sorted(found, key=str))) if found else None


def _accepts_absence(requirement: Requirement) -> bool:
    return requirement.operator in (NOT_IN, DOES_NOT_EXIST)


def mismatch(
    node: Requirements, pod: Requirements, well_known: Collection[str] = ()
) -> UnknownLabel | Clashes | None:
    """Return why a node with these requirements cannot run the pod; None if it can.

    The `well_known` labels may have any value if the node does not define them, as on a node that
    has yet to be created.
    """
    for key, requirement in pod.items():
        if key not in node and not _accepts_absence(requirement) and key not in well_known:
            return UnknownLabel(key, _resembling(node, key, well_known))
    return clash(node, pod)


def _resembling(node: Requirements, key: str, well_known: Collection[str]) -> str:
    """Return a known label that resembles the unknown key; empty if there is none."""
    suffix = key.partition("/")[2] or key
    known = sorted(well_known) + sorted(node)
    return next((own for own in known if key in own or own.endswith(suffix)), "")
