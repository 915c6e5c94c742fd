"""What happens in a run: the kinds of planned events, and the record of an event."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any, Final

from kschedx.api.record import Record, field
from kschedx.cluster.clock import Seconds
from kschedx.cluster.ownership import Owner
from kschedx.simulate.live_pod import LivePod

STOPPED: Final = "stopped"
"""A pod's containers stop."""
GONE: Final = "gone"
"""A pod object is removed."""
ATTACHED: Final = "attached"
"""A volume is attached to a pod's node."""
STARTED: Final = "started"
"""A pod's containers run."""
RESYNC: Final = "resync"
"""A controller looks at its workload again."""
ARRIVES: Final = "arrives"
"""Somebody creates a pod."""
CLIENT: Final = "client"
"""A program outside the cluster, such as kubectl, does its next step."""
AUTOSCALER: Final = "autoscaler"
"""The autoscaler looks at waiting pods, or a node that it has ordered is ready."""


class Event(Record):
    """Something that happened to a pod."""

    at: Seconds
    code: str
    """deleted, stopped, gone, created, arrived, bound, ready, not-ready, unschedulable, preempts,
    refused, volume-in-use, quota, backoff, woken, reserved, not-woken, node-added."""
    pod: LivePod
    """The pod at that moment."""
    node: str
    workload: Owner | None
    """The pod's workload: a Deployment rather than its ReplicaSet."""
    facts: Mapping[str, Any] = field(default_factory=dict)
