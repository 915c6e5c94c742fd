"""The drains, rollouts, waits and Jobs that exceed a time limit."""

from collections.abc import Iterator

from kschedx.changes.detection.result import ChangeResult
from kschedx.changes.scenarios.drain.report import DrainOutcome
from kschedx.changes.verdicts.risk import DRAIN, Risk, RiskCode
from kschedx.model.cluster.clock import (
    CONTROLLER_SECONDS,
    format_age,
    format_duration,
    format_rounded,
)
from kschedx.replay.simulate.controllers.job import seconds_left


def detect(change: ChangeResult) -> Iterator[Risk]:
    """Yield each time limit that is or may be exceeded. The times of pods are only assumed."""
    if change.drain and change.drain.outcome is DrainOutcome.BY_FORCE:
        forced = change.drain_summary
        yield Risk(RiskCode.DEADLINE, None, forced.cause, is_certain=forced.is_certain, part=DRAIN)
    for each in change.rollouts:
        if each.worst.complete and (missed := each.worst.missed_deadline) is not None:
            takes = f"{each.subject} may take about {format_age(int(each.run.seconds))}"
            late = f"miss its progress deadline of {format_duration(missed.deadline_seconds)}"
            clause = f"{takes} and {late}, which fails kubectl rollout status"
            yield Risk(
                RiskCode.DEADLINE, each.name, clause, is_certain=False, part=each.worst.owner
            )
    for command in change.commands:
        if overrun := command.end.overrun:
            took, timeout = map(format_duration, overrun)
            clause = f"{command.end.command.name} may time out after {timeout}"
            cause = f"it takes {took} in the simulation"
            yield Risk(RiskCode.DEADLINE, None, clause, cause, is_certain=False, line=command.line)
    for write in change.writes:
        left = seconds_left(write.old, write.new, change.before)
        if left is not None and left > CONTROLLER_SECONDS:  # after the end of the simulation
            clause = f"{write.name} would fail unless it completes within {format_rounded(left)}"
            line = change.line_of(write)
            yield Risk(RiskCode.DEADLINE, write.name, clause, is_certain=False, line=line)
