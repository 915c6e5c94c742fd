"""Finds the workloads that have one risk from the same cause, and words one fix for them all."""

from collections.abc import Iterator, Sequence
from typing import Final

from kschedx.advice.fix import Fix
from kschedx.advice.trials.goal import Goal, Tried
from kschedx.advice.wording.joint_fixes import with_parts, with_result_row
from kschedx.base.record import replace
from kschedx.base.words import inflect, join_few_names
from kschedx.changes.detection.runs import drain_in
from kschedx.changes.scenarios.rollout.stuck_rollout import StuckRollout
from kschedx.changes.verdicts.risk import RiskCode
from kschedx.diagnosis.rows.outcomes import both_or_all
from kschedx.diagnosis.rows.row import Label, Row

_MAX_EDITED_BYSTANDERS: Final = 8
"""A change may put many workloads at risk that it does not write. No fix patches more."""


def by_cause(goals: Sequence[Goal]) -> Iterator[Goal]:
    """Yield one goal for each cause. It has the goals of the other workloads with that cause."""
    left = list(goals)
    while left:
        goal = left.pop(0)
        alike = [other for other in left if _has_same_cause(goal, other)]
        bystanders = [each for each in (goal, *alike) if each.owner not in each.run.world.subjects]
        if alike and len(bystanders) <= _MAX_EDITED_BYSTANDERS:
            left = [other for other in left if all(other is not each for each in alike)]
            goal = replace(goal, alike=alike)
        yield goal


def _has_same_cause(goal: Goal, other: Goal) -> bool:
    if goal.drain or other.drain or goal.owner == other.owner:
        return False
    if goal.rollout and other.rollout:
        return _cause(goal.rollout) == _cause(other.rollout)
    if all(each.owner in each.run.world.subjects for each in (goal, other)):
        return goal.risk.code is other.risk.code
    # A new taint or label takes the pods of a DaemonSet, and the next pod of any other workload.
    of_cluster = (RiskCode.NO_RESTART, RiskCode.REMOVED)
    are_of_cluster = goal.risk.code in of_cluster and other.risk.code in of_cluster
    return are_of_cluster and drain_in(goal.run) is None


def _cause(stuck: StuckRollout) -> tuple[object, ...]:
    """Return the codes of the diagnosis of its Pending pod, and of its refusals."""
    return stuck.pending and stuck.pending.diagnosis.code, *(e.code for e in stuck.run.refusals)


def for_all(fix: Fix, parts: Sequence[Fix], tried: Tried) -> Fix:
    """Return a fix with its `parts` for the other workloads, and with what it does for them."""
    is_rollout = tried.goal.rollout is not None
    left = [other.goal.name for other in tried.still_failing]
    if left and is_rollout:
        stay = inflect(len(left), "stays", "stay")
        fix = fix.with_rows(Row(Label.NOTE, f"{join_few_names(left)} {stay} stuck"))
    elif is_rollout and tried.same_cause_results:
        fix = with_result_row(
            fix, f"{both_or_all(len(tried.same_cause_results) + 1)} rollouts complete"
        )
    edited = tried.goal.edits_of_others(tried.trial)
    return with_parts(fix, parts, [each.name for each in tried.goal.alike if each.owner in edited])
