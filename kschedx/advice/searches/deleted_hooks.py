"""Explains pods that lack an object because it is a hook which Helm deletes once it has succeeded.

The usual fixes for a deleted object do not work then. Helm ignores the resource policy of a hook,
and it also deletes or refuses an object of that name which somebody has created beforehand.
"""

from kschedx.advice.remedies.corrections.corrected import CorrectionResult
from kschedx.advice.remedies.manifest_steps import manual_fixes
from kschedx.base.record import replace
from kschedx.base.words import join_few_names
from kschedx.changes.deploy.helm.hooks import HookDeletion
from kschedx.changes.deploy.simulated import SimulatedScript


def blame_delete_policy(
    corrected: CorrectionResult, run: SimulatedScript
) -> CorrectionResult | None:
    """Return the result with the policy as its cause; None unless only such hooks are to blame."""
    event_by_deletion = {
        (write.name, end.command.line): end.command.succeeded_event
        for end in run.command_ends
        if isinstance(end.command, HookDeletion) and end.command.succeeded_event
        for write in end.request.sent_writes
    }
    parts = corrected.corrected_parts
    if not parts or not all(
        part.is_deletion and (part.object_name, part.line) in event_by_deletion for part in parts
    ):
        return None
    blamed = []
    for part in dict.fromkeys(corrected.blamed_parts):
        event = event_by_deletion[part.object, part.line]
        message = (
            f"deletes {part.object} at the end of {event}, "
            "because it is a hook with the delete policy hook-succeeded"
        )
        blamed.append(replace(part, message=message, short_message=message))
    names = join_few_names(list(dict.fromkeys(str(part.object) for part in blamed)))
    action = f"In the chart, remove hook-succeeded from the helm.sh/hook-delete-policy of {names}"
    return CorrectionResult(tuple(blamed), manual_fixes(action, "it exists when the pods start"))
