"""The fix that leaves a refused field as it is."""

from kschedx.advice.candidate import Candidate
from kschedx.advice.edits.manual import ManualStep
from kschedx.advice.remedy_kinds import RemedyKind
from kschedx.diagnosis.rows.row import Row


def keep_old_value(*notes: Row) -> Candidate:
    """Return the fix that takes a refused change back."""
    result = "the API server accepts the manifest"
    kind = RemedyKind.ROLLBACK
    step = ManualStep("Keep the old value", notes, result=result, remedy=kind, repairs_cause=True)
    return Candidate.of_manual_step(step)
