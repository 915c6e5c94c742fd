"""The search for fixes for a workload whose pods are not created, for `why`, `check` and rollouts.

An edit is followed by admission again. Once that accepts the pods, the workload is simulated. Each
further refusal adds an edit, and so does a pod that then gets no node, so that one fix ends all.
"""

from collections.abc import Container, Iterable, Iterator, Sequence
from itertools import islice
from typing import Any, Final, cast

from kschedx.advice.candidate import Candidate
from kschedx.advice.edits.added_nodes import AddNode
from kschedx.advice.edits.corrections import CorrectValue
from kschedx.advice.edits.creation import CorrectServiceAccount, Resume, SetResources
from kschedx.advice.edits.edit import (
    Edit,
    Edits,
    PodEdit,
    Wording,
    apply_all,
    apply_to_workload,
    kind_of,
)
from kschedx.advice.edits.manual import ManualStep
from kschedx.advice.edits.nodes import NodeEdit
from kschedx.advice.edits.resources import LowerRequest
from kschedx.advice.edits.workloads import RaiseQuota, ReduceReplicas, SetStrategy
from kschedx.advice.harm import forbidden_reason
from kschedx.advice.prices import price_for_own_pod
from kschedx.advice.remedies.autoscaler.pools import is_up_to, node_pool_fixes
from kschedx.advice.remedies.diagnosis_steps.proposals import Proposals
from kschedx.advice.remedies.lower_request import lower_without_surge
from kschedx.advice.remedies.node_search.edit_sets import is_fixable
from kschedx.advice.remedies.node_search.search import Hints, solve_pod
from kschedx.advice.remedies.raise_quota import missing_pods
from kschedx.advice.remedies.stop_old_pod_first import leaner_strategies
from kschedx.advice.remedies.table import remedies
from kschedx.advice.remedies.take_back_culprit import edits_to_take_back
from kschedx.advice.remedies.waiting_for_quota import full_quotas, waiting_for_quotas
from kschedx.advice.remedy_kinds import RemedyKind
from kschedx.advice.trials.amounts import fitted, least
from kschedx.advice.trials.goal import Goal, Tried
from kschedx.advice.trials.outcomes import with_new_nodes
from kschedx.advice.trials.review import Review
from kschedx.advice.trials.search import SearchLimits, Solver, Trial, search
from kschedx.advice.wording.fixes import wording_for
from kschedx.base.record import replace
from kschedx.base.words import format_count, inflect, join_few_names
from kschedx.base.work import Allowance, SearchKind
from kschedx.changes.detection.detectors.stuck import stuck_workload
from kschedx.changes.detection.result import AssessmentOptions
from kschedx.changes.scenarios.pending_pod import evidence_of
from kschedx.changes.scenarios.rollout.stuck_rollout import StuckRollout
from kschedx.diagnosis.explain.evidence import Subject, workload_evidence
from kschedx.diagnosis.explain.investigation import Investigation, investigate
from kschedx.diagnosis.rows.row import Label, Row, result_row
from kschedx.model.api.core import Namespace, ServiceAccount
from kschedx.model.api.policy import LimitRange, ResourceQuota
from kschedx.model.api.scheduling import PriorityClass
from kschedx.model.api.workloads.rollable import Rollable
from kschedx.model.api.workloads.workload import Workload
from kschedx.model.cluster.named_objects import NAMED, NO_SERVICE_ACCOUNT
from kschedx.model.cluster.ownership import Owner, pods_of
from kschedx.model.cluster.pod_creation import CreationRefusal
from kschedx.model.cluster.quotas import QuotaRefusal, counted_resource, next_quota_refusals
from kschedx.model.cluster.round_amounts import round_up
from kschedx.model.cluster.workload import WorkloadState, has_failure_on_record
from kschedx.model.snapshot.admission.admit import Admission
from kschedx.model.snapshot.kinds import BY_NAME
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.replay.simulate.change import Apply, Change, MarkNew, Settle
from kschedx.replay.simulate.control_plane import ControlPlane
from kschedx.replay.simulate.controllers.kinds import why_not_simulated
from kschedx.replay.simulate.controllers.templates import pod_from_template
from kschedx.replay.simulate.effect_reader import active_pods_of
from kschedx.replay.simulate.experiment import Experiment
from kschedx.replay.simulate.outcome import Outcome, StopCode
from kschedx.replay.simulate.placing import work_to_place
from kschedx.replay.simulate.pod_limit import MAX_PODS_PER_CONTROLLER
from kschedx.replay.simulate.rollout import Rollout
from kschedx.replay.simulate.scenario import PlainChange

_MAX_EDITS: Final = 8
_BACKOFF: Final = Row(
    Label.RESULT, "at the controller's next try, which comes within 17m", is_said_once=True
)
_SHORT_MEANWHILE: Final = Row(
    Label.HARM, "the old pod stops at once, and the new one comes only at the controller's next try"
)
_MAX_PODS_OF_SECOND_STEP: Final = 500
"""A larger workload gets no second step, whose search would add a node for each pod."""
_MAX_SECOND_STEPS: Final = 2
_ACCEPTED: Final = result_row("the API server accepts its pods")
_NOT_SIMULATED: Final = Row(Label.UNSURE, "whether its pods then get a node was not checked")


class _Trial(Trial, kw_only=True):
    ended: frozenset[tuple[str, str]] = frozenset()
    """The refusals against which it has edits."""
    second_step: Edits = ()
    """The last of its edits, if they are for the pods that are accepted and then get no node."""


def edits_against(refusal: CreationRefusal, item: Workload, admission: Admission) -> Iterator[Edit]:
    """Yield the edits of all remedies that end one refusal."""
    for remedy in remedies():
        yield from remedy.against_refusal(refusal, item, admission)


class RefusalSolver(Solver[_Trial]):
    """The search problem of getting a workload's pods created."""

    def __init__(
        self,
        item: Workload,
        snapshot: Snapshot,
        plane: ControlPlane,
        goal: Goal | None = None,
        recorded_for: Owner | None = None,
    ) -> None:
        """`item` may be a new version of a workload in the snapshot. `goal` is what it must reach.

        `recorded_for` is the workload whose record applies, such as an earlier Job of a CronJob.
        """
        self._item = item
        self._plane = plane
        self._cluster = plane.initial_state(snapshot).cluster
        self._written = (
            self._cluster.with_objects([item]) if item.kind_name in BY_NAME else self._cluster
        )
        pod = pod_from_template(item.template, item, item.name, {}, "")
        self._pod = replace(pod, metadata=replace(pod.metadata, uid=item.metadata.uid))
        pods = min(item.desired_pods, MAX_PODS_PER_CONTROLLER)
        nodes = len(self._cluster.nodes)
        is_affordable = work_to_place(pods, nodes) <= Allowance(SearchKind.FIXES).left
        self._simulates = bool(nodes) and is_affordable and not why_not_simulated(item)
        self._recorded_for = recorded_for or Owner.of(item)
        self._backs_off = has_failure_on_record(snapshot, item) and not item.runs_to_completion
        self._has_own_answer = goal is None
        """Whether the fixes are the whole answer, and no change adds its own."""
        quotas = [] if goal else [each.quota for each in full_quotas(item, snapshot, plane)]
        self._competitors = waiting_for_quotas(quotas, item, snapshot, plane)
        """The other workloads that wait for the same quota, and so are in the simulation too."""
        self._goal = goal or (self._own_goal(snapshot) if self._simulates else None)
        self._rolls = self._goal is not None and self._goal.rollout is not None
        self._advice: Sequence[ManualStep] = ()
        self._other_second_steps: list[_Trial] = []
        self._ways_back: Sequence[Iterable[Edits]] = ()
        self._has_lower_request = False
        """Whether a lower request is known to work with the workload's strategy as it is."""

    def _own_goal(self, snapshot: Snapshot) -> Goal:
        item = self._item
        owner = Owner.of(self._item)
        also = self._competitors
        if isinstance(item, Rollable):
            rollout = Rollout(self._plane, snapshot, [item], also=also, deletes_old_pods=True)
            return Goal.of_rollout(StuckRollout(rollout.simulate()))
        owners = (owner, *map(Owner.of, also))
        change = Change(
            (Apply((item, *also)), Settle()), frozenset(owners), setup=(MarkNew(owners),)
        )
        simulated = PlainChange(self._plane, snapshot, change).simulate()
        return Goal(
            stuck_workload(owner),
            simulated,
            AssessmentOptions(looks_ahead=False),
        )

    @property
    def _wanted_pods(self) -> int:
        """The number of pods of all workloads that the fixes are for."""
        alike = [each.item() for each in self._goal.alike] if self._goal else []
        return sum(item.desired_pods for item in (self._item, *alike, *self._competitors) if item)

    def _tried(self, edits: Edits) -> Tried:
        assert self._goal is not None
        return self._goal.simulate(Trial(edits, owner=Owner.of(self._item)))

    def wording(self, *, new: bool) -> Wording:
        return wording_for(self._pod, self._written, new=new, baseline=self._outcome(()))

    def _is_admitted(self, edits: Edits) -> bool:
        return not self._refusals(edits)

    def solve(self, review: Review, found: Investigation | None = None) -> list[Candidate]:
        """Return the tested edits, with the investigation's steps that they do not replace."""
        if found and found.culprit:
            self._ways_back = [
                edits_to_take_back(way, self._pod, self._cluster, self._plane, self._is_admitted)
                for way in found.culprit.ways_back
            ]
        if found is None and (refused := self._refusals(())):
            found = self._investigate(refused[0], self._item)
        self._advice = Proposals(found).manual_steps if found else ()
        searched = search(self, SearchLimits(max_per_kind=1), review)
        tested = [self._with_later_effects(each) for each in searched if not each.harm]
        shown = list(filter(review.would_show, tested))
        if not any(each.repairs_cause for each in shown):
            kept = [step for step in self._advice if step.removes_cause or not shown]
            tested += map(Candidate.of_manual_step, kept)
        return [*tested, *(each for each in searched if each.harm)]

    def trials(self) -> Iterator[_Trial]:
        resumes = [
            step.edits for step in self._advice if step.edits and isinstance(step.edits[0], Resume)
        ]
        yield from map(_Trial, resumes)
        if not resumes:
            for refusal in self._refusals(())[:1]:
                yield from self._extended(_Trial(()), refusal)
                admission = Admission(self._cluster.snapshot, self._plane.server)
                edits = lower_without_surge(refusal, self._item, admission)
                if edits and self._has_own_answer and not self._has_lower_request:
                    yield _Trial(edits)
        for way in self._ways_back:
            yield from map(_Trial, islice(filter(self._reaches_goal, way), 1))
        yield from self._other_second_steps

    def replay(self, trial: _Trial) -> Candidate | _Trial | None:
        for refusal in self._refusals(trial.edits)[:1]:
            is_new = (refusal.code, refusal.about) not in trial.ended
            goes_on = is_new or RaiseQuota in map(type, trial.edits[-1:])
            if not goes_on or trial.depth >= _MAX_EDITS:
                return None
            return next(self._extended(trial, refusal), None)
        first = tuple(edit for edit in trial.edits if edit not in trial.second_step)
        if not trial.second_step:
            edits = fitted(first, self._reaches_goal, self._wanted_pods)
            edits = edits or self._with_second_step(first)
        elif not (edits := self._together(first, trial.second_step)):
            return None
        if not edits and self._rolls and trial.edits[0].changes_strategy:
            return None
        if not edits and self._outcome(()):
            edits = least(trial.edits, lambda fewer: not self._refusals(fewer))
        edits = tuple(e.with_room_to_roll() if isinstance(e, RaiseQuota) else e for e in edits)
        if self._goal is not None and self._goal.rollout is None:
            # That room goes to the pods that the change stops, so none is promised.
            edits = tuple(
                replace(e, for_rollout=0) if isinstance(e, RaiseQuota) else e for e in edits
            )
        if not self._has_own_answer:
            edits = tuple(map(self._with_room_for_bystanders, edits))
        fix = self._with_all_victims(self._tested(edits or trial.edits))
        self._has_lower_request |= LowerRequest.code in fix.codes
        if not set(fix.codes) <= {edit.code for edit in first}:
            fix = fix.with_rows(*self._why_second_step(first))
        kind = kind_of(first)  # a second step does not change what the fix is about
        return replace(
            fix, stated_kind=kind if kind.is_repair else None, repairs_cause=kind.is_repair
        )

    def _with_room_for_bystanders(self, edit: Edit) -> Edit:
        """Raise a quota further, for the workloads outside the change that wait for it already.

        The simulation of a change leaves their controllers alone, but they may take the room first.
        """
        if not isinstance(edit, RaiseQuota) or self._goal is None:
            return edit
        snapshot = self._goal.cluster.snapshot
        admission = Admission(snapshot, self._plane.server)
        needed = 0
        for other in waiting_for_quotas([edit.quota], self._item, snapshot, self._plane):
            if Owner.of(other) in self._goal.run.world.subjects:
                continue
            for refusal in full_quotas(other, snapshot, self._plane):
                if (refusal.quota, refusal.resource) == (edit.quota, edit.resource):
                    needed += refusal.need * missing_pods(refusal, other, admission)
        if not needed:
            return edit
        return replace(edit, after=round_up(counted_resource(edit.resource), edit.after + needed))

    def _with_later_effects(self, fix: Candidate) -> Candidate:
        if self._goal is not None and self._has_own_answer:
            fix = self._tried(fix.edits).with_next_rollout(fix)
        if self._competitors and RaiseQuota.code in fix.codes and fix.complete:
            names = join_few_names([each.name for each in self._competitors])
            wait = inflect(len(self._competitors), "waits", "wait")
            fix = fix.with_rows(
                Row(Label.NOTE, f"that has room for {names} too, which {wait} for it")
            )
        is_woken = any(isinstance(edit, PodEdit | Resume | ReduceReplicas) for edit in fix.edits)
        if self._backs_off and not is_woken:
            fix = fix.with_rows(_BACKOFF)
            dips = fix.outcome and fix.outcome.lowest_ready < fix.outcome.ready_before
            if dips and any(edit.changes_strategy for edit in fix.edits):
                fix = fix.with_rows(_SHORT_MEANWHILE)
        return fix

    def _extended(self, trial: _Trial, refusal: CreationRefusal) -> Iterator[_Trial]:
        """Yield the trial with each edit that may end the refusal, the best first."""
        item, snapshot = self._apply(trial.edits)
        candidates = list(edits_against(refusal, item, Admission(snapshot, self._plane.server)))
        if refusal.code.endswith("-missing"):
            advice = Proposals(self._investigate(refusal, item)).manual_steps
            meant = (
                correction
                for step in advice
                for correction in step.edits
                if isinstance(correction, CorrectValue)
            )
            is_unread = refusal.code == NO_SERVICE_ACCOUNT
            candidates += (
                CorrectServiceAccount(correction) if is_unread else correction
                for correction in meant
            )
        elif (
            isinstance(refusal, QuotaRefusal)
            and refusal.need
            and isinstance(item, Rollable)
            and self._rolls
        ):
            candidates += () if trial.edits else leaner_strategies(item)
        ended = trial.ended | {(refusal.code, refusal.about)}
        raises = RaiseQuota in map(type, trial.edits)  # such a fix goes on that way
        candidates.sort(key=lambda edit: (raises and type(edit) is not RaiseQuota, edit.remedy))
        for edit in candidates:
            # A later amount for a field replaces an earlier one of a quota, and would undo any
            # other.
            same = [other for other in trial.edits if _field(other) == _field(edit)]
            if not same or isinstance(edit, RaiseQuota):
                last = edit
                if isinstance(edit, RaiseQuota) and same and isinstance(same[0], RaiseQuota):
                    last = replace(edit.for_more(self._wanted_pods), before=same[0].before)
                edits = *(other for other in trial.edits if other not in same), last
                yield _Trial(edits, ended=ended)

    def _apply(self, edits: Edits) -> tuple[Workload, Snapshot]:
        _, cluster = apply_all(edits, self._pod, self._cluster)
        return apply_to_workload(edits, cast("Any", self._item)), cluster.snapshot

    def _investigate(self, refusal: CreationRefusal, item: Workload) -> Investigation:
        state = WorkloadState(*Owner.of(item), item.desired_pods, 0, 0, (refusal,))
        return investigate(workload_evidence(item, self._written, None, Subject(item, (), state)))

    def _refusals(self, edits: Edits) -> Sequence[CreationRefusal]:
        """Return what refuses the workload's pods after the edits."""
        item, snapshot = self._apply(edits)
        admission = Admission(snapshot, self._plane.server)
        refusals = self._plane.refusals.of(item, admission, self._recorded_for)
        # What only may follow from another workload's trouble leaves the outcome not checked.
        if found := [r for r in refusals if r.is_certain or (r.report and not r.reporter)]:
            return found
        if self._goal is None:
            found = list(next_quota_refusals(item, pods_of(snapshot, item), admission))
            is_leaner = any(isinstance(edit, SetStrategy) for edit in edits)
            # Its old pods then go first, and the lower request was computed to fit after that.
            cuts = {edit.resource for edit in edits if is_leaner and isinstance(edit, LowerRequest)}
            return [each for each in found if _quota_resource(each) not in cuts]
        tried = self._tried(edits)
        if tried.refusals or RaiseQuota not in map(type, edits):
            return tried.refusals
        # Other workloads wait for the same quota, and may take the new room first.
        raised = {edit.quota for edit in edits if isinstance(edit, RaiseQuota)}
        return [each for each in tried.quota_refusals if each.quota in raised]

    def _outcome(self, edits: Edits) -> Outcome | None:
        return None if self._goal is None else self._tried(edits).outcome

    def _reaches_goal(self, edits: Edits) -> bool:
        outcome = None if self._refusals(edits) else self._outcome(edits)
        if outcome is not None and not (self._rolls or self._has_own_answer):
            return self._tried(edits).reaches_goal
        return outcome is not None and outcome.reaches_goal and not self._tried(edits).still_failing

    def _tested(self, edits: Edits) -> Candidate:
        if self._goal is not None:
            return self._goal.tested(self._tried(edits).trial)
        fix = Candidate(edits, may_fall_short=True).with_rows(_ACCEPTED, _NOT_SIMULATED)
        return replace(fix, harm=forbidden_reason(edits, self._pod, self._cluster))

    def _with_all_victims(self, fix: Candidate) -> Candidate:
        """Simulate other orders of events if the new pods preempt, or may until a node joins."""
        if not (self._has_own_answer and fix.outcome) or fix.harm:
            return fix
        item, snapshot = self._apply(fix.edits)
        if not isinstance(item, Rollable):
            return fix
        before = self._plane.initial_state(self._cluster.snapshot)
        experiment = Experiment(self._plane, before, snapshot, Owner.of(item), item)
        experiment = with_new_nodes(experiment, fix.edits)
        outcome = experiment.outcome() if fix.evicts or experiment.late else None
        is_same_end = outcome is not None and outcome.reaches_goal == fix.complete
        return fix.with_outcome(outcome) if is_same_end else fix

    def _with_second_step(self, edits: Edits) -> Edits:
        """Add what `why` has for the pod that then stays Pending; none if that is not enough."""
        outcome = self._outcome(edits)
        if not (outcome and outcome.stop and outcome.stop.code is StopCode.NO_NODE):
            return ()
        if outcome.wanted > _MAX_PODS_OF_SECOND_STEP:
            return ()
        world = self._tried(edits).world
        evidence = evidence_of(world, world.store.pods[outcome.stop.pod])
        if outcome.not_checked or edits[0].changes_strategy or not is_fixable(evidence.attempt):
            return ()
        proposals = Proposals(investigate(replace(evidence, planned=True)))
        scaling = self._plane.autoscaling
        autoscaler = scaling and scaling.of(self._cluster)

        def allows(more: Edits) -> bool:  # the simulation's own nodes and pods are not real
            is_new = {*map(_field, more)}.isdisjoint(map(_field, edits))
            is_real = all(_is_real(edit, self._cluster.nodes) for edit in more)
            if autoscaler:
                is_real &= not any(is_up_to(autoscaler, edit, self._cluster) for edit in more)
            return is_new and is_real and proposals.proposer.allows(more)

        hints = Hints(proposals.edits, allows, never_met=evidence.oversized_resources)
        scheduler = self._plane.scheduler_for(self._pod)
        solved = solve_pod(evidence.attempt, evidence.cluster, scheduler, hints, Review())
        fixes = [each for each in solved if not each.harm]
        if scaling:
            cluster = evidence.cluster
            fixes[:0] = node_pool_fixes(evidence.pod, cluster, scaling.of(cluster)).items[:1]
        seconds = (fix.edits for fix in fixes[:_MAX_SECOND_STEPS])
        both = next(filter(None, (self._together(edits, each) for each in seconds)), ())
        if any(isinstance(edit, PodEdit) for edit in both[len(edits) :]):  # nodes keep it as it is
            nodes = (fix.edits for fix in fixes if fix.codes == (AddNode.code,))
            trials = (_Trial((*edits, *each), second_step=each) for each in nodes)
            self._other_second_steps += islice(trials, 1)
        return both

    def _together(self, first: Edits, second: Edits) -> Edits:
        both = fitted((*first, *second), self._reaches_goal, self._wanted_pods)
        # With another first step, another fix does it alone.
        is_whole = both and both[0].code == first[0].code and not self._tested(both).harm
        return both if is_whole else ()

    def _why_second_step(self, first: Edits) -> Iterator[Row]:
        pods = active_pods_of(Owner.of(self._item), self._tried(first).world.store)
        if count := sum(live.active and not live.node for live in pods):
            step = "the higher quota" if isinstance(first[0], RaiseQuota) else "the first step"
            left = f"{format_count(count, 'pod')} still {inflect(count, 'fits', 'fit')} no node"
            yield Row(Label.NOTE, f"with {step} alone, {left}", is_replayed=True)


def _is_real(edit: Edit, nodes: Container[str]) -> bool:
    if isinstance(edit, AddNode):
        return edit.like in nodes
    return isinstance(edit, PodEdit) or (isinstance(edit, NodeEdit) and edit.node in nodes)


def _quota_resource(refusal: CreationRefusal) -> str:
    return refusal.resource.removeprefix("requests.") if isinstance(refusal, QuotaRefusal) else ""


def _field(edit: Edit) -> object:
    """Return a key that is equal for edits of the same field."""
    match edit:
        case RaiseQuota():
            return edit.quota, edit.resource
        case SetResources():
            return edit.side, edit.resource, edit.amounts[0][0]
        case LowerRequest():
            return "requests", edit.resource, edit.container
    return edit


def for_refused_pod(goal: Goal, owner: Owner, review: Review) -> Iterator[Candidate]:
    """Yield what `why` has for a workload whose pods the change leaves refused."""
    item = goal.rollout.worst.item if goal.rollout else goal.item(owner)
    if item is None:
        return
    # Admission sees the limits and classes as the change leaves them.
    before = goal.cluster.snapshot
    now = goal.run.world.snapshot
    kinds = LimitRange, Namespace, PriorityClass, ResourceQuota, ServiceAccount
    snapshot = replace(
        before, objects={**before.objects, **{kind: now.all(kind) for kind in kinds}}
    )
    problem = RefusalSolver(item, snapshot, goal.run.scenario.control_plane, goal)
    # To create again what the change deletes is no fix.
    deletes = any(before.all(kind).keys() - now.all(kind).keys() for kind in NAMED.values())
    for fix in problem.solve(review):
        if fix.harm or (deletes and fix.remedy_kind is RemedyKind.CREATE_MISSING):
            continue
        if not fix.replayed:
            yield price_for_own_pod(fix, wording_for(goal.pod(owner), goal.cluster, new=True))
        elif fix.complete or not goal.simulate(Trial(fix.edits, owner=owner)).refusals:
            yield fix
