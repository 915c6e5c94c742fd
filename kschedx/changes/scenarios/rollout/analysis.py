"""RolloutAnalysis: how one workload's rollout ends, over all that a snapshot leaves open."""

from collections.abc import Sequence
from typing import Self

from kschedx.base.record import Record, cached_property, replace
from kschedx.base.words import format_count
from kschedx.changes.scenarios.rollout.assumptions import assumption_on_grace, deciding_assumptions
from kschedx.changes.scenarios.rollout.change import RESTARTED, action_of, differences, is_under_way
from kschedx.changes.scenarios.rollout.new_pods import extra_pods, search_blocking_pod
from kschedx.changes.scenarios.rollout.report import ArrivalSearch, RolloutOutcome, RolloutRun
from kschedx.changes.scenarios.rollout.stuck_rollout import StuckRollout
from kschedx.changes.scenarios.rollout.summary import (
    RolloutSummarizer,
    event_counts,
    not_checked_summary,
    why_without_pods,
)
from kschedx.changes.scenarios.summary import Summary, assumption_row
from kschedx.changes.verdicts.risk import Doubt
from kschedx.diagnosis.explain.remark import ignored_fields_sentence
from kschedx.model.api.pod import Pod
from kschedx.model.api.workloads.rollable import Rollable, as_rollable
from kschedx.model.api.workloads.workload import Scalable
from kschedx.model.cluster.clock import Seconds, format_rounded
from kschedx.model.cluster.mutations.addition import assumptions_on
from kschedx.model.cluster.mutations.new_pod import next_pod_of
from kschedx.model.cluster.ownership import is_custom_workload
from kschedx.model.cluster.pod_creation import invalid_resources
from kschedx.model.cluster.references import ObjectName
from kschedx.model.snapshot.admission.admit import Admission
from kschedx.model.snapshot.admission.start_settings import start_settings_of
from kschedx.replay.engine.scheduler import Scheduler
from kschedx.replay.simulate.change import waits_for_deletion
from kschedx.replay.simulate.effect import Effect
from kschedx.replay.simulate.new_pod_doubts import doubt_new_pods
from kschedx.replay.simulate.rollout import SimulatedRollout
from kschedx.replay.simulate.unready_pods import Recovery


class RolloutAnalysis(Record, dict=True):
    """The analysis of a rollout, alone or in a script."""

    stuck: StuckRollout
    """The worst run. It completes if all do."""
    best: SimulatedRollout
    after_wait: SimulatedRollout
    """The worst run, once a wait for something outside the cluster has ended."""
    arrivals: ArrivalSearch | None = None
    """The search for a new pod that would block it; None if there was none."""
    replicas_drop: bool = False

    @classmethod
    def of(
        cls, runs: Sequence[SimulatedRollout], order: str, *, with_new_pods: bool, dip: int | None
    ) -> Self:
        """Analyse a rollout that was simulated in these orders of events.

        `dip` is the number of replicas that the apply leaves, until an autoscaler raises them.
        """
        worst = next((run for run in runs if not run.succeeds), runs[0])
        best = next((run for run in runs if run.succeeds), worst)
        rollout = worst.rollout
        is_open = not best.succeeds and order != "worst"
        if is_open and dip is not None and isinstance(rollout.steps[0], Scalable):
            # The rollout may end before the autoscaler reacts.
            steps = rollout.steps[0].with_replicas(dip), *rollout.steps
            best = replace(rollout, steps=steps).simulate()
            if order == "best" and best.succeeds:
                worst = best
        elif is_open and best.doubted_pods:
            best = replace(rollout, recovery=Recovery.FULL).simulate()
            worst = worst if best.succeeds else best
        worst = worst.without_recovery()
        _add_doubts(worst, best)
        arrivals = new_pod = None
        if with_new_pods and worst.succeeds and not worst.world.not_checked:
            extra = extra_pods(rollout.control_plane, rollout.snapshot)
            arrivals, new_pod, worst = search_blocking_pod(worst, extra)
        stuck = StuckRollout(worst.with_lasting_wait(), new_pod, tests_blame=True)
        return cls(stuck, best, worst, arrivals, dip is not None)

    @property
    def worst(self) -> SimulatedRollout:
        return self.stuck.worst

    @property
    def stored(self) -> Rollable | None:
        """The workload before the change; None if the change creates it."""
        item = as_rollable(self.worst.world.initial.store.workloads.get(self.worst.owner))
        return item and self.stuck.item.as_before(item)

    @property
    def scheduler(self) -> Scheduler:
        return self.worst.rollout.control_plane.scheduler_for(self.stuck.pod)

    @cached_property
    def run(self) -> RolloutRun:
        """The report of the worst run."""
        run = self.stuck.run
        if left_out := self.scheduler.not_modelled(self.stuck.cluster.view(self.stuck.pod)):
            return replace(
                run,
                outcome=RolloutOutcome.NOT_CHECKED,
                reason=f"not modelled: {', '.join(left_out)}",
                not_checked=(*run.not_checked, *left_out),
                not_modelled=tuple(left_out),
            )
        if run.outcome.finding and has_invalid_template(self.stuck.item):
            return replace(run, is_refused=True, timeline=())
        return run

    @cached_property
    def run_with_undo(self) -> RolloutRun:
        """The same, with what a rollback would then do."""
        if not self.stuck.run.outcome.stops or self.worst.doubted_pods or self.run.is_refused:
            return self.run
        return replace(self.run, undo=self.stuck.simulate_undo(self.stored or self.stuck.item))

    @property
    def has_both_ends(self) -> bool:
        """Whether it gets stuck in one run, and completes in another."""
        return self.worst.succeeds != self.best.succeeds and not self.run.not_modelled

    @property
    def outcome(self) -> RolloutOutcome:
        if self.run.outcome is RolloutOutcome.DEADLOCK and self.has_both_ends:
            return RolloutOutcome.AT_RISK
        return self.run.outcome

    @property
    def name(self) -> ObjectName:
        return ObjectName(*self.worst.owner)

    @property
    def needs_deletions(self) -> bool:
        """Whether the simulation has deleted old pods for which the controller waits."""
        before = self.worst.world.initial.store.workloads.get(self.worst.owner)
        is_assumed = self.worst.rollout.deletes_old_pods and event_counts(self.worst)["deleted"] > 0
        return is_assumed and waits_for_deletion(self.worst.item, before)

    @property
    def why_without_pods(self) -> str:
        return why_without_pods(self.worst) if self.outcome is RolloutOutcome.COMPLETES else ""

    @property
    def doubt(self) -> Doubt | None:
        """Why its end is not known; None if it is."""
        is_unknown = self.outcome is RolloutOutcome.NOT_CHECKED
        return not_checked_summary(self.worst, self.run).as_doubt if is_unknown else None

    @property
    def is_under_way(self) -> bool:
        """Whether the rollout has begun in the cluster already."""
        if self.stored is None or differences(self.stored, self.worst.item) not in (
            (),
            (RESTARTED,),
        ):
            return False
        return is_under_way(self.stored, self.worst.rollout.snapshot)

    @property
    def subject(self) -> str:
        """The change in words, such as "a restart of Deployment shop/web"."""
        action = action_of(self.stored, self.worst.item) if self.stored else "creating"
        unchanged = "the running rollout of" if self.is_under_way else "the rollout of"
        return f"{action or unchanged} {self.worst.owner}"

    @property
    def only_scales(self) -> bool:
        return self.stored is not None and action_of(self.stored, self.worst.item) == "scaling"

    @cached_property
    def admitted_pod(self) -> Pod:
        world = self.worst.world
        return next_pod_of(self.worst.item, Admission(world.snapshot, world.server))

    @cached_property
    def assumptions(self) -> tuple[str, ...]:
        """The assumptions that could change the verdict."""
        found = list(deciding_assumptions(self.worst, self.outcome))
        found += assumptions_on([self.admitted_pod], assumed=True)
        if ignored := self.scheduler.unknown_fields(self.stuck.cluster.view(self.stuck.pod)):
            found.append(ignored_fields_sentence(self.scheduler.name, ignored))
        return tuple(found)

    def summary(self, effects: tuple[Effect, ...], *, with_undo: bool) -> Summary:
        run = self.run_with_undo if with_undo else self.run
        summarizer = RolloutSummarizer(
            self.worst, run, self.outcome, effects, self.stuck.new_pod, self.replicas_drop
        )
        summary = summarizer.summary()
        if run.is_refused:
            return summary
        return summary.with_rows(*map(assumption_row, self.assumptions))

    @property
    def predicted_seconds(self) -> Seconds:
        """The time until the last new pod is Ready; 0 if a long grace period inflates it."""
        if any(assumption_on_grace(self.worst)):
            return 0
        events = (e for e in self.worst.own_events if e.workload == self.worst.owner)
        return max((event.at for event in events if event.code == "ready"), default=0)

    @property
    def _waits_for_probes(self) -> bool:
        """Whether the app itself decides when a new pod is Ready, which no object can tell."""
        settings = start_settings_of(self.worst.item, self.worst.world.snapshot)
        return settings is not None and any(each.probes for each in settings.containers)

    def prediction(self, effects: Sequence[Effect]) -> str:
        """Return what the rollout does if it has no risk."""
        if self.stored and not (differences(self.stored, self.worst.item) or self.run.timeline):
            return f"{self.worst.owner} has nothing to roll out"
        clause = f"{self.subject} would complete"
        if seconds := self.predicted_seconds:
            clause += f" in about {format_rounded(seconds)}"
            if self._waits_for_probes:
                clause += f" {self.worst.world.timing.assumed_start}"
        for own in (each for each in effects if each.owner == self.worst.owner and each.expected):
            clause += f", {ready_clause(own)}"
        return clause


def ready_clause(effect: Effect) -> str:
    """Return words on the lowest count of Ready pods during a rollout."""
    if effect.dips:
        return f"with at least {effect.lowest.min} of {effect.before} pods Ready"
    return f"with {format_count(effect.expected, 'pod')} Ready throughout"


def _add_doubts(worst: SimulatedRollout, best: SimulatedRollout) -> None:
    """Mark the worst run as not checked, if its end rests on something unknown."""
    if worst.succeeds:
        doubt_new_pods(worst.world, [worst.rollout.owner])
    if worst.succeeds == best.succeeds:
        worst.doubt_taint_evictions()
        worst.doubt_undecided_pods()


def has_invalid_template(item: Rollable) -> bool:
    """Return whether the API server refuses the change itself, so that nothing rolls out."""
    is_built_in = not (is_custom_workload(item.kind) or item.members)
    return is_built_in and any(invalid_resources(Pod(spec=item.template.spec)))
