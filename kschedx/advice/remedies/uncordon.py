"""Uncordon the nodes that would take the pod if they were not cordoned."""

from collections.abc import Iterator
from typing import Final

from kschedx.advice.edits.edit import Edit
from kschedx.advice.edits.nodes import Uncordon
from kschedx.advice.remedies.remedy import Remedy
from kschedx.diagnosis.explain.rejections.closest_nodes import PodAndRejectingNode
from kschedx.model.api.node import UNSCHEDULABLE
from kschedx.replay.engine.causes.placement import NodeCordoned, UntoleratedTaint


def _for_cordon(_: NodeCordoned, on: PodAndRejectingNode) -> Iterator[Edit]:
    yield Uncordon(on.node.name)


def _for_taint(cause: UntoleratedTaint, on: PodAndRejectingNode) -> Iterator[Edit]:
    # The node controller mirrors a cordon as a taint, which only an uncordon removes for good.
    if cause.key == UNSCHEDULABLE.key:
        yield Uncordon(on.node.name)


REMEDY: Final = Remedy(against_rejection={NodeCordoned: _for_cordon, UntoleratedTaint: _for_taint})
