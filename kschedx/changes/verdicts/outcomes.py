"""Derives the `outcome` that reports publish, such as "completes" or "stuck", from an assessment.

An assessment lists the risks and doubts of a change, and says whether the change is safe. The
outcome says only whether the change completes. For example, a rollout that causes an outage is
unsafe, but its outcome is "completes".
"""

from collections.abc import Collection
from typing import Final

from kschedx.changes.verdicts.assessment import Assessment
from kschedx.changes.verdicts.risk import ChangeOutcome, Risk, RiskCode

_OUTCOME_BY_RISK_CODE: Final = frozendict() | {
    RiskCode.REFUSED: ChangeOutcome.REFUSED,
    RiskCode.STUCK: ChangeOutcome.STUCK,
    RiskCode.HELD: ChangeOutcome.HELD,
}
"""The risks that keep a change from completing, with the outcome that each gives."""


def change_outcome(assessment: Assessment) -> ChangeOutcome:
    """Return the worst outcome that any risk or doubt of the change gives."""
    outcomes = [ChangeOutcome.COMPLETES, *map(_outcome_of_risk, assessment.risks)]
    if any(doubt.is_about_outcome for doubt in assessment.doubts):
        outcomes.append(ChangeOutcome.NOT_CHECKED)
    return min(outcomes, key=lambda outcome: outcome.rank)


def _outcome_of_risk(risk: Risk) -> ChangeOutcome:
    """Return the outcome that the change would have if this were its only risk."""
    outcome = risk.outcome_override or _OUTCOME_BY_RISK_CODE.get(risk.code, ChangeOutcome.COMPLETES)
    if outcome is ChangeOutcome.STUCK and not risk.is_certain:
        return ChangeOutcome.AT_RISK
    return outcome


def failure_outcome(assessment: Assessment, survived: Collection[bool]) -> ChangeOutcome:
    """Return the outcome of a simulated failure of nodes.

    `survived` says for each simulated order of events whether all workloads survived it.
    """
    if not all(survived):
        return ChangeOutcome.AT_RISK if any(survived) else ChangeOutcome.FAILS
    outcome = change_outcome(assessment)
    return ChangeOutcome.SURVIVES if outcome is ChangeOutcome.COMPLETES else outcome
