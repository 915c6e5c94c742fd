"""The predicates CheckNodeMemoryPressure, CheckNodeDiskPressure and CheckNodePIDPressure.

Upstream: pkg/scheduler/algorithm/predicates/predicates.go (v1.11.10), CheckNodeMemoryPressurePredicate
and those after it; pkg/apis/core/v1/helper/qos/qos.go, GetPodQOS.
Differences: none.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any, Final

from kschedx.api.pod import Pod
from kschedx.api.quantity import CPU, MEMORY, nano
from kschedx.cluster.node_view import NodeView
from kschedx.cluster.pod_view import PodView
from kschedx.cluster.views import ClusterView
from kschedx.engine.causes.cause import Cause
from kschedx.engine.causes.legacy import UnhealthyNode
from kschedx.engine.plugin import SKIP, NodeFilter, Prepared

MEMORY_PRESSURE: Final = "MemoryPressure"
DISK_PRESSURE: Final = "DiskPressure"
PID_PRESSURE: Final = "PIDPressure"


def is_best_effort(pod: Pod) -> bool:
    """Return whether the pod is BestEffort, that is, has no cpu or memory requests or limits.

    Init containers are ignored.
    """
    return not any(
        nano(amounts.get(name, 0)) > 0
        for container in pod.spec.containers
        for amounts in (container.resources.requests, container.resources.limits)
        for name in (CPU, MEMORY)
    )


class CheckNodePressure(NodeFilter):
    """The predicate that rejects nodes under one kind of pressure: memory, disk or PID."""

    def __init__(self, condition: str) -> None:
        self.condition = condition
        self.name = f"CheckNode{condition}"  # type: ignore[misc]  # one class for three rules

    def prepare(self, pod: PodView, cluster: ClusterView) -> Prepared:
        spared = self.condition == MEMORY_PRESSURE and not is_best_effort(pod.pod)
        return SKIP if spared else Prepared()

    def filter(self, state: Any, node: NodeView) -> Iterator[Cause]:
        # The last condition of a type counts.
        for condition in reversed(node.node.status.conditions):
            if condition.type == self.condition:
                if condition.status == "True":
                    yield UnhealthyNode(condition.type, condition.status)
                return
