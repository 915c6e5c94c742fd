"""SchedulingQueue: a priority queue with a back-off, which wakes pods by the plugins' hints.

Upstream: pkg/scheduler/backend/queue/{scheduling,active,backoff}_queue.go (v1.30.14 to v1.37.2).
Differences: an attempt takes no time, so that no event arrives during one. Errors back off like
rejections.
"""

from __future__ import annotations

import heapq
import math
from collections.abc import Collection, Iterable
from typing import ClassVar, Final

from kschedx.api.release import Release
from kschedx.cluster.views import PodView
from kschedx.engine.priority_queue import Order, PriorityQueue
from kschedx.engine.queue import NodeEvent, PodEvent, QueuedPod, Rank, Rejects, Seconds
from kschedx.schedulers.kube.node_hints import wakes_after_node_change
from kschedx.schedulers.kube.queueing_hints import REGISTERED, WITHOUT_CONDITION, wakes

INITIAL_BACKOFF_SECONDS: Final = 1
MAX_BACKOFF_SECONDS: Final = 10


class SchedulingQueue(PriorityQueue):
    """The queue of one simulated scheduler; owned and changed by one run only."""

    flush_after_seconds: ClassVar[int] = 300

    def __init__(self, release: Release, rank: Rank = lambda pod: 0) -> None:
        super().__init__(rank)
        self.release = release
        self._pops_early = release.enabled("SchedulerPopFromBackoffQ")
        self._backoff: dict[str, QueuedPod] = {}
        self._backoff_heap: list[tuple[Seconds, Order, int, QueuedPod]] = []
        self._flushed_at: Seconds | None = None
        """No back-off that began since then is over yet."""

    def _parts(self) -> tuple[dict[str, QueuedPod], ...]:
        return *super()._parts(), self._backoff

    def _back_off(self, entry: QueuedPod) -> None:
        self._back_off_until(self.expiry(entry), self._order(entry), entry)

    def _back_off_until(self, end: Seconds, order: Order, entry: QueuedPod) -> None:
        self._backoff[entry.pod.key] = entry
        self._pushed += 1
        heapq.heappush(self._backoff_heap, (end, order, self._pushed, entry))

    def update(self, pod: PodView) -> None:
        super().update(pod)
        if pod.key in self._backoff:
            self._back_off(self._backoff[pod.key])

    def _take(self, entry: QueuedPod) -> None:
        if self._backoff.pop(entry.pod.key, None) is None:
            super()._take(entry)

    def _first_to_end(self) -> QueuedPod | None:
        """The pod whose back-off ends first. Drops outdated heap entries."""
        heap, backoff = self._backoff_heap, self._backoff
        while heap:
            entry = heap[0][3]
            if backoff.get(entry.pod.key) is entry:
                return entry
            heapq.heappop(heap)
        return None

    def age(self) -> None:
        """Treat all failures so far as old enough for every back-off to be over."""
        super().age()
        self._age(self._backoff)
        self._flushed_at = None
        for entry in list(self._backoff.values()):
            self._back_off(entry)

    @property
    def has_work(self) -> bool:
        return bool(self._active or self._backoff)

    def pop(self, now: Seconds) -> tuple[QueuedPod, ...]:
        if now != self._flushed_at:
            self.flush_backoff(now)
        return super().pop(now)

    def peek(self) -> QueuedPod | None:
        first = super().peek()
        # With an empty active queue, pods are retried before their back-off ends.
        return self._first_to_end() if first is None and self._pops_early else first

    def expiry(self, entry: QueuedPod) -> Seconds:
        """When the pod's back-off ends. Upstream: getBackoffTime."""
        if entry.attempts == 0:
            return entry.timestamp
        doubled: int = INITIAL_BACKOFF_SECONDS << min(entry.attempts - 1, 8)
        end = entry.timestamp + min(doubled, MAX_BACKOFF_SECONDS)
        return math.floor(end) if self.release.minor >= 33 else end

    def _backs_off(self, entry: QueuedPod, now: Seconds) -> bool:
        if entry.attempts == 0:
            return False
        if self.release.minor >= 33:
            return self.expiry(entry) >= math.floor(now)
        return self.expiry(entry) > now

    def fail(
        self, entry: QueuedPod, pod: PodView, rejected_by: frozenset[str], now: Seconds
    ) -> None:
        """Back after a failed attempt; without a rejecting plugin (an error) it backs off."""
        super().fail(entry, pod, rejected_by, now)
        if not rejected_by:
            self._back_off(self._unschedulable.pop(entry.pod.key))

    def fail_while(self, rejected_by: Rejects, now: Seconds) -> None:
        if now != self._flushed_at:
            self.flush_backoff(now)
        first = self.peek()
        if first is None or not rejected_by(first.pod):
            return
        part = self._active or self._backoff
        heap = self._heap if self._active else self._backoff_heap
        heap.sort()  # a sorted list is a heap, and so is the rest of it
        done, last, plugins = 0, None, frozenset[str]()
        for index, item in enumerate(heap):
            entry = item[-1]
            if part.get(entry.pod.key) is not entry:
                continue
            following = rejected_by(entry.pod)
            if not following:
                break
            if last is not None:
                pod = last.pod
                del part[pod.key]
                failed = QueuedPod(pod, now, self._next(), last.attempts + 1, plugins)
                self._unschedulable[pod.key] = failed
            done, last, plugins = index, entry, following
        del heap[:done]

    def _helped(
        self, event: PodEvent | NodeEvent, entries: Collection[QueuedPod]
    ) -> Iterable[QueuedPod]:
        """The plugins that rejected a pod decide. Upstream: isPodWorthRequeuing."""
        release = self.release
        if isinstance(event, NodeEvent):
            return (
                entry
                for entry in entries
                if wakes_after_node_change(entry.rejected_by, event, entry.pod, release) is not None
            )
        registered = REGISTERED[event.change]
        always = registered & WITHOUT_CONDITION
        return [
            entry
            for entry in entries
            if not registered.isdisjoint(plugins := entry.rejected_by)
            and (not always.isdisjoint(plugins) or wakes(plugins, event, entry.pod, release))
        ]

    def _retry(self, woken: Iterable[tuple[Order, QueuedPod]], now: Seconds) -> None:
        ends: dict[tuple[Seconds, int], Seconds | None] = {}  # most pods failed together
        for order, entry in woken:
            failure = entry.timestamp, entry.attempts
            if failure not in ends:
                ends[failure] = self.expiry(entry) if self._backs_off(entry, now) else None
            end = ends[failure]
            if end is None:
                self._activate(entry)
            else:
                self._back_off_until(end, order, entry)

    def wake_one(self, key: str, now: Seconds) -> None:
        """An update of the pod itself may help it. Upstream: Update."""
        entry = self._unschedulable.get(key)
        if entry is not None:
            self._wake((entry,), now)

    def flush_backoff(self, now: Seconds) -> None:
        """Pods whose back-off is over become active. Upstream: flushBackoffQCompleted."""
        while (entry := self._first_to_end()) is not None and not self._backs_off(entry, now):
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
        """The second at which the next back-off is over; None if no pod backs off."""
        first = self._first_to_end()
        return None if first is None else math.floor(self.expiry(first)) + 1
