"""The workloads of a simulation whose controllers need to sync.

The loss of a zone queues thousands of them at once. They sync in sorted order, so that the same
input gives the same result.
"""

from heapq import heappop, heappush

from kschedx.model.cluster.workloads.ownership import Owner


class SyncQueue(dict[Owner, None]):
    """A set of workloads that finds its first one quickly. Add one with `queue[owner] = None`."""

    def __init__(self) -> None:
        self._heap: list[Owner] = []
        """All queued workloads, and perhaps some that were removed since."""

    def __setitem__(self, owner: Owner, value: None) -> None:
        if owner not in self:
            heappush(self._heap, owner)
            super().__setitem__(owner, value)

    def pop_first(self) -> Owner:
        """Remove and return the workload that sorts first. The queue must not be empty."""
        owner = heappop(self._heap)
        while owner not in self:
            owner = heappop(self._heap)
        del self[owner]
        return owner
