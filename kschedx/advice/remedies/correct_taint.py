"""Proposes to correct a node's taint that looks like a misspelling of one that the pod tolerates.

For example, the node has `dedicted=gpu` and the pod tolerates `dedicated=gpu`. This is a remedy:
for each node that rejects a Pending pod for a taint, it only yields an edit, which the caller tests
by scheduling the pod again.
"""

from collections.abc import Iterator
from typing import Final

from kschedx.advice.edits.corrections import CorrectTaint
from kschedx.advice.edits.edit import Edit
from kschedx.advice.remedies.remedy import Remedy
from kschedx.advice.remedies.tolerate_taint import permanent_taint_of
from kschedx.diagnosis.rejections.closest_nodes import PodAndRejectingNode
from kschedx.replay.engine.causes.placement import UntoleratedTaint


def _for_taint(cause: UntoleratedTaint, rejection: PodAndRejectingNode) -> Iterator[Edit]:
    """Yield the correction of the node's taint, unless it is temporary or is no misspelling."""
    taint = permanent_taint_of(cause)
    if taint and (correction := CorrectTaint.of(taint, rejection.pod.pod.spec, rejection.cluster)):
        yield correction


REMEDY: Final[Remedy] = Remedy(propose_by_rejection={UntoleratedTaint: _for_taint})
