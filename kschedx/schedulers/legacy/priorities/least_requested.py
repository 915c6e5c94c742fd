"""LeastRequestedPriority: prefer nodes with much free cpu and memory.

Upstream: pkg/scheduler/algorithm/priorities/least_requested.go (v1.11.10).
Differences: none.
"""

from __future__ import annotations

from typing import ClassVar

from kschedx.schedulers.legacy.priorities.priority import MAX_PRIORITY
from kschedx.schedulers.legacy.priorities.resource_allocation import (
    ResourceAllocation,
    ResourceAllocationPriority,
)


class LeastRequested(ResourceAllocationPriority):
    """The priority that prefers nodes with the most free cpu and memory."""

    name: ClassVar[str] = "LeastRequestedPriority"

    def rate(self, cpu: ResourceAllocation, memory: ResourceAllocation) -> int:
        return (_free(cpu) + _free(memory)) // 2


def _free(usage: ResourceAllocation) -> int:
    if usage.over:
        return 0
    return (usage.capacity - usage.requested) * MAX_PRIORITY // usage.capacity
