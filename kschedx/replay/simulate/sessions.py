"""Runs a batch scheduler, such as Volcano, within a simulation.

A batch scheduler does not try one pod at a time. About once a second it runs a session, in which it
decides on all its Pending pods together, so that a group of pods starts as a whole or not at all.
This module plans those sessions, and applies their bindings and evictions to the simulated cluster.
The pods under test are those of the workloads that the user asked about, and all new pods.
"""

from typing import Final

from kschedx.base.record import replace
from kschedx.base.words import join_names
from kschedx.model.api.volcano import PodGroup
from kschedx.model.cluster.clock import Seconds
from kschedx.model.cluster.scheduling.pod_groups import (
    group_name,
    new_group,
    unread_kinds,
    with_group,
)
from kschedx.replay.engine.batch import Batch, Group
from kschedx.replay.engine.causes.simulation import Deleted, Unknown
from kschedx.replay.engine.decision import decision_of
from kschedx.replay.engine.scheduler import Scheduler
from kschedx.replay.simulate.events import Disruption
from kschedx.replay.simulate.live_pod import LivePod
from kschedx.replay.simulate.scheduling import bind, record_failure
from kschedx.replay.simulate.world import World

_BINDING: Final = "Binding"
_STARTED_STATUSES: Final = (_BINDING, "Bound", "Running", "Succeeded")
"""The task statuses in Volcano that count towards a PodGroup's `minMember`."""


class Sessions:
    """Plans and runs the scheduling sessions of one batch scheduler, such as Volcano.

    kube-scheduler tries a pod within milliseconds, while a batch scheduler decides once a second,
    so controllers and kube-scheduler act first. A simulation that involves none of a batch
    scheduler's pods skips that scheduler.
    """

    def __init__(self, world: World, scheduler: Scheduler) -> None:
        self._world = world
        self._scheduler = scheduler
        self._last_seen_change: Seconds | None = None
        """Time of the latest pod change that a session has taken into account."""
        self._next_session_at: Seconds | None = None
        """Time of the next session; None if none is planned."""

    def next_at(self) -> Seconds | None:
        """Return when the next scheduling session begins, or None if no session is needed.

        A session is needed when pods have changed since the last one. It is skipped if it cannot
        affect the pods that the simulation is testing.
        """
        world = self._world
        if self._next_session_at is None and world.pods_changed_at != self._last_seen_change:
            self._last_seen_change = world.pods_changed_at
            waiting = self._waiting()
            if waiting and self._is_relevant(waiting):
                # Pods that have waited from the start may get the room before a replacement exists.
                # For them, both are tried: a session right now, and one in a second.
                has_old_pod = any(live.key in world.initial.store.pods for live in waiting)
                self._next_session_at = world.now + (world.choose(2) if has_old_pod else 1)
        return self._next_session_at

    def _waiting(self) -> list[LivePod]:
        """Return this scheduler's Pending pods, except those that the simulation holds back."""
        world = self._world
        return [
            world.store.pods[key]
            for key, view in world.cache.pending_pods.items()
            if self._scheduler.serves(view)
            and key in world.store.pods
            and not world.is_held_back(world.store.pods[key])
        ]

    def _is_relevant(self, waiting: list[LivePod]) -> bool:
        """Return whether this scheduler handles any pod that the simulation is testing.

        These are newly created pods, and the pods of the workloads under test.
        """
        world = self._world
        return any(map(self._is_under_test, waiting)) or any(
            self._scheduler.serves(live.view)
            for owner in world.watched
            for live in world.store.pods_of_workload(owner)
        )

    def _is_under_test(self, live: LivePod) -> bool:
        world = self._world
        return (
            live.key not in world.initial.store.pods
            or world.store.workload_of(live) in world.watched
        )

    def run(self) -> None:
        """Run one session over this scheduler's pending pods, and apply its decisions."""
        world = self._world
        self._next_session_at = None
        self._last_seen_change = world.pods_changed_at
        unread = unread_kinds(world.snapshot)
        if unread:  # without the scheduler's own objects, such as its queues, nothing is known
            unknown_reason = Unknown.KINDS_NOT_READ.of(join_names(unread))
            under_test = (live.key for live in self._waiting() if self._is_under_test(live))
            world.not_checked |= dict.fromkeys(under_test, unknown_reason)
            return
        waiting = [_ensure_pod_group(world, live) for live in self._waiting()]
        attempts = self._scheduler.session([live.view for live in waiting], world.cluster)
        for live in waiting:
            attempt = attempts[live.key]
            decision = decision_of(attempt)
            # `unmodelled_filters` names what is not modelled, and could keep the pod Pending.
            unknown_reason = decision.unknown_reason or ", ".join(attempt.unmodelled_filters)
            if unknown_reason and self._is_under_test(live):
                world.not_checked[live.key] = unknown_reason
            if not decision.best_nodes:
                record_failure(world, live, decision)
        # A session has one batch of bindings and evictions, which its attempts share.
        batch = next(
            (attempt.batch for attempt in attempts.values() if attempt.batch is not None), None
        )
        if batch is not None:
            _apply_batch(world, batch)


def _ensure_pod_group(world: World, live: LivePod) -> LivePod:
    """Add the pod to a new PodGroup if it has none, and return the pod.

    Volcano's controller does the same in a real cluster.
    """
    if group_name(live.pod):
        return live
    group = new_group(live.view)
    if world.snapshot.get(PodGroup, f"{group.namespace}/{group.name}") is None:
        world.set_objects([group])
    return world.update_pod(live, with_group(live.pod, group.name))


def _next_phase(group: Group) -> str:
    """Return the phase that the PodGroup will have once its newly bound pods run.

    The real scheduler writes this phase in its next session.
    """
    started_count = sum(member.status in _STARTED_STATUSES for member in group.members)
    has_new_binding = any(member.status == _BINDING for member in group.members)
    return "Running" if has_new_binding and started_count >= group.min_member else group.phase


def _apply_batch(world: World, batch: Batch) -> None:
    """Apply the result of a session: update the PodGroups, bind pods, and evict victims."""
    groups = world.snapshot.all(PodGroup)
    phases = {key: _next_phase(group) for key, group in batch.groups.items()}
    world.set_objects(
        replace(groups[key], status=replace(groups[key].status, phase=phase))
        for key, phase in phases.items()
        if phase != groups[key].status.phase
    )
    for key, node in batch.binds.items():
        bind(world, world.store.pods[key], node)
    group_of = {member.pod: key for key, group in batch.groups.items() for member in group.members}
    # Replacements of evicted pods may evict in turn, without end. To detect that, the simulation
    # counts how often one group evicts another. The "" fills the place of a pod's uid in the key.
    group_pairs = {
        (group_of[eviction.for_pod], "", group_of[eviction.pod]) for eviction in batch.evictions
    }
    world.evictions.update(sorted(group_pairs))
    for eviction in batch.evictions:
        why = Deleted.EVICTED_FOR.of(eviction.reason, eviction.for_pod)
        world.delete(eviction.pod, why=why, by=Disruption.PREEMPTED)
