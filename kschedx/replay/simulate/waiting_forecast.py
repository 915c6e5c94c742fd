"""Simulates doing nothing for a workload whose pods are stopping or starting.

In the middle of a rollout, a workload often lacks a pod: its quota is full until an old pod has
stopped, or the next pod waits for the room of the previous one. `forecast_waiting` tells whether
that ends by itself, what the workload waits for, and how long it takes.

A wrong "just wait" prolongs an outage. So there is no forecast if the cluster shows that the
simulation is too hopeful, as when a pod should have stopped long ago, or the new pods crash.
"""

from collections.abc import Iterator, Sequence
from typing import Final

from kschedx.base.record import Record
from kschedx.base.work import extra_work_limit
from kschedx.model.cluster.admission.quotas import QuotaRefusal
from kschedx.model.cluster.clock import age_of
from kschedx.model.cluster.startup.start_progress import StartProgress
from kschedx.model.cluster.status.health import fault_of
from kschedx.model.cluster.workloads.ownership import Owner
from kschedx.model.cluster.workloads.workload_progress import is_controller_behind
from kschedx.replay.simulate.change import Settle
from kschedx.replay.simulate.controllers.kinds import controller_of
from kschedx.replay.simulate.effect_reader import active_pods_of, workload_of_event
from kschedx.replay.simulate.events import SimulationEvent
from kschedx.replay.simulate.experiment import Experiment, WantedOutcome
from kschedx.replay.simulate.initial_state import InitialState
from kschedx.replay.simulate.live_pod import LivePod
from kschedx.replay.simulate.new_pod_doubts import mark_uncertain_new_pods
from kschedx.replay.simulate.outcome import Outcome
from kschedx.replay.simulate.run import Result
from kschedx.replay.simulate.simulation import OVERDUE_SECONDS
from kschedx.replay.simulate.world import World

_ACTIONS: Final = ("created", "bound", "deleted")
"""The codes of the events in which a controller or the scheduler acts on a pod."""


class WaitingForecast(Record):
    """What becomes of a workload if nobody acts."""

    outcome: Outcome
    recovers: bool
    """Whether all its pods become Ready in each simulated order, at no other workload's cost."""
    stopping_pod_keys: tuple[str, ...]
    """The keys of the stopping pods that it waits for."""
    starting_pod_keys: tuple[str, ...]
    """The keys of the starting pods that it waits for; empty if it waits for stopping ones."""
    is_rollout: bool
    """Whether the workload has pods of an older revision, which may be stopping."""
    has_working_pod: bool
    """Whether a pod has shown that the current template works, by being Ready."""
    seconds_until_ready: int | None
    """The time until its last pod is Ready; None if that is not known."""


def forecast_waiting(experiment: Experiment, *, is_retry_due: bool) -> WaitingForecast | None:
    """Simulate the unchanged cluster of `experiment`; return None if that proves nothing.

    `is_retry_due` says that the workload's controller pauses after a refusal that has ended.
    """
    before = experiment.before
    owner = experiment.owner
    pods = _own_pods(owner, before)
    if not _is_controller_at_work(owner, pods, before):
        return None
    if any(_is_stuck(live, before) for live in pods):
        return None
    failing = [live for live in pods if _is_failing(live, before)]
    if failing and not any(live.ready for live in pods):
        return None

    result = experiment.first_result
    world = result.world
    has_controller = owner in world.store.workloads
    updated = controller_of(world, owner).updated_pods(pods) if has_controller else pods
    has_working_pod = any(live.ready for live in updated)
    # The faults of old pods do not matter once a new pod has shown that it does better.
    if any(live in updated or not has_working_pod for live in failing):
        return None
    events = [event for event in world.events if workload_of_event(event) == owner]
    if not is_retry_due and any(
        event.at_seconds == 0 and event.code in _ACTIONS for event in events
    ):
        return None  # The real cluster could have done that too, so something unknown holds it up.
    # Other orders can only make the outcome worse, so they matter only if the first one succeeds.
    outcome = experiment.outcome(WantedOutcome.WITHOUT_VICTIMS)
    others = list(_other_moving_pods(owner, outcome, before))
    mark_uncertain_new_pods(world, [owner])
    is_in_doubt = outcome.not_checked or str(owner) in world.not_checked
    if is_in_doubt or owner in world.starts.doubts:
        return None
    # The simulation lets an overdue pod stop if the input does not say when it was saved.
    if any(_is_overdue(live, before) and _has_stopped(live, world) for live in others):
        return None

    stopping, starting = _awaited_pods(pods, others, events, world)
    if not (stopping or starting or is_retry_due):
        return None
    recovers = outcome.needs_no_help and _ends_with_all_pods_ready(outcome, world, owner)
    return WaitingForecast(
        outcome,
        recovers,
        stopping,
        starting,
        is_rollout=len(updated) < len(pods),
        has_working_pod=has_working_pod,
        # The length of a pause for a person or an analysis is not known.
        seconds_until_ready=_seconds_to_end(result, owner)
        if recovers and not outcome.assumptions
        else None,
    )


def _own_pods(owner: Owner, before: InitialState) -> list[LivePod]:
    """Return the workload's pods that are active or being deleted."""
    stopping = (live for live in before.store.pods_of_workload(owner) if live.terminating)
    return [*active_pods_of(owner, before.store), *stopping]


def _is_controller_at_work(owner: Owner, pods: Sequence[LivePod], before: InitialState) -> bool:
    """Return False if the workload is paused, or if its controller has missed a change."""
    workload = before.store.workloads.get(owner)
    if workload is None:
        return True
    is_behind = is_controller_behind(workload, [live.pod for live in pods], before.snapshot)
    return not (is_behind or workload.paused or workload.suspended)


def _is_overdue(live: LivePod, before: InitialState) -> bool:
    """Return whether the pod is still there long after its grace period has ended."""
    age = age_of(live.pod.metadata.deletion_timestamp, before.cluster.calendar)
    return age is not None and age > OVERDUE_SECONDS


def _is_stuck(live: LivePod, before: InitialState) -> bool:
    """Return whether the pod is on a dead node, or is being deleted and may never go away."""
    is_held = live.terminating and bool(live.pod.blocking_finalizers)
    return live.cannot_start_or_stop or is_held or _is_overdue(live, before)


def _is_failing(live: LivePod, before: InitialState) -> bool:
    """Return whether the pod crashes or does not start, so that its successors may fail too."""
    if not live.terminating:
        return live.key in before.unready_pods.failing
    if live.ready or not live.node:
        return False
    # It is normal that a stopping pod is not Ready, so only an error counts.
    cluster = before.cluster
    has_restarted = live.restarts and fault_of(live.pod, cluster)
    return bool(
        has_restarted or StartProgress.of(live.pod, cluster.snapshot, cluster.calendar).error
    )


def _other_moving_pods(owner: Owner, outcome: Outcome, before: InitialState) -> Iterator[LivePod]:
    """Yield other workloads' stopping or starting pods that may hold quota or room that it gets."""
    for live in before.starting_or_stopping:
        is_near = live.pod.namespace == owner.namespace or live.node in outcome.nodes
        if is_near and not live.terminal and before.store.workload_of(live) != owner:
            yield live


def _has_stopped(live: LivePod, world: World) -> bool:
    current = world.store.pods.get(live.key)
    return current is None or current.uid != live.uid or current.terminal


def _awaited_pods(
    pods: Sequence[LivePod],
    others: Sequence[LivePod],
    events: Sequence[SimulationEvent],
    world: World,
) -> tuple[tuple[str, ...], tuple[str, ...]]:
    """Return the keys of the stopping pods that the workload waits for, or of the starting ones.

    Its own `pods` are the likelier reason, so the `others` count only if none of them moves.
    """
    if any(event.code == "quota" and event.at_seconds == 0 for event in events):
        namespace = events[0].pod.pod.namespace
        others = [live for live in others if live.pod.namespace == namespace]
    else:
        nodes = {event.node for event in events if event.code == "bound"}
        others = [live for live in others if live.node in nodes]
    started = {event.pod.uid for event in world.events if event.code == "ready"}
    for group in (pods, others):
        stopping = [live.key for live in group if live.terminating and _has_stopped(live, world)]
        if stopping:
            return tuple(sorted(stopping)), ()
        starting = [live.key for live in group if live.node and live.uid in started]
        if starting:
            return (), tuple(sorted(starting))
    return (), ()


def _ends_with_all_pods_ready(outcome: Outcome, world: World, owner: Owner) -> bool:
    """Return whether all wanted pods are Ready in the end, and none has raced for a quota."""
    ready = outcome.ready if outcome.stop is None else outcome.own_effect.after.min
    # If a quota has no room for all controllers, chance decides which of them gets it.
    has_rival = any(
        rival.namespace == owner.namespace and isinstance(refusal, QuotaRefusal)
        for rival, refusal in world.blocked.reasons.items()
        if world.store.top_owner(rival) != owner
    )
    return 0 < outcome.wanted == ready and not (has_rival or outcome.other_stuck_rollouts)


def _seconds_to_end(result: Result, owner: Owner) -> int | None:
    """Return when the workload's last pod becomes Ready; None if that takes too much work."""
    # A simulation ends early once its rollout is sure to complete.
    is_out_of_work = extra_work_limit()
    world = result.continue_with(Settle(lambda _: is_out_of_work())).world
    if is_out_of_work():
        return None
    events = [event for event in world.events if workload_of_event(event) == owner]
    ends = [event for event in events if event.code == "ready"] or events
    return round(ends[-1].at_seconds) if ends else None
