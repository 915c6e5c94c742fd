"""Queue: which pods a scheduler decides about next, and what wakes those that wait."""

from __future__ import annotations

import enum
from collections.abc import Callable
from fractions import Fraction

from kschedx.api.node import Node
from kschedx.api.record import Record
from kschedx.cluster.views import PodView

Seconds = Fraction | int

Rank = Callable[[PodView], int]
"""Lower goes first, before priority; 0 for every pod in an unchanged scheduler."""
Rejects = Callable[[PodView], frozenset[str] | None]
"""The plugins that reject a pod, if nothing else follows from trying it."""


class Change(enum.Enum):
    """What happened to a pod that has a node."""

    ADDED = "added"
    """It was bound."""
    DELETED = "deleted"
    """It is gone, or its phase became terminal."""


class PodEvent(Record):
    """An event on a pod with a node. Upstream: AssignedPod/Add and AssignedPod/Delete."""

    change: Change
    pod: PodView


class NodeEvent(Record):
    """An event on a node. Upstream: Node/Add, Node/Update*, Node/Delete."""

    old: Node | None
    """None: the node is new."""
    new: Node | None
    """None: the node is gone."""


class QueuedPod(Record, gc=False):
    """A pod in the queue. Upstream: QueuedPodInfo."""

    pod: PodView
    timestamp: Seconds
    """When it came in, or last failed."""
    sequence: int
    """Orders pods of the same instant."""
    attempts: int = 0
    rejected_by: frozenset[str] = frozenset()
    """Upstream: UnschedulablePlugins."""

    @property
    def key(self) -> str:
        return self.pod.key


class Queue:
    """The queue of one simulated scheduler; owned and changed by one run only."""

    def add(self, pod: PodView, now: Seconds, *, held: bool = False) -> None:
        """A new pod; `held`: the scheduler does not try it."""
        raise NotImplementedError

    def update(self, pod: PodView) -> None:
        """The same pod with another status; it keeps its place."""
        raise NotImplementedError

    def remove(self, key: str) -> None:
        """The pod is deleted or has a node."""
        raise NotImplementedError

    def pop(self, now: Seconds) -> tuple[QueuedPod, ...]:
        """The pods to schedule now, together; none if no pod is due."""
        raise NotImplementedError

    def peek(self) -> QueuedPod | None:
        """The pod that comes after the last one that was popped; None if that is not defined."""
        return None

    def put_back(self, entry: QueuedPod) -> None:
        """A popped pod was not tried: it is the next one. Only called after `peek`."""
        raise NotImplementedError

    def fail(
        self, entry: QueuedPod, pod: PodView, rejected_by: frozenset[str], now: Seconds
    ) -> None:
        """Back after a failed attempt; nothing rejected it where the attempt ended in an error."""
        raise NotImplementedError

    def fail_while(self, rejected_by: Rejects, now: Seconds) -> None:
        """A short cut for `pop` and `fail`: after each event, most woken pods only fail again.

        It stops one pod early: that pod may still change places with the next one.
        """

    def move(self, event: PodEvent | NodeEvent, now: Seconds) -> tuple[PodView, ...]:
        """Wake the pods that the event may help; those woken, in queue order."""
        raise NotImplementedError

    def wake_one(self, key: str, now: Seconds) -> None:
        """The pod has lost its nomination to another one."""
        raise NotImplementedError

    @property
    def has_work(self) -> bool:
        """Some pod is to be tried now or after its back-off."""
        raise NotImplementedError

    def age(self) -> None:
        """Treat all failures so far as long ago: no back-off is left."""
        raise NotImplementedError

    def advance(self, now: Seconds) -> None:
        """The clock has moved: back-offs end, pods that have waited too long are retried."""
        raise NotImplementedError

    def next_event_at(self, changed: Seconds) -> Seconds | None:
        """When `advance` has something to do next; `changed`: when a pod last changed.

        None where every waiting pod has been tried since: trying again gives the same result.
        """
        raise NotImplementedError
