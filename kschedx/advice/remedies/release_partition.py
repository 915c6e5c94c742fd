"""Proposes to lower the partition that keeps some pods of a StatefulSet at the old revision.

A partition may be a canary, or may have been forgotten after one. Either way, the user wants to
know how to update the other pods, and whether that would complete.
"""

from collections.abc import Iterator
from typing import ClassVar, Final

from kschedx.advice.remedies.recreate_pods import LowerPartition
from kschedx.advice.remedies.remedy import Remedy
from kschedx.advice.trials.remedy_search import Proposal
from kschedx.advice.trials.search import ProposedEdits
from kschedx.changes.scenarios.rollout.deadlock import DeadlockCause
from kschedx.changes.verdicts.risk import Risk, RiskCode
from kschedx.model.snapshot.snapshot import key_of
from kschedx.rows.row import Label, Row
lazy from kschedx.advice.trials.goal import GoalSearch
lazy from kschedx.changes.scenarios.rollout.analysis import RolloutAnalysis


class ReleasePartition(LowerPartition):
    """An edit that lowers a StatefulSet's partition, so that a change reaches its other pods."""

    drawback: ClassVar[str] = ""
    proviso: ClassVar[str] = "if all its pods are to be updated"
    # Before the change, the old pods would restart with the template that it is about to replace.
    follows_change: ClassVar[bool] = True


def is_held_by_partition(rollout: RolloutAnalysis) -> bool:
    """Return whether the rollout is held, and its workload has a partition that can be lowered."""
    run = rollout.worst_run
    has_partition = run.item.takes_partition and run.item.partition > 0
    return has_partition and bool(run.hold_reason) and run.endless_outside_wait is None


def is_gap_of_held_workload(risk: Risk, held: Risk) -> bool:
    """Return whether `risk` is a temporary lack of Ready pods in the workload that is `held`."""
    return risk.code is RiskCode.OUTAGE and risk.workload == held.workload


def _release(rollout: RolloutAnalysis) -> ProposedEdits:
    return ProposedEdits(
        (ReleasePartition(key_of(rollout.first_version), 0),), has_final_amounts=True
    )


def _propose(goal: GoalSearch) -> Iterator[Proposal]:
    if goal.rollout is not None and is_held_by_partition(goal.rollout):
        yield _release(goal.rollout)


def repeated_gap_rows(goal: GoalSearch) -> Iterator[Row]:
    """Yield a row if the goal is to release a rollout whose first pods cause a gap already."""
    gaps = (risk for risk in goal.known_risks if is_gap_of_held_workload(risk, goal.risk))
    if goal.risk.code is RiskCode.HELD and any(gaps):
        yield Row(Label.HARM, "each further pod may cause the same drop in Ready pods")


def obstacle_behind_partition(goal: GoalSearch) -> Row | None:
    """Return a row on what stops a held rollout without its partition; None if nothing does."""
    if goal.risk.code is not RiskCode.HELD or goal.rollout is None:
        return None
    released = goal.simulate(_release(goal.rollout)).rollout
    if released is None or not released.run_report.outcome.is_problem:
        return None
    summary = DeadlockCause(
        released.worst_run, released.run_report, blocking_new_pod=None
    ).summary()
    text = f"with partition 0, the rollout would get stuck: {summary.reason}"
    return Row(Label.THEN, text, is_from_simulation=True)


REMEDY: Final[Remedy] = Remedy(propose_by_risk={RiskCode.HELD: _propose})
