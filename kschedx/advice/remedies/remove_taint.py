"""Remove a taint from a node. `harm.py` forbids that if the taint reserves the node."""

from collections.abc import Iterator
from typing import Final

from kschedx.advice.edits.edit import Edit
from kschedx.advice.edits.nodes import RemoveTaint
from kschedx.advice.remedies.remedy import Remedy
from kschedx.advice.remedies.tolerate_taint import lasting_taint_of
from kschedx.diagnosis.explain.rejections.closest_nodes import PodAndRejectingNode
from kschedx.replay.engine.causes.placement import UntoleratedTaint


def _for_taint(cause: UntoleratedTaint, on: PodAndRejectingNode) -> Iterator[Edit]:
    if taint := lasting_taint_of(cause):
        yield RemoveTaint(on.node.name, taint)


REMEDY: Final = Remedy(against_rejection={UntoleratedTaint: _for_taint})
