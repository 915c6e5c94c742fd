"""Words the answer for a rollout whose simulated outcome cannot be trusted.

For example, `kschedx simulate-upgrade --to FILE` may not know whether the apply removes a field,
and the rollout gets stuck only if it does. The outcome is then "not checked", and a `Summary` gives
the reason.
"""

from collections.abc import Callable, Mapping

from kschedx.base.words import as_sentence
from kschedx.changes.scenarios.summary import Summary
from kschedx.changes.verdicts.assessment import Assessment
from kschedx.changes.verdicts.risk import ChangeOutcome, Verdict
from kschedx.model.cluster.wording.references import ObjectName

type FindUncertain = Callable[[Mapping[ObjectName, ChangeOutcome]], Mapping[ObjectName, Summary]]
"""A function that gets each workload's simulated outcome, and says why some are uncertain."""


def trust_all_outcomes(outcomes: Mapping[ObjectName, ChangeOutcome]) -> dict[ObjectName, Summary]:
    """Return no reasons. This is the `FindUncertain` for a change that is fully known."""
    return {}


def make_uncertain(assessment: Assessment, why: Summary) -> Assessment:
    """Return the assessment with the doubt `why` added, and without a claim of being stuck."""
    is_stuck = assessment.verdict is Verdict.STUCK
    return Assessment.of(() if is_stuck else assessment.risks, (why.as_doubt, *assessment.doubts))


def format_as_paragraph(why: Summary) -> str:
    """Return the cause and the rows of a reason as one paragraph."""
    return " ".join((f"{why.cause}.", *(as_sentence(row.text) for row in why.rows)))
