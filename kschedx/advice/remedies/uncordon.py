"""Proposes to uncordon a node that rejects a Pending pod because it is cordoned.

The node may reject the pod for other reasons too. So a later step combines this edit with others,
and offers it as a fix only if the pod then fits.
"""

from collections.abc import Iterator
from typing import Final

from kschedx.advice.edits.edit import Edit
from kschedx.advice.edits.nodes import Uncordon
from kschedx.advice.remedies.remedy import Remedy
from kschedx.diagnosis.explain.rejections.closest_nodes import PodAndRejectingNode
from kschedx.model.api.node import UNSCHEDULABLE
from kschedx.replay.engine.causes.placement import NodeCordoned, UntoleratedTaint


def _uncordon(_: NodeCordoned, rejected: PodAndRejectingNode) -> Iterator[Edit]:
    yield Uncordon(rejected.node.name)


def _uncordon_for_taint(cause: UntoleratedTaint, rejected: PodAndRejectingNode) -> Iterator[Edit]:
    # The node controller mirrors a cordon as a taint, which only an uncordon removes for good.
    if cause.key == UNSCHEDULABLE.key:
        yield Uncordon(rejected.node.name)


REMEDY: Final = Remedy(
    against_rejection={NodeCordoned: _uncordon, UntoleratedTaint: _uncordon_for_taint}
)
