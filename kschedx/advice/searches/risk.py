"""Finds and describes the fixes for the worst risk of a planned change.

The change is a rollout, a drain, a failure of nodes, a script or manifests. A risk is something bad
that its simulation has shown, such as "the rollout of web gets stuck". A `GoalSearch` is for one
risk: it simulates the change again with proposed edits. `advise` (`advice/pipeline.py`) calls the
methods of `ChangeSearch`, beginning with `propose`.

`goal.rollout` and `goal.drain` are None unless the risk is that a rollout or a drain gets stuck. A
risk's `origin` is the written object that causes it, if any. The `target_workloads` of a simulated
world are the workloads that the change writes, and `thieves` are other pods that take a rollout's
room.
"""

from collections.abc import Callable, Iterator, Sequence
from functools import cached_property, partial
from itertools import islice
from typing import Final, Self

from kschedx.advice.edits.manual import ManualStep
from kschedx.advice.edits.rollback import CorrectChange
from kschedx.advice.fix import Fix, Relation
from kschedx.advice.fixes import Fixes
from kschedx.advice.pipeline import FixSearch, KnownFixes, advise
from kschedx.advice.problem import Problem, UserChange
from kschedx.advice.remedies.drains.manual import last_resort_fixes, skip_drain_fixes
from kschedx.advice.remedies.drains.remedy import advice_for_drain
from kschedx.advice.remedies.manifest_steps import manual_fixes_for_origin
from kschedx.advice.remedies.new_nodes.room_for_change import later_obstacle
from kschedx.advice.remedies.release_partition import (
    is_gap_of_held_workload,
    is_held_by_partition,
    obstacle_behind_partition,
    repeated_gap_rows,
)
from kschedx.advice.remedies.repair_failed_nodes import (
    advice_for_failure,
)
from kschedx.advice.remedies.rollout_steps import (
    advice_for_rollout,
    rollback_for_stuck_rollout,
    steps_to_continue_rollout,
)
from kschedx.advice.searches.change_fixes import ChangeFixes
from kschedx.advice.searches.change_remedies import has_remedies, solve_goal
from kschedx.advice.searches.dead_nodes import pass_dead_nodes
from kschedx.advice.searches.same_cause import merge_goals_by_cause
from kschedx.advice.searches.with_change import WithChange
from kschedx.advice.trials.goal import GoalSearch
from kschedx.advice.trials.in_cluster import InCluster
from kschedx.advice.trials.places import MAX_SHOWN
from kschedx.advice.trials.review import Review
from kschedx.advice.trials.search import ProposedEdits
from kschedx.advice.wording.fixes import scope_for
from kschedx.base.record import field, replace
from kschedx.base.work import Allowance, SearchKind
from kschedx.changes.detection.result import ChangeResult
from kschedx.changes.verdicts.origin import NEXT_ROLLOUT, RiskOrigin
from kschedx.changes.verdicts.outcomes import change_outcome
from kschedx.changes.verdicts.risk import DRAIN, ChangeOutcome, Risk, RiskCode
from kschedx.model.api.storage import PersistentVolumeClaim
from kschedx.replay.simulate.orders import MAX_RUNS
from kschedx.replay.simulate.pod_limit import MAX_PODS_IN_SEARCH
from kschedx.rows.row import Label, Row

_MAX_GOALS: Final = 8
"""If the worst risk has no fix, this many risks are tried in all."""


class ChangeSearch(FixSearch):
    """The search for the fixes of a change's worst risk. If it has none, the next are tried."""

    risk: Risk
    """The risk that the answer is about."""
    goals: Sequence[GoalSearch]
    """The goals to try, in order."""
    result: ChangeResult | None = None
    """The assessment of the whole change; None if only a part of it was simulated."""
    make_origin_search: Callable[[RiskOrigin], FixSearch] = lambda origin: KnownFixes(
        manual_fixes_for_origin(origin)
    )
    """The function that builds the search for the risk's origin: the object that causes it.

    That search is asked if the remedies find no fix.
    """
    _searched_goals: list[GoalSearch] = field(default_factory=list)
    """The goals that have been searched; only the one that gave the fixes, once there is one."""

    @classmethod
    def of_change(cls, result: ChangeResult, *, wants_all: bool) -> Self:
        """Create the search for a change that has risks.

        `wants_all` says whether to search also for the fixes that only --details shows.
        """
        goals = goals_of(result, wants_all=wants_all)
        # The answer may begin with a loss of data instead of the worst risk. If no written object
        # causes that loss, as with a local disk, it has no fix of its own.
        leading = result.assessment.leading_risk
        risk = leading if leading.origin else result.assessment.risks[0]
        return cls(risk, list(goals), result)

    @classmethod
    def of_goal(cls, goal: GoalSearch) -> Self:
        return cls(goal.risk, [goal])

    @property
    def shown_count(self) -> int:
        return self.goals[0].shown_fix_count if self.goals else MAX_SHOWN

    @cached_property
    def problem(self) -> Problem:
        if not self.goals:
            return Problem(change=UserChange(is_refused=self.risk.code is RiskCode.REFUSED))
        return _problem_for_rules(self.goals[0])

    def propose(self, review: Review) -> list[Fix]:
        """Search the goals in order, until one has a harmless fix.

        If that goal is about another risk than `risk`, or if no goal has such a fix, the steps
        that a person can take about `risk` come first.
        """
        fallbacks: list[Fix] = []
        # The block ends early if it uses up its allowance of work.
        with Allowance(SearchKind.FIXES):
            for goal in islice(merge_goals_by_cause(self.goals), _MAX_GOALS):
                review.problem = _problem_for_rules(goal)
                candidates = self._candidates_for_goal(goal, review)
                if all(fix.reason_to_avoid for fix in candidates):
                    fallbacks = fallbacks or candidates  # they become "Do not ..." warnings
                elif _addresses_risk(goal, self.risk):
                    self._searched_goals[:] = [goal]
                    return candidates
                else:
                    note = Row(Label.NOTE, f"this is only for another risk: {goal.risk.clause}")
                    for fix in candidates:
                        fallbacks.append(
                            replace(fix.with_rows(note), relation=Relation.FOR_LESSER_RISK)
                        )
                    break
        return [*self._fallback_candidates(review), *fallbacks]

    def _candidates_for_goal(self, goal: GoalSearch, review: Review) -> list[Fix]:
        """Return what the search finds for one goal, with the steps that are not simulated."""
        self._searched_goals.append(goal)
        solved = solve_goal(goal, review)
        analysis = goal.rollout
        allowed = [_in_context(fix, goal) for fix in solved if not fix.reason_to_avoid]
        allowed = [fix.with_rows(*repeated_gap_rows(goal)) for fix in allowed]
        if analysis is not None and goal.risk.code is not RiskCode.HELD:
            allowed += (_in_context(fix, goal) for fix in pass_dead_nodes(goal))
            allowed += advice_for_rollout(
                analysis, [fix for fix in solved if not fix.reason_to_avoid]
            )
            rollouts = self.result.rollouts if self.result else ()
            # Only a rollout that has already begun in the cluster can be rolled back.
            can_roll_back = any(
                rollout is analysis and rollout.is_under_way and rollout.run_with_undo.undo
                for rollout in rollouts
            )
            if can_roll_back:
                allowed += rollback_for_stuck_rollout(analysis)
        advice = list(advice_for_drain(goal, allowed))
        blockers = goal.drain.blockers if goal.drain else None
        if blockers and self.result and self.result.has_command_after_stuck_drain:
            advice += skip_drain_fixes(blockers.stuck_run)
        return [
            *advice,
            *(_as_warning(fix, goal) for fix in solved if fix.reason_to_avoid),
        ]

    def _fallback_candidates(self, review: Review) -> Iterator[Fix]:
        """Yield what a person can do about a risk that no edit removes."""
        if (result := self.result) is None:
            return
        if self.risk is result.assessment.risks[0]:
            if result.rollouts:
                yield from steps_to_continue_rollout(result.rollouts[0])
            if result.drain and not result.drain.blockers:
                yield from last_resort_fixes(result.drain.worst_run, result.drain.run_report)
        yield from advice_for_failure(self.risk, result.worst_run)
        # An origin that is a claim is left out: its steps are about editing the claim's manifest.
        if self.risk.origin and self.risk.origin.object.kind != PersistentVolumeClaim.kind_name:
            search = self.make_origin_search(self.risk.origin)
            if search.problem.pod is not None:
                review.problem = search.problem
            yield from search.propose(review)

    def with_remarks(self, fixes: Fixes) -> ChangeFixes:
        """Add what the trials have shown about a rollout or a drain that is stuck."""
        change_fixes = ChangeFixes.of(fixes)
        if not self._searched_goals:
            return change_fixes
        goal = self._searched_goals[0]
        helping_codes = {fix.codes for fix in fixes.items}
        simulated: list[Fix] = []
        if goal.rollout:
            simulated = [fix for fix in fixes.items if fix.is_simulated and _has_plain_edits(fix)]
        rollouts = {fix.edits: goal.simulate(ProposedEdits(fix.edits)).rollout for fix in simulated}
        failures = goal.failed_edits | goal.insufficient_edits
        return replace(
            change_fixes,
            avoid=tuple(fix for fix in fixes.avoid if goal.drain or fix.codes not in helping_codes),
            runs_by_edits={
                edits: rollout.run_report for edits, rollout in rollouts.items() if rollout
            },
            failed_edits=tuple(
                failed for codes, failed in failures.items() if codes not in helping_codes
            ),
            later_obstacle_row=obstacle_behind_partition(goal) or later_obstacle(goal),
        )


def _in_context(fix: Fix, goal: GoalSearch) -> Fix:
    """Return a simulated fix with its price, in the context of its simulation with the change."""
    if not fix.is_simulated or isinstance(fix.context, InCluster):
        return fix  # it was simulated in another way, as a rollback is
    latest_by_edits = {tried.proposed.edits: tried for tried in goal.simulations.values()}
    return WithChange(latest_by_edits[fix.edits], _problem_for_rules(goal)).price_fix(fix)


def _as_warning(fix: Fix, goal: GoalSearch) -> Fix:
    """Return a harmful fix with a context that describes it."""
    # For a rollout, names omit the pod's namespace. Otherwise they are written in full.
    scope = scope_for(goal.typical_pod(), goal.cluster, None if goal.rollout else "")
    return replace(fix, context=InCluster(scope))


def _has_plain_edits(fix: Fix) -> bool:
    """Return whether a fix has edits that a goal can simulate, unlike a correction or advice."""
    return not isinstance(fix.edits[0], CorrectChange | ManualStep)


def _problem_for_rules(goal: GoalSearch) -> Problem:
    """Return the goal's problem as the rules get it.

    They do not judge the fixes for a stuck drain by the diagnosis of a pod that it leaves waiting.
    """
    return replace(goal.problem, investigation=None) if goal.drain else goal.problem


def first_fix(result: ChangeResult, risk: Risk) -> Fix | None:
    """Return the best fix for one risk of a change; None if there is none."""
    goals = (goal for goal in goals_of(result, wants_all=False) if goal.risk.key == risk.key)
    search = ChangeSearch(risk, [replace(goal, shown_fix_count=1) for goal in goals], result)
    return next(iter(advise(search).items), None)


def goals_of(result: ChangeResult, *, wants_all: bool) -> Iterator[GoalSearch]:
    """Yield a goal for each risk of the change that a remedy may remove.

    If a drain or a rollout gets stuck, only those get goals. There are none if the change is
    refused, or is too large to simulate.
    """
    risks = result.assessment.risks
    drain = result.drain
    other_orders = [
        run.world.choices for run in result.runs[1:MAX_RUNS] if run is not result.worst_run
    ]
    make_goal = partial(
        GoalSearch,
        options=result.options,
        known_risks=risks,
        orders=other_orders,
        wants_details=wants_all,
    )
    adds_too_many_pods = any(
        effect.is_change_target and effect.wanted - effect.before > MAX_PODS_IN_SEARCH
        for effect in result.effects
    )
    if (
        adds_too_many_pods
        or result.worst_run.world.stopped_because
        or change_outcome(result.assessment) is ChangeOutcome.REFUSED
    ):
        return

    if drain is not None and drain.blockers is not None:
        stuck = drain.blockers.stuck_run
        drain_risk = next(risk for risk in result.risks_of(DRAIN) if has_remedies(risk.code))
        yield make_goal(drain_risk, stuck.scenario.whole_simulation(stuck), drain=drain)
    for rollout in result.rollouts:
        if rollout.outcome.is_problem:
            run = rollout.worst_run.scenario.whole_simulation(rollout.worst_run)
            yield make_goal(result.risks_of(rollout.worst_run.owner)[0], run, rollout=rollout)
    is_drain_stuck = drain and drain.outcome.is_problem
    if is_drain_stuck or any(rollout.outcome.is_problem for rollout in result.rollouts):
        return

    held = [rollout for rollout in result.rollouts if is_held_by_partition(rollout)]
    for position, risk in enumerate(risks):
        for rollout in held:
            is_its_hold = risk.code is RiskCode.HELD and risk.change_part == rollout.worst_run.owner
            # It is no advice to let the change reach more pods if it has a worse risk, except for a
            # gap that ends by itself, and that no earlier goal has a fix for.
            worse_risks = risks[:position]
            if is_its_hold and all(is_gap_of_held_workload(worse, risk) for worse in worse_risks):
                run = rollout.worst_run.scenario.whole_simulation(rollout.worst_run)
                yield make_goal(risk, run, rollout=rollout)
        # The outage of a webhook names no workload, but the goal finds the one that serves it.
        has_owner = risk.workload is not None or risk.code is RiskCode.OUTAGE
        # Other risks with an origin get their fixes from the origin's problem instead.
        is_simulated = risk.origin is None or risk.origin.about == NEXT_ROLLOUT
        # A risk with a `change_part` comes from the analysis of a drain or rollout, as handled
        # above.
        if has_owner and is_simulated and has_remedies(risk.code) and not risk.change_part:
            run = result.worst_run_for(risk)
            has_restarts = risk.code is RiskCode.NO_RESTART and run is result.worst_run
            yield make_goal(risk, run, result=result if has_restarts else None)


def _addresses_risk(goal: GoalSearch, worst: Risk) -> bool:
    """Return whether the fixes for a goal address `worst`, the risk that the answer is about."""
    if worst.code is RiskCode.DATA_LOSS:
        return False  # whatever lets the pods start afterwards, the data is gone
    is_same_risk = goal.risk.key == worst.key
    is_same_workload = worst.workload and goal.risk.workload == worst.workload
    return bool(is_same_risk or is_same_workload or goal.rollout or goal.drain)
