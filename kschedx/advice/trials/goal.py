"""Goal: one risk of the user's change, which is simulated again with edits that may remove it."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from functools import partial
from itertools import takewhile
from typing import TYPE_CHECKING, Any

from kschedx.advice.candidate import Candidate
from kschedx.advice.edits.cloud_pools import kind_in
from kschedx.advice.edits.drains import BeforeDrain, RestartElsewhere
from kschedx.advice.edits.edit import Edits, apply_all, apply_to_workload
from kschedx.advice.edits.moves import held_pods, moved_pods
from kschedx.advice.edits.resources import LowerAmount, LowerRequest
from kschedx.advice.harm import forbidden_reason
from kschedx.advice.remedy_kinds import RemedyKind
from kschedx.advice.trials.places import MAX_SHOWN
from kschedx.advice.trials.risk_of_change import LIMIT_KINDS, RiskOfChange
from kschedx.advice.trials.search import Trial
from kschedx.base.record import Record, cached_property, field, replace
from kschedx.base.words import join_few_names
from kschedx.base.work import Allowance, SearchKind, extra_work_limit
from kschedx.changes.detection.detectors.availability import preemptors_of, workload_risks
from kschedx.changes.detection.detectors.stuck import stuck_workload
from kschedx.changes.detection.detectors.table import assess_one_order
from kschedx.changes.detection.next_pod import NextPod
from kschedx.changes.detection.result import AssessmentOptions, ChangeResult
from kschedx.changes.detection.runs import as_script_run, drain_in, rollouts_in
from kschedx.changes.scenarios.drain.damage import outcome_of
from kschedx.changes.scenarios.drain.description import describe
from kschedx.changes.scenarios.drain.maintenance import SimulatedMaintenance
from kschedx.changes.scenarios.drain.report import DrainOutcome, DrainRun
from kschedx.changes.scenarios.failure import SimulatedFailure
from kschedx.changes.scenarios.missing_pods import why_undecided
from kschedx.changes.scenarios.pending_pod import evidence_of, with_autoscaler
from kschedx.changes.scenarios.rollout.description import workload_outcome
from kschedx.changes.scenarios.rollout.report import FailedEdits, RolloutOutcome
from kschedx.changes.scenarios.rollout.stuck_rollout import StuckRollout
from kschedx.changes.verdicts.risk import Risk, RiskCode, origin_of
from kschedx.diagnosis.explain.evidence import Evidence
from kschedx.diagnosis.explain.investigation import Investigation, investigate
from kschedx.diagnosis.explain.rejections.funnel import FunnelStage
from kschedx.model.api.workloads.job import CronJob
from kschedx.model.cluster.ownership import Owner
from kschedx.model.cluster.pod_creation import CreationRefusal
from kschedx.model.cluster.quotas import QuotaRefusal
from kschedx.model.cluster.references import ObjectName
from kschedx.replay.simulate.change import Apply, Change, Cordon, Settle
from kschedx.replay.simulate.conditions import Conditions
from kschedx.replay.simulate.effect import worst_of_each
from kschedx.replay.simulate.effect_reader import active_pods_of
from kschedx.replay.simulate.end_state import read_outcome, with_moves
from kschedx.replay.simulate.experiment import next_rollout
from kschedx.replay.simulate.initial_state import InitialState
from kschedx.replay.simulate.live_pod import LivePod
from kschedx.replay.simulate.orders import Choices
from kschedx.replay.simulate.outcome import Outcome, Stop
from kschedx.replay.simulate.scenario import PlainChange, Scenario, Simulated
from kschedx.replay.simulate.world import World

if TYPE_CHECKING:
    pass


class Goal(RiskOfChange):
    """The problem of removing one risk. Its lists are filled in by the search."""

    result: ChangeResult | None = None
    """The assessment of `run`, if it is at hand."""
    orders: Sequence[Choices] = ()
    """The other orders of events that the assessment has tried."""
    alike: Sequence[Goal] = ()
    """The goals of the other workloads with the same risk from the same cause. A fix is for all."""
    wants_all: bool = True
    """Whether fixes are wanted that a card does not show."""
    wanted: int = MAX_SHOWN
    """The number of fixes that are shown, and so must hold in all orders of events."""
    working: list[Candidate] = field(default_factory=list)
    """The fixes so far."""
    failed: dict[tuple[str, ...], FailedEdits] = field(default_factory=dict)
    """The last failed trial of a stuck rollout with each kind of edits."""
    impossible: dict[tuple[str, ...], FailedEdits] = field(default_factory=dict)
    """The kinds of edits that cannot be made far enough, whatever a milder trial has shown."""
    obstacles: dict[frozenset[FunnelStage], Evidence] = field(default_factory=dict)
    """A pod for each kind of cause that the change meets, as nodes are added for it."""
    tried: dict[tuple[Edits, Owner, bool], Tried] = field(default_factory=dict)

    @classmethod
    def of_rollout(cls, stuck: StuckRollout) -> Goal:
        """Return the goal that a rollout completes."""
        risk = stuck_workload(stuck.worst.owner)
        return cls(risk, stuck.worst, AssessmentOptions(looks_ahead=False), rollout=stuck)

    @cached_property
    def investigation(self) -> Investigation | None:
        """The diagnosis of the pod that the change leaves without a node; None without one."""
        if self.rollout is not None:
            return self.rollout.pending
        change = self.without_edits
        if not (change.pending_pods([self.owner]) or self.risk.code is RiskCode.NO_RESTART):
            return None
        evidence = change.waiting_pod([self.owner])
        if evidence is None:
            return None
        return investigate(replace(with_autoscaler(evidence, self.run.world), planned=True))

    @cached_property
    def without_edits(self) -> Tried:
        return Tried(self, Trial(()), self.run)

    def simulate(self, trial: Trial) -> Tried:
        """Simulate the edited change in the order with the risk, and in the least favourable."""
        if not trial.edits:
            return self.without_edits
        key = trial.edits, trial.owner or self.owner, trial.is_for_one
        if key not in self.tried:
            scenario, preparation = (
                (trial.scenario, None) if trial.scenario else self._edited(trial)
            )
            choices = self.run.world.choices
            tried = Tried(self, trial, scenario.simulate(choices.repeat()), preparation)
            if not choices.least_favourable and tried.reaches_goal:
                other = replace(tried, part=scenario.simulate())
                tried = tried if other.reaches_goal else other
            self.tried[key] = tried
        return self.tried[key]

    def edits_of_others(self, trial: Trial) -> dict[Owner, Edits]:
        """Return what each workload with the same cause gets of a trial's edits, if anything."""
        if trial.is_for_one or trial.scenario or trial.owner not in (None, self.owner):
            return {}
        by_owner = {}
        for other in self.alike:
            item = other.item()
            if item is None:
                continue
            alike = (edit.for_workload(item, other.stored()) for edit in trial.edits)
            if edits := tuple(filter(None, alike)):
                by_owner[other.owner] = edits
        return by_owner

    def _edited(self, trial: Trial) -> tuple[Scenario, Simulated | None]:
        """Return the change with the edits, and the rollouts that they start before it."""
        edits = trial.edits
        owner = trial.owner or self.owner
        scenario = self._with_later_edits(edits)
        earlier = tuple(edit for edit in edits if not self.must_follow(edit))
        snapshot = apply_all(earlier, self.pod(owner), self.cluster)[1].snapshot

        rolled_out = [item for edit in edits for item in edit.other_workloads(snapshot)]
        for edited_owner, own_edits in {owner: edits, **self.edits_of_others(trial)}.items():
            amend: Callable[[Any], Any] = partial(apply_to_workload, own_edits)
            item = self.item(edited_owner)
            if edited_owner in self.run.world.subjects:
                scenario = scenario.amended(edited_owner, amend)
            elif item is None or amend(item) == item:
                continue
            elif cron_job := self.cron_job(edited_owner):
                snapshot = snapshot.with_objects([cron_job.with_template(amend(item).template)])
            else:
                rolled_out.append(amend(item))
        scenario = replace(scenario, snapshot=snapshot)
        if not rolled_out:
            return scenario, None

        nodes = tuple(name for e in edits if isinstance(e, BeforeDrain) for name in e.nodes)
        start = Cordon(nodes), Apply(tuple(rolled_out), deletes_old_pods=True), Settle()
        subjects = frozenset(map(Owner.of, rolled_out))
        change = Change(start, subjects, conditions=Conditions(self.run.world.timing))
        preparation = PlainChange(scenario.control_plane, snapshot, change).simulate()
        return replace(scenario, snapshot=preparation.result.snapshot), preparation

    def _with_later_edits(self, edits: Edits) -> Scenario:
        """Return the change, followed by those edits that its script would otherwise undo."""
        script = as_script_run(self.run)
        later = tuple(filter(self.must_follow, edits))
        if not (script and later):
            return self.run.scenario
        end = self.run.world.cluster
        edited = apply_all(later, self.pod(), end)[1].snapshot
        items = [
            edited.all(kind)[key]
            for kind in LIMIT_KINDS
            for key in end.snapshot.changed_keys(kind, edited)
        ]
        return script.scenario.followed_by(items)

    def is_as_good(self, trial: Trial, edits: Edits) -> bool:
        """Return whether other edits reach the goal as far and as cheaply as the fix."""
        first = self.simulate(trial)
        other = self.simulate(replace(trial, edits=edits))
        if not (first.reaches_goal and other.reaches_goal) or first is other:
            return other.reaches_goal
        if self.rollout is None or first.rollout is None or other.rollout is None:
            return len(other.risks) <= len(first.risks)
        outcome = other.outcome
        cuts = {edit.resource for edit in trial.edits if isinstance(edit, LowerRequest)}
        if (
            cuts
            and (pending := self.rollout.pending)
            and not cuts.isdisjoint(pending.evidence.oversized_resources)
        ):
            outcome = replace(outcome, added_nodes=())  # the app keeps what it can, on any node
        return (
            first.outcome.is_matched_by(outcome)
            and first.rollout.run.outcome is other.rollout.run.outcome
        )

    def tested(self, trial: Trial) -> Candidate:
        """Return the trial as a candidate, with its outcome and any reason not to make it."""
        tried = self.simulate(trial)
        edits = trial.edits
        model = trial.model
        left = tried.still_failing
        fix = replace(
            Candidate(edits).with_outcome(tried.outcome),
            stated_kind=self.kind_of(trial),
            displaced_count=len(tried.unfinished),
            still_at_risk=len(left),
            may_fall_short=bool(left or (tried.rollout and tried.outcome.stop)),
        )
        if model is not None:
            fix = replace(
                fix, notes=model.notes, dips=model.dips, repairs_cause=model.repairs_cause
            )
        if self.rollout is None:
            fix = fix.beside_harm(self.run.effects)
        if tried.owner != self.owner and tried.owner in self.run.world.subjects:
            fix = replace(fix, other_workload=tried.owner)
        return fix.with_harm(
            forbidden_reason(() if model else edits, self.pod(trial.owner), self.cluster)
        )

    def kind_of(self, trial: Trial) -> RemedyKind:
        if trial.model is not None and not isinstance(trial.edits[0], LowerAmount):
            return trial.model.remedy_kind
        return kind_in(trial.edits, self.cluster)


class Tried(Record, dict=True):
    """The change with the edits of one fix, in one order of events."""

    goal: Goal
    trial: Trial
    part: Simulated
    """The run of the fix's scenario, which may be one part of a script."""
    preparation: Simulated | None = None
    """The rollouts that the edits start before the change."""
    same_run: Tried | None = None
    """The same simulation, for the goal of another workload. It has the assessment already."""

    @cached_property
    def run(self) -> Simulated:
        return self.part.scenario.whole(self.part)

    @property
    def owner(self) -> Owner:
        return self.trial.owner or self.goal.owner

    @cached_property
    def rollout(self) -> StuckRollout | None:
        """The run of the rollout that the goal is to complete; None for any other goal."""
        if self.goal.rollout is None or not self.trial.edits:
            return self.goal.rollout
        found = rollouts_in(self.run).get(self.goal.owner)
        return StuckRollout(found) if found else None

    @cached_property
    def drain(self) -> SimulatedMaintenance | None:
        return drain_in(self.part)

    @cached_property
    def result(self) -> ChangeResult:
        if self.same_run is not None:
            return self.same_run.result
        if self.goal.result is not None and not self.trial.edits:
            return self.goal.result
        return assess_one_order(self.run, self.goal.options)

    @cached_property
    def risks(self) -> Sequence[Risk]:
        """The risks of the change and of the rollout before it."""
        risks = self.result.assessment.risks
        if self.preparation is None:
            return risks
        return (*workload_risks(self.preparation.world, self.preparation.effects), *risks)

    @property
    def defeats_change(self) -> bool:
        """Whether the fix gets a command refused, which would remove any risk of it."""
        if self.goal.drain or not as_script_run(self.run):
            return False  # these reach their goal only if they are carried out
        refused = {risk.key for risk in self.risks if risk.code is RiskCode.REFUSED}
        return not refused <= {risk.key for risk in self.goal.known}

    @cached_property
    def completes(self) -> dict[Owner, bool]:
        """Whether each rollout of the change completes."""
        return {owner: each.succeeds for owner, each in rollouts_in(self.run).items()}

    @cached_property
    def unfinished(self) -> list[Owner]:
        """The workloads whose rollouts get stuck, and did not without the edits."""
        stuck = {owner for owner, completes in self.completes.items() if not completes}
        stuck -= {owner for owner, each in rollouts_in(self.goal.run).items() if not each.succeeds}
        return sorted(stuck.union(self.drain.unfinished if self.drain else ()))

    @property
    def world(self) -> World:
        """The state in which the stuck part of the change ends, or else the whole."""
        return self.rollout.worst.world if self.rollout else self.run.world

    @cached_property
    def same_cause_results(self) -> list[Tried]:
        """The same simulation for each workload with the same cause, with the edits that it got."""
        own_edits = self.goal.edits_of_others(self.trial)
        return [
            Tried(
                other,
                Trial(own_edits.get(other.owner, self.trial.edits), model=self.trial.model),
                self.part,
                self.preparation,
                same_run=self,
            )
            for other in self.goal.alike
        ]

    @cached_property
    def still_failing(self) -> list[Tried]:
        """Those of `same_cause_results` whose workloads keep the risk."""
        return [other for other in self.same_cause_results if not other.reaches_own_goal]

    @property
    def first_failing(self) -> Tried:
        """This simulation, as seen by the first workload that keeps the risk."""
        if self.reaches_own_goal and self.still_failing and not self.trial.is_for_one:
            return self.still_failing[0]
        return self

    @property
    def refusals(self) -> Sequence[CreationRefusal]:
        """What keeps the workload from creating a pod in the end."""
        if self.rollout is not None:
            return self.rollout.run.refusals
        risk = self.goal.risk
        if risk.code is RiskCode.NO_ROLLOUT and origin_of(risk).refusal:
            origins = (origin_of(each) for each in self.risks if each.key == risk.key)
            return [each.refusal for each in origins if each.refusal]
        if next_pod := self.failing_next_pod:
            refusal = next_pod.any_refusal
        else:
            refusal = (self._world_after_deletions or self.world).refusal_of(self.owner)
        return [refusal] if refusal else []

    @property
    def quota_refusals(self) -> list[QuotaRefusal]:
        """The full quotas that stop any workload which the change writes, or puts at risk."""
        world = self.run.world
        owners = (each for owner in world.subjects for each in world.store.with_replica_sets(owner))
        refusals = [*map(world.blocked.reasons.get, sorted(owners)), *self.first_failing.refusals]
        return [each for each in refusals if isinstance(each, QuotaRefusal) and each.need]

    @property
    def failing_next_pod(self) -> NextPod | None:
        """The replacement of a pod or the next run of a CronJob that fails, if that is the risk."""
        if self.goal.risk.code is not RiskCode.NO_RESTART:
            return None
        if self.owner.kind == CronJob.kind_name:
            runs = self.result.next_runs
            return runs.failing.get(ObjectName(*self.owner)) if runs else None
        restarts = self.result.restarts
        return restarts.failing.get(self.owner) if restarts else None

    @property
    def _world_after_deletions(self) -> World | None:
        """The state in which a workload with OnDelete gets stuck, if that is the risk."""
        if self.goal.risk.code is not RiskCode.NO_RESTART:
            return None
        replacements = self.result.replacements
        return replacements.result.world if self.owner in replacements.failing else None

    def pending_pods(self, owners: Sequence[Owner]) -> list[LivePod]:
        """Return the new pods of these workloads that have no node in the end."""
        world = self.run.world
        pods = (live for owner in owners for live in active_pods_of(owner, world.store))
        return [
            live
            for live in pods
            if not (live.node or world.initial.has(live) or live.key in world.not_checked)
        ]

    def waiting_pod(self, owners: Sequence[Owner]) -> Evidence | None:
        """Replay the pod of these workloads that needs a node next; None if none does."""
        goal = self.goal
        world = self.run.world
        if later := self._world_after_deletions:
            waiting = (live for live in later.store.pods_of_workload(self.owner) if not live.node)
            return next((evidence_of(later, live) for live in waiting), None)
        if goal.risk.code is RiskCode.NO_RESTART:
            next_pod = self.failing_next_pod
            return next_pod.evidence() if next_pod and next_pod.gets_node is False else None
        if self.rollout is not None:
            live = self.rollout.worst.stuck_pod
            return evidence_of(self.rollout.worst.world, live) if live and not live.node else None

        # A victim may fit nowhere else, or never come back. Room for the newcomer spares it too.
        pods = self.pending_pods([*owners, *sorted(world.subjects)])
        pods = pods or list(preemptors_of(goal.owner, world))
        return evidence_of(world, pods[0]) if pods else None

    @cached_property
    def reaches_goal(self) -> bool:
        """Whether the risk is gone for all workloads that the trial is for."""
        return self.reaches_own_goal and (self.trial.is_for_one or not self.still_failing)

    @cached_property
    def reaches_own_goal(self) -> bool:
        """Whether the goal's risk is gone, and is neither unknown nor replaced by a worse one."""
        goal = self.goal
        run = self.run
        risk = self.goal.risk
        is_prepared = self.preparation is None or self.preparation.succeeds
        if goal.rollout is not None:
            completes = self.rollout is not None and not self.rollout.run.outcome.stops
            return completes and is_prepared
        if goal.drain is not None:
            return (
                self.drain is not None
                and self.drain.succeeds
                and self.drain_run.outcome is DrainOutcome.COMPLETES
            )
        if not (is_prepared and (run.succeeds or isinstance(run, SimulatedFailure))):
            return False
        if why_undecided(run.world, goal.owner) or run.result.reader.effect(goal.owner).is_short:
            return False
        restarts = self.result.restarts if risk.code is RiskCode.NO_RESTART else None
        if restarts and restarts.is_unknown(goal.owner):
            return False
        worse = (RiskCode.OUTAGE,) if risk.code is RiskCode.PREEMPTION else ()
        return not any(
            e.workload == risk.workload and e.code in (risk.code, *worse) for e in self.risks
        )

    @cached_property
    def holds_in_all_orders(self) -> bool:
        """Whether the fix reaches the goal in the other orders, while work is left."""
        is_enough = extra_work_limit()
        orders = takewhile(lambda _: not is_enough(), self.goal.orders)
        runs = (self.part.scenario.simulate(order.repeat()) for order in orders)
        return all(replace(self, part=run).reaches_goal for run in runs)

    @cached_property
    def next_rollout(self) -> Stop | None:
        """What stops a later restart, if the edits let a stuck rollout complete."""
        after = self.rollout
        if after and self.trial.edits and after.run.outcome is RolloutOutcome.COMPLETES:
            with Allowance(SearchKind.ROLLOUT_OF_FIX):
                # The restart goes on in the same world, so all facts of its end are cached first.
                _ = [(other.outcome, other.reaches_own_goal) for other in self.same_cause_results]
                _ = self.outcome, self.risks, self.unfinished, self.reaches_goal, after.pending
                return next_rollout(after.worst.result, after.worst.item)
        return None

    def with_next_rollout(self, candidate: Candidate) -> Candidate:
        if candidate.outcome is None or self.next_rollout is None:
            return candidate
        outcome = replace(candidate.outcome, next_rollout=self.next_rollout)
        return replace(candidate, outcome=outcome)

    @cached_property
    def drain_run(self) -> DrainRun:
        assert self.drain is not None
        return describe(self.drain)

    @cached_property
    def outcome(self) -> Outcome:
        """How far the edited workload gets, as the rows of a fix and its JSON tell it."""
        before = self.goal.run.world.initial
        edits = self.trial.edits
        failing = []
        if self.rollout is not None:
            outcome = workload_outcome(self.rollout.worst, before)
            outcome = replace(outcome, replaces_pods=outcome.replaces_pods or not outcome.waiting)
            failing = before.unready.of(self.owner)
        elif self.drain is not None and self.goal.drain is not None:
            end_state = (
                self.drain_run.end_state
                if edits
                else replace(self.goal.drain.end_state, completes=False)
            )
            outcome = outcome_of(self.drain, end_state, self.owner, before)
            failing = _restarted_failing_pods(edits, before)
        else:
            outcome = read_outcome(self.run.world, self.owner, before)
            is_written = self.preparation is not None or self.owner in self.run.world.subjects
            effects = *self.run.effects, *(self.preparation.effects if self.preparation else ())
            outcome = replace(
                outcome,
                replaces_pods=outcome.replaces_pods and is_written,
                effects=worst_of_each(effects),
                stop=None if self.reaches_goal else outcome.stop,
            )
        # The answer states the controller's assumptions once, for all fixes.
        names = join_few_names([live.pod.name for live in failing])
        outcome = replace(
            outcome, assumptions=(f"the new pods become Ready, unlike {names}",) if names else ()
        )
        return with_moves(outcome, moved_pods(edits), before, held_pods(edits))


def _restarted_failing_pods(edits: Edits, before: InitialState) -> list[LivePod]:
    """Return the failing pods of the workloads that a fix restarts. Their fault may recur."""
    owners = (edit.owner for edit in edits if isinstance(edit, RestartElsewhere))
    return [live for owner in owners for live in before.unready.of(owner)]
