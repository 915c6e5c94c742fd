"""The priorities of kube-scheduler 1.11 that score a node by its requested cpu and memory.

A "priority" scores the nodes that a pod fits, from 0 to 10. These decide whether pods are spread
over empty nodes (LeastRequested, the default) or packed onto full ones (MostRequested). They use
upstream's "non-zero" requests, in which a container without a request counts as 100m of cpu and
200Mi of memory.

Upstream: pkg/scheduler/algorithm/priorities (v1.11.10), resource_allocation.go, least_requested.go,
most_requested.go, balanced_resource_allocation.go, requested_to_capacity_ratio.go.
Differences: the gated BalanceAttachedNodeVolumes is not modelled.
"""

from collections.abc import Sequence
from typing import ClassVar, Final, NamedTuple

from kschedx.base.record import Record
from kschedx.model.api.quantity import CPU, MEMORY
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.model.cluster.views.node_view import NodeView
from kschedx.model.cluster.views.pod_view import PodView
from kschedx.replay.schedulers.legacy.priorities.priority import MAX_PRIORITY, PriorityFunction
from kschedx.replay.schedulers.shared.utilization import MAX_UTILIZATION, UtilizationShape


class ResourceAllocation(NamedTuple):
    """The usage of one resource on a node, including the pod being scheduled.

    Containers without a request count with a default amount.
    """

    requested: int
    capacity: int

    @property
    def is_over_capacity(self) -> bool:
        """Whether the node has none of the resource, or less than is requested."""
        return self.capacity == 0 or self.requested > self.capacity


class ResourceAllocationPriority(PriorityFunction):
    """A priority that scores a node only by its cpu and memory usage."""

    def prepare_score(
        self, pod: PodView, cluster: ClusterView, nodes: Sequence[NodeView]
    ) -> tuple[int, int]:
        """Return the pod's non-zero requests as (cpu, memory). `score` receives them as `state`."""
        return pod.scoring_requests

    def score(self, state: tuple[int, int], node: NodeView) -> int:
        pod_cpu, pod_memory = state
        used_cpu, used_memory = node.nonzero_requested
        cpu = ResourceAllocation(used_cpu + pod_cpu, node.allocatable.get(CPU, 0))
        memory = ResourceAllocation(used_memory + pod_memory, node.allocatable.get(MEMORY, 0))
        return self.rate(cpu, memory)

    def rate(self, cpu: ResourceAllocation, memory: ResourceAllocation) -> int:
        """Return the node's score, from 0 to 10, for this cpu and memory usage."""
        return (self.rate_resource(cpu) + self.rate_resource(memory)) // 2

    def rate_resource(self, usage: ResourceAllocation) -> int:
        """Return the score for a single resource, from 0 to 10."""
        raise NotImplementedError


class LeastRequested(ResourceAllocationPriority):
    """The priority that prefers nodes with the most free cpu and memory."""

    name: ClassVar[str] = "LeastRequestedPriority"

    def rate_resource(self, usage: ResourceAllocation) -> int:
        free = usage.capacity - usage.requested
        return 0 if usage.is_over_capacity else free * MAX_PRIORITY // usage.capacity


class MostRequested(ResourceAllocationPriority):
    """The priority that prefers nodes with the least free cpu and memory."""

    name: ClassVar[str] = "MostRequestedPriority"

    def rate_resource(self, usage: ResourceAllocation) -> int:
        return 0 if usage.is_over_capacity else usage.requested * MAX_PRIORITY // usage.capacity


class BalancedResourceAllocation(ResourceAllocationPriority):
    """The priority that prefers nodes whose cpu and memory would be evenly utilized."""

    name: ClassVar[str] = "BalancedResourceAllocation"

    def rate(self, cpu: ResourceAllocation, memory: ResourceAllocation) -> int:
        cpu_fraction = cpu.requested / cpu.capacity if cpu.capacity else 1.0
        memory_fraction = memory.requested / memory.capacity if memory.capacity else 1.0
        if cpu_fraction >= 1 or memory_fraction >= 1:
            return 0
        return int((1 - abs(cpu_fraction - memory_fraction)) * MAX_PRIORITY)


_FREE_IS_BEST: Final = UtilizationShape(((0, MAX_PRIORITY), (MAX_UTILIZATION, 0)))


class RequestedToCapacityRatio(Record, ResourceAllocationPriority):
    """The priority that maps utilization to a configured score.

    By default it prefers empty nodes.
    """

    name: ClassVar[str] = "RequestedToCapacityRatioPriority"
    shape: UtilizationShape = _FREE_IS_BEST

    def rate_resource(self, usage: ResourceAllocation) -> int:
        if usage.is_over_capacity:
            return self.shape.score_at(MAX_UTILIZATION)
        # Upstream rounds the free percentage down, so the utilization is rounded up.
        free_percent = (usage.capacity - usage.requested) * MAX_UTILIZATION // usage.capacity
        return self.shape.score_at(MAX_UTILIZATION - free_percent)
