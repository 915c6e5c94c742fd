"""The codes of planned simulation events, and the record of an event that has happened."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any, Final

from kschedx.api.record import Record, field
from kschedx.cluster.clock import Seconds
from kschedx.cluster.ownership import Owner
from kschedx.simulate.live_pod import LivePod

STOPPED: Final = "stopped"
"""Event code for a pod whose containers stop."""
GONE: Final = "gone"
"""Event code for the removal of a pod object."""
ATTACHED: Final = "attached"
"""Event code for a volume that gets attached to a pod's node."""
STARTED: Final = "started"
"""Event code for a pod whose containers have started."""
RESYNC: Final = "resync"
"""Event code for a delayed sync of a workload by its controller."""
ARRIVES: Final = "arrives"
"""Event code for the creation of a pod without a controller."""
CLIENT: Final = "client"
"""Event code for the next step of a program outside the cluster, such as kubectl."""
AUTOSCALER: Final = "autoscaler"
"""Event code for an autoscaler's scan of pending pods, or for its new node becoming ready."""


class SimulationEvent(Record):
    """A recorded event about one pod in a simulation."""

    at: Seconds
    code: str
    """The type of the event.

    One of deleted, stopped, gone, created, arrived, bound, ready, not-ready, unschedulable,
    preempts, refused, volume-in-use, quota, backoff, woken, reserved, not-woken, node-added,
    eviction-refused.
    """
    pod: LivePod
    """The state of the pod at the time of the event."""
    node: str
    workload: Owner | None
    """The pod's topmost workload, such as a Deployment rather than its ReplicaSet."""
    facts: Mapping[str, Any] = field(default_factory=dict)
