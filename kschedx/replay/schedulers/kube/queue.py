"""kube-scheduler's priority queue, with back-off and with retries driven by queueing hints.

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
from kschedx.model.cluster.pod_view import PodView
from kschedx.replay.engine.queue import NodeEvent, PodEvent, QueuedPod, Rank, Rejects, Seconds
from kschedx.replay.schedulers.kube.queueing_hints import (
    ALWAYS_REQUEUE,
    REGISTERED,
    wakes,
    wakes_after_node_change,
)
from kschedx.replay.schedulers.shared.priority_queue import PriorityQueue, SortedPods, SortKey

INITIAL_BACKOFF_SECONDS: Final = 1
MAX_BACKOFF_SECONDS: Final = 10


class SchedulingQueue(PriorityQueue):
    """The queue of one simulated kube-scheduler. It is mutable and belongs to one simulation."""

    flush_after_seconds: ClassVar[int] = 300

    def __init__(self, release: Release, rank: Rank = lambda pod: 0) -> None:
        super().__init__(rank)
        self.release = release
        self._pops_early = release.enabled("SchedulerPopFromBackoffQ")
        self._backoff = SortedPods()
        self._flushed_at: Seconds | None = None
        """The last time at which pods were moved from the back-off queue to the active queue."""

    def _sub_queues(self) -> tuple[dict[str, QueuedPod], ...]:
        return *super()._sub_queues(), self._backoff

    def _back_off(self, entry: QueuedPod) -> None:
        self._backoff.add(entry, (self.expiry(entry), *self._sort_key(entry)))

    def update(self, pod: PodView) -> None:
        super().update(pod)
        if pod.key in self._backoff:
            self._back_off(self._backoff[pod.key])

    def _take(self, entry: QueuedPod) -> None:
        if self._backoff.pop(entry.pod.key, None) is None:
            super()._take(entry)

    def expire_backoffs(self) -> None:
        """End every back-off by treating all failed attempts as if they happened long ago."""
        super().expire_backoffs()
        self._age(self._backoff)
        self._flushed_at = None
        for entry in list(self._backoff.values()):
            self._back_off(entry)

    def restart_backoff(self, key: str, now: Seconds) -> None:
        entry = self._active.pop(key, None) or self._backoff[key]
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
        # With an empty active queue, pods are retried before their back-off ends.
        return self._backoff.first() if first is None and self._pops_early else first

    def due(self) -> Iterable[QueuedPod]:
        return chain(super().due(), self._backoff.values())

    def expiry(self, entry: QueuedPod) -> Seconds:
        """Return the time at which the pod's back-off ends. Upstream: getBackoffTime."""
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
        """Put a pod back in the queue after a failed scheduling attempt.

        `rejected_by` names the plugins that rejected the pod. If it is empty, the attempt ended in
        an error, and the pod goes straight to the back-off queue.
        """
        super().fail(entry, pod, rejected_by, now)
        if not rejected_by:
            self._back_off(self._unschedulable.pop(entry.pod.key))

    def fail_while(self, rejected_by: Rejects, now: Seconds) -> None:
        if now != self._flushed_at:
            self.flush_backoff(now)
        if self.peek() is None:
            return
        for entry, plugins in (self._active or self._backoff).take_while(rejected_by):
            failed = QueuedPod(entry.pod, now, self._next_sequence(), entry.attempts + 1, plugins)
            self._unschedulable[entry.pod.key] = failed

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
        registered = REGISTERED[event.change]
        always = registered & ALWAYS_REQUEUE
        return [
            entry
            for entry in entries
            if not registered.isdisjoint(plugins := entry.rejected_by)
            and (not always.isdisjoint(plugins) or wakes(plugins, event, entry.pod, release))
        ]

    def _requeued_by_node(
        self, event: NodeEvent, entries: Iterable[QueuedPod]
    ) -> Iterator[QueuedPod]:
        known: dict[object, bool] = {}  # the new pods of a workload share one spec
        for entry in entries:
            if (key := (entry.rejected_by, id(entry.pod.pod.spec))) not in known:
                known[key] = wakes_after_node_change(key[0], event, entry.pod, self.release)
            if known[key]:
                yield entry

    def _retry(self, woken: Iterable[tuple[SortKey, QueuedPod]], now: Seconds) -> None:
        timestamp = attempts = end = None
        for place, entry in woken:
            if entry.timestamp != timestamp or entry.attempts != attempts:  # most failed together
                timestamp = entry.timestamp
                attempts = entry.attempts
                end = self.expiry(entry) if self._backs_off(entry, now) else None
            if end is None:
                self._active.add(entry, place)
            else:
                self._backoff.add(entry, (end, *place))

    def requeue(self, key: str, now: Seconds) -> None:
        """Requeue an unschedulable pod because the pod itself was updated. Upstream: Update."""
        entry = self._unschedulable.get(key)
        if entry is not None:
            self._wake((entry,), now)

    def flush_backoff(self, now: Seconds) -> None:
        """Move pods whose back-off has ended to the active queue.

        Upstream: flushBackoffQCompleted.
        """
        while (entry := self._backoff.first()) is not None and not self._backs_off(entry, now):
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
        return None if first is None else math.floor(self.expiry(first)) + 1
