"""The error message with which a command stops if the API server would refuse a field.

For example, the rollout of a Deployment with a changed selector cannot be simulated, because that
field is immutable. The message gives the API server's reason and, if one is known, a way to make
the change anyway.
"""

from kschedx.advice.fix import Fix
from kschedx.advice.pipeline import KnownFixes, advise
from kschedx.advice.remedies.corrections.refused_fields import (
    fix_for_refused_field,
    may_keep_old_value,
)
from kschedx.model.api.validation import InvalidField


def refusal_message(refused: InvalidField, fix: Fix | None = None) -> str:
    """Return the sentences that say why the API server rejects a field, and what to do.

    `fix` is a simulated workaround, if the caller has one. Otherwise the field's usual manual fix
    is used. Without either, the message has only the reason.
    """
    reason = f"the API server refuses it: {refused.message}"
    fix = fix or fix_for_refused_field(refused, None)
    if fix is None:
        return reason

    sentences = [f"{reason}."]
    if may_keep_old_value(refused, fix):
        sentences.append("Either keep the old value, or do this.")
    sentences.extend(worded.text for worded in advise(KnownFixes([fix])).items)
    if fix.commands:
        sentences.append(", then ".join(step.command or step.message for step in fix.steps))
    return " ".join(filter(None, sentences))
