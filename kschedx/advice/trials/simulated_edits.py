"""`SimulatedEdits`: one simulation of the user's change with proposed edits, and what it shows.

`GoalSearch` in `goal.py` runs the simulation. This class reads from it whether the goal's risk is
gone, what still stops the workload, and the outcome that a fix reports.

`world` is the cluster at the end, and `world.target_workloads` are the workloads that the change
writes. `goal.rollout` is set only if the risk is a stuck rollout, and `goal.drain` only if it is a
stuck drain.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import TYPE_CHECKING

from kschedx.advice.edits.drains import RestartElsewhere
from kschedx.advice.edits.edit import Edits
from kschedx.advice.edits.moves import held_pods, moved_pods
from kschedx.advice.fix import Fix
from kschedx.advice.trials.search import ProposedEdits
from kschedx.base.record import Record, cached_property, replace
from kschedx.base.words import join_few_names
from kschedx.base.work import Allowance, SearchKind, extra_work_limit
from kschedx.changes.detection.detectors.availability import preemptors_of, workload_risks
from kschedx.changes.detection.detectors.table import assess_one_order
from kschedx.changes.detection.next_pod import NextPod
from kschedx.changes.detection.result import ChangeResult
from kschedx.changes.detection.runs import as_script_run, drain_in, rollouts_in
from kschedx.changes.scenarios.drain.damage import workload_outcome_in_drain
from kschedx.changes.scenarios.drain.description import describe_drain
from kschedx.changes.scenarios.drain.maintenance import SimulatedMaintenance
from kschedx.changes.scenarios.drain.report import DrainOutcome, DrainRun
from kschedx.changes.scenarios.failure import SimulatedFailure
from kschedx.changes.scenarios.missing_pods import why_undecided
from kschedx.changes.scenarios.pending_pod import evidence_of
from kschedx.changes.scenarios.rollout.analysis import RolloutAnalysis
from kschedx.changes.scenarios.rollout.description import workload_outcome
from kschedx.changes.scenarios.rollout.report import RolloutOutcome
from kschedx.changes.verdicts.risk import Risk, RiskCode, origin_of
from kschedx.diagnosis.evidence import Evidence
from kschedx.model.api.workloads.job import CronJob
from kschedx.model.cluster.admission.pod_creation import CreationRefusal
from kschedx.model.cluster.admission.quotas import QuotaRefusal
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.model.cluster.workloads.ownership import Owner
from kschedx.replay.simulate.effect import Effect, worst_per_workload
from kschedx.replay.simulate.effect_reader import active_pods_of
from kschedx.replay.simulate.end_state import add_moved_pods, read_outcome
from kschedx.replay.simulate.experiment import find_stop_of_restart
from kschedx.replay.simulate.initial_state import InitialState
from kschedx.replay.simulate.live_pod import LivePod
from kschedx.replay.simulate.outcome import Outcome, Stop
from kschedx.replay.simulate.scenario import Simulated
from kschedx.replay.simulate.world import World

if TYPE_CHECKING:
    from kschedx.advice.trials.goal import GoalSearch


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
        risks = self.result.assessment.risks
        if self.preparation_run is None:
            return risks
        return (*workload_risks(self.preparation_run.world, self.preparation_run.effects), *risks)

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
                completes = self.rollout.run_report.outcome is RolloutOutcome.COMPLETES
            return completes and is_prepared
        if goal.drain is not None:
            return (
                self.drain is not None
                and self.drain.succeeds
                and self.drain_run.outcome is DrainOutcome.COMPLETES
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
            and rollout.run_report.outcome is RolloutOutcome.COMPLETES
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
        # The pods that are not Ready now, and whose replacements are assumed to become Ready.
        failing_pods = []
        if self.rollout is not None:
            outcome = workload_outcome(self.rollout.worst_run, before)
            outcome = replace(outcome, replaces_pods=outcome.replaces_pods or not outcome.waiting)
            if self.preparation_run:
                earlier = (
                    replace(each, is_change_target=False) for each in self.preparation_run.effects
                )
                outcome = replace(outcome, effects=worst_per_workload((*outcome.effects, *earlier)))
            failing_pods = before.unready_pods.failing_pods_of(self.owner)
        elif self.drain is not None and self.goal.drain is not None:
            if edits:
                end_state = self.drain_run.end_state
            else:
                end_state = replace(self.goal.drain.end_state, completes=False)
            outcome = workload_outcome_in_drain(self.drain, end_state, self.owner, before)
            failing_pods = _restarted_failing_pods(edits, before)
        else:
            outcome = read_outcome(self.run.world, self.owner, before)
            is_written = (
                self.preparation_run is not None or self.owner in self.run.world.target_workloads
            )
            effects = (
                *self.run.effects,
                *(self.preparation_run.effects if self.preparation_run else ()),
            )
            outcome = replace(
                outcome,
                replaces_pods=outcome.replaces_pods and is_written,
                effects=worst_per_workload(effects),
                stop=None if self.reaches_goal else outcome.stop,
            )
        # This replaces the simulation's assumptions, which the answer states once for all fixes.
        names = join_few_names([live.pod.name for live in failing_pods])
        outcome = replace(
            outcome, assumptions=(f"the new pods become Ready, unlike {names}",) if names else ()
        )
        return add_moved_pods(outcome, moved_pods(edits), before, held_pods(edits))


def _restarted_failing_pods(edits: Edits, before: InitialState) -> list[LivePod]:
    """Return the failing pods of the workloads that a fix restarts. Their fault may recur."""
    owners = (edit.owner for edit in edits if isinstance(edit, RestartElsewhere))
    return [live for owner in owners for live in before.unready_pods.failing_pods_of(owner)]
