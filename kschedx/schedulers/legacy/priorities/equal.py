"""EqualPriority: all nodes get the same score. It is used if a policy names no priority.

Upstream: pkg/scheduler/core/generic_scheduler.go (v1.11.10), EqualPriorityMap.
Differences: none.
"""

from __future__ import annotations

from typing import Any, ClassVar

from kschedx.cluster.node_view import NodeView
from kschedx.schedulers.legacy.priorities.priority import PriorityFunction


class Equal(PriorityFunction):
    """The priority that gives every node the same score."""

    name: ClassVar[str] = "EqualPriority"

    def score(self, state: Any, node: NodeView) -> int:
        return 1
