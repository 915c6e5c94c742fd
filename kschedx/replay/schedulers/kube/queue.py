"""kube-scheduler's scheduling queue, which decides when a Pending pod is tried again.

In a simulated rollout or drain, that decides which pod gets the room that becomes free. A rejected
pod waits until an event may help it, which the plugins' "queueing hints" tell, or until a timeout.
It then backs off for up to 10 s since its last attempt, and becomes active. The base class has the
active and the unschedulable pods, and `SimulatedQueue` documents the public methods.

Upstream: pkg/scheduler/backend/queue/{scheduling,active,backoff}_queue.go (v1.30.14 to v1.37.2).
Differences: an attempt takes no time, so that no event arrives during one. Errors back off like
rejections.
"""

import math
from collections.abc import Collection, Iterable, Iterator
from itertools import chain
from typing import ClassVar, Final

from kschedx.base.record import replace
from kschedx.base.work import Units, charge_work
from kschedx.model.api.release import Release
from kschedx.model.cluster.views.pod_view import PodView
from kschedx.replay.engine.queue import (
    NodeEvent,
    PodChangeKind,
    PodEvent,
    QueuedPod,
    Rank,
    Rejects,
    Seconds,
)
from kschedx.replay.schedulers.kube.queueing_hints import (
    ALWAYS_REQUEUE,
    PLUGINS_BY_POD_CHANGE,
    is_requeued_by_node_event,
    plugins_ignoring,
    requeuing_plugin,
)
from kschedx.replay.schedulers.shared.priority_queue import PriorityQueue, SortedPods, SortKey

# The defaults of podInitialBackoffSeconds and podMaxBackoffSeconds.
INITIAL_BACKOFF_SECONDS: Final = 1
MAX_BACKOFF_SECONDS: Final = 10
_PLUGINS_AWAITING_BINDINGS: Final = PLUGINS_BY_POD_CHANGE[PodChangeKind.ADDED]
"""The plugins whose rejection may end when another pod gets a node."""


class SchedulingQueue(PriorityQueue):
    """The queue of one simulated kube-scheduler. It is mutable and belongs to one simulation."""

    flush_after_seconds: ClassVar[int] = 300
    """An unschedulable pod is retried after this long, even if no event may have helped it."""

    def __init__(self, release: Release, rank: Rank = lambda pod: 0) -> None:
        super().__init__(rank)
        self.release = release
        self._pops_from_backoff = release.enabled("SchedulerPopFromBackoffQ")
        self._backoff = SortedPods()
        self._awaiting_bindings: set[str] = set()
        """The keys of all unschedulable pods that a newly bound pod may help, and some old keys."""
        self._flushed_at: Seconds | None = None
        """The last time at which pods were moved from the back-off queue to the active queue."""

    def _sub_queues(self) -> tuple[dict[str, QueuedPod], ...]:
        return *super()._sub_queues(), self._backoff

    def _back_off(self, entry: QueuedPod) -> None:
        """Put an entry in the back-off queue, which is sorted by the end of the back-off."""
        self._backoff.add(entry, (self.backoff_end(entry), *self._sort_key(entry)))

    def update(self, pod: PodView) -> None:
        super().update(pod)
        if pod.key in self._backoff:  # the updated entry is not in the sort order yet
            self._back_off(self._backoff[pod.key])

    def _take(self, entry: QueuedPod) -> None:
        if self._backoff.pop(entry.pod.key, None) is None:
            super()._take(entry)

    def expire_backoffs(self) -> None:
        """End every back-off by treating all failed attempts as if they happened long ago."""
        super().expire_backoffs()
        self._age(self._backoff)
        self._flushed_at = None
        for entry in list(self._backoff.values()):  # sort them by their new times
            self._back_off(entry)

    def restart_backoff(self, key: str, now: Seconds) -> None:
        entry = self._active.pop(key, None) or self._backoff[key]
        # The back-off doubles with each attempt, so this many attempts surely give the longest.
        self._back_off(replace(entry, timestamp=now, attempts=MAX_BACKOFF_SECONDS))

    @property
    def has_work(self) -> bool:
        return bool(self._active or self._backoff)

    def pop(self, now: Seconds) -> tuple[QueuedPod, ...]:
        if now != self._flushed_at:
            self.flush_backoff(now)
        return super().pop(now)

    def peek(self) -> QueuedPod | None:
        first = super().peek()
        # With SchedulerPopFromBackoffQ, an idle scheduler does not wait for a back-off to end.
        return self._backoff.first() if first is None and self._pops_from_backoff else first

    def due(self) -> Iterable[QueuedPod]:
        return chain(super().due(), self._backoff.values())

    def backoff_end(self, entry: QueuedPod) -> Seconds:
        """Return the time at which the pod's back-off ends. Upstream: getBackoffTime."""
        if entry.attempts == 0:
            return entry.timestamp
        doublings = min(entry.attempts - 1, 8)  # 8 is well beyond the maximum back-off
        duration: int = INITIAL_BACKOFF_SECONDS << doublings
        end = entry.timestamp + min(duration, MAX_BACKOFF_SECONDS)
        # From 1.33 on, the scheduler rounds the end of a back-off down to a whole second.
        return math.floor(end) if self.release.minor >= 33 else end

    def _is_backing_off(self, entry: QueuedPod, now: Seconds) -> bool:
        if entry.attempts == 0:
            return False
        if self.release.minor >= 33:
            # The back-off lasts until the whole second in which it ends is over.
            return self.backoff_end(entry) >= math.floor(now)
        return self.backoff_end(entry) > now

    def fail(
        self, entry: QueuedPod, pod: PodView, rejected_by: frozenset[str], now: Seconds
    ) -> None:
        """Put a pod back in the queue after a failed scheduling attempt.

        `rejected_by` names the plugins that rejected the pod. If it is empty, the attempt ended in
        an error, and the pod goes straight to the back-off queue.
        """
        super().fail(entry, pod, rejected_by, now)
        self._note_rejection(entry.pod, rejected_by)
        if not rejected_by:
            self._back_off(self._unschedulable.pop(entry.pod.key))

    def fail_while(self, rejected_by: Rejects, now: Seconds) -> list[str]:
        if now != self._flushed_at:
            self.flush_backoff(now)
        if self.peek() is None:
            return []
        # If no pod is active, `peek` has found one that may be tried during its back-off.
        next_sub_queue = self._active or self._backoff
        taken = next_sub_queue.take_while(rejected_by)
        for entry, plugins in taken:
            failed = QueuedPod(entry.pod, now, self._next_sequence(), entry.attempts + 1, plugins)
            self._unschedulable[entry.pod.key] = failed
            self._note_rejection(entry.pod, plugins)
        return [entry.pod.key for entry, _ in taken]

    def _note_rejection(self, pod: PodView, plugins: frozenset[str]) -> None:
        if not plugins.isdisjoint(_PLUGINS_AWAITING_BINDINGS):
            self._awaiting_bindings.add(pod.key)

    def _requeued_by(
        self, event: PodEvent | NodeEvent, entries: Collection[QueuedPod]
    ) -> Iterable[QueuedPod]:
        """Return the pods that the event requeues, according to the plugins that rejected them.

        Upstream: isPodWorthRequeuing.
        """
        release = self.release
        charge_work(Units.NODE_OR_POD_PASSED * len(entries))
        if isinstance(event, NodeEvent):
            return self._requeued_by_node(event, entries)
        if event.change is PodChangeKind.ADDED:
            # This is the most frequent event, and few of the pods wait for it.
            self._awaiting_bindings = self._unschedulable.keys() & self._awaiting_bindings
            entries = [self._unschedulable[key] for key in self._awaiting_bindings]
        # Only the plugins that have registered for this kind of event can requeue a pod. Some
        # always do so. The others have a queueing hint that looks at the event.
        registered = PLUGINS_BY_POD_CHANGE[event.change]
        unconditional = registered & ALWAYS_REQUEUE
        requeued = []
        for entry in entries:
            plugins = entry.rejecting_plugins
            if registered.isdisjoint(plugins):
                continue
            if not unconditional.isdisjoint(plugins) or requeuing_plugin(
                plugins, event, entry.pod, release
            ):
                requeued.append(entry)
        return requeued

    def _requeued_by_node(
        self, event: NodeEvent, entries: Iterable[QueuedPod]
    ) -> Iterator[QueuedPod]:
        """Yield the pods that a new, changed or deleted node may make schedulable."""
        # The new pods of a workload share one spec object, so the hints run only once for them.
        cache: dict[object, bool] = {}
        ignoring = plugins_ignoring(event, self.release)
        for entry in entries:
            key = entry.rejecting_plugins, id(entry.pod.pod.spec)
            if key not in cache:
                plugins = entry.rejecting_plugins - ignoring
                cache[key] = bool(plugins) and is_requeued_by_node_event(
                    plugins, event, entry.pod, self.release
                )
            if cache[key]:
                yield entry

    def _retry(self, woken: Iterable[tuple[SortKey, QueuedPod]], now: Seconds) -> None:
        """Make each requeued pod active, or let it wait for the end of its back-off first."""
        timestamp: Seconds | None = None
        attempts: int | None = None
        backoff_end: Seconds | None = None
        for sort_key, entry in woken:
            # Most pods have failed together with the previous one, and have the same back-off.
            if entry.timestamp != timestamp or entry.attempts != attempts:
                timestamp = entry.timestamp
                attempts = entry.attempts
                backoff_end = self.backoff_end(entry) if self._is_backing_off(entry, now) else None
            if backoff_end is None:  # the pod's back-off is already over
                self._active.add(entry, sort_key)
            else:
                self._backoff.add(entry, (backoff_end, *sort_key))

    def requeue(self, key: str, now: Seconds) -> None:
        """Requeue an unschedulable pod because the pod itself was updated. Upstream: Update."""
        entry = self._unschedulable.get(key)
        if entry is not None:
            self._wake((entry,), now)

    def flush_backoff(self, now: Seconds) -> None:
        """Move pods whose back-off has ended to the active queue.

        Upstream: flushBackoffQCompleted.
        """
        while (entry := self._backoff.first()) is not None and not self._is_backing_off(entry, now):
            del self._backoff[entry.pod.key]
            self._activate(entry)
        self._flushed_at = now

    def advance(self, now: Seconds) -> None:
        self.flush_backoff(now)
        super().advance(now)

    def next_event_at(self, changed: Seconds) -> Seconds | None:
        moments = (self.next_backoff_end(), super().next_event_at(changed))
        return min((moment for moment in moments if moment is not None), default=None)

    def next_backoff_end(self) -> int | None:
        """Return the time, in whole seconds, by which the next back-off has ended.

        Returns None if no pod is in back-off.
        """
        first = self._backoff.first()
        return None if first is None else math.floor(self.backoff_end(first)) + 1
