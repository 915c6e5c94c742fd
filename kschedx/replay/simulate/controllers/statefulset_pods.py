"""Keeps the pods of a StatefulSet by their index, so that a sync finds the next one to act on.

A pod's *index* is its ordinal minus `spec.ordinals.start`. A *replica* is a pod whose index the
StatefulSet wants, and any other numbered pod is *condemned*. `spec.replicas` may be as large as two
billion, so nothing here has a place for each wanted pod.
"""

from bisect import bisect_left
from collections import Counter
from collections.abc import Callable, Iterator

from kschedx.model.api.workloads.statefulset import StatefulSet
from kschedx.model.cluster.workloads.ownership import Owner
from kschedx.replay.simulate.live_pod import LivePod
from kschedx.replay.simulate.pod_index import PodIndex
from kschedx.replay.simulate.pod_table import PodTable


class SortedIndexes:
    """A set of pod indexes that stays sorted."""

    def __init__(self) -> None:
        self._indexes: list[int] = []

    def __contains__(self, index: int) -> bool:
        position = bisect_left(self._indexes, index)
        return index in self._indexes[position : position + 1]

    def set_member(self, index: int, *, is_member: bool) -> None:
        """Add the index if `is_member` is true, and else remove it."""
        position = bisect_left(self._indexes, index)
        was_member = index in self._indexes[position : position + 1]
        if is_member and not was_member:
            self._indexes.insert(position, index)
        elif was_member and not is_member:
            del self._indexes[position]

    def count_from(self, lowest: int) -> int:
        return len(self._indexes) - bisect_left(self._indexes, lowest)

    def descending_to(self, lowest: int) -> Iterator[int]:
        for index in reversed(self._indexes):
            if index < lowest:
                return
            yield index

    def first_missing_from(self, lowest: int) -> int:
        """Return the lowest index that is not in the set, and is not below `lowest`."""
        indexes = self._indexes
        start = bisect_left(indexes, lowest)
        counts = range(len(indexes) - start)
        return lowest + bisect_left(counts, x=True, key=lambda n: indexes[start + n] > lowest + n)

    def last_missing_up_to(self, highest: int) -> int:
        """Return the highest index that is not in the set. No member may exceed `highest`."""
        indexes = self._indexes
        counts = range(len(indexes))
        return highest - bisect_left(counts, x=True, key=lambda n: indexes[-1 - n] < highest - n)


class StatefulSetPods(PodIndex):
    """The pods of a StatefulSet as they were at the start of a sync.

    An instance is valid until the StatefulSet or its revisions change.
    """

    def __init__(
        self,
        table: PodTable,
        item: StatefulSet,
        is_unavailable: Callable[[LivePod], bool],
        is_outdated: Callable[[LivePod], bool],
    ) -> None:
        super().__init__(table, Owner.of(item))
        self._item = item
        self._is_unavailable = is_unavailable
        self._is_outdated = is_outdated
        self.replicas: dict[int, LivePod] = {}
        """The replicas by index, in any order."""
        self.condemned: dict[str, LivePod] = {}
        """The condemned pods by key, in any order."""
        self.staying_by_revision = Counter[str]()
        """The number of replicas that are not being deleted, by their revision label."""
        self.available = SortedIndexes()
        self.updated = SortedIndexes()
        """The replicas that are available, have the newest revision and have the expected name."""
        self.outdated = SortedIndexes()
        """The replicas that have an old revision, and are not being deleted."""
        self.broken = SortedIndexes()
        """The replicas in `outdated` that are not available."""
        self.checked = SortedIndexes()
        """The replicas for which a sync has found nothing to do. A change takes a replica out."""
        self._pods_at: dict[int, dict[str, LivePod]] = {}
        """The pods with each wanted index, by key. Only unusual names make that more than one."""
        self._due: set[int] = set()
        """The indexes whose pod has changed, or will become available as time passes."""

    def _add(self, live: LivePod) -> None:
        if (index := self._index_of(live)) is not None:
            self._pods_at.setdefault(index, {})[live.key] = live
            self._due.add(index)
        elif live.ordinal is not None:
            self.condemned[live.key] = live

    def _discard(self, live: LivePod) -> None:
        if (index := self._index_of(live)) is not None:
            del self._pods_at[index][live.key]
            self._due.add(index)
        else:
            self.condemned.pop(live.key, None)

    def _index_of(self, live: LivePod) -> int | None:
        """Return the index of a replica; None for any other pod."""
        if live.ordinal is None:
            return None
        index = live.ordinal - self._item.first_ordinal
        return index if 0 <= index < self._item.replicas else None

    def key_at(self, index: int) -> str:
        """Return the key that the StatefulSet gives to its pod with this index."""
        item = self._item
        return f"{item.namespace}/{item.name}-{item.first_ordinal + index}"

    def catch_up(self) -> None:
        super().catch_up()
        due = sorted(self._due)
        self._due.clear()
        for index in due:
            self._classify(index, self._replace_replica(index))

    def _replace_replica(self, index: int) -> LivePod | None:
        """Bring the replica at this index up to date, and return it; None if there is none."""
        pods = self._pods_at[index]
        live = pods[max(pods)] if pods else None
        old = self.replicas.pop(index, None)
        if old is not None and not old.terminating:
            self.staying_by_revision[old.revision] -= 1
        if live is not None:
            self.replicas[index] = live
            if not live.terminating:
                self.staying_by_revision[live.revision] += 1
        if live is not old:
            self.checked.set_member(index, is_member=False)
        return live

    def _classify(self, index: int, live: LivePod | None) -> None:
        is_available = live is not None and not self._is_unavailable(live)
        is_outdated = live is not None and not live.terminating and self._is_outdated(live)
        has_expected_name = live is not None and live.key == self.key_at(index)
        is_updated = is_available and not is_outdated and has_expected_name
        self.available.set_member(index, is_member=is_available)
        self.updated.set_member(index, is_member=is_updated)
        self.outdated.set_member(index, is_member=is_outdated)
        self.broken.set_member(index, is_member=is_outdated and not is_available)
        if live is not None and live.ready and live.active and not is_available:
            self._due.add(index)
