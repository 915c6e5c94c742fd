"""The rollouts that stop on purpose, or go on only if somebody deletes their pods."""

from collections.abc import Iterator

from kschedx.base.record import replace
from kschedx.base.words import format_count
from kschedx.changes.detection.result import ChangeResult
from kschedx.changes.scenarios.rollout.report import RolloutOutcome
from kschedx.changes.verdicts.risk import ChangeOutcome, Risk, RiskCode


def detect(change: ChangeResult) -> Iterator[Risk]:
    """Yield those that a pause, a partition or a step holds, and those with OnDelete."""
    for each in change.rollouts:
        owner = each.worst.owner
        if each.outcome is RolloutOutcome.HELD:
            pods = f"{each.run.updated} of {format_count(each.run.wanted, 'pod')}"
            clause = f"{each.subject} would be held after {pods}"
            summary = change.summaries[owner]
            risk = Risk(RiskCode.HELD, each.name, clause, summary.reason, part=owner)
            yield replace(risk, shared_cause=summary.cause)
        elif each.outcome is RolloutOutcome.COMPLETES and each.needs_deletions:
            clause = f"{each.subject} completes only if somebody deletes the old pods one by one"
            risk = Risk(RiskCode.HELD, each.name, clause, "its strategy is OnDelete", part=owner)
            yield replace(risk, outcome=ChangeOutcome.COMPLETES)
