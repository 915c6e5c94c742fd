"""`GoalSearch`: tests fixes for one risk of the user's change, by simulating that change again.

The goal is that the risk goes away, such as "the rollout of web gets stuck". `ProposedEdits` may
achieve that, as with a lower request. `simulate` runs the change with them, and the search keeps
these runs as `SimulatedEdits`, with the fixes that have worked and the edits that have failed.
Kubernetes leaves the order of many events open, so edits have to work in more than one order.

In a simulation, `world` is the cluster at the end, and `world.target_workloads` are the workloads
that the change writes. The risk NO_RESTART means that a workload's next pod would fail, such as the
replacement of a deleted pod. `goal.rollout` is set only for a stuck rollout, and `goal.drain` only
for a stuck drain. Proposed edits with a `scenario` bring their own, already edited change.
"""

from __future__ import annotations

from collections.abc import Sequence
from functools import cached_property

from kschedx.advice.edits.cloud_pools import remedy_kind_in_cluster
from kschedx.advice.edits.edit import Edits
from kschedx.advice.edits.moves import held_pods, moved_pods
from kschedx.advice.edits.resources import LowerAmount, LowerRequest
from kschedx.advice.fix import Fix
from kschedx.advice.harm import forbidden_reason
from kschedx.advice.problem import Problem
from kschedx.advice.remedy_kinds import RemedyKind
from kschedx.advice.trials.edited_change import edit_change
from kschedx.advice.trials.edited_outcome import (
    assuming_recovery_of,
    outcome_of_change,
    outcome_of_rollout,
    restarted_failing_pods,
)
from kschedx.advice.trials.places import MAX_SHOWN
from kschedx.advice.trials.risk_of_change import RiskOfChange
from kschedx.advice.trials.risk_problem import problem_of_risk
from kschedx.advice.trials.search import ProposedEdits
from kschedx.base.record import Record, field, replace
from kschedx.base.work import Allowance, SearchKind, extra_work_limit
from kschedx.changes.detection.detectors.availability import preemptors_of, workload_risks
from kschedx.changes.detection.detectors.stuck import stuck_workload_risk
from kschedx.changes.detection.detectors.table import assess_one_order
from kschedx.changes.detection.next_pod import NextPod
from kschedx.changes.detection.result import AssessmentOptions, ChangeResult
from kschedx.changes.detection.runs import as_script_run, drain_in, rollouts_in
from kschedx.changes.scenarios.drain.damage import workload_outcome_in_drain
from kschedx.changes.scenarios.drain.description import describe_drain
from kschedx.changes.scenarios.drain.maintenance import SimulatedMaintenance
from kschedx.changes.scenarios.drain.report import DrainRun
from kschedx.changes.scenarios.failure import SimulatedFailure
from kschedx.changes.scenarios.missing_pods import why_undecided
from kschedx.changes.scenarios.pending_pod import evidence_of, with_autoscaler
from kschedx.changes.scenarios.rollout.analysis import RolloutAnalysis
from kschedx.changes.scenarios.rollout.report import FailedEdits
from kschedx.changes.verdicts.risk import ChangeOutcome, Risk, RiskCode, origin_of
from kschedx.diagnosis.evidence import Evidence
from kschedx.diagnosis.investigation import Investigation, investigate
from kschedx.diagnosis.rejections.funnel import FunnelStage
from kschedx.model.api.workloads.job import CronJob
from kschedx.model.cluster.admission.pod_creation import CreationRefusal
from kschedx.model.cluster.admission.quotas import QuotaRefusal
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.model.cluster.workloads.ownership import Owner
from kschedx.replay.simulate.effect import Effect, Stop
from kschedx.replay.simulate.effect_reader import active_pods_of
from kschedx.replay.simulate.end_state import add_moved_pods
from kschedx.replay.simulate.experiment import find_stop_of_restart
from kschedx.replay.simulate.live_pod import LivePod
from kschedx.replay.simulate.orders import Choices
from kschedx.replay.simulate.outcome import Outcome
from kschedx.replay.simulate.scenario import Simulated
from kschedx.replay.simulate.world import World
lazy from kschedx.advice.trials.missing_objects import edits_for_missing_objects


class GoalSearch(RiskOfChange):
    """The search for edits that remove one risk, with all that it has simulated so far."""

    result: ChangeResult | None = None
    """The risks that were found in `run`, if they are at hand; otherwise they are found again."""
    orders: Sequence[Choices] = ()
    """The other orders of events in which the change without a fix was simulated."""
    same_cause_goals: Sequence[GoalSearch] = ()
    """The goals of other workloads with the same risk and cause. A fix should help them all."""
    wants_details: bool = True
    """Whether the user also wants the fixes that the short answer has no place for."""
    shown_fix_count: int = MAX_SHOWN
    """The number of fixes that the answer shows."""
    working_fixes: list[Fix] = field(default_factory=list)
    """The fixes that have worked so far."""
    failed_edits: dict[tuple[str, ...], FailedEdits] = field(default_factory=dict)
    """How a stuck rollout ends with the last edits that did not help, by the codes of the edits."""
    insufficient_edits: dict[tuple[str, ...], FailedEdits] = field(default_factory=dict)
    """The edits that cannot go far enough, by their codes. They override `failed_edits`."""
    obstacles: dict[frozenset[FunnelStage], Evidence] = field(default_factory=dict)
    """A Pending pod for each kind of cause that a rollout meets while nodes are added for it."""
    simulations: dict[tuple[Edits, Owner, bool], SimulatedEdits] = field(default_factory=dict)
    """The cache of `simulate`, by the edits, their workload and `is_for_one_workload`."""

    @classmethod
    def of_rollout(cls, analysis: RolloutAnalysis) -> GoalSearch:
        """Return the goal that a stuck rollout completes."""
        risk = stuck_workload_risk(analysis.worst_run.owner)
        return cls(risk, analysis.worst_run, AssessmentOptions(looks_ahead=False), rollout=analysis)

    @cached_property
    def investigation(self) -> Investigation | None:
        """The diagnosis of the pod that the change leaves without a node; None if there is none."""
        if self.rollout is not None:
            return self.rollout.pending_investigation
        change = self.without_edits
        if not (change.pending_pods([self.owner]) or self.risk.code is RiskCode.NO_RESTART):
            return None
        evidence = change.waiting_pod([self.owner])
        if evidence is None:
            return None
        return investigate(
            replace(with_autoscaler(evidence, self.run.world), is_from_unapplied_manifest=True)
        )

    @cached_property
    def problem(self) -> Problem:
        """The risk in the form in which remedies and rules read it."""
        refusals = () if self.drain else self.without_edits.refusals
        return problem_of_risk(self, self.investigation, refusals)

    @cached_property
    def without_edits(self) -> SimulatedEdits:
        """The change as the user has planned it, in the form of a proposal without edits."""
        return SimulatedEdits(self, ProposedEdits(()), self.run)

    def simulate(self, proposed: ProposedEdits) -> SimulatedEdits:
        """Simulate the change with the proposed edits. The result is cached.

        It runs in the order of events that had the risk. If the edits work there, it also runs in
        the least favourable order, and that run is returned if they fail in it.
        """
        if not proposed.edits:
            return self.without_edits
        proposed = self._with_missing_objects(proposed)
        key = proposed.edits, proposed.owner or self.owner, proposed.is_for_one_workload
        if key not in self.simulations:
            preparation: Simulated | None = None
            if proposed.scenario:
                scenario = proposed.scenario
            else:
                scenario, preparation = edit_change(self, proposed, self.edits_of_others(proposed))
            risky_order = self.run.world.choices
            tried = SimulatedEdits(
                self, proposed, scenario.simulate(risky_order.repeat()), preparation
            )
            if not risky_order.least_favourable and tried.reaches_goal:
                least_favourable = replace(tried, simulated_part=scenario.simulate())
                if not least_favourable.reaches_goal:
                    tried = least_favourable
            self.simulations[key] = tried
        return self.simulations[key]

    def _with_missing_objects(self, proposed: ProposedEdits) -> ProposedEdits:
        """Add the edits without which the pods would get a node, and then not start."""
        obstacles = self.risk.obstacles
        if proposed.scenario or not any(each.missing_object for each in obstacles[1:]):
            return proposed
        edits = proposed.edits
        more = edits_for_missing_objects(
            edits, obstacles, self.workload_after(), self.run.world.snapshot
        )
        return replace(proposed, edits=(*edits, *more))

    def edits_of_others(self, proposed: ProposedEdits) -> dict[Owner, Edits]:
        """Return the proposed edits, adapted to each workload of `same_cause_goals` they fit."""
        if (
            proposed.is_for_one_workload
            or proposed.scenario
            or proposed.owner not in (None, self.owner)
        ):
            return {}
        edits_by_owner = {}
        for other in self.same_cause_goals:
            workload = other.workload_after()
            if workload is None:
                continue
            adapted = (
                edit.for_workload(workload, other.workload_before()) for edit in proposed.edits
            )
            if edits := tuple(filter(None, adapted)):
                edits_by_owner[other.owner] = edits
        return edits_by_owner

    def is_as_good(self, proposed: ProposedEdits, edits: Edits) -> bool:
        """Return whether `edits` reach the goal, at no higher cost than the proposal's own edits.

        If the proposal's own edits fail, it is enough that `edits` reach the goal.
        """
        original = self.simulate(proposed)
        variant = self.simulate(replace(proposed, edits=edits))
        if not (original.reaches_goal and variant.reaches_goal) or original is variant:
            return variant.reaches_goal
        if self.rollout is None or original.rollout is None or variant.rollout is None:
            return len(variant.risks) <= len(original.risks)
        outcome = variant.outcome
        cut_resources = {edit.resource for edit in proposed.edits if isinstance(edit, LowerRequest)}
        if (
            cut_resources
            and (investigation := self.rollout.pending_investigation)
            and not cut_resources.isdisjoint(investigation.evidence.oversized_resources)
        ):
            # The request is too large for any node. The app should keep as much of it as it can,
            # even if an autoscaler then has to add nodes.
            outcome = replace(outcome, added_nodes=())
        return (
            original.outcome.is_matched_by(outcome)
            and original.rollout.run_report.outcome is variant.rollout.run_report.outcome
        )

    def simulate_fix(self, proposed: ProposedEdits) -> Fix:
        """Return the proposal as a fix, with its outcome and any reason not to make it."""
        tried = self.simulate(proposed)
        edits = tried.proposed.edits
        model = proposed.source_fix
        still_failing = tried.still_failing_results
        fix = Fix(edits, remedy_kind_override=self.remedy_kind_of(proposed)).with_outcome(
            tried.outcome
        )
        fix = fix.with_trial(still_at_risk=len(still_failing))
        fix = fix.with_price(displaced_count=len(tried.newly_stuck_workloads))
        if still_failing or (tried.rollout and tried.outcome.stop):
            fix = fix.marked_uncertain()
        if model is not None:
            fix = replace(fix, notes=model.notes, repairs_cause=model.repairs_cause)
            price = model.trial.price
            fix = fix.with_price(dips=price.dips, dips_covered_by_risks=price.dips_covered_by_risks)
        if self.rollout is None:
            fix = replace(fix, trial=fix.trial.with_baseline_effects(self.run.effects))
        if tried.owner != self.owner and tried.owner in self.run.world.target_workloads:
            fix = replace(fix, other_workload=tried.owner)
        # The edits of a proposal with a `source_fix` are already known to be harmless.
        unchecked_edits = () if model else edits
        return fix.with_reason_to_avoid(
            forbidden_reason(unchecked_edits, self.typical_pod(proposed.owner), self.cluster)
        )

    def remedy_kind_of(self, proposed: ProposedEdits) -> RemedyKind:
        """Return the kind of fix that the proposal would be."""
        # The kind of a cut depends on its amount, which the search may have changed since
        # `source_fix`.
        if proposed.source_fix is not None and not isinstance(proposed.edits[0], LowerAmount):
            return proposed.source_fix.remedy_kind
        return remedy_kind_in_cluster(proposed.edits, self.cluster)


class SimulatedEdits(Record, dict=True):
    """The simulation of the user's change with proposed edits, in one order of events."""

    goal: GoalSearch
    proposed: ProposedEdits
    simulated_part: Simulated
    """The simulation that was run. It may cover only one part of a script, such as one rollout."""
    preparation_run: Simulated | None = None
    """The rollouts that the edits start before the change; None if they start none."""
    same_run: SimulatedEdits | None = None
    """The same simulation as seen for another workload's goal, whose `result` is then reused."""
    effects_in_all_orders: Sequence[Effect] = ()
    """What a fix's commands and then the change do, as ranges; empty for the trial of a search."""

    @cached_property
    def run(self) -> Simulated:
        """The simulation of the whole change."""
        return self.simulated_part.scenario.whole_simulation(self.simulated_part)

    @property
    def owner(self) -> Owner:
        """The workload that the proposed edits change."""
        return self.proposed.owner or self.goal.owner

    @cached_property
    def rollout(self) -> RolloutAnalysis | None:
        """The analysis of the rollout that the goal is to complete; None for any other goal."""
        if self.goal.rollout is None or not self.proposed.edits:
            return self.goal.rollout
        rollout = rollouts_in(self.run).get(self.goal.owner)
        return RolloutAnalysis.of_run(rollout) if rollout else None

    @cached_property
    def drain(self) -> SimulatedMaintenance | None:
        return drain_in(self.simulated_part)

    @cached_property
    def result(self) -> ChangeResult:
        """The assessment of the edited change, with its risks in this order of events."""
        if self.same_run is not None:
            return self.same_run.result
        if self.goal.result is not None and not self.proposed.edits:
            return self.goal.result
        return assess_one_order(self.run, self.goal.options)

    @cached_property
    def risks(self) -> Sequence[Risk]:
        """The risks of the edited change, and of the rollouts in `preparation_run`."""
        if self.same_run is not None:
            return self.same_run.risks
        earlier, risks = self.preparation_run, self.result.assessment.risks
        return (*workload_risks(earlier.world, earlier.effects), *risks) if earlier else risks

    @property
    def defeats_change(self) -> bool:
        """Whether the edits get a command of the user's script refused, which was accepted before.

        The command's risk is then gone only because the command has no effect.
        """
        # A drain, or any change that is not a script, reaches its goal only if it is carried out.
        if self.goal.drain or not as_script_run(self.run):
            return False
        refusals = {risk.key for risk in self.risks if risk.code is RiskCode.REFUSED}
        return not refusals.issubset(risk.key for risk in self.goal.known_risks)

    @cached_property
    def completes(self) -> dict[Owner, bool]:
        """Whether each rollout of the change completes."""
        return {owner: rollout.succeeds for owner, rollout in rollouts_in(self.run).items()}

    @cached_property
    def newly_stuck_workloads(self) -> list[Owner]:
        """The workloads whose rollouts get stuck, and did not without the edits."""
        stuck = {owner for owner, completes in self.completes.items() if not completes}
        without_edits = rollouts_in(self.goal.run)
        stuck -= {owner for owner, rollout in without_edits.items() if not rollout.succeeds}
        if self.drain:
            stuck.update(self.drain.unfinished_workloads)
        return sorted(stuck)

    @property
    def world(self) -> World:
        """The simulated cluster at the end of the goal's rollout, or else of the whole change."""
        return self.rollout.worst_run.world if self.rollout else self.run.world

    @cached_property
    def same_cause_results(self) -> list[SimulatedEdits]:
        """This simulation as seen for each goal in `same_cause_goals`, with its own edits."""
        own_edits = self.goal.edits_of_others(self.proposed)
        return [
            SimulatedEdits(
                other,
                ProposedEdits(
                    own_edits.get(other.owner, self.proposed.edits),
                    source_fix=self.proposed.source_fix,
                ),
                self.simulated_part,
                self.preparation_run,
                same_run=self,
            )
            for other in self.goal.same_cause_goals
        ]

    @cached_property
    def still_failing_results(self) -> list[SimulatedEdits]:
        """The items of `same_cause_results` whose workloads keep the risk."""
        return [other for other in self.same_cause_results if not other.reaches_own_goal]

    @property
    def for_first_failing_workload(self) -> SimulatedEdits:
        """This simulation as seen for the first workload that keeps the risk, or else `self`."""
        if (
            self.reaches_own_goal
            and self.still_failing_results
            and not self.proposed.is_for_one_workload
        ):
            return self.still_failing_results[0]
        return self

    @property
    def refusals(self) -> Sequence[CreationRefusal]:
        """Why the API server refuses a pod of the workload in the end; empty if it does not."""
        if self.rollout is not None:
            return self.rollout.run_report.refusals
        risk = self.goal.risk
        if risk.code is RiskCode.NO_ROLLOUT and origin_of(risk).refusal:
            # The refusal comes only in a later rollout, so it is read from the remaining risks.
            origins = (
                origin_of(remaining) for remaining in self.risks if remaining.key == risk.key
            )
            return [origin.refusal for origin in origins if origin.refusal]
        if next_pod := self.failing_next_pod:
            refusal = next_pod.any_refusal
        else:
            refusal = (self.world_after_deletions or self.world).refusal_of(self.owner)
        return [refusal] if refusal else []

    @property
    def quota_refusals(self) -> list[QuotaRefusal]:
        """The full quotas that stop any workload which the change writes, or puts at risk."""
        world = self.run.world
        owners = (
            owner
            for subject in world.target_workloads
            for owner in world.store.with_replica_sets(subject)
        )
        refusals = [
            *map(world.blocked.reasons.get, sorted(owners)),
            *self.for_first_failing_workload.refusals,
        ]
        return [
            refusal
            for refusal in refusals
            if isinstance(refusal, QuotaRefusal) and refusal.requested_amount
        ]

    @property
    def failing_next_pod(self) -> NextPod | None:
        """The workload's next pod, if the goal's risk is that it fails, and it still does.

        That is the replacement of a deleted pod, or the pod of a CronJob's next run.
        """
        if self.goal.risk.code is not RiskCode.NO_RESTART:
            return None
        if self.owner.kind == CronJob.kind_name:
            runs = self.result.next_cron_job_runs
            return runs.newly_failing.get(ObjectName(*self.owner)) if runs else None
        restarts = self.result.restarts
        return restarts.newly_failing.get(self.owner) if restarts else None

    @property
    def world_after_deletions(self) -> World | None:
        """The cluster in which a workload with OnDelete is stuck once its old pods are deleted.

        None if that is not the goal's risk, or if the workload no longer gets stuck.
        """
        if self.goal.risk.code is not RiskCode.NO_RESTART:
            return None
        replacements = self.result.on_delete_replacements
        return replacements.result.world if self.owner in replacements.newly_failing else None

    def pending_pods(self, owners: Sequence[Owner]) -> list[LivePod]:
        """Return the new pods of these workloads that have no node in the end."""
        world = self.run.world
        pods = (live for owner in owners for live in active_pods_of(owner, world.store))
        return [
            live
            for live in pods
            if not (live.node or world.initial.has_pod(live) or live.key in world.not_checked)
        ]

    def waiting_pod(self, owners: Sequence[Owner]) -> Evidence | None:
        """Return the evidence on the pod that needs a node next; None if no pod does.

        `owners` are the workloads whose pods come first, if the risk does not single out a pod.
        """
        goal = self.goal
        world = self.run.world
        if later_world := self.world_after_deletions:
            own_pods = later_world.store.pods_of_workload(self.owner)
            return next(
                (evidence_of(later_world, live) for live in own_pods if not live.node), None
            )
        if goal.risk.code is RiskCode.NO_RESTART:
            next_pod = self.failing_next_pod
            # `gets_node` is None if that is unknown.
            return next_pod.evidence() if next_pod and next_pod.gets_node is False else None
        if self.rollout is not None:
            live = self.rollout.worst_run.stuck_pod
            return (
                evidence_of(self.rollout.worst_run.world, live) if live and not live.node else None
            )

        pods = self.pending_pods([*owners, *sorted(world.target_workloads)])
        if not pods:
            # A preempted pod may fit nowhere else, or never come back. Room for the pod that
            # preempts it spares it too.
            pods = list(preemptors_of(goal.owner, world))
        return evidence_of(world, pods[0]) if pods else None

    @cached_property
    def reaches_goal(self) -> bool:
        """Whether the risk is gone for all workloads that the proposal is for."""
        return self.reaches_own_goal and (
            self.proposed.is_for_one_workload or not self.still_failing_results
        )

    @cached_property
    def reaches_own_goal(self) -> bool:
        """Whether the goal's risk is gone, and is neither unknown nor replaced by a worse one.

        The other workloads with the same cause do not count here.
        """
        goal = self.goal
        run = self.run
        risk = self.goal.risk
        is_prepared = self.preparation_run is None or self.preparation_run.succeeds
        if goal.rollout is not None:
            completes = (
                self.rollout is not None and not self.rollout.run_report.outcome.may_not_finish
            )
            if self.rollout is not None and risk.code is RiskCode.HELD:
                completes = self.rollout.run_report.outcome is ChangeOutcome.COMPLETES
            return completes and is_prepared
        if goal.drain is not None:
            return (
                self.drain is not None
                and self.drain.succeeds
                and self.drain_run.outcome is ChangeOutcome.COMPLETES
            )
        # A simulated failure does not succeed if any workload goes down, but only one counts here.
        if not (is_prepared and (run.succeeds or isinstance(run, SimulatedFailure))):
            return False
        if (
            why_undecided(run.world, goal.owner)
            or run.result.effect_reader.effect_on(goal.owner).ends_with_fewer_pods
        ):
            return False
        restarts = self.result.restarts if risk.code is RiskCode.NO_RESTART else None
        if restarts and restarts.is_unknown(goal.owner):
            return False
        codes: list[RiskCode] = [risk.code]
        if risk.code is RiskCode.PREEMPTION:
            codes.append(RiskCode.OUTAGE)  # An outage in place of the preemption would be worse.
        return not any(
            other.workload == risk.workload and other.code in codes for other in self.risks
        )

    @property
    def holds_in_all_orders(self) -> bool:
        return all(other.reaches_goal for other in self.in_other_orders)

    @cached_property
    def in_other_orders(self) -> list[SimulatedEdits]:
        """This trial in the other orders of events, up to the first that misses the goal.

        Orders for which no work is left are skipped, and do not count against the edits.
        """
        is_out_of_work = extra_work_limit()
        trials: list[SimulatedEdits] = []
        for order in self.goal.orders:
            if is_out_of_work() or (trials and not trials[-1].reaches_goal):
                break
            run = self.simulated_part.scenario.simulate(order.repeat())
            trials.append(replace(self, simulated_part=run))
        return trials

    @cached_property
    def next_rollout_stop(self) -> Stop | None:
        """What stops a later restart, once the edits have let a stuck rollout complete.

        None if nothing does, or if no restart was simulated.
        """
        rollout = self.rollout
        if (
            rollout
            and self.proposed.edits
            and rollout.run_report.outcome is ChangeOutcome.COMPLETES
        ):
            with Allowance(SearchKind.ROLLOUT_OF_FIX):
                # The restart changes the same simulated cluster. So the cached properties that
                # describe its present state are computed first.
                _ = [(other.outcome, other.reaches_own_goal) for other in self.same_cause_results]
                _ = (
                    self.outcome,
                    self.risks,
                    self.newly_stuck_workloads,
                    self.reaches_goal,
                    rollout.pending_investigation,
                )
                return find_stop_of_restart(rollout.worst_run.result, rollout.worst_run.item)
        return None

    def with_next_rollout(self, candidate: Fix) -> Fix:
        """Return the candidate with `next_rollout_stop` recorded in its outcome."""
        if candidate.outcome is None or self.next_rollout_stop is None:
            return candidate
        outcome = replace(candidate.outcome, next_rollout=self.next_rollout_stop)
        return candidate.with_trial(outcome=outcome)

    @cached_property
    def drain_run(self) -> DrainRun:
        """The report on `drain`, which must not be None."""
        assert self.drain is not None
        return describe_drain(self.drain)

    @cached_property
    def outcome(self) -> Outcome:
        """How far the edited workload gets, as the rows of a fix and its JSON tell it."""
        before = self.goal.run.world.initial
        edits = self.proposed.edits
        failing_pods = []
        if self.rollout is not None:
            outcome = outcome_of_rollout(self.rollout, self.preparation_run, before)
            failing_pods = before.unready_pods.failing_pods_of(self.owner)
        elif self.drain is not None and self.goal.drain is not None:
            if edits:
                end_state = self.drain_run.end_state
            else:
                end_state = replace(self.goal.drain.end_state, completes=False)
            outcome = workload_outcome_in_drain(self.drain, end_state, self.owner, before)
            failing_pods = restarted_failing_pods(edits, before)
        else:
            outcome = outcome_of_change(self.run, self.preparation_run, self.owner, before)
            if self.reaches_goal:
                outcome = replace(outcome, stop=None)
        outcome = assuming_recovery_of(failing_pods, outcome)
        return add_moved_pods(outcome, moved_pods(edits), before, held_pods(edits))
