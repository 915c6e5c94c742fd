"""NodeLabel: prefer nodes that have a certain label, or those that lack it.

Upstream: pkg/scheduler/algorithm/priorities/node_label.go (v1.11.10).
Differences: none.
"""

from __future__ import annotations

from typing import Any, ClassVar

from kschedx.api.record import Record
from kschedx.cluster.node_view import NodeView
from kschedx.schedulers.legacy.priorities.priority import MAX_PRIORITY, PriorityFunction


class NodeLabel(Record, PriorityFunction):
    """The priority for a policy's labelPreference, which prefers nodes with or without a label."""

    name: ClassVar[str] = "NodeLabelPriority"
    label: str
    presence: bool

    def score(self, state: Any, node: NodeView) -> int:
        return MAX_PRIORITY if (self.label in node.labels) is self.presence else 0
