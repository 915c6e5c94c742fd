"""The published outcomes, which say whether a change completes. They follow from its assessment."""

from collections.abc import Collection
from typing import Final

from kschedx.changes.verdicts.assessment import Assessment
from kschedx.changes.verdicts.risk import ChangeOutcome, Risk, RiskCode

_BY_CODE: Final = {
    RiskCode.REFUSED: ChangeOutcome.REFUSED,
    RiskCode.STUCK: ChangeOutcome.STUCK,
    RiskCode.HELD: ChangeOutcome.HELD,
}


def change_outcome(assessment: Assessment) -> ChangeOutcome:
    """Return how a change ends."""
    outcomes = [ChangeOutcome.COMPLETES, *map(_of_risk, assessment.risks)]
    if any(doubt.is_about_outcome for doubt in assessment.doubts):
        outcomes.append(ChangeOutcome.NOT_CHECKED)
    return min(outcomes, key=lambda each: each.rank)


def _of_risk(risk: Risk) -> ChangeOutcome:
    outcome = risk.outcome or _BY_CODE.get(risk.code, ChangeOutcome.COMPLETES)
    if outcome is ChangeOutcome.STUCK and not risk.is_certain:
        return ChangeOutcome.AT_RISK
    return outcome


def failure_outcome(assessment: Assessment, survived: Collection[bool]) -> ChangeOutcome:
    """Return how a failure of nodes ends, given whether each order of events was survived."""
    if not all(survived):
        return ChangeOutcome.AT_RISK if any(survived) else ChangeOutcome.FAILS
    outcome = change_outcome(assessment)
    return ChangeOutcome.SURVIVES if outcome is ChangeOutcome.COMPLETES else outcome
