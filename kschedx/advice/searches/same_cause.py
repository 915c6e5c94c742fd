"""Groups the workloads that a change puts at risk by cause, so that one fix serves them all.

For example, a new taint keeps the next pods of five Deployments off their nodes. Each Deployment
has a goal: to remove its risk. `merge_goals_by_cause` merges the five goals into one, and
`joint_fix` describes one fix for all five workloads.
"""

from collections.abc import Iterator, Sequence
from typing import Final

from kschedx.advice.fix import Fix
from kschedx.advice.trials.goal import GoalSearch, SimulatedEdits
from kschedx.advice.wording.joint_fixes import with_result_row, with_words_of_parts
from kschedx.base.record import replace
from kschedx.base.words import inflect, join_few_names
from kschedx.changes.detection.runs import drain_in
from kschedx.changes.scenarios.rollout.analysis import RolloutAnalysis
from kschedx.changes.verdicts.risk import RiskCode
from kschedx.rows.outcomes import both_or_all
from kschedx.rows.row import Label, Row

_MAX_EDITED_BYSTANDERS: Final = 8
"""The most bystanders that one fix patches.

A bystander is a workload that the change puts at risk without writing it. There may be many.
"""


def merge_goals_by_cause(goals: Sequence[GoalSearch]) -> Iterator[GoalSearch]:
    """Yield one goal for each cause, with the other goals of that cause in `same_cause_goals`.

    Goals are not merged if their fix would patch too many bystanders.
    """
    remaining = list(goals)
    while remaining:
        goal = remaining.pop(0)
        alike = [other for other in remaining if _has_same_cause(goal, other)]
        bystander_count = sum(not _is_written(member) for member in (goal, *alike))
        if alike and bystander_count <= _MAX_EDITED_BYSTANDERS:
            merged_ids = {id(other) for other in alike}
            remaining = [other for other in remaining if id(other) not in merged_ids]
            goal = replace(goal, same_cause_goals=alike)
        yield goal


def _is_written(goal: GoalSearch) -> bool:
    """Return whether the user's change itself writes the goal's workload."""
    return goal.owner in goal.run.world.target_workloads


def _has_same_cause(goal: GoalSearch, other: GoalSearch) -> bool:
    """Return whether the risks of two different workloads probably have one cause."""
    if goal.drain or other.drain or goal.owner == other.owner:
        return False
    if goal.rollout and other.rollout:
        return _cause_key(goal.rollout) == _cause_key(other.rollout)
    if _is_written(goal) and _is_written(other):
        return goal.risk.code is other.risk.code
    # One change of a node's taints or labels gives two kinds of risk: a DaemonSet loses its pods
    # there, and any other workload could not replace a pod.
    codes = (RiskCode.NO_RESTART, RiskCode.REMOVED)
    come_from_cluster = goal.risk.code in codes and other.risk.code in codes
    return come_from_cluster and drain_in(goal.run) is None


def _cause_key(analysis: RolloutAnalysis) -> tuple[object, ...]:
    """Return a key for why a rollout is stuck: the codes of its diagnosis and its refusals."""
    diagnosis_code = (
        analysis.pending_investigation.diagnosis.code if analysis.pending_investigation else None
    )
    return diagnosis_code, *(refusal.code for refusal in analysis.run_report.refusals)


def joint_fix(fix: Fix, parts: Sequence[Fix], tried: SimulatedEdits) -> Fix:
    """Return one fix for all workloads with the same cause, which says what it does for them.

    `fix` is for the first workload, and `parts` has the same fix for each other one that is
    edited. `tried` is the simulation of the change with all those edits.
    """
    is_rollout = tried.goal.rollout is not None
    still_failing = [other.goal.workload_name for other in tried.still_failing_results]
    if still_failing and is_rollout:
        verb = inflect(len(still_failing), "stays", "stay")
        fix = fix.with_rows(Row(Label.NOTE, f"{join_few_names(still_failing)} {verb} stuck"))
    elif is_rollout and tried.same_cause_results:
        rollout_count = len(tried.same_cause_results) + 1
        fix = with_result_row(fix, f"{both_or_all(rollout_count)} rollouts complete")
    return with_words_of_parts(fix, parts)
