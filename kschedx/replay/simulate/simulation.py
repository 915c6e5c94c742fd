"""The event loop that runs controllers, scheduler and kubelets until all are idle.

The loop changes a `World`, the state of the simulated cluster. It lets all components react without
advancing the clock, and then jumps to the next planned event, such as a pod that stops. The
workloads under test (`World.watched`) are those that the user has changed or asked about. A
simulation that would never end is stopped, and sets `World.settled` to False. `World.dirty` holds
the workloads whose controllers need to sync. `World.stopped_because` is empty unless the
controllers and the scheduler have stopped working.

After each event, the scheduler goes first: it retries the pending pods that the event may have
helped. Then the controllers act. So when a pod stops, the scheduler sees the free resources before
the replacement pod exists.
"""

from collections.abc import Callable, Iterable
from fractions import Fraction
from itertools import pairwise
from typing import Final

from kschedx.base.record import replace
from kschedx.base.work import Units, charge_work
from kschedx.model.api.feature_gates import RESIZE_PREEMPTION_GATE
from kschedx.model.api.meta import with_facts
from kschedx.model.api.pod import PodTemplate
from kschedx.model.api.workloads.workload import Workload
from kschedx.model.cluster.clock import Seconds
from kschedx.model.cluster.scheduling.accounting import resize_may_evict
from kschedx.model.cluster.views.pod_view import PodView
from kschedx.model.cluster.workloads.ownership import Owner
from kschedx.model.cluster.workloads.revisions import without_hash
from kschedx.model.cluster.workloads.rollbacks import restored_revision
from kschedx.replay.engine.causes.simulation import Unknown
from kschedx.replay.simulate import kubelet, scheduling
from kschedx.replay.simulate.autoscaler import AutoscalerLoop
from kschedx.replay.simulate.controllers.disruption import DisruptionController
from kschedx.replay.simulate.controllers.ephemeral_volumes import EphemeralVolumeController
from kschedx.replay.simulate.controllers.kinds import controller_of
from kschedx.replay.simulate.events import (
    ARRIVES,
    AUTOSCALER,
    CLIENT,
    EVICTION,
    GONE,
    RESYNC,
    RETRY,
    STOPPED,
    PlannedEvent,
)
from kschedx.replay.simulate.live_pod import LivePod
from kschedx.replay.simulate.orders import Race, TieOrder
from kschedx.replay.simulate.world import World
lazy from kschedx.replay.simulate.sessions import Sessions

MAX_EVENTS: Final = 20_000
"""Maximum number of events before a simulation is considered endless."""
MAX_REPEATED_EVICTIONS: Final = 10
"""Maximum number of times that one pod may preempt others on the same node.

Above this number, the victims evidently keep coming back, and the simulation is considered endless.
"""
MAX_REFUSALS: Final = 100
"""Maximum number of pods that a kubelet may reject at one moment, per controller.

Above this number, the simulation is considered endless. As in a real cluster, the controller would
recreate the pods and the kubelet would reject them forever.
"""
MAX_ADDED_NODES: Final = 1000
"""Maximum number of nodes that autoscalers may add, besides one for each pod under test.

Each node makes all later events slower, so MAX_EVENTS alone would be reached only after hours.
"""
_EVENTS_PER_POD: Final = 10
"""Number of extra events that a simulation may process per pod, on top of MAX_EVENTS.

Only the pods of the workloads under test count.
"""
OVERDUE_SECONDS: Final = 60
"""Time past its deletion timestamp after which a terminating pod is considered stuck."""
_LAG_SECONDS: Final = Fraction(1, 2)
"""Time by which a controller is late, in an order of events in which it lags."""

MAX_SYNCS: Final = 100_000
"""Maximum number of syncs in one loop. Above it, controllers evidently undo each other's work."""


def reconcile(world: World) -> bool:
    """Sync controllers until none has work left, and return whether any was synced."""
    synced = 0
    while world.dirty and world.settled and not world.stopped_because:
        owner = world.dirty.pop_first()
        if world.choices.decide_if_late():
            world.event_queue.add(world.now + _LAG_SECONDS, RESYNC, owner)
            continue
        charge_work(Units.CONTROLLER_SYNCED)
        controller_of(world, owner).sync()
        world.blocked.finish_sync(owner, world.now)
        world.resting.finish_sync(owner)
        synced += 1
        if synced > MAX_SYNCS:
            world.settled = False
    return synced > 0


class Simulation:
    """The event loop that advances a simulated cluster (a `World`) through time."""

    def __init__(self, world: World) -> None:
        self.world = world
        self.disruption = DisruptionController(world)
        self._ephemeral_volumes = EphemeralVolumeController(world)
        self.autoscaler: AutoscalerLoop | None = None
        if world.autoscaling is not None:
            self.autoscaler = AutoscalerLoop(world, world.autoscaling)
        self._sessions: dict[str, Sessions] = {}
        """The batch schedulers that are in use, such as Volcano, by name."""
        self.operators: Callable[[], bool] = lambda: False
        """A hook that lets operators react when all else is idle, and returns whether any did."""

    def start(self, is_late: Callable[[PodView], bool] | None = None) -> None:
        """Initialize the scheduling queue and the kubelets with their state in the snapshot.

        `is_late` says which of the pending pods come after the others of their priority.
        """
        world = self.world
        waiting = sorted(
            (
                view
                for key, view in world.cache.pending_pods.items()
                if key not in world.queued_later
            ),
            key=lambda view: (-view.priority, world.store.pods[view.key].created_at, view.key),
        )
        # The order by age is kept only if the caller asks for it, and puts no pods last.
        if is_late is not None or not world.keeps_first_order:
            waiting = self._choose_queue_order(waiting)
        if is_late is not None:
            waiting.sort(key=lambda view: (-view.priority, is_late(view)))
        for view in waiting:
            world.enqueue(world.store.pods[view.key])
        for live in world.initial.starting_or_stopping:
            self._resume(live)
        scheduling.run(world)
        # The first attempts stand for those that the real scheduler has made long before.
        world.queue.expire_backoffs()
        world.events_at_start = len(world.events)

    def _choose_queue_order(self, waiting: list[PodView]) -> list[PodView]:
        """Choose a queue order for pending pods of equal priority.

        The real queue sorts them by their last failure, which the snapshot does not show.
        """
        choices = self.world.choices
        if choices.tie_order is not TieOrder.USUAL:
            keys = {view.key: choices.tie_key(f"{place:09}") for place, view in enumerate(waiting)}
            return sorted(waiting, key=lambda view: (-view.priority, keys[view.key]))
        if not any(self._order_matters(one, other) for one, other in pairwise(waiting)):
            return waiting
        # In the order in which they were created, or in reverse.
        if self.world.choose(2) == 0:
            return waiting
        newest_first = waiting[::-1]
        return sorted(newest_first, key=lambda view: -view.priority)

    def _order_matters(self, one: PodView, other: PodView) -> bool:
        """Return whether it matters which of two pending pods is scheduled first.

        It can matter only if they have the same priority. It then matters if their resource
        requests differ, or if either belongs to a StatefulSet.
        """
        if one.priority != other.priority:
            return False
        numbered = any(self.world.store.pods[view.key].ordinal is not None for view in (one, other))
        return one.spec_requests != other.spec_requests or numbered

    def _resume(self, live: LivePod) -> None:
        """Plan the next step of a pod that is starting or terminating in the snapshot."""
        world = self.world
        timing = self.world.timing
        if live.terminating:
            calendar = world.initial.calendar
            deadline = calendar.seconds_from_start(live.pod.metadata.deletion_timestamp)
            # Only a snapshot that records when it was taken can show that a pod is overdue.
            is_overdue = (
                deadline is not None and calendar.has_known_start and deadline < -OVERDUE_SECONDS
            )
            if live.pod.blocking_finalizers or is_overdue:
                world.store.pods.put(replace(live, cannot_start_or_stop=True))
            elif live.terminal:  # its containers have stopped already
                world.event_queue.add(timing.removal_seconds, GONE, live.key, live.uid)
            else:
                world.event_queue.add(timing.seconds_to_stop(live.pod), STOPPED, live.key, live.uid)
        elif live.active and not kubelet.stays_unready(world, live):
            kubelet.start(world, live)

    def apply_workloads(self, workloads: Iterable[Workload]) -> None:
        """Apply the changed workloads in order, as kubectl does, and mark them as under test."""
        world = self.world
        world.changes.append((world.now, len(world.events)))
        for workload in workloads:
            owner = Owner.of(workload)
            world.watched.add(owner)
            before = world.store.workloads.get(owner)
            world.set_workload(workload)
            world.dirty[owner] = None
            _prepare_replica_sets(world, workload, before)
            reconcile(world)
        world.last_change = world.now

    def wait(self) -> None:
        """Advance the clock until the cluster has been unchanged for `Timing.idle_limit_seconds`.

        Do nothing if `Timing.idle_limit_seconds` is not set.
        """
        world = self.world
        if world.timing.idle_limit_seconds is not None:
            world.now = max(world.now, world.last_change + world.timing.idle_limit_seconds)

    def run(self, until: Callable[[], bool] | None = None) -> None:
        """Run until nothing is left to do, or nothing has changed for `Timing.idle_limit_seconds`.

        With `until`, stop as soon as it returns True, and ignore `Timing.idle_limit_seconds`.
        """
        self._run_events(until)
        _doubt_resizes(self.world)

    def _run_events(self, until: Callable[[], bool] | None) -> None:
        tested_pods = sum(map(self.world.store.count_pods_of_workload, self.world.watched))
        for _ in range(MAX_EVENTS + _EVENTS_PER_POD * tested_pods):
            self._settle()
            if until is not None and until():
                return
            most_repeated_evictions = max(self.world.evictions.values(), default=0)
            ordered_nodes = self.autoscaler.nodes_ordered if self.autoscaler is not None else 0
            if (
                most_repeated_evictions > MAX_REPEATED_EVICTIONS
                or ordered_nodes > MAX_ADDED_NODES + tested_pods
            ):
                self.world.settled = False
            next_event_at = self._next_event_at(ignore_idle_limit=until is not None)
            if next_event_at is None or not self.world.settled or self.world.stopped_because:
                return
            self._advance(next_event_at)
        self.world.settled = False

    def _settle(self) -> None:
        """Run scheduler and controllers until both are idle, without advancing the clock."""
        for _ in range(MAX_EVENTS):
            charge_work(Units.SIMULATION_STEP)
            self._ephemeral_volumes.sync()
            tried = scheduling.run(self.world)
            synced = reconcile(self.world)
            self.disruption.sync()
            if not tried and not synced and not self.operators():
                if self.autoscaler is not None:
                    self.autoscaler.sync()
                return
            if max(self.world.kubelet_rejections.values(), default=0) > MAX_REFUSALS:
                break
        self.world.settled = False

    def _next_event_at(self, *, ignore_idle_limit: bool) -> Seconds | None:
        """Return the time of the next event, scheduling retry or session; None to end the run.

        The run also ends if the cluster would be unchanged for more than
        `Timing.idle_limit_seconds` by then, unless `ignore_idle_limit` is set.
        """
        world = self.world
        times = [world.event_queue.next_at(), world.queue.next_event_at(world.pods_changed_at)]
        times += [sessions.next_at() for sessions in self._sessions_in_use()]
        due_times = [time for time in times if time is not None]
        if not due_times:
            return None
        next_time = max(min(due_times), world.now)
        idle_limit = None if ignore_idle_limit else world.timing.idle_limit_seconds
        if idle_limit is not None and next_time > world.last_change + idle_limit:
            return None
        return next_time

    def _choose_to_swap(self, first: PlannedEvent, second: PlannedEvent) -> bool:
        """Choose whether the second of two simultaneous events goes first, where that matters."""
        world = self.world
        if first.code != GONE:
            # The order in which pods stop matters only if a Pending pod can take their room.
            return first.code == STOPPED and bool(world.cache.pending_pods) and world.choose(2) == 1
        # The order of removals matters for numbered pods, as each is recreated once it is gone.
        first_pod = world.store.pods.get(first.subject)
        second_pod = world.store.pods.get(second.subject)
        if first_pod is None or second_pod is None or first_pod.owner != second_pod.owner:
            return False
        workload = world.store.workloads.get(first_pod.owner) if first_pod.owner else None
        is_numbered = workload is not None and workload.has_ordinals
        return is_numbered and world.race_happens(Race.HIGHEST_FIRST, first_pod.owner)

    def _sessions_in_use(self) -> Iterable[Sessions]:
        """Return the sessions of each batch scheduler for which a pod has waited."""
        world = self.world
        for name in world.batch_schedulers:
            if name in world.cache.scheduler_names and name not in self._sessions:
                self._sessions[name] = Sessions(world, world.batch_schedulers[name])
        return self._sessions.values()

    def _advance(self, at: Seconds) -> None:
        """Move the clock to the time `at`, and handle one event, or the schedulers' timers."""
        world = self.world
        due = world.event_queue.next_at()
        if due is None or due > at:
            # No planned event is due, so a scheduler wants to retry pods or to begin a session.
            world.now = at
            world.queue.advance(at)
            for sessions in self._sessions_in_use():
                begins = sessions.next_at()
                if begins is not None and begins <= at:
                    sessions.run()
            return
        event = world.event_queue.pop(self._choose_to_swap)
        world.now = max(world.now, event.at)
        code = event.code
        subject = event.subject
        uid = event.uid
        if code == RESYNC:
            if subject in world.store.workloads:
                world.dirty[subject] = None
        elif code == ARRIVES:
            world.create_bare_pod(subject)
        elif code in (AUTOSCALER, CLIENT, EVICTION, RETRY):
            subject()  # the subject of these events is a function
        else:
            kubelet.handle_event(world, code, subject, uid)
        if code == GONE and world.scheduler_waits_for is not None:
            # The scheduler has paused so that this controller can replace its pod first.
            reconcile(world)
            world.scheduler_waits_for = None


def _prepare_replica_sets(world: World, workload: Workload, before: Workload | None) -> None:
    """Give a restored ReplicaSet its template back, and sync those that are to have pods.

    They may lack one that was refused. A ReplicaSet that is about to be scaled down is left out.
    `before` is the workload before it was applied; None if it is new.
    """
    restored = restored_revision(workload)
    keeps_template = before is not None and before.templates == workload.templates
    if restored or not keeps_template:
        world.load_history(workload)
    for owner in world.store.replica_sets_of(Owner.of(workload)):
        # For an operator's workload, these are its pods' owners, which may not have been read.
        stored = world.store.workloads.get(owner)
        if stored is None or not stored.holds_one_revision:
            continue
        is_restored = stored.name == restored
        if is_restored:
            world.set_workload(_with_facts_of(workload.template, stored))
        is_newest = is_restored or without_hash(stored.template) == workload.template
        lacks_pod = stored.replicas != len(world.store.active_pods_of(owner))
        if (is_newest and workload != before) or (keeps_template and lacks_pod):
            world.dirty[owner] = None


def _with_facts_of(restored: PodTemplate, replica_set: Workload) -> Workload:
    """Give a ReplicaSet the facts of its restored template.

    The two templates are then equal again, so that the controller takes this ReplicaSet back.
    """
    return replica_set.with_template(with_facts(replica_set.template, restored.metadata.facts))


def _doubt_resizes(world: World) -> None:
    """Mark the simulation as not checked if it makes a deferred resize try to evict pods again.

    kube-scheduler evicts pods for such resizes from 1.38 on, which is not simulated.
    The scheduler tries again when a pod leaves the node. Only pods of lower priority are victims.
    """
    if not world.server.enabled(RESIZE_PREEMPTION_GATE):
        return
    nodes_that_lost_pods = {event.node for event in world.events if event.code == "gone"}
    for node in filter(None, map(world.cluster.nodes.get, sorted(nodes_that_lost_pods))):
        lowest_priority = min((view.priority for view in node.pods), default=0)
        for view in node.pods:
            if view.priority > lowest_priority and resize_may_evict(view.pod, world.server):
                world.not_checked[view.key] = Unknown.DEFERRED_RESIZE.of()
