"""BalancedResourceAllocation: prefer nodes with similar cpu and memory utilization.

Upstream: pkg/scheduler/algorithm/priorities/balanced_resource_allocation.go (v1.11.10).
Differences: the gated BalanceAttachedNodeVolumes is not modelled.
"""

from __future__ import annotations

from typing import ClassVar

from kschedx.schedulers.legacy.priorities.priority import MAX_PRIORITY
from kschedx.schedulers.legacy.priorities.resource_allocation import (
    ResourceAllocation,
    ResourceAllocationPriority,
)


class BalancedResourceAllocation(ResourceAllocationPriority):
    """The priority that prefers nodes whose cpu and memory would be evenly utilized."""

    name: ClassVar[str] = "BalancedResourceAllocation"

    def rate(self, cpu: ResourceAllocation, memory: ResourceAllocation) -> int:
        parts = [u.requested / u.capacity if u.capacity else 1.0 for u in (cpu, memory)]
        if max(parts) >= 1:
            return 0
        return int((1 - abs(parts[0] - parts[1])) * MAX_PRIORITY)
