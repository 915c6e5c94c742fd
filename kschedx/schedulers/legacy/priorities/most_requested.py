"""MostRequestedPriority: prefer nodes that are nearly full, so that others can be removed.

Upstream: pkg/scheduler/algorithm/priorities/most_requested.go (v1.11.10).
Differences: none.
"""

from __future__ import annotations

from typing import ClassVar

from kschedx.schedulers.legacy.priorities.priority import MAX_PRIORITY
from kschedx.schedulers.legacy.priorities.resource_allocation import (
    ResourceAllocation,
    ResourceAllocationPriority,
)


class MostRequested(ResourceAllocationPriority):
    """The priority that prefers nodes with the least free cpu and memory."""

    name: ClassVar[str] = "MostRequestedPriority"

    def rate(self, cpu: ResourceAllocation, memory: ResourceAllocation) -> int:
        return (_taken(cpu) + _taken(memory)) // 2


def _taken(usage: ResourceAllocation) -> int:
    return 0 if usage.over else usage.requested * MAX_PRIORITY // usage.capacity
