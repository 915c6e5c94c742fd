"""Indexes of the pods of one controller, which stay up to date at the cost of what has changed.

A controller syncs several times for each pod of a rollout. If each sync listed all pods, a rollout
of 1,000 replicas would read millions. So a sync asks an index, such as the `PodTally`, and the
index reads only the pods that have changed since it was last asked.
"""

from abc import ABC, abstractmethod
from bisect import bisect_left, bisect_right, insort
from collections import Counter

from kschedx.model.cluster.clock import Seconds
from kschedx.model.cluster.workloads.ownership import Owner
from kschedx.replay.simulate.live_pod import LivePod
from kschedx.replay.simulate.pod_table import PodTable


class PodIndex(ABC):
    """The base class of an index of the pods that one owner controls directly.

    It describes the pods as they were at the last call of `catch_up`, and is empty before that.
    """

    def __init__(self, table: PodTable, owner: Owner) -> None:
        self._table = table
        self._owner = owner
        self._indexed: dict[str, LivePod] = {}
        self._unseen_keys = table.subscribe(owner)

    def catch_up(self) -> None:
        """Take in the pods that were created, updated or removed since the last call."""
        for key in self._unseen_keys:
            if (old := self._indexed.pop(key, None)) is not None:
                self._discard(old)
            live = self._table.get(key)
            if live is not None and live.owner == self._owner:
                self._indexed[key] = live
                self._add(live)
        self._unseen_keys.clear()

    @abstractmethod
    def _add(self, live: LivePod) -> None:
        """Enter a pod into the index."""

    @abstractmethod
    def _discard(self, live: LivePod) -> None:
        """Undo `_add` for the same pod."""


class PodTally(PodIndex):
    """The numbers of an owner's pods. An active pod is neither finished nor being deleted."""

    def __init__(self, table: PodTable, owner: Owner) -> None:
        super().__init__(table, owner)
        self.active = 0
        self.stopping = 0
        """The number of pods that are being deleted, and have not finished yet."""
        self.active_by_node = Counter[str]()
        """The number of active pods on each node. Those without one are under the empty name."""
        self.active_by_revision = Counter[str]()
        """The number of active pods with each revision label."""
        self._active_ready_times: list[Seconds] = []
        """The times at which the active pods became Ready, in order."""
        self._other_ready_times: list[Seconds] = []
        """The times at which the other pods that are still Ready became so, in order."""

    def _add(self, live: LivePod) -> None:
        self._count(live, 1)
        if live.ready_since is not None:
            insort(self._ready_times_for(live), live.ready_since)

    def _discard(self, live: LivePod) -> None:
        self._count(live, -1)
        if live.ready_since is not None:
            times = self._ready_times_for(live)
            del times[bisect_left(times, live.ready_since)]

    def _count(self, live: LivePod, change: int) -> None:
        if live.active:
            self.active += change
            self.active_by_node[live.node] += change
            self.active_by_revision[live.revision] += change
        elif not live.terminal:
            self.stopping += change

    def _ready_times_for(self, live: LivePod) -> list[Seconds]:
        return self._active_ready_times if live.active else self._other_ready_times

    @property
    def ready(self) -> int:
        """The number of active pods that are Ready."""
        return len(self._active_ready_times)

    def count_ready_since(self, time: Seconds) -> int:
        """Return the number of active pods that have been Ready since `time`, or for longer."""
        return bisect_right(self._active_ready_times, time)

    def first_ready_time_after(self, time: Seconds) -> Seconds | None:
        """Return the first time after `time` since which a pod is Ready; None if there is none."""
        firsts: list[Seconds] = []
        for times in (self._active_ready_times, self._other_ready_times):
            position = bisect_right(times, time)
            firsts += times[position : position + 1]
        return min(firsts, default=None)
