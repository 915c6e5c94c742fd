"""The scheduling queue of a simulated kube-scheduler, which picks the next pod to try.

In a simulated rollout or drain, the queue's order decides which Pending pod gets the room that
becomes free. A pod is "active" while it waits for its turn, and "unschedulable" after a failed
attempt, until an event or a timeout makes it active again. A "held" pod, such as one with a
scheduling gate, is not tried. The queues of 1.11 and of current releases derive from
`PriorityQueue`, whose public methods are documented in `SimulatedQueue`.

Upstream: pkg/scheduler/core/scheduling_queue.go (v1.11.10), PriorityQueue;
pkg/scheduler/backend/queue/scheduling_queue.go (v1.35.4).
Differences: an attempt takes no time, so that no event arrives during one.
"""

import math
from bisect import insort
from collections import deque
from collections.abc import Collection, Iterable
from operator import itemgetter
from typing import ClassVar, Final

from kschedx.base.record import replace
from kschedx.model.cluster.views.pod_view import PodView
from kschedx.replay.engine.queue import (
    NodeEvent,
    PodEvent,
    QueuedPod,
    Rank,
    Rejects,
    Seconds,
    SimulatedQueue,
)

FLUSH_EVERY_SECONDS: Final = 30
"""How often kube-scheduler looks for pods that have been unschedulable for too long."""

_BACKDATE_SECONDS: Final = 30
"""How far a failed attempt is moved into the past to end its back-off, which is at most 10 s."""

SortKey = tuple[Seconds, ...]
"""The sort key of a pod in the queue. The pod with the lowest key is tried first."""


class SortedPods(dict[str, QueuedPod]):
    """A dict of queued pods by pod key that also tracks the order in which they are tried."""

    def __init__(self) -> None:
        self._order: deque[tuple[SortKey, QueuedPod]] = deque()
        """The (sort key, entry) pairs in sort order.

        Removing or replacing an entry in the dict leaves it in this deque. Such stale entries are
        skipped, and are dropped once they reach the front.
        """

    def add(self, entry: QueuedPod, sort_key: SortKey) -> None:
        self[entry.pod.key] = entry
        order = self._order
        if order:
            last_key, _ = order[-1]
            if sort_key <= last_key:
                insort(order, (sort_key, entry), key=itemgetter(0))
                return
        # This is the common case, because requeued pods mostly arrive in sort order.
        order.append((sort_key, entry))

    def first(self) -> QueuedPod | None:
        """Return the entry with the lowest sort key, or None if there is no entry."""
        order = self._order
        while order:
            _, entry = order[0]
            if self.get(entry.pod.key) is entry:
                return entry
            order.popleft()
        return None

    def take_while(self, rejected_by: Rejects) -> list[tuple[QueuedPod, frozenset[str]]]:
        """Remove the pods at the front of the queue that would not schedule, except the last one.

        For example, if the first three pods would fail and the fourth would not, two are removed.
        `rejected_by` returns the plugins that reject a pod. Returns the removed entries, each with
        those plugins.
        """
        taken = []
        for _, entry in self._order:
            if self.get(entry.pod.key) is entry:
                plugins = rejected_by(entry.pod)
                if not plugins:
                    break
                taken.append((entry, plugins))
        # The last one stays, because the simulation may still swap it with the next pod.
        del taken[-1:]
        for entry, _ in taken:
            del self[entry.pod.key]
            self._order.popleft()  # this entry, or a stale one before it
        return taken


class PriorityQueue(SimulatedQueue):
    """A queue that hands out one pod at a time. Subclasses decide which events requeue a pod."""

    flush_after_seconds: ClassVar[int]
    """Seconds after which an unschedulable pod is retried even without an event."""

    def __init__(self, rank: Rank = lambda pod: 0) -> None:
        """Create an empty queue. Pods with a lower `rank` go first, whatever their priority."""
        self._rank = rank
        self._active = SortedPods()
        self._unschedulable: dict[str, QueuedPod] = {}
        """The pods that wait for a retry, by key, in the order of their failed attempts."""
        self._held: dict[str, QueuedPod] = {}
        self._sequence = 0

    def _requeued_by(
        self, event: PodEvent | NodeEvent, entries: Collection[QueuedPod]
    ) -> Iterable[QueuedPod]:
        """Return the unschedulable pods that are tried again because of the event."""
        raise NotImplementedError

    def _sub_queues(self) -> tuple[dict[str, QueuedPod], ...]:
        return self._active, self._unschedulable, self._held

    def _next_sequence(self) -> int:
        self._sequence += 1
        return self._sequence

    def _sort_key(self, entry: QueuedPod) -> SortKey:
        return self._rank(entry.pod), -entry.pod.priority, entry.timestamp, entry.sequence

    def _activate(self, entry: QueuedPod) -> None:
        self._active.add(entry, self._sort_key(entry))

    def add(self, pod: PodView, now: Seconds, *, held: bool = False) -> None:
        entry = QueuedPod(pod, now, self._next_sequence())
        if held:
            self._held[pod.key] = entry
        else:
            self._activate(entry)

    def expire_backoffs(self) -> None:
        self._age(self._unschedulable)

    def _age(self, sub_queue: dict[str, QueuedPod]) -> None:
        """Backdate the pods' last attempts, and reset their back-off to the shortest one."""
        for key, entry in sub_queue.items():
            sub_queue[key] = replace(
                entry, timestamp=entry.timestamp - _BACKDATE_SECONDS, attempts=1
            )

    def remove(self, key: str) -> None:
        for sub_queue in self._sub_queues():
            sub_queue.pop(key, None)

    def update(self, pod: PodView) -> None:
        for sub_queue in self._sub_queues():
            if pod.key in sub_queue:
                sub_queue[pod.key] = replace(sub_queue[pod.key], pod=pod)
        if pod.key in self._active:  # the new entry is not in the sort order yet
            self._activate(self._active[pod.key])

    @property
    def has_work(self) -> bool:
        return bool(self._active)

    def pop(self, now: Seconds) -> tuple[QueuedPod, ...]:
        entry = self.peek()
        if entry is None:
            return ()
        self._take(entry)
        return (replace(entry, attempts=entry.attempts + 1),)

    def _take(self, entry: QueuedPod) -> None:
        """Remove the entry from its sub-queue because the pod is about to be tried."""
        del self._active[entry.pod.key]

    def peek(self) -> QueuedPod | None:
        return self._active.first()

    def due(self) -> Iterable[QueuedPod]:
        return self._active.values()

    def swap(self, popped: QueuedPod, other: QueuedPod) -> QueuedPod:
        """Put back `popped`, which was not tried after all, and pop `other` instead."""
        self._take(other)
        self._activate(replace(popped, attempts=popped.attempts - 1))
        return replace(other, attempts=other.attempts + 1)

    def fail(
        self, entry: QueuedPod, pod: PodView, rejected_by: frozenset[str], now: Seconds
    ) -> None:
        self._unschedulable[entry.pod.key] = replace(
            entry,
            pod=pod,
            timestamp=now,
            sequence=self._next_sequence(),
            rejecting_plugins=rejected_by,
        )

    def requeue_for_event(self, event: PodEvent | NodeEvent, now: Seconds) -> tuple[PodView, ...]:
        """Requeue the pods that the event may make schedulable; return them in queue order."""
        return self._wake(self._requeued_by(event, self._unschedulable.values()), now)

    def _wake(self, woken: Iterable[QueuedPod], now: Seconds) -> tuple[PodView, ...]:
        """Requeue these unschedulable pods, and return them in queue order."""
        ordered = sorted([(self._sort_key(entry), entry) for entry in woken], key=itemgetter(0))
        for _, entry in ordered:
            del self._unschedulable[entry.pod.key]
        self._retry(ordered, now)
        return tuple([entry.pod for _, entry in ordered])

    def _retry(self, woken: Iterable[tuple[SortKey, QueuedPod]], now: Seconds) -> None:
        """Make the requeued pods active. A subclass may make them back off first."""
        for sort_key, entry in woken:
            self._active.add(entry, sort_key)

    def advance(self, now: Seconds) -> None:
        """Requeue the pods that have been unschedulable for longer than `flush_after_seconds`.

        Upstream: flushUnschedulablePodsLeftover.
        """
        overdue = (
            entry
            for entry in self._unschedulable.values()
            if now - entry.timestamp > self.flush_after_seconds
        )
        self._wake(overdue, now)

    def next_event_at(self, changed: Seconds) -> Seconds | None:
        """Return the time of the next periodic retry, or None if no retry is worth simulating.

        `changed` is the time of the last change to any pod. A pod that has failed since then would
        only fail again.
        """
        oldest = next(iter(self._unschedulable.values()), None)
        if oldest is None or oldest.timestamp >= changed:
            return None
        due = oldest.timestamp + self.flush_after_seconds
        # The pod is retried by the first periodic flush after that time.
        return (math.floor(due / FLUSH_EVERY_SECONDS) + 1) * FLUSH_EVERY_SECONDS
