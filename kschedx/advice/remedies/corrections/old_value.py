"""The fix "Keep the old value", for a field whose change the API server refuses.

For example, a Deployment's selector is immutable. Leaving it as it is avoids recreating the
Deployment.
"""

from kschedx.advice.edits.manual import ManualStep
from kschedx.advice.fix import Fix
from kschedx.advice.remedy_kinds import RemedyKind
from kschedx.rows.row import Row


def keep_old_value(*notes: Row) -> Fix:
    """Return the fix that takes a refused change back. `notes` are printed below it."""
    step = ManualStep(
        "Keep the old value",
        notes,
        expected_result="the API server accepts the manifest",
        remedy=RemedyKind.ROLLBACK,
        repairs_cause=True,
    )
    return Fix.of_manual_step(step)
