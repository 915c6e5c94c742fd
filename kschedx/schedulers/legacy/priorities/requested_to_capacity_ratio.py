"""RequestedToCapacityRatioPriority: score nodes by utilization, using the policy's shape.

Upstream: pkg/scheduler/algorithm/priorities/requested_to_capacity_ratio.go (v1.11.10).
Differences: none.
"""

from __future__ import annotations

from typing import ClassVar, Final

from kschedx.api.record import Record
from kschedx.schedulers.legacy.priorities.priority import MAX_PRIORITY
from kschedx.schedulers.legacy.priorities.resource_allocation import (
    ResourceAllocation,
    ResourceAllocationPriority,
)
from kschedx.schedulers.shared.utilization import MAX_UTILIZATION, UtilizationShape

_FREE_IS_BEST: Final = UtilizationShape(((0, MAX_PRIORITY), (MAX_UTILIZATION, 0)))


class RequestedToCapacityRatio(Record, ResourceAllocationPriority):
    """The priority that maps utilization to a configured score.

    By default it prefers empty nodes.
    """

    name: ClassVar[str] = "RequestedToCapacityRatioPriority"
    shape: UtilizationShape = _FREE_IS_BEST

    def rate(self, cpu: ResourceAllocation, memory: ResourceAllocation) -> int:
        return (self._rate_resource(cpu) + self._rate_resource(memory)) // 2

    def _rate_resource(self, usage: ResourceAllocation) -> int:
        if usage.over:
            return self.shape.at(MAX_UTILIZATION)
        free = (usage.capacity - usage.requested) * MAX_UTILIZATION // usage.capacity
        return self.shape.at(MAX_UTILIZATION - free)
