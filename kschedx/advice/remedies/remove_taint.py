"""Proposes to remove the taint for which a node rejects a Pending pod.

Taints that only mirror the node's state, such as not-ready, are left alone. If the taint reserves
the node for other pods, `advice/harm.py` later vetoes the fix.
"""

from collections.abc import Iterator
from typing import Final

from kschedx.advice.edits.edit import Edit
from kschedx.advice.edits.nodes import RemoveTaint
from kschedx.advice.remedies.remedy import Remedy
from kschedx.advice.remedies.tolerate_taint import permanent_taint_of
from kschedx.diagnosis.rejections.closest_nodes import PodAndRejectingNode
from kschedx.replay.engine.causes.placement import UntoleratedTaint


def _remove_taint(cause: UntoleratedTaint, rejected: PodAndRejectingNode) -> Iterator[Edit]:
    if taint := permanent_taint_of(cause):
        yield RemoveTaint(rejected.node.name, taint)


REMEDY: Final[Remedy] = Remedy(propose_by_rejection={UntoleratedTaint: _remove_taint})
