"""Simulation: controllers, scheduler and kubelets act event by event until nothing is left to do.

After each event first the scheduler tries the pods that it was woken for, then the controllers act:
the scheduler sees a pod's room free before the replacement exists.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable
from itertools import pairwise
from typing import Final

from kschedx.api.record import replace
from kschedx.api.workloads.workload import Workload
from kschedx.cluster.clock import Seconds
from kschedx.cluster.ownership import Owner
from kschedx.cluster.views import PodView
from kschedx.simulate import kubelet, scheduling
from kschedx.simulate.autoscaler import AutoscalerLoop
from kschedx.simulate.controllers import reconcile as controllers
from kschedx.simulate.controllers.disruption import DisruptionController
from kschedx.simulate.events import ARRIVES, AUTOSCALER, CLIENT, GONE, RESYNC, STOPPED
from kschedx.simulate.live_pod import LivePod
from kschedx.simulate.sessions import Sessions
from kschedx.simulate.world import World

MOST_EVENTS: Final = 20_000
"""A run with more events never settles."""
MOST_EVICTIONS: Final = 10
"""Nor does a run in which one pod evicts others from the same node more often than this: its
victims keep coming back."""
MOST_REFUSALS: Final = 100
"""Nor does a run in which a kubelet refuses more pods of one controller at the same moment: they are
recreated and refused again, as in a real cluster."""
_EVENTS_PER_POD: Final = 10
"""Allowed besides MOST_EVENTS for each pod of a watched workload."""
_OVERDUE_SECONDS: Final = 60
"""The kubelet of a pod that should have been gone this long ago does nothing more."""
_START_FAILURES: Final = frozenset(
    {
        "CrashLoopBackOff",
        "ImagePullBackOff",
        "ErrImagePull",
        "InvalidImageName",
        "CreateContainerConfigError",
        "CreateContainerError",
        "RunContainerError",
    }
)


class Simulation:
    """One run of a world."""

    def __init__(self, world: World) -> None:
        self.world = world
        self.disruption = DisruptionController(world)
        self.autoscaler: AutoscalerLoop | None = None
        if world.autoscaling is not None:
            self.autoscaler = AutoscalerLoop(world, world.autoscaling)
        self.sessions = [Sessions(world, scheduler) for scheduler in world.batch_schedulers]
        self.settled = True
        """False if events would repeat without end."""

    def start(self) -> None:
        """Bring scheduler and kubelets to where they are in the snapshot."""
        world = self.world
        waiting = sorted(
            world.cluster.waiting.values(),
            key=lambda view: (-view.priority, world.store.pods[view.key].created, view.key),
        )
        for view in self._in_order_of_failure(waiting):
            world.enqueue(world.store.pods[view.key])
        for live in world.initial.unsettled:
            self._resume(live)
        scheduling.run(world)
        world.queue.age()

    def _in_order_of_failure(self, waiting: list[PodView]) -> list[PodView]:
        """The queue orders equal pods by when they last failed, which no object shows."""
        if not any(self._order_matters(one, other) for one, other in pairwise(waiting)):
            return waiting
        # In the order in which they were created, or in reverse.
        if self.world.choose(2) == 0:
            return waiting
        newest_first = waiting[::-1]
        return sorted(newest_first, key=lambda view: -view.priority)

    def _order_matters(self, one: PodView, other: PodView) -> bool:
        """Whether it matters which of two pods is tried first.

        Pods of the same size are interchangeable, unless a StatefulSet waits for one of them.
        """
        if one.priority != other.priority:
            return False
        numbered = any(self.world.store.pods[view.key].ordinal is not None for view in (one, other))
        return one.asked != other.asked or numbered

    def _resume(self, live: LivePod) -> None:
        """What the pod's kubelet is doing at second 0."""
        world, timing = self.world, self.world.timing
        if live.terminating:
            due = world.initial.calendar.seconds(live.pod.metadata.deletion_timestamp)
            overdue = due is not None and world.initial.calendar.known and due < -_OVERDUE_SECONDS
            if live.pod.metadata.finalizers or overdue:
                world.store.pods[live.key] = replace(live, stuck=True)
            elif live.terminal:
                world.event_queue.add(timing.gone_seconds, GONE, live.key, live.uid)
            else:
                world.event_queue.add(timing.stop(live.pod), STOPPED, live.key, live.uid)
        elif live.pod.status.phase in ("", "Pending"):
            status = live.pod.status
            waiting = [
                s.state.waiting
                for s in (*status.container_statuses, *status.init_container_statuses)
            ]
            if not any(state.reason in _START_FAILURES for state in waiting if state is not None):
                kubelet.start(world, live)

    def change(self, workloads: Iterable[Workload]) -> None:
        """Write changed workloads one after the other, as kubectl does, and watch them."""
        world = self.world
        world.changes.append((world.now, len(world.events)))
        for item in workloads:
            owner = Owner.of(item)
            world.watched.add(owner)
            world.set_workload(item)
            world.dirty[owner] = None
            controllers.run(world)
        world.last_change = world.now

    def wait(self) -> None:
        """Let the time pass after which whoever makes the next change sees that nothing happens."""
        world = self.world
        if world.timing.still_seconds is not None:
            world.now = max(world.now, world.last_change + world.timing.still_seconds)

    def run(self, until: Callable[[], bool] | None = None) -> None:
        """Run until nothing is left to do, or nothing has changed for `Timing.still_seconds`.

        `until`: run only until this is true, however long nothing changes.
        """
        pods = sum(len(self.world.store.pods_of_workload(owner)) for owner in self.world.watched)
        for _ in range(MOST_EVENTS + _EVENTS_PER_POD * pods):
            self._settle()
            if until is not None and until():
                return
            if max(self.world.evictions.values(), default=0) > MOST_EVICTIONS:
                self.settled = False
            at = self._next_event_at(patient=until is not None)
            if at is None or not self.settled:
                return
            self._advance(at)
        self.settled = False

    def _settle(self) -> None:
        """Scheduler and controllers act until neither has anything to do at this moment."""
        for _ in range(MOST_EVENTS):
            tried = scheduling.run(self.world)
            synced = controllers.run(self.world)
            self.disruption.sync()
            if not tried and not synced:
                if self.autoscaler is not None:
                    self.autoscaler.sync()
                return
            if max(self.world.refusals.values(), default=0) > MOST_REFUSALS:
                break
        self.settled = False

    def _next_event_at(self, *, patient: bool) -> Seconds | None:
        world = self.world
        times = [world.event_queue.next_at(), world.queue.next_event_at(world.pods_changed)]
        times += [sessions.next_at() for sessions in self.sessions]
        known = [time for time in times if time is not None]
        if not known:
            return None
        at = max(min(known), world.now)
        still = None if patient else world.timing.still_seconds
        return None if still is not None and at > world.last_change + still else at

    def _advance(self, at: Seconds) -> None:
        world = self.world
        due = world.event_queue.next_at()
        if due is None or due > at:
            world.now = at
            world.queue.advance(at)
            for sessions in self.sessions:
                begins = sessions.next_at()
                if begins is not None and begins <= at:
                    sessions.run()
            return
        # The order of simultaneous stops matters only while pods wait.
        event = world.event_queue.pop(world.choose if world.cluster.waiting else None)
        world.now = max(world.now, event.at)
        what, subject, uid = event.code, event.subject, event.uid
        if what == RESYNC:
            if subject in world.store.workloads:
                world.dirty[subject] = None
        elif what == ARRIVES:
            world.arrive(subject)
        elif what in (AUTOSCALER, CLIENT):
            subject()
        else:
            kubelet.act(world, what, subject, uid)
        if what == GONE and world.busy_for is not None:
            controllers.run(world)
            world.busy_for = None
