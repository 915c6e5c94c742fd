"""The planned and the recorded events of a simulation.

A `PlannedEvent` lies in the future, such as "pod web-1 stops at second 30". It waits in the
`EventQueue`, and has one of the constants below as its code. A `SimulationEvent` records something
that has happened to a pod, such as "bound" or "preempts". The results of a simulation are computed
from those records.
"""

import enum
import heapq
from collections.abc import Callable, Iterator, Mapping
from typing import Any, Final, NamedTuple

from kschedx.base.record import Record, field
from kschedx.model.cluster.clock import Seconds
from kschedx.model.cluster.workloads.ownership import Owner
from kschedx.replay.simulate.live_pod import LivePod
from kschedx.replay.simulate.orders import Choices, TieOrder

STOPPED: Final = "stopped"
"""Event code for a deleted pod whose containers have stopped."""
GONE: Final = "gone"
"""Event code for the removal of a pod object from the API server."""
ATTACHED: Final = "attached"
"""Event code for a volume that gets attached to a pod's node."""
STARTED: Final = "started"
"""Event code for a pod whose containers have started, which normally makes it Ready."""
RESYNC: Final = "resync"
"""Event code for a delayed sync of a workload by its controller."""
RETRY: Final = "retry"
"""Event code for the end of the pause of controllers that a quota has refused before the start."""
ARRIVES: Final = "arrives"
"""Event code for the creation of a pod without a controller."""
CLIENT: Final = "client"
"""Event code for the next step of a program outside the cluster, such as kubectl."""
EVICTION: Final = "eviction"
"""Event code for a step of an eviction by taint: a node is tainted, or a toleration ends."""
AUTOSCALER: Final = "autoscaler"
"""Event code for a step of the node autoscaler.

The step is either a scan of the pending pods or a new node that becomes ready.
"""
_EVENTS_OF_PODS: Final = (STARTED, STOPPED, GONE, EVICTION)
"""The events that happen to many pods at once, in an order that nobody controls."""


class Disruption(enum.StrEnum):
    """What stops a pod, if not its own controller."""

    EVICTED = "evicted"
    """A drain or a move, within the pod's disruption budget."""
    PREEMPTED = "preempted"
    DELETED = "deleted"
    """A command that asks no budget."""
    TAINTED = "tainted"
    """A NoExecute taint of its node."""
    NODE_LOST = "node-lost"
    """Its node is removed, or fails."""


class SimulationEvent(Record):
    """A recorded event about one pod in a simulation."""

    at_seconds: Seconds
    code: str
    """The type of the event.

    The normal steps in a pod's life are `created`, `bound`, `ready`, `deleted`, `stopped` and
    `gone` (the object is removed). `arrived` is the creation of a pod without a controller.

    A pod's problems are `unschedulable`, `not-ready`, `cannot-start`, `refused` (by the kubelet),
    `volume-in-use` (on another node), `quota` (forbids the pod), `backoff` (the controller delays
    its retry), `eviction-refused` and `node-failed`.

    The other types are `preempts`, `node-added`, `woken` (pending pods are retried), `not-woken`
    (they are not retried) and `reserved` (the pod's capacity is kept for its replacement).
    """
    pod: LivePod
    """The state of the pod at the time of the event."""
    node: str
    workload: Owner | None
    """The pod's topmost workload, such as a Deployment rather than its ReplicaSet."""
    facts: Mapping[str, Any] = field(default_factory=dict)
    """Details that depend on `code`, such as the `victims` of a `preempts` event."""

    @property
    def disruption(self) -> Disruption | None:
        """What stops the pod in this event; None if nothing does, or its own controller does."""
        return self.facts.get("by")

    @property
    def ends_readiness(self) -> bool:
        """Whether the pod counts as not Ready after this event."""
        restarts = self.code == "updated-in-place" and not self.pod.ready
        return restarts or self.code in ("deleted", "gone", "refused", "node-failed")


class PlannedEvent(NamedTuple):
    """An event that is due at a later time. Events are sorted by `at`, `name` and `number`."""

    at: Seconds
    name: str
    """A string that decides the order of events that are due at the same time.

    In the usual `TieOrder`, it is the pod's key if the event removes a pod, and empty otherwise.
    """
    number: int
    """A counter that keeps otherwise equal events in the order in which they were planned."""
    code: str
    subject: Any
    """The subject of the event: a pod key, a workload, a new pod or a function to call.

    The event's `code` determines which of these it is.
    """
    uid: str
    """The uid of the pod. The event does not apply to a later pod with the same name."""


class EventQueue:
    """A priority queue of the events that are planned in one simulation."""

    def __init__(self, choices: Choices) -> None:
        self._choices = choices
        self._heap: list[PlannedEvent] = []
        self._added = 0

    def add(self, at: Seconds, code: str, subject: Any, uid: str = "") -> None:
        """Plan an event for the time `at`. `code` is one of the constants in this module."""
        name = str(subject) if code == GONE else ""
        self._added += 1
        if self._choices.tie_order is not TieOrder.USUAL and code in _EVENTS_OF_PODS:
            name = self._choices.tie_key(f"{name} {self._added:09}")
        heapq.heappush(self._heap, PlannedEvent(at, name, self._added, code, subject, uid))

    def next_at(self) -> Seconds | None:
        """Return the time of the next event; None if no event is planned."""
        return self._heap[0].at if self._heap else None

    @property
    def subjects(self) -> Iterator[Any]:
        """The subjects of all planned events, such as pod keys and workloads."""
        return (event.subject for event in self._heap)

    @property
    def has_only_client_events(self) -> bool:
        """Whether all planned events are steps of programs outside the cluster, such as kubectl."""
        return all(event.code == CLIENT for event in self._heap)

    def pop(self, swaps: Callable[[PlannedEvent, PlannedEvent], bool]) -> PlannedEvent:
        """Remove and return the next event.

        Real kubelets may report simultaneous events of one type in any order. `swaps` decides
        whether the second of two such events goes before the first.
        """
        chosen = heapq.heappop(self._heap)
        overtaken: list[PlannedEvent] = []
        while self._heap:
            following = self._heap[0]
            if (following.at, following.code) != (chosen.at, chosen.code):
                break
            # Only removals are overtaken repeatedly, so that the last pod by name can go first.
            if overtaken and chosen.code != GONE:
                break
            if not swaps(chosen, following):
                break
            overtaken.append(chosen)
            chosen = heapq.heappop(self._heap)
        for event in overtaken:
            heapq.heappush(self._heap, event)
        return chosen
