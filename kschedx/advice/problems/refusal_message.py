"""The one sentence with which a command stops if the API server would refuse a field."""

from kschedx.advice.candidate import Candidate
from kschedx.advice.pipeline import advise
from kschedx.advice.problems.corrected import RefusedFieldProblem
from kschedx.advice.remedies.corrections.refused_fields import may_keep_old_value, way_out
from kschedx.model.api.validation import InvalidField


def refusal_message(refused: InvalidField, fix: Candidate | None = None) -> str:
    """Return the sentences that say why the API server rejects a field, and what to do."""
    clause = f"the API server refuses it: {refused.message}"
    if (fix := fix or way_out(refused, None)) is None:
        return clause
    steps = (step.command or step.message for step in fix.steps if fix.commands)
    keep = "Either keep the old value, or do this." if may_keep_old_value(refused, fix) else ""

    texts = (each.text for each in advise(RefusedFieldProblem([fix])).items)
    return " ".join(filter(None, (f"{clause}.", keep, *texts, ", then ".join(steps))))
