"""ChangeIncident: a risk of the user's change, whose fixes are simulated with the whole change."""

from collections.abc import Iterable, Iterator, Sequence
from functools import partial
from itertools import chain, islice
from typing import Final

from kschedx.advice.candidate import Candidate, steps_for_edits
from kschedx.advice.edits.added_nodes import AddNode
from kschedx.advice.edits.deletions import DeletePods
from kschedx.advice.edits.drains import AddDrainOptions
from kschedx.advice.edits.edit import Edit, Edits, PodEdit, are_supported
from kschedx.advice.edits.manual import ManualStep
from kschedx.advice.edits.nodes import NodeEdit
from kschedx.advice.edits.resources import LowerRequest
from kschedx.advice.edits.workloads import FOR_NEXT_ROLLOUT, ReduceReplicas
from kschedx.advice.harm import is_deep_cut
from kschedx.advice.order import sort_key
from kschedx.advice.remedies.avoid_preemption import for_preemption, more_room
from kschedx.advice.remedies.diagnosis_steps.table import proposer_for
from kschedx.advice.remedies.refusal_search import for_refused_pod
from kschedx.advice.remedies.remedy import LACKS_PODS
from kschedx.advice.remedies.repair_failed_nodes import (
    has_volume_in_lost_zone,
)
from kschedx.advice.remedies.table import remedies
from kschedx.advice.trials.amounts import fitted, lasting
from kschedx.advice.trials.facts import ProblemFacts
from kschedx.advice.trials.fix_rule import DEEP_CUT, NO_PLACE
from kschedx.advice.trials.goal import Goal
from kschedx.advice.trials.incident import Incident, Proposal
from kschedx.advice.trials.outcomes import Outcomes
from kschedx.advice.trials.places import would_be_shown
from kschedx.advice.trials.request_limits import limit_rows
from kschedx.advice.trials.review import Review
from kschedx.advice.trials.risk_of_change import changed_nodes
from kschedx.advice.trials.search import SearchLimits, Solver, Trial, search
from kschedx.base.record import cached_property, replace
from kschedx.base.work import Allowance, SearchKind
from kschedx.changes.scenarios.rollout.report import FailedEdits
from kschedx.changes.verdicts.risk import RiskCode
from kschedx.replay.engine.scheduler import Scheduler
from kschedx.replay.simulate.experiment import Wanted
from kschedx.replay.simulate.outcome import Outcome
from kschedx.replay.simulate.webhook_endpoints import EndpointRefusal

_MAX_REFUSED: Final = 2


def has_remedies(code: RiskCode) -> bool:
    """Return whether any remedy may remove a risk of this kind."""
    return any(code in remedy.against_risk for remedy in remedies(with_risks=True))


class ChangeIncident(Incident):
    """The incident of `try`, of the simulations, and of the rollouts of `check`."""

    is_foreseen = True
    is_tested_with_change = True

    def __init__(self, goal: Goal, review: Review) -> None:
        self.goal = goal
        self.review = review
        self.fixes = goal.working
        self.cluster = goal.cluster
        self.pod = goal.pod()
        self.workload = goal.item()
        self.investigation = goal.investigation
        self.outcomes = Outcomes(goal.run.scenario.control_plane, goal.cluster)
        self.wants_details = goal.wants_all

    @property
    def scheduler(self) -> Scheduler:
        pod = self.evidence.pod if self.evidence else self.pod
        return self.goal.run.scenario.control_plane.scheduler_for(pod)

    @property
    def is_rollout_stuck(self) -> bool:
        return self.goal.rollout is not None

    @property
    def has_old_pods_in_the_way(self) -> bool:
        return self.goal.rollout is not None and bool(self.goal.rollout.worst.old)

    @property
    def waits_for_volume(self) -> bool:
        rollout = self.goal.rollout.worst if self.goal.rollout else None
        return rollout is not None and any(map(rollout.blocking_volumes, rollout.not_ready))

    def outcome(self, edits: Edits, wanted: Wanted = Wanted.ANY) -> Outcome | None:
        tried = self.goal.simulate(Trial(edits))
        if tried.reaches_goal or not tried.outcome.reaches_goal:
            return tried.outcome
        return None  # the workload has its pods, but the risk is a later one, and stays

    def can_make(self, edit: Edit) -> bool:
        goal = self.goal
        if isinstance(edit, AddNode | DeletePods):
            return False  # their remedies size them for the whole change
        if isinstance(edit, NodeEdit) and edit.node in self._changed_nodes:
            return False
        if isinstance(edit, ReduceReplicas):
            return goal.owner in goal.run.world.subjects
        if isinstance(edit, PodEdit) and not goal.has_editable_template:
            return False
        found = self.investigation
        is_allowed = found is None or proposer_for(found.diagnosis).allows((edit,))
        return is_allowed and edit.can_be_made_in(self.cluster)

    @cached_property
    def _changed_nodes(self) -> set[str]:
        return changed_nodes(self.goal)

    def note_failure(self, code: str, message: str, reason: str) -> None:
        self.goal.impossible[code,] = FailedEdits((code,), message, reason)


class ChangeSolver(Solver[Trial]):
    """The search that simulates the change with each proposal against one risk."""

    def __init__(self, goal: Goal, review: Review, proposals: Iterable[Proposal] = ()) -> None:
        self.goal = goal
        self.review = review
        self.manual_steps: list[Candidate] = []
        self._proposals = proposals

    def trials(self) -> Iterator[Trial]:
        goal = self.goal
        if goal.risk.code is RiskCode.LOSS and has_volume_in_lost_zone(goal):
            return  # every trial would fail
        for proposal in self._proposals:
            trial = self._trial_of(proposal)
            if not (trial and trial.edits and are_supported(trial.edits, goal.cluster.snapshot)):
                continue
            if goal.drain or would_be_shown(goal.kind_of(trial), goal.working):
                yield trial
            else:
                self.review.reject(Candidate(trial.edits), NO_PLACE)

    def _trial_of(self, proposal: Proposal) -> Trial | None:
        """Return what to simulate for a proposal; None if it is a manual step, or does harm."""
        if isinstance(proposal, Trial):
            return proposal
        if not isinstance(proposal, Candidate):
            return Trial(proposal)
        if step := proposal.manual_step:
            # The diagnosis cannot know that the change closes or removes nodes on purpose.
            if step.changes and not step.edits and not changed_nodes(self.goal):
                self.manual_steps.append(Candidate.of_manual_step(self._beforehand(step)))
            return None
        if proposal.harm:
            return None
        return Trial(proposal.edits, model=proposal, is_exact=proposal.outcome is not None)

    def _beforehand(self, step: ManualStep) -> ManualStep:
        """Return a step without the commands that name the simulated pod, or patch its template."""
        found = self.goal.investigation
        pod_name = found.evidence.pod.name if found else ""
        if step.in_template or step.deleted_pods or pod_name in step.command:
            step = replace(step, command="")
        return replace(step, confirm="") if pod_name in step.confirm else step

    def replay(self, trial: Trial) -> Candidate | None:
        """Return the fix for all workloads with the cause, or else that for the first one."""
        goal = self.goal
        fix = self._replay(trial)
        if fix is None and goal.alike and goal.simulate(trial).reaches_own_goal:
            fix = self._replay(replace(trial, is_for_one=True))
        return fix

    def _replay(self, trial: Trial) -> Candidate | None:
        goal = self.goal
        edits = trial.edits
        is_enough = partial(goal.is_as_good, trial)
        if not (trial.scenario or trial.is_exact):
            effects = (goal.run.result.reader.effect(each.owner) for each in (goal, *goal.alike))
            edits = fitted(edits, is_enough, sum(effect.wanted for effect in effects))
        if not (edits and is_enough(edits)):
            if (stuck := goal.simulate(trial).first_failing.rollout) is not None:
                failure = Candidate(trial.edits)
                goal.failed[failure.codes] = FailedEdits(
                    failure.codes, failure.message, stuck.run.ending
                )
            return None
        if any(map(is_deep_cut, edits)) and not (goal.rollout or goal.run.world.subjects):
            self.review.reject(Candidate(trial.edits), DEEP_CUT)
            return None  # nobody halves the request of a sound workload to get through a drain
        pods = goal.rollout and goal.rollout.worst.new
        pod = pods[0].pod if pods else goal.pod(trial.owner)
        limits = limit_rows(edits, is_enough, pod, goal.cluster)
        rows = list(limits)
        deeper = edits if trial.is_exact else self._lasting(replace(trial, edits=edits))
        if deeper != edits:
            edits = deeper
            rows.append(FOR_NEXT_ROLLOUT)
        fix = goal.tested(replace(trial, edits=edits)).with_rows(*rows)
        if not (fix.harm or any(other.edits == edits for other in goal.working)):
            goal.working.append(fix)
        return fix

    def _lasting(self, trial: Trial) -> Edits:
        """Return the trial's edits, with a lower request if the next rollout needs that."""
        goal = self.goal
        is_cut = isinstance(trial.edits[0], LowerRequest)
        if not is_cut or goal.simulate(trial).next_rollout is None:
            return trial.edits

        def lasts(edits: Edits) -> bool:
            works = goal.is_as_good(trial, edits)
            return works and goal.simulate(replace(trial, edits=edits)).next_rollout is None

        return lasting(trial.edits, lasts)

    def is_first(self, fix: Candidate) -> bool:
        if self.goal.drain is not None:
            return len(fix.edits) == 1  # a later trial may show that a step is needless
        return fix.complete and (self.goal.rollout is None or not any(fix.losses()))


def solve(goal: Goal, review: Review) -> list[Candidate]:
    """Return the edits that reach one goal, the harmful ones last."""
    found = list(_for_refused_pods(goal, review))
    stuck = goal.rollout
    if stuck and stuck.run.refusals:
        is_only_refused = not stuck.worst.not_ready
        if is_only_refused or any(fix.complete for fix in found):
            return found

    searched = _search_remedies(goal, review)
    working = [each for each in searched if each.replayed and not each.harm]
    found += working
    with Allowance(SearchKind.FURTHER_FIXES):
        for edits in _worth_extending(goal, working, review):
            found += _without_losses(goal, edits, found, review)
    return [*found, *(each for each in searched if each.harm or not each.replayed)]


def _search_remedies(goal: Goal, review: Review) -> list[Candidate]:
    """Ask all remedies, and return the edits that work or do harm, and the manual steps."""
    code = goal.risk.code
    # Only a recovery helps pods that are not Ready already, and no simulation can show one.
    awaits_recovery = goal.rollout is not None and bool(goal.rollout.worst.doubted_pods)
    lacks_pods = code in (*LACKS_PODS, RiskCode.REMOVED) and not awaits_recovery
    incident = ChangeIncident(goal, review) if lacks_pods else None

    def proposals() -> Iterator[Proposal]:
        for remedy in remedies(with_risks=True):
            if against_risk := remedy.against_risk.get(code):
                yield from against_risk(goal)
            if incident:
                yield from remedy.propose(incident)

    def revisions() -> Iterator[Proposal]:
        if incident:
            for remedy in remedies():
                yield from remedy.revise(incident)

    limits = SearchLimits(max_per_kind=1, with_details=goal.wants_all)
    found = []
    for source in (proposals(), revisions()):
        solver = ChangeSolver(goal, review, source)
        found += search(solver, SearchLimits() if goal.drain else limits, review)
        found += solver.manual_steps
    if any(fix.complete for fix in goal.working):
        found = list(_beside_simulated_fix(found, review.problem))
    kept = {fix.edits for fix in goal.working}  # a revision may have withdrawn some
    return [each for each in found if each.harm or not each.replayed or each.edits in kept]


def _beside_simulated_fix(found: Sequence[Candidate], facts: ProblemFacts) -> Iterator[Candidate]:
    """Yield the candidates, with only those manual steps that the simulated fixes leave open."""
    simulated_kinds = {each.remedy_kind for each in found if each.complete and not each.harm}
    for candidate in found:
        step = candidate.manual_step
        if step is None:
            yield candidate
        elif step.in_template or step.remedy in simulated_kinds:
            continue  # a remedy has tested such an edit, and has its amounts
        elif not facts.waits_for_old_pods:
            yield candidate
        elif step.remedy.is_repair:
            # The diagnosis has not tested whether the rollout is only in its own way.
            yield replace(candidate, repairs_cause=False)


def _for_refused_pods(goal: Goal, review: Review) -> Iterator[Candidate]:
    """Yield the fixes that end the refusal of new pods. A drain may wait for several."""
    refusals = dict(zip([goal.owner], goal.without_edits.refusals, strict=False))
    if blockers := goal.blockers:
        refusals = {
            o: why for key in blockers.pods for o, why in blockers.stuck.refusals(key).items()
        }
    # If a webhook has lost its pod, it is that pod which needs the fix.
    owners = (owner for owner, why in refusals.items() if not isinstance(why, EndpointRefusal))
    offered: list[Edits] = []
    for owner in islice(owners, _MAX_REFUSED):
        found = list(for_refused_pod(goal, owner, review))
        for fix in _best(found, review) if goal.drain else found:
            if fix.edits not in offered:  # one webhook may refuse them all
                yield replace(fix, is_for_second_cause=bool(offered and goal.drain))
            offered.append(fix.edits)


def _best(found: Sequence[Candidate], review: Review) -> list[Candidate]:
    return sorted(found, key=lambda each: sort_key(each, review.problem))[:1]


def _worth_extending(goal: Goal, found: Sequence[Candidate], review: Review) -> list[Edits]:
    """Return the edits of the best fix for what is stuck, and those of a rollout's new nodes."""
    best = [fix.edits for fix in _best(found, review)]
    if goal.rollout is None:
        return best if goal.drain else []
    nodes = [fix.edits for fix in found if fix.codes == (AddNode.code,)]
    return list(dict.fromkeys(best + nodes)) or [()]


def _without_losses(
    goal: Goal, edits: Edits, found: Sequence[Candidate], review: Review
) -> Iterator[Candidate]:
    """Yield a fix for what is stuck with more edits, if it leaves a workload down."""
    best = goal.simulate(Trial(edits))
    is_refused = goal.risk.code is RiskCode.REFUSED
    only_flags = is_refused and [edit.code for edit in edits] == [AddDrainOptions.code]
    losses = (
        r
        for r in best.risks
        if r.effect and r.effect.is_harmed and (only_flags or r.effect.ends_down)
    )
    if (loss := next(losses, None)) is None:
        return
    # The rollout may need no other edit once it has the room.
    base = best if goal.drain else goal.without_edits
    further = Goal(loss, base.run, goal.options, best.risks)
    for candidate in chain(for_preemption(further), more_room(further)):
        if (
            isinstance(candidate, Trial)
            and candidate.edits
            and (fix := ChangeSolver(further, review).replay(candidate))
        ):
            run = further.simulate(replace(candidate, edits=fix.edits)).run
            made = *steps_for_edits(fix.edits, goal.pod(), goal.cluster), *base.trial.steps
            both = Trial((*fix.edits, *base.trial.edits), scenario=run.scenario, steps=made)
            if (
                all(both.edits != other.edits for other in found)
                and goal.simulate(both).reaches_goal
            ):
                yield goal.tested(both)
