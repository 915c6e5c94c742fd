"""The search for fixes for a workload whose pods the API server refuses to create.

One refusal can hide the next: once a quota is raised, a LimitRange may refuse the pods, and after
that they may fit no node. So the search applies an edit, replays admission, and adds an edit for
each further refusal. Once the pods are accepted, it simulates the workload. If a pod then gets no
node, the edits for that are added as a "second step", so that one fix solves the whole problem.

A quota's refusal has a `requested_amount` only if it is full. `_outcome(())` is the result without
any edit.
"""

from collections.abc import Iterable, Iterator, Sequence
from itertools import chain
from typing import Any, Final, cast

from kschedx.advice.edits.added_nodes import AddNode
from kschedx.advice.edits.corrections import CorrectValue
from kschedx.advice.edits.creation import CorrectServiceAccount, Resume
from kschedx.advice.edits.edit import (
    Edit,
    Edits,
    FixScope,
    PodEdit,
    apply_all,
    apply_to_workload,
    remedy_kind_of,
)
from kschedx.advice.edits.manual import ManualStep
from kschedx.advice.edits.put_parts_back import PutPartsBack
from kschedx.advice.edits.resources import LowerRequest
from kschedx.advice.edits.whole_resizes import with_whole_resizes
from kschedx.advice.edits.workloads import RaiseQuota, ReduceReplicas, SetStrategy
from kschedx.advice.fix import Fix
from kschedx.advice.harm import forbidden_reason
from kschedx.advice.problem import is_in_rollout
from kschedx.advice.remedies.diagnosis_steps.proposals import Proposals
from kschedx.advice.remedies.lower_request import lower_request_without_surge
from kschedx.advice.remedies.node_search.edit_sets import is_fixable
from kschedx.advice.remedies.put_back import put_later_culprits_back
from kschedx.advice.remedies.raise_quota import count_pods_needing_quota
from kschedx.advice.remedies.second_step import (
    edited_field,
    node_against_preemption,
    second_step_fixes,
)
from kschedx.advice.remedies.stop_old_pod_first import leaner_strategies
from kschedx.advice.remedies.table import remedies
from kschedx.advice.remedies.take_back_culprit import edits_to_take_back
from kschedx.advice.remedies.waiting_for_quota import (
    full_quota_refusals,
    workloads_waiting_for_quotas,
)
from kschedx.advice.trials.amounts import fit_amounts, minimize_amounts
from kschedx.advice.trials.goal import GoalSearch, SimulatedEdits
from kschedx.advice.trials.outcomes import with_node_join_times
from kschedx.advice.trials.review import Review
from kschedx.advice.trials.search import ProposedEdits, SearchLimits, Solver, search
from kschedx.advice.wording.fixes import scope_for
from kschedx.base.record import replace
from kschedx.base.words import format_count, inflect, join_few_names
from kschedx.base.work import Allowance, SearchKind
from kschedx.changes.detection.detectors.stuck import stuck_workload_risk
from kschedx.changes.detection.result import AssessmentOptions
from kschedx.changes.scenarios.pending_pod import evidence_of
from kschedx.changes.scenarios.rollout.analysis import RolloutAnalysis
from kschedx.diagnosis.evidence import Subject, workload_evidence
from kschedx.diagnosis.investigation import Investigation, investigate
from kschedx.model.api.workloads.rollable import Rollable
from kschedx.model.api.workloads.workload import Workload
from kschedx.model.cluster.admission.named_objects import NO_SERVICE_ACCOUNT
from kschedx.model.cluster.admission.pod_creation import CreationRefusal
from kschedx.model.cluster.admission.quotas import (
    QuotaRefusal,
    counted_resource,
    next_quota_refusals,
)
from kschedx.model.cluster.wording.round_amounts import round_up
from kschedx.model.cluster.workloads.ownership import Owner, pods_of
from kschedx.model.cluster.workloads.pod_counts import WorkloadState, has_failure_on_record
from kschedx.model.snapshot.admission.admit import Admission
from kschedx.model.snapshot.kinds import BY_NAME
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.replay.simulate.change import Apply, Change, MarkNew, Settle
from kschedx.replay.simulate.control_plane import ControlPlane
from kschedx.replay.simulate.controllers.kinds import why_not_simulated
from kschedx.replay.simulate.controllers.templates import pod_from_template
from kschedx.replay.simulate.effect import StopCode
from kschedx.replay.simulate.effect_reader import active_pods_of
from kschedx.replay.simulate.experiment import Experiment
from kschedx.replay.simulate.outcome import Outcome
from kschedx.replay.simulate.placing import work_to_place
from kschedx.replay.simulate.pod_limit import MAX_PODS_IN_SEARCH
from kschedx.replay.simulate.rollout import Rollout
from kschedx.replay.simulate.scenario import PlainChange
from kschedx.rows.row import Label, Row, result_row

_MAX_EDITS: Final = 8
"""How often a proposal is extended with an edit for a further refusal."""
_RETRY_DELAY_ROW: Final = Row(
    Label.RESULT, "at the controller's next try, which comes within 17m", is_said_once=True
)
"""A controller whose pods are refused retries with an exponential backoff of up to 1000s."""
_POD_GAP_ROW: Final = Row(
    Label.HARM, "the old pod stops at once, and the new one comes only at the controller's next try"
)
_MAX_PODS_OF_SECOND_STEP: Final = 500
"""A larger workload gets no second step, whose search would add a node for each pod."""
_MAX_SECOND_STEPS: Final = 2
"""How many fixes for a pod without a node are tried as the second step."""
_ACCEPTED_ROW: Final = result_row("the API server accepts its pods")
_NOT_SIMULATED_ROW: Final = Row(Label.UNSURE, "whether its pods then get a node was not checked")


class _RefusalEdits(ProposedEdits, kw_only=True):
    """A set of edits to try, with what the search needs in order to extend it."""

    addressed: frozenset[tuple[str, str]] = frozenset()
    """The refusals for which the proposal already has edits, as (code, object at fault)."""
    second_step: Edits = ()
    """The proposal's last edits, if they are for pods that are accepted but then get no node."""
    spares_others: bool = False
    """Whether the second step is to keep the accepted pods from preempting others."""


def edits_against_refusal(
    refusal: CreationRefusal, workload: Workload, admission: Admission
) -> Iterator[Edit]:
    """Yield the edits of all remedies that end one refusal."""
    for remedy in remedies():
        yield from remedy.propose_for_refusal(refusal, workload, admission)


class RefusalSolver(Solver[_RefusalEdits]):
    """Searches for the edits with which one workload's pods are created. Begin with `solve`."""

    def __init__(
        self,
        workload: Workload,
        snapshot: Snapshot,
        plane: ControlPlane,
        goal: GoalSearch | None = None,
        recorded_for: Owner | None = None,
    ) -> None:
        """Prepare the search. `workload` may be a new version of one in the snapshot.

        `goal` is the risk of a user's change that the fixes must remove. Without it, the fixes are
        for this workload alone. `recorded_for` is the workload whose recorded refusals apply, such
        as an earlier Job of a CronJob.
        """
        self._workload = workload
        self._plane = plane
        self._cluster = plane.initial_state(snapshot).cluster
        self._cluster_with_workload = self._cluster
        if workload.kind_name in BY_NAME:
            self._cluster_with_workload = self._cluster.with_objects([workload])
        pod = pod_from_template(workload.template, workload, workload.name, {}, "")
        self._pod = replace(pod, metadata=replace(pod.metadata, uid=workload.metadata.uid))

        pod_count = min(workload.desired_pods, MAX_PODS_IN_SEARCH)
        node_count = len(self._cluster.nodes)
        is_affordable = work_to_place(pod_count, node_count) <= Allowance(SearchKind.FIXES).left
        can_simulate = node_count > 0 and is_affordable and not why_not_simulated(workload)
        self._recorded_for = recorded_for or Owner.of(workload)
        has_failed = has_failure_on_record(snapshot, workload)
        self._is_in_backoff = has_failed and not workload.runs_to_completion
        self._is_standalone = goal is None
        """Whether the search is for this workload alone, and not for a risk of a user's change."""
        quota_refusals = [] if goal else full_quota_refusals(workload, snapshot, plane)
        quotas = [refusal.quota for refusal in quota_refusals]
        self._competitors = workloads_waiting_for_quotas(quotas, workload, snapshot, plane)
        """The other workloads that wait for the same quota, and so are in the simulation too."""
        self._goal = goal or (self._standalone_goal(snapshot) if can_simulate else None)
        """What simulates the edits; None if only admission can be replayed."""
        self._is_rollout = self._goal is not None and self._goal.rollout is not None
        self._diagnosis_steps: Sequence[ManualStep] = ()
        self._other_second_steps: list[_RefusalEdits] = []
        self._ways_back: Sequence[Iterable[Edits]] = ()
        """For each way to undo the recent changes that are to blame, the sets of edits to try."""
        self._put_back: PutPartsBack | None = None
        """The edit that takes back the culprits of the obstacles behind the first refusal."""
        self._has_lower_request = False
        """Whether a lower request is known to work with the workload's strategy as it is."""

    def _standalone_goal(self, snapshot: Snapshot) -> GoalSearch:
        """Simulate the workload and its competitors, and return the goal that it gets its pods."""
        workload = self._workload
        owner = Owner.of(workload)
        competitors = self._competitors
        if isinstance(workload, Rollable):
            if not workload.replaces_pods and is_in_rollout(workload, snapshot):
                # With OnDelete, the old pods get the template later. A fix must do for them too.
                workload = workload.one_pod_at_a_time()
            rollout = Rollout(
                self._plane,
                snapshot,
                [workload],
                other_workloads=competitors,
                deletes_old_pods=True,
            )
            return GoalSearch.of_rollout(RolloutAnalysis.of_run(rollout.simulate()))
        owners = (owner, *map(Owner.of, competitors))
        steps = (Apply((workload, *competitors)), Settle())
        change = Change(steps, frozenset(owners), setup=(MarkNew(owners),))
        simulated = PlainChange(self._plane, snapshot, change).simulate()
        return GoalSearch(
            stuck_workload_risk(owner), simulated, AssessmentOptions(looks_ahead=False)
        )

    @property
    def _wanted_pods(self) -> int:
        """The number of pods of all workloads that the fixes are for."""
        with_same_cause = (
            [other.workload_after() for other in self._goal.same_cause_goals] if self._goal else []
        )
        workloads = (self._workload, *with_same_cause, *self._competitors)
        return sum(workload.desired_pods for workload in workloads if workload)

    def _simulate(self, edits: Edits) -> SimulatedEdits:
        assert self._goal is not None
        goal = self._goal
        # The next Job of a CronJob is made up, so the CronJob gets its edits.
        is_next_run = goal.cron_job(goal.owner) and goal.workload_after() == self._workload
        owner = goal.owner if is_next_run else Owner.of(self._workload)
        return goal.simulate(ProposedEdits(edits, owner=owner))

    def scope(self, *, is_new_pod: bool) -> FixScope:
        cluster = self._cluster_with_workload
        return scope_for(
            self._pod, cluster, is_new_pod=is_new_pod, outcome_without_fix=self._outcome(())
        )

    def _is_admitted(self, edits: Edits) -> bool:
        return not self._refusals(edits)

    def solve(self, review: Review, investigation: Investigation | None = None) -> list[Fix]:
        """Return the tested fixes, then the diagnosis's manual steps, and the harmful fixes last.

        The manual steps are left out if a tested fix repairs the cause.
        """
        if investigation and investigation.culprit:
            self._ways_back = [
                edits_to_take_back(
                    changes, self._pod, self._cluster, self._plane, self._is_admitted
                )
                for changes in investigation.culprit.undo_alternatives
            ]
        if investigation is not None:
            self._put_back = put_later_culprits_back(investigation)
        if investigation is None and (refusals := self._refusals(())):
            investigation = self._investigate(refusals[0], self._workload)
        self._diagnosis_steps = Proposals(investigation).manual_steps if investigation else ()

        results = search(self, SearchLimits(max_per_kind=1), review)
        fixes = [self._with_later_effects(fix) for fix in results if not fix.reason_to_avoid]
        shown = list(filter(review.would_show, fixes))
        if not any(fix.repairs_cause for fix in shown):
            steps = [step for step in self._diagnosis_steps if step.counts_as_solution or not shown]
            # A rule that holds a tested fix back also speaks against the same advice untested.
            tested_kinds = {
                fix.remedy_kind for fix in fixes if fix.repairs_cause or fix.solves_problem
            }
            steps = [step for step in steps if step.remedy not in tested_kinds]
            fixes += map(Fix.of_manual_step, steps)
        vetoed = [fix for fix in results if fix.reason_to_avoid]
        return [*fixes, *vetoed]

    def proposals(self) -> Iterator[_RefusalEdits]:
        """Yield the sets of edits that the search starts from. `replay` may extend each."""
        resumptions = [
            step.edits
            for step in self._diagnosis_steps
            if step.edits and isinstance(step.edits[0], Resume)
        ]
        if resumptions:
            yield from map(_RefusalEdits, resumptions)
        elif refusals := self._refusals(()):
            yield from self._extend_trial(_RefusalEdits(()), refusals[0])
            admission = Admission(self._cluster.snapshot, self._plane.server)
            edits = lower_request_without_surge(refusals[0], self._workload, admission)
            if edits and self._is_standalone and not self._has_lower_request:
                yield _RefusalEdits(edits)
        for alternatives in self._ways_back:
            working = next(filter(self._reaches_goal, alternatives), None)
            if working is not None:
                yield _RefusalEdits(working)
        yield from self._other_second_steps

    def replay(self, proposed: _RefusalEdits) -> Fix | _RefusalEdits | None:
        """Return a fix if the pods are accepted, else a proposal with one more edit, or None."""
        if refusals := self._refusals(proposed.edits):
            return self._next_trial(proposed, refusals[0])

        first_step = tuple(edit for edit in proposed.edits if edit not in proposed.second_step)
        if proposed.second_step:
            edits = self._combine_steps(
                first_step, proposed.second_step, spares_others=proposed.spares_others
            )
            if not edits:
                return None
            if proposed.spares_others:  # the nodes must be there before the pods are accepted
                edits = tuple(sorted(edits, key=lambda edit: not isinstance(edit, AddNode)))
        else:
            edits = fit_amounts(first_step, self._reaches_goal, self._wanted_pods)
            self._queue_node_against_preemption(edits)
            edits = edits or self._with_second_step(first_step)
        if not edits:
            # No amounts reach the goal, so the fix only gets the pods accepted.
            if self._is_rollout and proposed.edits[0].changes_strategy:
                return None  # a new strategy is no use if the rollout still gets stuck
            if self._outcome(()):  # a simulation is possible
                edits = minimize_amounts(proposed.edits, self._is_admitted)
        edits = tuple(map(self._with_spare_quota, edits))
        edits = with_whole_resizes(edits, self._cluster, self._pod)
        fix = self._with_all_victims(self._tested(edits or proposed.edits))
        self._has_lower_request |= LowerRequest.code in fix.codes
        has_second_step = not set(fix.codes) <= {edit.code for edit in first_step}
        if has_second_step:
            fix = fix.with_rows(*self._explain_second_step(first_step))
        kind = remedy_kind_of(first_step)  # a second step does not change what the fix is about
        return replace(
            fix, remedy_kind_override=kind if kind.is_repair else None, repairs_cause=kind.is_repair
        )

    def _next_trial(
        self, proposed: _RefusalEdits, refusal: CreationRefusal
    ) -> _RefusalEdits | None:
        """Return the proposal with the best edit against a remaining refusal; None to give up."""
        is_new = (refusal.code, refusal.object_or_resource) not in proposed.addressed
        # If a refusal comes back, its edit has failed. Only a quota can simply be raised again.
        just_raised_quota = bool(proposed.edits) and type(proposed.edits[-1]) is RaiseQuota
        if not (is_new or just_raised_quota) or proposed.depth >= _MAX_EDITS:
            return None
        return next(self._extend_trial(proposed, refusal), None)

    def _with_spare_quota(self, edit: Edit) -> Edit:
        """Add room for the next rollout to a raised quota. Other edits stay as they are."""
        if not isinstance(edit, RaiseQuota):
            return edit
        raised = edit.with_room_for_rollout()
        if self._goal is not None and self._goal.rollout is None:
            # That room goes to the pods that the change stops, so the fix must not promise it.
            raised = replace(raised, limit_for_next_rollout=0)
        return raised if self._is_standalone else self._with_room_for_bystanders(raised)

    def _with_room_for_bystanders(self, edit: RaiseQuota) -> RaiseQuota:
        """Raise a quota further, for the workloads outside the change that wait for it already.

        The simulation of a change leaves their controllers alone, but they may take the room first.
        """
        if self._goal is None:
            return edit
        snapshot = self._goal.cluster.snapshot
        admission = Admission(snapshot, self._plane.server)
        needed = 0
        for other in workloads_waiting_for_quotas(
            [edit.quota], self._workload, snapshot, self._plane
        ):
            if Owner.of(other) in self._goal.run.world.target_workloads:
                continue
            for refusal in full_quota_refusals(other, snapshot, self._plane):
                if (refusal.quota, refusal.resource) == (edit.quota, edit.resource):
                    needed += refusal.requested_amount * count_pods_needing_quota(
                        refusal, other, admission
                    )
        if not needed:
            return edit
        return replace(edit, after=round_up(counted_resource(edit.resource), edit.after + needed))

    def _with_later_effects(self, fix: Fix) -> Fix:
        """Add what follows the fix: the next rollout, room for others, and the retry delay."""
        if self._goal is not None and self._is_standalone:
            fix = self._simulate(fix.edits).with_next_rollout(fix)
        if self._competitors and RaiseQuota.code in fix.codes and fix.solves_problem:
            names = join_few_names([competitor.name for competitor in self._competitors])
            wait = inflect(len(self._competitors), "waits", "wait")
            fix = fix.with_rows(
                Row(Label.NOTE, f"that has room for {names} too, which {wait} for it")
            )
        # After these edits the controller acts at once. After others, it waits out its backoff.
        ends_backoff = any(
            isinstance(edit, PodEdit | Resume | ReduceReplicas) for edit in fix.edits
        )
        if self._is_in_backoff and not ends_backoff:
            fix = fix.with_rows(_RETRY_DELAY_ROW)
            effect = fix.outcome.own_effect if fix.outcome else None
            loses_ready_pod = effect and effect.lowest.min < effect.before
            if loses_ready_pod and any(edit.changes_strategy for edit in fix.edits):
                fix = fix.with_rows(_POD_GAP_ROW)
        return fix

    def _extend_trial(
        self, proposed: _RefusalEdits, refusal: CreationRefusal
    ) -> Iterator[_RefusalEdits]:
        """Yield the proposal with each edit that may end the refusal, the best first."""
        new_edits = self._possible_edits(proposed, refusal)
        addressed = proposed.addressed | {(refusal.code, refusal.object_or_resource)}
        # A proposal that has raised a quota prefers to raise quotas for further refusals too.
        raises_quota = RaiseQuota in map(type, proposed.edits)
        new_edits.sort(
            key=lambda edit: (raises_quota and type(edit) is not RaiseQuota, edit.remedy)
        )
        for edit in new_edits:
            of_same_field = [
                other for other in proposed.edits if edited_field(other) == edited_field(edit)
            ]
            last_edit = edit
            if of_same_field:
                # A higher quota replaces the earlier one. Any other edit would undo the earlier.
                if not isinstance(edit, RaiseQuota):
                    continue
                earlier = of_same_field[0]
                if isinstance(earlier, RaiseQuota):
                    last_edit = replace(
                        edit.for_more_pods(self._wanted_pods), before=earlier.before
                    )
            kept_edits = (other for other in proposed.edits if other not in of_same_field)
            yield _RefusalEdits((*kept_edits, last_edit), addressed=addressed)

    def _possible_edits(self, proposed: _RefusalEdits, refusal: CreationRefusal) -> list[Edit]:
        """Return the edits that may end a refusal which remains after the proposed edits."""
        workload, snapshot = self._apply(proposed.edits)
        edits = list(
            edits_against_refusal(refusal, workload, Admission(snapshot, self._plane.server))
        )
        if refusal.code.endswith("-missing"):
            # The name of the missing object may be misspelt, which the diagnosis finds out.
            steps = Proposals(self._investigate(refusal, workload)).manual_steps
            for edit in chain.from_iterable(step.edits for step in steps):
                if isinstance(edit, CorrectValue):
                    # kschedx's pod type lacks serviceAccountName, so that needs its own edit.
                    is_account = refusal.code == NO_SERVICE_ACCOUNT
                    edits.append(CorrectServiceAccount(edit) if is_account else edit)
        elif self._is_rollout and not proposed.edits:
            # A rollout that stops old pods first needs less of the quota.
            is_quota_full = isinstance(refusal, QuotaRefusal) and bool(refusal.requested_amount)
            if is_quota_full and isinstance(workload, Rollable):
                edits += leaner_strategies(workload)
        return edits

    def _apply(self, edits: Edits) -> tuple[Workload, Snapshot]:
        """Return the workload and the cluster as they are after the edits."""
        _, cluster = apply_all(edits, self._pod, self._cluster)
        return apply_to_workload(edits, cast("Any", self._workload)), cluster.snapshot

    def _investigate(self, refusal: CreationRefusal, workload: Workload) -> Investigation:
        """Diagnose the workload as if it had no pods, and `refusal` were the only reason."""
        state = WorkloadState(*Owner.of(workload), workload.desired_pods, 0, 0, (refusal,))
        subject = Subject(workload, (), state)
        return investigate(workload_evidence(workload, self._cluster_with_workload, None, subject))

    def _refusals(self, edits: Edits) -> Sequence[CreationRefusal]:
        """Return the reasons for which the workload's pods are still refused after the edits."""
        workload, snapshot = self._apply(edits)
        admission = Admission(snapshot, self._plane.server)
        # An uncertain refusal counts only if this workload's own controller has reported it. One
        # that another workload has reported only leaves the outcome not checked.
        refusals = [
            refusal
            for refusal in self._plane.refusals.for_workload(
                workload, admission, self._recorded_for
            )
            if refusal.is_certain or (refusal.reported_message and not refusal.reporting_workload)
        ]
        if refusals:
            return refusals

        if self._goal is None:
            later = list(next_quota_refusals(workload, pods_of(snapshot, workload), admission))
            if not any(isinstance(edit, SetStrategy) for edit in edits):
                return later
            # The old pods then stop first, and a lower request was computed to fit after that.
            lowered = {edit.resource for edit in edits if isinstance(edit, LowerRequest)}
            return [refusal for refusal in later if _quota_resource(refusal) not in lowered]
        tried = self._simulate(edits)
        if tried.refusals or RaiseQuota not in map(type, edits):
            return tried.refusals
        # Other workloads wait for the same quota, and may take the new room first.
        raised = {edit.quota for edit in edits if isinstance(edit, RaiseQuota)}
        return [refusal for refusal in tried.quota_refusals if refusal.quota in raised]

    def _outcome(self, edits: Edits) -> Outcome | None:
        return None if self._goal is None else self._simulate(edits).outcome

    def _reaches_goal(self, edits: Edits) -> bool:
        """Return whether the pods are accepted, and a simulation shows the problem solved."""
        if self._refusals(edits):
            return False
        outcome = self._outcome(edits)
        if outcome is None:
            return False
        if self._is_rollout or self._is_standalone:
            return outcome.reaches_goal and not self._simulate(edits).still_failing_results
        return self._simulate(edits).reaches_goal

    def _tested(self, edits: Edits) -> Fix:
        """Return the edits as a fix, with their simulated outcome if a simulation is possible."""
        if self._goal is not None:
            return self._goal.simulate_fix(self._simulate(edits).proposed)
        fix = Fix(edits).marked_uncertain().with_rows(_ACCEPTED_ROW, _NOT_SIMULATED_ROW)
        return replace(fix, reason_to_avoid=forbidden_reason(edits, self._pod, self._cluster))

    def _with_all_victims(self, fix: Fix) -> Fix:
        """Return the fix with an outcome over several orders of events, if its pods may preempt.

        They may if they evicted pods in the first simulation, or while a new node has not joined.
        """
        if not (self._is_standalone and fix.outcome) or fix.reason_to_avoid:
            return fix
        workload, snapshot = self._apply(fix.edits)
        if not isinstance(workload, Rollable):
            return fix
        before = self._plane.initial_state(self._cluster.snapshot)
        experiment = Experiment(self._plane, before, snapshot, Owner.of(workload), workload)
        experiment = with_node_join_times(experiment, fix.edits)
        outcome = (
            experiment.outcome()
            if fix.trial.evicted_pods or experiment.late_joining_nodes
            else None
        )
        is_same_end = outcome is not None and outcome.reaches_goal == fix.solves_problem
        return fix.with_outcome(outcome) if is_same_end else fix

    def _with_second_step(self, edits: Edits) -> Edits:
        """Return the edits, followed by those that get the accepted pods a node.

        The result is empty if the lack of a node is not what stops the workload, or if no second
        step is enough.
        """
        put_back = None if any(isinstance(edit, PodEdit) for edit in edits) else self._put_back
        if put_back and (combined := self._combine_steps(edits, (put_back,))):
            return combined
        outcome = self._outcome(edits)
        if not (outcome and outcome.stop and outcome.stop.code is StopCode.NO_NODE):
            return ()
        if outcome.wanted > _MAX_PODS_OF_SECOND_STEP:
            return ()
        world = self._simulate(edits).world
        evidence = evidence_of(world, world.store.pods[outcome.stop.pod])
        if outcome.not_checked or edits[0].changes_strategy or not is_fixable(evidence.attempt):
            return ()

        fixes = second_step_fixes(evidence, edits, self._plane, self._cluster)
        combinations = (self._combine_steps(edits, fix.edits) for fix in fixes[:_MAX_SECOND_STEPS])
        combined = next(filter(None, combinations), ())
        second_step = combined[len(edits) :]
        if any(isinstance(edit, PodEdit) for edit in second_step):
            # Later, also try a new node, with which the pod can stay as it is.
            new_node = next((fix.edits for fix in fixes if fix.codes == (AddNode.code,)), None)
            if new_node is not None:
                self._other_second_steps.append(
                    _RefusalEdits((*edits, *new_node), second_step=new_node)
                )
        return combined

    def _queue_node_against_preemption(self, edits: Edits) -> None:
        """If the accepted pods get their nodes only by preemption, later try new nodes too."""
        if not (edits and remedy_kind_of(edits).is_repair) or self._evicts_nobody(edits):
            return
        if node := node_against_preemption(self._pod, self._plane, self._cluster):
            steps = _RefusalEdits((*edits, node), second_step=(node,), spares_others=True)
            self._other_second_steps.append(steps)

    def _evicts_nobody(self, edits: Edits) -> bool:
        outcome = self._outcome(edits)
        return self._reaches_goal(edits) and outcome is not None and not outcome.may_preempt

    def _combine_steps(self, first: Edits, second: Edits, *, spares_others: bool = False) -> Edits:
        """Return both steps with the mildest amounts that work; empty if they make no good fix."""
        works = self._evicts_nobody if spares_others else self._reaches_goal
        combined = fit_amounts((*first, *second), works, self._wanted_pods)
        # `fit_amounts` drops needless edits. Without the first, the rest is a fix of its own.
        keeps_first_step = combined and combined[0].code == first[0].code
        return combined if keeps_first_step and not self._tested(combined).reason_to_avoid else ()

    def _explain_second_step(self, first: Edits) -> Iterator[Row]:
        """Yield a note on how many pods get no node with the first step alone."""
        pods = active_pods_of(Owner.of(self._workload), self._simulate(first).world.store)
        if count := sum(live.active and not live.node for live in pods):
            step = "the higher quota" if isinstance(first[0], RaiseQuota) else "the first step"
            fit = inflect(count, "fits", "fit")
            note = f"with {step} alone, {format_count(count, 'pod')} still {fit} no node"
            yield Row(Label.NOTE, note, is_from_simulation=True)


def _quota_resource(refusal: CreationRefusal) -> str:
    return refusal.resource.removeprefix("requests.") if isinstance(refusal, QuotaRefusal) else ""
