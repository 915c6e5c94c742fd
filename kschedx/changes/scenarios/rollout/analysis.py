"""Combines the simulations of one workload's rollout into the answer to "will it complete?".

Kubernetes leaves the order of many events open, so a rollout is simulated several times, and each
simulation is called a run. `RolloutAnalysis` picks the worst and the best run, and tests what a
snapshot of the cluster cannot show, such as whether failing pods recover. For example, a rollout
that gets stuck in one run and completes in another is "at risk".
"""

from collections.abc import Sequence
from functools import cached_property
from typing import Self

from kschedx.base.record import Record, replace
from kschedx.base.words import format_count
from kschedx.changes.scenarios.pending_pod import evidence_with_autoscaler
from kschedx.changes.scenarios.rollout.assumptions import (
    assumption_on_grace_period,
    deciding_assumptions,
)
from kschedx.changes.scenarios.rollout.blame import with_tested_blame
from kschedx.changes.scenarios.rollout.change import (
    Action,
    action_of,
    at_most_restarts,
    differences,
    is_under_way,
)
from kschedx.changes.scenarios.rollout.description import describe
from kschedx.changes.scenarios.rollout.new_pods import extra_pods, search_blocking_pod
from kschedx.changes.scenarios.rollout.report import ArrivalSearch, NewPod, RolloutRun
from kschedx.changes.scenarios.rollout.summary import (
    RolloutSummarizer,
    event_counts,
    not_checked_summary,
    why_without_pods,
)
from kschedx.changes.scenarios.rollout.undo import simulate_undo
from kschedx.changes.scenarios.summary import Summary
from kschedx.changes.verdicts.risk import ChangeOutcome, Doubt
from kschedx.diagnosis.remark import ignored_fields_sentence
from kschedx.model.api.pod import Pod
from kschedx.model.api.validation import InvalidField
from kschedx.model.api.workloads.rollable import Rollable, as_rollable
from kschedx.model.api.workloads.workload import Scalable
from kschedx.model.cluster.clock import Seconds, format_rounded
from kschedx.model.cluster.mutations.addition import describe_additions
from kschedx.model.cluster.mutations.new_pod import next_pod_of
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.model.cluster.workloads.ownership import Owner
from kschedx.model.snapshot.admission.admit import Admission
from kschedx.model.snapshot.admission.start_settings import start_settings_of
from kschedx.replay.engine.scheduler import Scheduler
from kschedx.replay.simulate.change import waits_for_deletion
from kschedx.replay.simulate.controllers.templates import pod_from_template
from kschedx.replay.simulate.effect import Effect
from kschedx.replay.simulate.new_pod_doubts import mark_uncertain_new_pods
from kschedx.replay.simulate.rollout import SimulatedRollout
from kschedx.replay.simulate.unready_pods import Recovery
from kschedx.rows.row import Label, Row, assumption_row
lazy from kschedx.diagnosis.investigation import Investigation, investigate


class RolloutAnalysis(Record, dict=True):
    """The analysis of one workload's rollout, which may be one step of a larger change."""

    worst_run: SimulatedRollout
    """A run that gets stuck, if there is one; otherwise a run that succeeds."""
    best_run: SimulatedRollout
    """A run that succeeds, if there is one; otherwise a run that gets stuck."""
    after_wait: SimulatedRollout
    """The worst run if every wait of the controller, such as for a hook, ends at once.

    In `worst_run`, such a wait never ends.
    """
    blocking_new_pod: NewPod | None = None
    """The hypothetical new pod that blocks the rollout in `worst_run`; None if there is none."""
    arrivals: ArrivalSearch | None = None
    """The search for a newly created pod that would block the rollout; None if not searched."""
    replicas_drop: bool = False
    """Whether applying the change lowers the replicas, until an autoscaler raises them again."""
    tests_blame: bool = False
    """Whether `run_report` blames competitors only after a test, which costs more simulations."""
    refusal: InvalidField | None = None
    """Why the API server refuses the new version, whose runs then never happen; else None."""

    @classmethod
    def of_run(cls, run: SimulatedRollout) -> Self:
        """Analyse a single run without any further simulation, as is enough to test a fix."""
        return cls(worst_run=run, best_run=run, after_wait=run)

    @classmethod
    def of(
        cls, runs: Sequence[SimulatedRollout], order: str, *, with_new_pods: bool, dip: int | None
    ) -> Self:
        """Analyse a rollout, given its runs in different orders of events.

        `order` is the value of --order. With "worst", no more favourable variant is tried.
        `with_new_pods` asks for a search for a pod that would block the rollout if it were created
        meanwhile. `dip` is the number of replicas between the apply and the moment when an
        autoscaler raises them again; None if the apply does not lower them.
        """
        worst = next((run for run in runs if not run.succeeds), runs[0])
        best = next((run for run in runs if run.succeeds), worst)
        rollout = worst.rollout
        seeks_better_run = not best.succeeds and order != "worst"
        if seeks_better_run and dip is not None and isinstance(rollout.versions[0], Scalable):
            # The rollout may end before the autoscaler reacts, and then needs less room.
            versions = (rollout.versions[0].with_replicas(dip), *rollout.versions)
            best = replace(rollout, versions=versions).simulate()
            if order == "best" and best.succeeds:
                worst = best
        elif seeks_better_run and best.pods_assumed_not_to_recover:
            # The runs assume that pods which are not Ready now never recover. If the rollout gets
            # stuck even with their recovery, that run shows the real obstacle.
            best = replace(rollout, recovery=Recovery.FULL).simulate()
            if not best.succeeds:
                worst = best
        worst = worst.without_recovery()
        _add_doubts(worst, best)

        arrivals = None
        new_pod = None
        # Search only if the rollout is known to complete: `not_checked` has the undecided pods.
        if with_new_pods and worst.succeeds and not worst.world.not_checked:
            candidates = extra_pods(rollout.control_plane, rollout.snapshot)
            arrivals, new_pod, worst = search_blocking_pod(worst, candidates)
        return cls(
            worst_run=worst.with_permanent_wait(),
            best_run=best,
            after_wait=worst,
            blocking_new_pod=new_pod,
            arrivals=arrivals,
            replicas_drop=dip is not None,
            tests_blame=True,
        )

    @cached_property
    def pending_investigation(self) -> Investigation | None:
        """The analysis of why a new pod stays Pending; None if no new pod does."""
        live = self.worst_run.stuck_pod
        if live is None or live.node or live not in self.worst_run.new_pods:
            return None
        return investigate(evidence_with_autoscaler(self.worst_run.world, live))

    @property
    def first_version(self) -> Rollable:
        """The first version of the workload that is applied."""
        return self.worst_run.rollout.versions[0]

    @property
    def cluster(self) -> ClusterView:
        """The cluster before the rollout."""
        return self.worst_run.world.initial.cluster

    @property
    def pod(self) -> Pod:
        """A pod made from the template of the last version that is applied."""
        item = self.worst_run.rollout.versions[-1]
        return pod_from_template(item.template, item, item.name, {}, "")

    @property
    def changes_workload(self) -> bool:
        """Whether the rollout creates or changes the workload, and does not just restart it."""
        stored = as_rollable(self.worst_run.world.initial.store.workloads.get(self.worst_run.owner))
        return stored is None or not at_most_restarts(stored, self.worst_run.item)

    def belongs_to_workload(self, owner: Owner | None) -> bool:
        """Return whether `owner` is the workload that rolls out, or one of its ReplicaSets."""
        return owner in self.worst_run.world.store.with_replica_sets(self.worst_run.owner)

    @property
    def stored(self) -> Rollable | None:
        """The workload before the change; None if the change creates it."""
        item = as_rollable(self.worst_run.world.initial.store.workloads.get(self.worst_run.owner))
        return item and self.first_version.comparable_stored_version(item)

    @property
    def scheduler(self) -> Scheduler:
        """The model of the scheduler that is responsible for the workload's new pods."""
        return self.worst_run.rollout.control_plane.scheduler_for(self.pod)

    @cached_property
    def run_report(self) -> RolloutRun:
        """The description of `worst_run`, as it was simulated."""
        run = describe(self.worst_run)
        return with_tested_blame(self.worst_run, run) if self.tests_blame else run

    @cached_property
    def shown_run_report(self) -> RolloutRun:
        """`run_report` as an answer reports it, which allows for what the simulation leaves out."""
        run = self.run_report
        if self.refusal:
            return replace(
                run,
                outcome=ChangeOutcome.STUCK,
                reason=self.refusal.message,
                is_refused=True,
                timeline=(),
            )
        # The run proves nothing if the pods depend on scheduler plugins that kschedx lacks.
        if plugins := self.scheduler.not_modelled(self.cluster.view(self.pod)):
            return replace(
                run,
                outcome=ChangeOutcome.NOT_CHECKED,
                reason=f"not modelled: {', '.join(plugins)}",
                not_checked=(*run.not_checked, *plugins),
                unmodelled_plugins=tuple(plugins),
            )
        return run

    @cached_property
    def run_with_undo(self) -> RolloutRun:
        """`shown_run_report`, with the simulated result of a rollback if the rollout gets stuck."""
        if (
            not self.run_report.outcome.may_not_finish
            or self.worst_run.pods_assumed_not_to_recover
            or self.is_refused
        ):
            return self.shown_run_report
        return replace(
            self.shown_run_report,
            undo=simulate_undo(self.worst_run, self.stored or self.first_version),
        )

    @property
    def is_refused(self) -> bool:
        """Whether the API server refuses the change itself, so that nothing rolls out."""
        return self.refusal is not None

    @property
    def differs_between_runs(self) -> bool:
        """Whether the rollout gets stuck in one run, and completes in another."""
        return (
            self.worst_run.succeeds != self.best_run.succeeds
            and not self.shown_run_report.unmodelled_plugins
            and not self.is_refused
        )

    @property
    def outcome(self) -> ChangeOutcome:
        """The outcome over all runs. A change that the API server refuses counts as stuck."""
        if self.is_refused:
            return ChangeOutcome.STUCK
        if self.shown_run_report.outcome is ChangeOutcome.STUCK and self.differs_between_runs:
            return ChangeOutcome.AT_RISK
        return self.shown_run_report.outcome

    @property
    def needs_recovery(self) -> bool:
        """Whether the rollout stops only if pods that are not Ready now do not recover."""
        return bool(self.worst_run.pods_assumed_not_to_recover)

    @property
    def has_unsimulated_wait(self) -> bool:
        """Whether the rollout waits for something that is not simulated, such as a hook."""
        return (
            self.outcome is ChangeOutcome.HELD and self.worst_run.endless_outside_wait is not None
        )

    @property
    def preempts(self) -> bool:
        """Whether a pod of the workload preempts other pods in the worst run."""
        run = self.worst_run
        return any(event.code == "preempts" and event.workload == run.owner for event in run.events)

    @property
    def name(self) -> ObjectName:
        return ObjectName(*self.worst_run.owner)

    @property
    def needs_deletions(self) -> bool:
        """Whether somebody has to delete the old pods, as with the update strategy OnDelete.

        This is only true if the simulation has deleted such pods on the user's behalf.
        """
        before = self.worst_run.world.initial.store.workloads.get(self.worst_run.owner)
        has_deleted = (
            self.worst_run.rollout.deletes_old_pods and event_counts(self.worst_run)["deleted"] > 0
        )
        return has_deleted and waits_for_deletion(self.worst_run.item, before)

    @property
    def why_without_pods(self) -> str:
        """A clause on the typo in a nodeSelector that leaves a DaemonSet without pods, if any."""
        return why_without_pods(self.worst_run) if self.outcome is ChangeOutcome.COMPLETES else ""

    @property
    def doubt(self) -> Doubt | None:
        """The reason why the outcome of the rollout is not known; None if it is known."""
        is_unknown = self.outcome is ChangeOutcome.NOT_CHECKED
        return (
            not_checked_summary(self.worst_run, self.shown_run_report).as_doubt
            if is_unknown
            else None
        )

    @property
    def is_under_way(self) -> bool:
        """Whether the rollout has begun in the cluster already."""
        if self.stored is None:
            return False
        if not at_most_restarts(self.stored, self.worst_run.item):
            return False  # a changed workload starts a new rollout
        return is_under_way(self.stored, self.worst_run.rollout.snapshot)

    @cached_property
    def action(self) -> Action:
        """What the change does to the workload."""
        if action := action_of(self.stored, self.worst_run.item):
            return action
        return Action.CONTINUATION if self.is_under_way else Action.ROLLOUT

    @property
    def change_text(self) -> str:
        """The change in words, such as "a restart of Deployment shop/web"."""
        return f"{self.action.value} {self.worst_run.owner}"

    @property
    def is_rollback(self) -> bool:
        return self.action is Action.ROLLBACK

    @property
    def only_scales(self) -> bool:
        return self.action is Action.SCALING

    @cached_property
    def admitted_pod(self) -> Pod:
        """A new pod of the workload, with the defaults and additions of admission."""
        world = self.worst_run.world
        return next_pod_of(self.worst_run.item, Admission(world.snapshot, world.server))

    @cached_property
    def assumptions(self) -> tuple[str, ...]:
        """Clauses on the assumptions that could change the outcome."""
        clauses = list(deciding_assumptions(self.worst_run, self.outcome))
        clauses += describe_additions([self.admitted_pod], assumed=True)
        if ignored_fields := self.scheduler.unknown_fields(self.cluster.view(self.pod)):
            clauses.append(ignored_fields_sentence(self.scheduler.name, ignored_fields))
        return tuple(clauses)

    def summary(self, effects: tuple[Effect, ...], *, with_undo: bool) -> Summary:
        """Put the result into words. `with_undo` also simulates a rollback if it gets stuck.

        `effects` say what the whole change does to the Ready pods of each workload.
        """
        run = self.run_with_undo if with_undo else self.shown_run_report
        summarizer = RolloutSummarizer(
            self.worst_run, run, self.outcome, effects, self.blocking_new_pod, self.replicas_drop
        )
        summary = summarizer.summary()
        if self.refusal:
            advice = self.refusal.remedy
            return summary.with_rows(Row(Label.NOTE, advice.action)) if advice else summary
        return summary.with_rows(*map(assumption_row, self.assumptions))

    @property
    def predicted_seconds(self) -> Seconds:
        """The time until the last new pod is Ready; 0 if a long grace period would inflate it."""
        if any(assumption_on_grace_period(self.worst_run)):
            return 0
        run = self.worst_run
        events = (event for event in run.events_caused_by_change if event.code == "ready")
        return max((event.at_seconds for event in events if event.workload == run.owner), default=0)

    @property
    def _waits_for_probes(self) -> bool:
        """Whether the pods have probes, so that only the application knows when they get Ready."""
        settings = start_settings_of(self.worst_run.item, self.worst_run.world.snapshot)
        return settings is not None and any(container.probes for container in settings.containers)

    def prediction(self, effects: Sequence[Effect]) -> str:
        """Return a clause such as "... would complete in about 2m", for a rollout without risk."""
        if self.stored and not (
            differences(self.stored, self.worst_run.item) or self.shown_run_report.timeline
        ):
            return f"{self.worst_run.owner} has nothing to roll out"
        clause = f"{self.change_text} would complete"
        if seconds := self.predicted_seconds:
            clause += f" in about {format_rounded(seconds)}"
            if self._waits_for_probes:
                clause += f" {self.worst_run.world.timing.start_time_caveat}"
        elif self.is_rollback and "ready" not in event_counts(self.worst_run):
            return f"{clause} at once"  # its old pods are all still there
        for effect in effects:
            if effect.owner == self.worst_run.owner and effect.expected_ready_count:
                clause += f", {ready_clause(effect)}"
        return clause


def ready_clause(effect: Effect) -> str:
    """Return words on the fewest Ready pods, such as "with at least 2 of 3 pods Ready"."""
    if effect.has_ready_pod_drop:
        return f"with at least {effect.lowest.min} of {effect.before} pods Ready"
    return f"with {format_count(effect.expected_ready_count, 'pod')} Ready throughout"


def _add_doubts(worst: SimulatedRollout, best: SimulatedRollout) -> None:
    """Mark the worst run as not checked, if its outcome depends on something unknown."""
    if worst.succeeds:
        mark_uncertain_new_pods(worst.world, [worst.rollout.owner])
    else:
        worst.check_possible_rollback()
    # If the runs differ, the answer is "at risk" anyway, so these simulations are not needed.
    if worst.succeeds == best.succeeds:
        worst.check_taint_evictions()
        worst.check_undecided_pods()
