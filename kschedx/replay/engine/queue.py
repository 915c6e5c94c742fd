"""The interface of a scheduling queue, and the cluster events that requeue pending pods.

In a simulation of a rollout or a drain, it matters which pending pod is tried first and when a
failed pod is tried again, because the first pod takes the free room. Each scheduler that can be
simulated implements `SimulatedQueue` with its own order and back-off. Times are simulated seconds.
"""

import enum
from collections.abc import Callable, Iterable, Sequence
from fractions import Fraction

from kschedx.base.record import Record
from kschedx.model.api.node import Node
from kschedx.model.cluster.views.pod_view import PodView

Seconds = Fraction | int

Rank = Callable[[PodView], int]
"""A function that gives each queued pod a rank. Pods with a lower rank are tried first.

The rank takes precedence over pod priority. Returning 0 for every pod gives the real scheduler's
order.
"""
Rejects = Callable[[PodView], frozenset[str] | None]
"""A function that returns the names of the plugins that reject a pod.

It is a shortcut that avoids a full scheduling attempt. It returns None if a full attempt is needed,
for example because the pod fits a node or would preempt other pods.
"""


class PodChangeKind(enum.Enum):
    """The kind of change to a pod that is assigned to a node."""

    ADDED = "added"
    """The pod was bound to a node."""
    DELETED = "deleted"
    """The pod was deleted, or reached a terminal phase."""


class PodEvent(Record):
    """An event on a pod assigned to a node. Upstream: AssignedPod/Add and AssignedPod/Delete."""

    change: PodChangeKind
    pod: PodView


class NodeEvent(Record):
    """An event on a node. Upstream: Node/Add, Node/Update*, Node/Delete."""

    old: Node | None
    """The node before the event; None if the node was added."""
    new: Node | None
    """The node after the event; None if the node was deleted."""


class QueuedPod(Record, gc=False):
    """A pod in the scheduling queue. Upstream: QueuedPodInfo."""

    pod: PodView
    timestamp: Seconds
    """The time at which the pod entered the queue or last failed to schedule."""
    sequence: int
    """A counter that orders pods with the same timestamp."""
    attempts: int = 0
    rejecting_plugins: frozenset[str] = frozenset()
    """Names of the plugins that last rejected the pod. Upstream: UnschedulablePlugins."""

    @property
    def key(self) -> str:
        return self.pod.key


class SimulatedQueue:
    """The mutable scheduling queue of a simulated scheduler; each simulation run has its own."""

    def add(self, pod: PodView, now: Seconds, *, held: bool = False) -> None:
        """Add a new pod to the scheduling queue at time `now`.

        If `held` is set, the scheduler does not try to place the pod. An example is a pod with a
        scheduling gate.
        """
        raise NotImplementedError

    def update(self, pod: PodView) -> None:
        """Replace a queued pod with its updated version, keeping its position in the queue."""
        raise NotImplementedError

    def remove(self, key: str) -> None:
        """Remove a pod from the queue because it was deleted or bound to a node."""
        raise NotImplementedError

    def pop(self, now: Seconds) -> tuple[QueuedPod, ...]:
        """Remove and return the pods that the scheduler tries next, as one batch."""
        raise NotImplementedError

    def peek(self) -> QueuedPod | None:
        """Return the next pod to schedule without removing it from the queue.

        Return None if there is no such pod, or if this queue does not hand out pods one at a time.
        """
        return None

    def due(self) -> Iterable[QueuedPod]:
        """Return the pods that wait for their next attempt, possibly after a back-off.

        The result is empty if this queue does not hand out pods one at a time.
        """
        return ()

    def swap(self, popped: QueuedPod, other: QueuedPod) -> QueuedPod:
        """Put back the pod `popped`, which was not tried, and pop and return `other` instead.

        `other` must be one of the pods that `due` returns.
        """
        raise NotImplementedError

    def fail(
        self, entry: QueuedPod, pod: PodView, rejected_by: frozenset[str], now: Seconds
    ) -> None:
        """Put a pod back in the queue after a failed scheduling attempt.

        `rejected_by` names the plugins that rejected the pod. It is empty if the attempt ended in
        an error.
        """
        raise NotImplementedError

    def fail_while(self, rejected_by: Rejects, now: Seconds) -> Sequence[str]:
        """Record a failed attempt for each queued pod in turn, until one is not rejected.

        This is faster than calling `pop` and `fail` for each pod. `rejected_by` returns the plugins
        that reject a pod. The last rejected pod stays at the front, because the simulation may
        still swap it with the next pod. Return the keys of the pods that have failed, in order.
        """
        return ()

    def requeue_for_event(self, event: PodEvent | NodeEvent, now: Seconds) -> tuple[PodView, ...]:
        """Requeue the pods that the event may make schedulable; return them in queue order."""
        raise NotImplementedError

    def requeue(self, key: str, now: Seconds) -> None:
        """Requeue a pod that has lost its nominated node to another pod."""
        raise NotImplementedError

    @property
    def has_work(self) -> bool:
        """Whether any pod is due to be tried, now or after its back-off."""
        raise NotImplementedError

    def expire_backoffs(self) -> None:
        """End the back-off of all pods, as if their failures had happened long ago."""
        raise NotImplementedError

    def restart_backoff(self, key: str, now: Seconds) -> None:
        """Give a requeued pod the longest back-off, as if it had just failed once more."""

    def advance(self, now: Seconds) -> None:
        """Advance the queue's clock: end back-offs and retry pods that have waited too long."""
        raise NotImplementedError

    def next_event_at(self, changed: Seconds) -> Seconds | None:
        """Return the next time at which a back-off ends or a waiting pod is retried.

        Return None if there is no such time. `changed` is the time of the last change to any pod. A
        pod that has been tried since then gets no periodic retry, because the result would be the
        same.
        """
        raise NotImplementedError
