"""Correct a taint that looks like a misspelling of one which the pod tolerates."""

from collections.abc import Iterator
from typing import Final

from kschedx.advice.edits.corrections import CorrectTaint
from kschedx.advice.edits.edit import Edit
from kschedx.advice.remedies.remedy import Remedy
from kschedx.advice.remedies.tolerate_taint import lasting_taint_of
from kschedx.diagnosis.explain.rejections.closest_nodes import PodAndRejectingNode
from kschedx.replay.engine.causes.placement import UntoleratedTaint


def _for_taint(cause: UntoleratedTaint, on: PodAndRejectingNode) -> Iterator[Edit]:
    taint = lasting_taint_of(cause)
    if taint and (correction := CorrectTaint.of(taint, on.pod.pod.spec, on.cluster)):
        yield correction


REMEDY: Final = Remedy(against_rejection={UntoleratedTaint: _for_taint})
