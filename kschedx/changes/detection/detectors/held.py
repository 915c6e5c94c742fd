"""Detects rollouts that a setting stops, or that go on only if somebody deletes their pods.

A rollout is "held" by `spec.paused`, by a StatefulSet's partition, or by a step of a canary
rollout. Nothing is broken then, but the user should know that some pods keep the old template.
"""

from collections.abc import Iterator

from kschedx.base.record import replace
from kschedx.base.words import format_count
from kschedx.changes.detection.result import ChangeResult
from kschedx.changes.verdicts.risk import ChangeOutcome, Risk, RiskCode


def detect(change: ChangeResult) -> Iterator[Risk]:
    """Yield a risk for each rollout that is held, and for each with the strategy OnDelete."""
    for rollout in change.rollouts:
        owner = rollout.worst_run.owner
        if rollout.outcome is ChangeOutcome.HELD:
            clause = (
                f"{rollout.change_text} would be held after "
                f"{rollout.run_report.updated} of {format_count(rollout.run_report.wanted, 'pod')}"
            )
            summary = change.summaries[owner]
            risk = Risk(RiskCode.HELD, rollout.name, clause, summary.reason, change_part=owner)
            yield replace(risk, shared_cause=summary.cause)
        elif rollout.outcome is ChangeOutcome.COMPLETES and rollout.needs_deletions:
            clause = (
                f"{rollout.change_text} completes only if somebody deletes the old pods one by one"
            )
            risk = Risk(
                RiskCode.HELD, rollout.name, clause, "its strategy is OnDelete", change_part=owner
            )
            yield replace(risk, outcome_override=ChangeOutcome.COMPLETES)
