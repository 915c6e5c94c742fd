"""Tells whether events without a name can be about a pod whose manifest is in the same text.

People often paste a pod's manifest and its Events section. But long notes also have the manifests
of other pods, which must not be called Pending.
"""

import re
from collections.abc import Callable, Iterable
from typing import Final

from kschedx.input.pasted.events import FAILED_SCHEDULING, EventRow
from kschedx.model.api.pod import PodSpec

_RULE_BY_REASON: Final[frozendict[str, Callable[[PodSpec], object]]] = frozendict() | {
    r"didn't match pod anti-affinity": lambda spec: (
        spec.affinity and spec.affinity.pod_anti_affinity
    ),
    r"didn't match pod affinity rules": lambda spec: spec.affinity and spec.affinity.pod_affinity,
    r"didn't match pod topology spread": lambda spec: spec.topology_spread_constraints,
    r"has unbound |volume node affinity": lambda spec: spec.volumes,
}
"""Patterns of the scheduler's reasons, each with the part of a pod's spec that it is about."""


def contradicts(spec: PodSpec, events: Iterable[EventRow]) -> bool:
    """Return whether the scheduler blames a rule that a pod with this spec does not have."""
    messages = " ".join(row.message for row in events if row.reason == FAILED_SCHEDULING)
    return any(
        re.search(pattern, messages) and not rule_of(spec)
        for pattern, rule_of in _RULE_BY_REASON.items()
    )
