"""CheckNodeCondition: a node must be ready, uncordoned, and have network and disk space.

Upstream: pkg/scheduler/algorithm/predicates/predicates.go (v1.11.10), CheckNodeConditionPredicate.
Differences: none.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any, ClassVar, Final

from kschedx.cluster.views import NodeView
from kschedx.engine.causes.cause import Cause
from kschedx.engine.causes.placement import NodeCordoned
from kschedx.engine.plugin import NodeFilter

_COMPLAINTS: Final = {
    "Ready": "is not ready",
    "NetworkUnavailable": "has no network",
    "OutOfDisk": "is out of disk space",
    "MemoryPressure": "is short of memory",
    "DiskPressure": "is short of disk space",
    "PIDPressure": "is short of process IDs",
}


class UnhealthyNode(Cause):
    """A rejection cause: the node has a bad condition, such as `Ready=False`.

    From Kubernetes 1.12 on, a taint keeps pods off such a node instead.
    """

    code: ClassVar[str] = "unhealthy-node"
    condition: str
    """The type of the node condition, such as "Ready"."""
    status: str
    """The status of the node condition, such as "False" or "Unknown"."""

    def sentence(self) -> str:
        return f"the node {self._complaint} ({self.detail()})"

    def subject(self) -> str:
        return f"node {self._complaint}"

    def detail(self) -> str:
        return f"condition {self.condition} is {self.status}"

    @property
    def _complaint(self) -> str:
        return _COMPLAINTS.get(self.condition, "is unhealthy")


REQUIRED: Final = {"Ready": "True", "OutOfDisk": "False", "NetworkUnavailable": "False"}
"""The status that each node condition must have for the node to accept pods."""


class CheckNodeCondition(NodeFilter):
    """The predicate that rejects unhealthy and cordoned nodes.

    A node is unhealthy if it is not Ready, is out of disk space or has no network.
    """

    name: ClassVar[str] = "CheckNodeCondition"

    def filter(self, state: Any, node: NodeView) -> Iterator[Cause]:
        for condition in node.node.status.conditions:
            if condition.status != REQUIRED.get(condition.type, condition.status):
                yield UnhealthyNode(condition.type, condition.status)
        if node.node.spec.unschedulable:
            yield NodeCordoned()
