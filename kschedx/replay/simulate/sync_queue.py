"""The workloads of a simulation whose controllers need to sync.

The loss of a zone queues thousands of them at once. They sync in sorted order, or in another
`TieOrder`, so that the same input gives the same result.
"""

from heapq import heappop, heappush

from kschedx.model.cluster.workloads.ownership import Owner
from kschedx.replay.simulate.orders import Choices, TieOrder


class SyncQueue(dict[Owner, None]):
    """A set of workloads that finds its first one quickly. Add one with `queue[owner] = None`."""

    def __init__(self, choices: Choices) -> None:
        self._choices = choices
        self._heap: list[tuple[int, str, Owner]] = []
        """All queued workloads with their sort keys, and perhaps some that were removed since."""

    def __setitem__(self, owner: Owner, value: None) -> None:
        if owner not in self:
            is_usual = self._choices.tie_order is TieOrder.USUAL
            key = "" if is_usual else self._choices.tie_key(" ".join(owner))
            heappush(self._heap, (1, key, owner))
            super().__setitem__(owner, value)

    def put_first(self, owner: Owner) -> None:
        """Queue a workload before those that are added in the usual way."""
        heappush(self._heap, (0, self._choices.tie_key(" ".join(owner)), owner))
        super().__setitem__(owner, None)

    def pop_first(self) -> Owner:
        """Remove and return the workload that sorts first. The queue must not be empty."""
        _, _, owner = heappop(self._heap)
        while owner not in self:
            _, _, owner = heappop(self._heap)
        del self[owner]
        return owner
