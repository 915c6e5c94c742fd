"""The published form of a simulated rollout."""

from collections.abc import Mapping
from typing import Self

from kschedx.base.record import Record
from kschedx.changes.scenarios.rollout.report import (
    ArrivalSearch,
    Competitor,
    FailedEdits,
    NewPod,
    PolicyOutcome,
    RolloutRun,
    Search,
    TimelineEntry,
    Undo,
    Wait,
)
from kschedx.model.cluster.clock import Seconds
from kschedx.output.published.forms import published_form_of
from kschedx.output.published.outcomes import WorkloadReadinessJson
from kschedx.output.reports.outcome_words import RolloutOutcome
from kschedx.replay.simulate.controllers.facts import StrategyStep
from kschedx.replay.simulate.outcome import Outcome


@published_form_of(TimelineEntry)
class TimelineEntryJson(Record):
    """One event in the timeline of a rollout."""

    at_seconds: Seconds
    event: str
    """The type of the event.

    The normal steps in a pod's life are `created`, `bound`, `ready`, `deleted` and `stopped`.
    `arrived` is the creation of a hypothetical extra pod. After `updated-in-place` a pod has the
    new revision, but the same name and node.

    A pod's problems are `unschedulable`, `not-ready`, `cannot-start` (its node or a provisioner is
    broken), `refused` (by the kubelet), `volume-in-use` (on another node),
    `quota` (forbids the pod), `not-created` (the API server refuses it for
    another reason) and `backoff` (the controller delays its retry).

    The other types are `preempts`, `node-added`, `not-woken` (pending pods are not retried) and
    `reserved` (the pod's capacity is kept for its replacement).
    """
    pod: str
    node: str
    message: str
    detail: str

    @classmethod
    def convert(cls, entry: TimelineEntry) -> Self:
        return cls(
            at_seconds=entry.at_seconds,
            event=entry.event,
            pod=entry.pod,
            node=entry.node,
            message=entry.message,
            detail=entry.detail,
        )


@published_form_of(Competitor)
class CompetitorJson(Record):
    """A pod of another workload that took capacity which the rollout had freed."""

    pod: str
    owner: str
    """The pod's controller; empty if it has none."""
    node: str
    priority: int
    takes: str
    """The pod's resource requests, such as "3 cpu"."""
    waiting_seconds: Seconds | None
    """Time that the pod had been pending; null if the snapshot does not show it."""

    @classmethod
    def convert(cls, competitor: Competitor) -> Self:
        return cls(
            pod=competitor.pod,
            owner=competitor.owner,
            node=competitor.node,
            priority=competitor.priority,
            takes=competitor.takes,
            waiting_seconds=competitor.waiting_seconds,
        )


@published_form_of(Wait)
class WaitJson(Record):
    """One reason why a rollout is stuck, such as "db-2 waits for room held by report-x"."""

    who: tuple[str, ...]
    waits_for: str
    held_by: tuple[str, ...]
    message: str
    """The dependency as a sentence, such as "db-2 waits for room held by report-x"."""

    @classmethod
    def convert(cls, wait: Wait) -> Self:
        return cls(
            who=wait.who, waits_for=wait.waits_for, held_by=wait.held_by, message=wait.message
        )


@published_form_of(Undo)
class UndoJson(Record):
    """The result of restoring the old template after the rollout got stuck."""

    helps: bool
    message: str

    @classmethod
    def convert(cls, undo: Undo) -> Self:
        return cls(helps=undo.helps, message=undo.message)


@published_form_of(RolloutRun)
class RolloutRunJson(Record):
    """The result of a rollout in one order of events."""

    outcome: RolloutOutcome
    old: int
    seconds: Seconds
    """Time until the last event that involves one of the workload's pods.

    If the rollout does not complete, this is the time until the last event of any pod.
    """
    stuck: tuple[str, ...]
    """The workload's pods that are not Ready at the end."""
    reason: str
    """The reason why the rollout is stuck, or what holds it, such as a partition."""
    thieves: tuple[Competitor, ...]
    """The pods of other workloads that took the room which the rollout had freed.

    For a stuck rollout, they are listed only if it gets further in a simulation without such pods.
    """
    waits: tuple[Wait, ...]
    evicted: tuple[str, ...]
    """Pods that are preempted during the rollout."""
    timeline: tuple[TimelineEntry, ...]
    remaining: Mapping[str, str]
    """The node of each old pod that the rollout has not replaced; empty if nodes are unread."""
    undo: Undo | None
    notes: tuple[str, ...]
    """Further remarks, such as a missed progress deadline or why the autoscaler adds no node."""
    not_checked: tuple[str, ...]
    strategy_step: StrategyStep | None
    """The step that an Argo Rollout has reached, and its peak need; null for other kinds."""
    workload_outcome: Outcome | None
    """How far the workload gets, in the form that the outcome of every fix has."""
    wanted: int
    updated: int
    """Number of pods of the new revision that are available at the end."""
    broken_budgets: tuple[str, ...]
    """The PodDisruptionBudgets that preemption violates, as "namespace/name"."""
    displaced: tuple[str, ...]
    """Pods of other workloads that ran before and are Pending at the end."""
    ready: WorkloadReadinessJson | None
    """The number of the workload's Ready pods before the rollout, at its lowest and after."""
    step: int
    """The step at which the rollout stops, counted from 1. Each step updates one pod."""

    @classmethod
    def convert(cls, run: RolloutRun) -> Self:
        effect = run.end_state.own_effect
        has_end = run.is_simulated and not run.is_refused
        return cls(
            outcome=RolloutOutcome.of(run.outcome),
            old=run.old,
            seconds=run.seconds,
            stuck=run.stuck,
            reason=run.reason,
            thieves=run.thieves,
            waits=run.waits,
            evicted=run.evicted,
            timeline=run.timeline,
            remaining=run.remaining,
            undo=run.undo,
            notes=run.notes,
            not_checked=run.not_checked,
            strategy_step=run.strategy_step,
            workload_outcome=run.end_state if has_end and not run.unmodelled_plugins else None,
            wanted=run.wanted,
            updated=run.updated,
            broken_budgets=run.end_state.preemptions.broken_budgets,
            displaced=run.displaced,
            ready=WorkloadReadinessJson.convert(effect) if has_end else None,
            step=run.step,
        )


@published_form_of(PolicyOutcome)
class PolicyOutcomeJson(Record):
    """The rollout's outcome under the real scheduler, or under one proposed change to it."""

    policy: str
    """The name of the scheduling policy.

    `today` is the real scheduler. The other two are proposed changes for StatefulSet rollouts.
    `hold` schedules the rollout's pods before all others. `reserve` keeps an old pod's capacity for
    its replacement.
    """
    outcome: RolloutOutcome | None
    """The rollout's outcome; null if the policy does not apply to this workload."""
    reason: str

    @classmethod
    def convert(cls, outcome: PolicyOutcome) -> Self:
        word = RolloutOutcome.of(outcome.outcome) if outcome.outcome else None
        return cls(policy=outcome.policy, outcome=word, reason=outcome.reason)


@published_form_of(FailedEdits)
class FailedEditsJson(Record):
    """A candidate fix that was simulated and does not help."""

    codes: tuple[str, ...]
    message: str
    reason: str

    @classmethod
    def convert(cls, edits: FailedEdits) -> Self:
        return cls(codes=edits.codes, message=edits.message, reason=edits.reason)


@published_form_of(Search)
class SearchJson(Record):
    """A summary of how many possible orders of events were simulated."""

    runs: int
    complete: bool
    """Whether all possible orders of events were simulated."""
    bound: int
    """Maximum number of orders of events that are simulated."""
    message: str
    """A phrase that says what was simulated, such as "all 3 possible orders of events"."""

    @classmethod
    def convert(cls, search: Search) -> Self:
        return cls(
            runs=search.runs, complete=search.complete, bound=search.bound, message=search.message
        )


@published_form_of(NewPod)
class NewPodJson(Record):
    """A hypothetical extra pod that competes with the rollout.

    It belongs to an existing workload, and is created at the moment when a pod of the rollout
    stops.
    """

    pod: str
    """An invented name for the extra pod, as "namespace/name"."""
    like: str
    """The workload that gets the extra pod, such as "Deployment prod/web"."""
    at_end_of: str
    """The pod of the rollout that stops at the moment when the extra pod is created."""
    priority: int
    needs: str

    @classmethod
    def convert(cls, pod: NewPod) -> Self:
        return cls(
            pod=pod.pod,
            like=pod.like,
            at_end_of=pod.at_end_of,
            priority=pod.priority,
            needs=pod.needs,
        )


@published_form_of(ArrivalSearch)
class ArrivalSearchJson(Record):
    """A summary of the search for a pod that would block the rollout if created during it.

    It tells how many cases the search covered.
    """

    workloads: int
    """Number of workloads whose next pod would fit no node, before the rollout starts."""
    runs: int
    complete: bool
    """Whether all new pods that could block the rollout were simulated."""
    bound: int
    """Maximum number of new pods that are simulated."""
    message: str
    """A sentence that says which new pods were taken into account."""

    @classmethod
    def convert(cls, search: ArrivalSearch) -> Self:
        return cls(
            workloads=search.workloads,
            runs=search.runs,
            complete=search.complete,
            bound=search.bound,
            message=search.message,
        )


@published_form_of(StrategyStep)
class StrategyStepJson(Record):
    """The point at which an update with named steps ends, such as a canary update."""

    name: str
    """The step in words, such as "step 2 of 4 (setWeight 50)"; empty if no update is under way."""
    number: int | None
    """The number of the canary step, counted from 1; null after the last step or without steps."""
    steps: int
    """Number of canary steps."""
    new_pods: int
    """Number of new pods that the step asks for."""
    old_pods: int
    """Number of old pods that the step keeps."""
    peak_pods: int
    """Number of pods that must fit at the same time for the whole update to complete."""

    @classmethod
    def convert(cls, step: StrategyStep) -> Self:
        return cls(
            name=step.name,
            number=step.number,
            steps=step.steps,
            new_pods=step.new_pods,
            old_pods=step.old_pods,
            peak_pods=step.peak_pods,
        )
