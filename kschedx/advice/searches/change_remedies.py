"""Searches for the fixes for one risk of a planned change, such as a rollout that gets stuck.

The goal is that the risk goes away. Remedies (`advice/remedies`) propose edits, such as a lower
request or more nodes. Each proposal becomes a `ProposedEdits`: the user's whole change is simulated
again with those edits. Those that work give a `Fix`. Start reading at `solve_goal`.

`goal.rollout` and `goal.drain` are None unless the risk is that a rollout or a drain gets stuck.
`worst_run` is the run with the worst order of events. The `target_workloads` of a simulated world
are the workloads that the user's change writes. A remedy `revise`s the fixes once all have been
proposed.
"""

from collections.abc import Iterable, Iterator, Sequence
from functools import cached_property, partial
from itertools import chain, islice
from typing import Final

from kschedx.advice.commands.edit_steps import steps_for_edits
from kschedx.advice.edits.added_nodes import AddNode
from kschedx.advice.edits.deletions import DeletePods
from kschedx.advice.edits.drains import AddDrainOptions
from kschedx.advice.edits.edit import Edit, Edits, PodEdit, are_supported
from kschedx.advice.edits.manual import ManualStep
from kschedx.advice.edits.moves import HoldPods
from kschedx.advice.edits.nodes import NodeEdit
from kschedx.advice.edits.resources import LowerRequest
from kschedx.advice.edits.workloads import NEXT_ROLLOUT_NOTE, ReduceReplicas
from kschedx.advice.fix import Fix, Relation
from kschedx.advice.harm import is_deep_cut
from kschedx.advice.order import sort_key
from kschedx.advice.problem import Problem
from kschedx.advice.remedies.avoid_preemption import propose_against_preemption, propose_more_room
from kschedx.advice.remedies.diagnosis_steps.table import proposer_for
from kschedx.advice.remedies.refused_after_change import fixes_for_refused_pods
from kschedx.advice.remedies.remedy import RISKS_OF_MISSING_PODS
from kschedx.advice.remedies.repair_failed_nodes import (
    has_volume_in_lost_zone,
)
from kschedx.advice.remedies.table import remedies
from kschedx.advice.trials.amounts import find_lasting_cut, fit_amounts
from kschedx.advice.trials.fix_rule import DEEP_CUT, NO_PLACE
from kschedx.advice.trials.goal import GoalSearch
from kschedx.advice.trials.outcomes import OutcomeSimulator
from kschedx.advice.trials.places import would_be_shown
from kschedx.advice.trials.remedy_search import Proposal, RemedySearch
from kschedx.advice.trials.request_limits import highest_request_rows
from kschedx.advice.trials.review import Review
from kschedx.advice.trials.risk_of_change import changed_nodes
from kschedx.advice.trials.search import ProposedEdits, SearchLimits, Solver, search
from kschedx.base.record import replace
from kschedx.base.work import Allowance, SearchKind
from kschedx.changes.scenarios.rollout.report import FailedEdits
from kschedx.changes.verdicts.risk import RiskCode
from kschedx.model.cluster.wording.command_line import (
    NO_COMMAND,
)
from kschedx.replay.engine.scheduler import Scheduler
from kschedx.replay.simulate.experiment import WantedOutcome
from kschedx.replay.simulate.outcome import Outcome
from kschedx.replay.simulate.webhook_endpoints import EndpointRefusal
lazy from kschedx.advice.edits.put_parts_back import LeavePartsOut
lazy from kschedx.changes.detection.obstacles import template_change_of

_MAX_REFUSED_WORKLOADS: Final = 2
"""The most workloads with refused pods for which one goal gets fixes."""


def has_remedies(code: RiskCode) -> bool:
    """Return whether any remedy may remove a risk of this kind."""
    return any(code in remedy.propose_by_risk for remedy in remedies(with_risks=True))


class ChangeRemedySearch(RemedySearch):
    """The search that asks the remedies about a workload that lacks pods after the user's change.

    It serves `kschedx try`, the simulations, and the rollouts of `kschedx check`.
    """

    is_tested_with_change = True

    def __init__(self, goal: GoalSearch, review: Review) -> None:
        self.goal = goal
        self.review = review
        self.fixes = goal.working_fixes
        self.problem = goal.problem
        self.pod = goal.typical_pod()
        self.outcome_simulator = OutcomeSimulator(goal.run.scenario.control_plane, goal.cluster)
        self.wants_details = goal.wants_details

    @property
    def scheduler(self) -> Scheduler:
        evidence = self.problem.evidence
        pod = evidence.pod if evidence else self.pod
        return self.goal.run.scenario.control_plane.scheduler_for(pod)

    @property
    def is_rollout_stuck(self) -> bool:
        return self.goal.rollout is not None

    @property
    def has_old_pods_in_the_way(self) -> bool:
        return self.goal.rollout is not None and bool(self.goal.rollout.worst_run.old_pods)

    @property
    def waits_for_volume(self) -> bool:
        rollout = self.goal.rollout.worst_run if self.goal.rollout else None
        return rollout is not None and any(map(rollout.blocking_volumes, rollout.unavailable_pods))

    def outcome(self, edits: Edits, wanted: WantedOutcome = WantedOutcome.ANY) -> Outcome | None:
        tried = self.goal.simulate(ProposedEdits(edits))
        if tried.reaches_goal or not tried.outcome.reaches_goal:
            return tried.outcome
        return None  # the workload has its pods, but the risk is a later one, and stays

    def can_make(self, edit: Edit) -> bool:
        goal = self.goal
        if isinstance(edit, AddNode | DeletePods):
            # Their remedies propose them separately, with enough room for the whole change.
            return False
        if isinstance(edit, NodeEdit) and edit.node in self._changed_nodes:
            return False  # the change closes or removes that node on purpose
        if isinstance(edit, ReduceReplicas):
            return (
                goal.owner in goal.run.world.target_workloads
            )  # the workloads that the change writes
        if isinstance(edit, PodEdit) and not goal.has_editable_template:
            return False
        investigation = self.problem.investigation
        is_allowed = investigation is None or proposer_for(investigation.diagnosis).allows((edit,))
        return is_allowed and edit.can_be_made_in(self.cluster)

    @cached_property
    def _changed_nodes(self) -> set[str]:
        return changed_nodes(self.goal)

    def note_failure(self, code: str, message: str, reason: str) -> None:
        codes = (code,)
        self.goal.insufficient_edits[codes] = FailedEdits(codes, message, reason)


class ChangeSolver(Solver[ProposedEdits]):
    """The search that simulates the change with each proposal against one risk.

    It adds the fixes that work to `goal.working_fixes`, and collects the proposals that cannot be
    simulated in `manual_steps`.
    """

    def __init__(
        self, goal: GoalSearch, review: Review, proposals: Iterable[Proposal] = ()
    ) -> None:
        self.goal = goal
        self.review = review
        self.manual_steps: list[Fix] = []
        self._proposals = proposals

    def proposals(self) -> Iterator[ProposedEdits]:
        goal = self.goal
        if goal.risk.code is RiskCode.LOSS and has_volume_in_lost_zone(goal):
            return  # every proposal would fail
        for proposal in self._proposals:
            proposed = self._edits_of(proposal)
            if not (
                proposed and proposed.edits and are_supported(proposed.edits, goal.cluster.snapshot)
            ):
                continue
            # A simulation is costly, so skip a fix for which the answer has no place left.
            if goal.drain or self._has_place(proposed):
                yield proposed
            else:
                self.review.reject(Fix(proposed.edits), NO_PLACE)

    def _has_place(self, proposed: ProposedEdits) -> bool:
        """Return whether the proposal could get a place on the card, beside the fixes so far."""
        known = self.goal.working_fixes
        if isinstance(proposed.edits[0], HoldPods):
            # It removes the cause at no cost, but its kind comes late. So it must not lose its
            # place to fixes that a rule keeps off the card.
            known = list(filter(self.review.would_show, known))
        return would_be_shown(self.goal.remedy_kind_of(proposed), known)

    def _edits_of(self, proposal: Proposal) -> ProposedEdits | None:
        """Return what to simulate for a proposal; None if it is a manual step, or does harm."""
        if isinstance(proposal, ProposedEdits):
            return proposal
        if not isinstance(proposal, Fix):
            return ProposedEdits(proposal)
        if step := proposal.manual_step:
            # The step comes from a diagnosis, which cannot know that the change closes or removes
            # nodes on purpose. So it is only offered if the change leaves the nodes alone.
            if step.makes_change and not step.edits and not changed_nodes(self.goal):
                self.manual_steps.append(Fix.of_manual_step(self._without_premature_commands(step)))
            return None
        if proposal.reason_to_avoid:
            return None
        return ProposedEdits(
            proposal.edits, source_fix=proposal, has_final_amounts=proposal.outcome is not None
        )

    def _without_premature_commands(self, step: ManualStep) -> ManualStep:
        """Return the step without the commands that cannot be run before the change is made.

        Those are the commands that delete pods, name the simulated pod, or patch its template.
        """
        investigation = self.goal.investigation
        # Without a diagnosed pod, the name is "", which every command mentions: all are dropped.
        pod_name = investigation.evidence.pod.name if investigation else ""
        if step.changes_template or step.deleted_pods or step.command.mentions(pod_name):
            step = replace(step, command=NO_COMMAND)
        return (
            replace(step, confirm_command=NO_COMMAND)
            if step.confirm_command.mentions(pod_name)
            else step
        )

    def replay(self, proposed: ProposedEdits) -> Fix | None:
        """Return the fix that the proposal gives; None if its edits do not work.

        Other workloads may have the same risk from the same cause. If the edits do not help them
        all, the fix is only for the goal's own workload.
        """
        goal = self.goal
        fix = self._replay(proposed)
        if fix is None and goal.same_cause_goals and goal.simulate(proposed).reaches_own_goal:
            fix = self._replay(replace(proposed, is_for_one_workload=True))
        return fix

    def _replay(self, proposed: ProposedEdits) -> Fix | None:
        """Find the mildest amounts with which the edits work, and return that fix, or None."""
        goal = self.goal
        edits = proposed.edits
        is_enough = partial(goal.is_as_good, proposed)
        # The amounts stay if the remedy has built the whole scenario, or has minimized them itself.
        if not (proposed.scenario or proposed.has_final_amounts):
            reader = goal.run.result.effect_reader
            wanted_pods = sum(
                reader.effect_on(each.owner).wanted for each in (goal, *goal.same_cause_goals)
            )
            edits = fit_amounts(edits, is_enough, wanted_pods)
        if not (edits and is_enough(edits)):
            self._record_failure(proposed)
            return None
        if any(map(is_deep_cut, edits)) and not (goal.rollout or goal.run.world.target_workloads):
            # Nobody halves the request of a sound workload to get through a drain.
            self.review.reject(Fix(proposed.edits), DEEP_CUT)
            return None

        new_pods = goal.rollout and goal.rollout.worst_run.new_pods
        pod = new_pods[0].pod if new_pods else goal.typical_pod(proposed.owner)

        def outcome_of(variant: Edits) -> Outcome:
            return goal.simulate(replace(proposed, edits=variant)).outcome

        rows = list(highest_request_rows(edits, is_enough, outcome_of, pod, goal.cluster))
        lasting_edits = (
            edits
            if proposed.has_final_amounts
            else self._edits_that_last(replace(proposed, edits=edits))
        )
        if lasting_edits != edits:
            edits = lasting_edits
            rows.append(NEXT_ROLLOUT_NOTE)
        fix = goal.simulate_fix(replace(proposed, edits=edits)).with_rows(*rows)
        if not (fix.reason_to_avoid or any(other.edits == edits for other in goal.working_fixes)):
            goal.working_fixes.append(fix)
        return fix

    def _record_failure(self, proposed: ProposedEdits) -> None:
        """Remember how a rollout ends with edits that do not help, so that the report can tell."""
        rollout = self.goal.simulate(proposed).for_first_failing_workload.rollout
        if rollout is None:
            return
        failure = Fix(proposed.edits)
        codes = failure.codes
        self.goal.failed_edits[codes] = FailedEdits(
            codes, failure.message, rollout.run_report.how_it_ends
        )

    def _edits_that_last(self, proposed: ProposedEdits) -> Edits:
        """Return the proposed edits, with a lower request if the next rollout needs that."""
        goal = self.goal
        lowers_request = isinstance(proposed.edits[0], LowerRequest)
        # `next_rollout_stop` is what stops the rollout after this one, or None if nothing does.
        if not lowers_request or goal.simulate(proposed).next_rollout_stop is None:
            return proposed.edits

        def lasts(edits: Edits) -> bool:
            works = goal.is_as_good(proposed, edits)
            return works and goal.simulate(replace(proposed, edits=edits)).next_rollout_stop is None

        return find_lasting_cut(proposed.edits, lasts)

    def can_come_first(self, fix: Fix) -> bool:
        """Return whether a fix is good enough to come first, so that later ones get less work."""
        if self.goal.drain is not None:
            return len(fix.edits) == 1  # a later proposal may show that a step is needless
        return fix.solves_problem and (self.goal.rollout is None or not any(fix.count_losses()))


def solve_goal(goal: GoalSearch, review: Review) -> list[Fix]:
    """Return the candidates for one goal. Those that are harmful or not simulated come last."""
    candidates = [*_fix_without_culprits(goal, review), *_fixes_for_refused_pods(goal, review)]
    analysis = goal.rollout
    if analysis and analysis.run_report.refusals:
        # The API server refuses new pods. The remedies are only asked if other pods are not Ready
        # either, and ending the refusal is not enough.
        is_only_refused = not analysis.worst_run.unavailable_pods
        if is_only_refused or any(fix.solves_problem for fix in candidates):
            return candidates

    searched = _search_remedies(goal, review)
    working = [fix for fix in searched if fix.is_simulated and not fix.reason_to_avoid]
    candidates += working
    # The block ends early if it uses up its allowance of work.
    with Allowance(SearchKind.FURTHER_FIXES):
        for edits in _edits_worth_extending(goal, working, review):
            candidates += _fixes_without_losses(goal, edits, candidates, review)
    return [*candidates, *(fix for fix in searched if fix.reason_to_avoid or not fix.is_simulated)]


def _fix_without_culprits(goal: GoalSearch, review: Review) -> Iterator[Fix]:
    """Yield the fix that leaves the culprits of several obstacles out of a planned rollout.

    A script does not need it, because the search for corrections edits its commands and files.
    """
    if len(goal.risk.obstacles) <= 1 or goal.script is not None:
        return
    change = template_change_of(goal.risk, goal.without_edits.result)
    if edit := LeavePartsOut.of(goal.risk.obstacles, change):
        source = Fix((edit,)).with_rows(*edit.diff_rows)
        proposed = ProposedEdits(source.edits, source_fix=source, has_final_amounts=True)
        yield from filter(None, [ChangeSolver(goal, review).replay(proposed)])


def _search_remedies(goal: GoalSearch, review: Review) -> list[Fix]:
    """Ask all remedies, and return the edits that work or do harm, and the manual steps."""
    code = goal.risk.code
    # Only a recovery helps pods that are not Ready already, and no simulation can show one.
    awaits_recovery = goal.rollout is not None and bool(
        goal.rollout.worst_run.pods_assumed_not_to_recover
    )
    lacks_pods = code in (*RISKS_OF_MISSING_PODS, RiskCode.REMOVED) and not awaits_recovery
    remedy_search = ChangeRemedySearch(goal, review) if lacks_pods else None

    def proposals() -> Iterator[Proposal]:
        for remedy in remedies(with_risks=True):
            if against_risk := remedy.propose_by_risk.get(code):
                yield from against_risk(goal)
            if remedy_search:
                yield from remedy.propose(remedy_search)

    def revisions() -> Iterator[Proposal]:
        if remedy_search:
            for remedy in remedies():
                yield from remedy.revise(remedy_search)

    limits = SearchLimits(max_per_kind=1, with_details=goal.wants_details)
    candidates = []
    for source in (proposals(), revisions()):
        solver = ChangeSolver(goal, review, source)
        candidates += search(solver, SearchLimits() if goal.drain else limits, review)
        candidates += solver.manual_steps
    if any(fix.solves_problem for fix in goal.working_fixes):
        candidates = list(_drop_needless_manual_steps(candidates, review.problem))
    kept = {fix.edits for fix in goal.working_fixes}  # a revision may have withdrawn some
    return [
        candidate
        for candidate in candidates
        if candidate.reason_to_avoid or not candidate.is_simulated or candidate.edits in kept
    ]


def _drop_needless_manual_steps(candidates: Sequence[Fix], problem: Problem) -> Iterator[Fix]:
    """Yield the candidates, without the manual steps that a simulated fix makes needless."""
    simulated_kinds = {
        fix.remedy_kind for fix in candidates if fix.solves_problem and not fix.reason_to_avoid
    }
    for candidate in candidates:
        step = candidate.manual_step
        if step is None:
            yield candidate
        elif step.changes_template or step.remedy in simulated_kinds:
            continue  # a remedy has tested such an edit, and has its amounts
        elif not problem.waits_for_old_pods:
            yield candidate
        elif step.remedy.is_repair:
            # The rollout may only be blocked by its own old pods, which the diagnosis has not
            # tested. So the repair is not known to remove the cause.
            yield replace(candidate, repairs_cause=False)


def _fixes_for_refused_pods(goal: GoalSearch, review: Review) -> Iterator[Fix]:
    """Yield the fixes for new pods that the API server refuses, as for a full quota.

    A drain may wait for the refused pods of several workloads. Each then gets only its best fix.
    """
    # The first refusal of the workload at risk, if it has one.
    refusals = dict(zip([goal.owner], goal.without_edits.refusals, strict=False))
    if blockers := goal.blockers:
        # For a blocked drain, it is the refusals behind the blocked pods that count.
        refusals = {}
        for key in blockers.pod_by_budget:
            refusals.update(blockers.stuck_run.refusals(key))
    # If a webhook has lost its pod, it is that pod which needs the fix.
    owners = (
        owner for owner, refusal in refusals.items() if not isinstance(refusal, EndpointRefusal)
    )
    offered: list[Edits] = []
    for owner in islice(owners, _MAX_REFUSED_WORKLOADS):
        fixes = list(fixes_for_refused_pods(goal, owner, review))
        if goal.drain:
            fixes = _keep_best(fixes, review)
        for fix in fixes:
            if fix.edits not in offered:  # one webhook may refuse the pods of all workloads
                yield replace(fix, relation=Relation.FOLLOW_UP) if offered and goal.drain else fix
            offered.append(fix.edits)


def _keep_best(fixes: Sequence[Fix], review: Review) -> list[Fix]:
    """Return a list with only the best of the fixes; empty if there is none."""
    return sorted(fixes, key=lambda fix: sort_key(fix, review.problem))[:1]


def _edits_worth_extending(goal: GoalSearch, fixes: Sequence[Fix], review: Review) -> list[Edits]:
    """Return the sets of edits to check for whether they leave another workload down.

    For a stuck drain, that is the best fix. For a stuck rollout, it is the best fix and those that
    only add nodes, or the empty set of edits if there is no fix. Other risks get no such check.
    """
    best = [fix.edits for fix in _keep_best(fixes, review)]
    if goal.rollout is None:
        return best if goal.drain else []
    with_new_nodes = [fix.edits for fix in fixes if fix.codes == (AddNode.code,)]
    return list(dict.fromkeys(best + with_new_nodes)) or [()]


def _fixes_without_losses(
    goal: GoalSearch, edits: Edits, known: Sequence[Fix], review: Review
) -> Iterator[Fix]:
    """Yield further fixes for a stuck rollout or drain, if `edits` leave a workload down.

    These fixes also protect that workload, as by making room for its pods. Those that are `known`
    already are left out.
    """
    with_edits = goal.simulate(ProposedEdits(edits))
    # Flags that only let kubectl start a drain prevent no harm, so then any harm counts.
    is_refused = goal.risk.code is RiskCode.REFUSED
    only_adds_flags = is_refused and [edit.code for edit in edits] == [AddDrainOptions.code]
    losses = (
        risk
        for risk in with_edits.risks
        if risk.effect
        and risk.effect.is_harmed
        and (only_adds_flags or risk.effect.ends_with_no_ready_pod)
    )
    loss = next(losses, None)
    if loss is None:
        return

    # A drain keeps `edits`. A rollout may need no other edit once it has the room.
    base = with_edits if goal.drain else goal.without_edits
    loss_goal = GoalSearch(loss, base.run, goal.options, with_edits.risks)
    for proposal in chain(propose_against_preemption(loss_goal), propose_more_room(loss_goal)):
        if not (isinstance(proposal, ProposedEdits) and proposal.edits):
            continue
        fix = ChangeSolver(loss_goal, review).replay(proposal)
        if fix is None:
            continue
        run = loss_goal.simulate(replace(proposal, edits=fix.edits)).run
        steps = *steps_for_edits(fix.edits, goal.typical_pod(), goal.cluster), *base.proposed.steps
        combined = ProposedEdits(
            (*fix.edits, *base.proposed.edits), scenario=run.scenario, steps=steps
        )
        is_new = all(combined.edits != other.edits for other in known)
        if is_new and goal.simulate(combined).reaches_goal:
            yield goal.simulate_fix(combined)
