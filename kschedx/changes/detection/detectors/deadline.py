"""Detects the drains, rollouts, waiting commands and Jobs that a change takes past a time limit.

For example, a rollout may complete but miss its `progressDeadlineSeconds`, which fails `kubectl
rollout status` in a pipeline. The simulation only assumes how long pods take to start and stop, so
most of these risks are reported as uncertain.
"""

from collections.abc import Iterator

from kschedx.changes.detection.result import ChangeResult
from kschedx.changes.verdicts.risk import DRAIN, ChangeOutcome, Risk, RiskCode
from kschedx.changes.verdicts.risk_subject import Aspect, RiskSubject
from kschedx.model.cluster.clock import (
    CONTROLLER_SECONDS,
    format_age,
    format_duration,
    format_rounded,
)
from kschedx.replay.simulate.controllers.job import seconds_to_new_deadline


def detect(change: ChangeResult) -> Iterator[Risk]:
    """Yield a risk for each time limit that the change exceeds or may exceed."""
    # A node upgrade gives up on a drain after a time, and removes the node with its pods.
    if change.drain and change.drain.outcome is ChangeOutcome.BY_FORCE:
        summary = change.drain_summary
        undrained = [node.node for node in change.drain.run_report.nodes if not node.drained]
        yield Risk(
            RiskCode.DEADLINE,
            None,
            summary.cause,
            is_certain=summary.is_certain,
            change_part=DRAIN,
            subject=RiskSubject.of(Aspect.DRAIN, *undrained, summary.is_certain),
        )

    for rollout in change.rollouts:
        if rollout.worst_run.complete and (missed := rollout.worst_run.missed_deadline) is not None:
            run_time = format_age(int(rollout.run_report.seconds))
            clause = (
                f"{rollout.change_text} may take about {run_time} "
                f"and miss its progress deadline of {format_duration(missed.deadline_seconds)}, "
                "which fails kubectl rollout status"
            )
            yield Risk(
                RiskCode.DEADLINE,
                rollout.name,
                clause,
                is_certain=False,
                change_part=rollout.worst_run.owner,
            )

    for command in change.commands:
        if overrun := command.end.overrun:
            duration, timeout = map(format_duration, overrun)
            clause = f"{command.end.command.name} may time out after {timeout}"
            cause = f"it takes {duration} in the simulation"
            yield Risk(
                RiskCode.DEADLINE,
                None,
                clause,
                cause,
                is_certain=False,
                script_line=command.line,
                subject=RiskSubject.of(Aspect.COMMAND, command.end.command.name, *overrun),
            )

    # A write may set or lower the activeDeadlineSeconds of a running Job.
    for write in change.writes:
        seconds = seconds_to_new_deadline(
            write.before.typed_object, write.after.typed_object, change.before
        )
        # An earlier deadline passes during the simulation, which then shows the Job's failure.
        if seconds is not None and seconds > CONTROLLER_SECONDS:
            clause = f"{write.name} would fail unless it completes within {format_rounded(seconds)}"
            line = change.line_of(write)
            yield Risk(RiskCode.DEADLINE, write.name, clause, is_certain=False, script_line=line)
