"""Extends the explanation of a pod that fits no node with the autoscaler's decision."""

from __future__ import annotations

from typing import Final

from kschedx.api.pod import Pod
from kschedx.api.record import replace
from kschedx.autoscalers.autoscaler import Autoscaler
from kschedx.explain.explanation import Explanation
from kschedx.explain.situation import Situation
from kschedx.fixes.edits.nodes import AddNode

_LACKS_A_NODE: Final = frozenset(
    {
        Situation.REJECTED_BEFORE_NODES,
        Situation.NO_NODES,
        Situation.PLACEMENT_EXCLUDES_ALL,
        Situation.TOO_SMALL,
        Situation.FULL_NOW,
        Situation.ROLLOUT_DEADLOCK,
        Situation.PREEMPTION_BY_HAND,
    }
)
"""The situations in which a Pending pod never gets a node just by waiting."""


def with_scale_up(explanation: Explanation, pod: Pod, autoscaler: Autoscaler | None) -> Explanation:
    """Add the autoscaler's decision to the explanation of a pod, and return the result.

    The decision includes fixes that would let the autoscaler add a node.
    """
    if autoscaler is None or explanation.situation not in _LACKS_A_NODE:
        return explanation
    fixes = explanation.fixes
    scale_up = autoscaler.answer(pod, with_fixes=fixes is not None)
    if explanation.situation is Situation.REJECTED_BEFORE_NODES and scale_up.node is None:
        return explanation  # nodes are not what the pod lacks
    if fixes is not None:
        items = fixes.items
        autoscaler_fixes = tuple(
            answer.fix for answer in scale_up.answers if answer.fix is not None
        )
        if scale_up.adds or scale_up.retries or autoscaler_fixes:  # then nobody adds nodes by hand
            items = tuple(f for f in items if not any(isinstance(e, AddNode) for e in f.edits))
        fixes = replace(fixes, items=(*autoscaler_fixes, *items))
    return replace(explanation, scale_up=scale_up, fixes=fixes)
