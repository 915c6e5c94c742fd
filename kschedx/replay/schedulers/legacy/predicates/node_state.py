"""The predicates on a node's conditions, taints and labels.

Upstream: pkg/scheduler/algorithm/predicates/predicates.go (v1.11.10), CheckNodeConditionPredicate,
CheckNodeMemoryPressurePredicate and those after it, PodToleratesNodeTaints, CheckNodeLabelPresence;
pkg/apis/core/v1/helper/qos/qos.go, GetPodQOS.
Differences: all untolerated taints and all wrong labels are reported; upstream stops at the first.
"""

from collections.abc import Iterator, Sequence
from typing import Any, ClassVar, Final

from kschedx.base.record import Record
from kschedx.model.api.pod import Pod, Toleration
from kschedx.model.api.quantity import CPU, MEMORY, to_nano
from kschedx.model.cluster.node_view import NodeView
from kschedx.model.cluster.placement import untolerated_taints
from kschedx.model.cluster.pod_view import PodView
from kschedx.model.cluster.views import ClusterView
from kschedx.replay.engine.causes.cause import Cause
from kschedx.replay.engine.causes.legacy import LabelNotAsInPolicy, UnhealthyNode
from kschedx.replay.engine.causes.placement import NodeCordoned, UntoleratedTaint
from kschedx.replay.engine.plugin import SKIP, NodeFilter, Prepared

REQUIRED: Final = {"Ready": "True", "OutOfDisk": "False", "NetworkUnavailable": "False"}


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


MEMORY_PRESSURE: Final = "MemoryPressure"
DISK_PRESSURE: Final = "DiskPressure"
PID_PRESSURE: Final = "PIDPressure"


def is_best_effort(pod: Pod) -> bool:
    """Return whether the pod is BestEffort, that is, has no cpu or memory requests or limits.

    Init containers are ignored.
    """
    return not any(
        to_nano(amounts.get(name, 0)) > 0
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


class PodToleratesNodeTaints(NodeFilter):
    """The predicate that rejects nodes with a taint that the pod does not tolerate."""

    name: ClassVar[str] = "PodToleratesNodeTaints"

    def prepare(self, pod: PodView, cluster: ClusterView) -> Prepared:
        return Prepared(pod.pod.spec.tolerations)

    def filter(self, state: Sequence[Toleration], node: NodeView) -> Iterator[Cause]:
        taints = node.node.spec.taints
        left = untolerated_taints(taints, state) if taints else []
        for taint in left:
            reported = (left[0].key, left[0].value)
            yield UntoleratedTaint(taint.key, taint.value, taint.effect, reported)


class NodeLabelPresence(Record, NodeFilter):
    """The predicate that requires or forbids node labels. It runs only if a policy enables it."""

    name: ClassVar[str] = "CheckNodeLabelPresence"
    labels: tuple[str, ...] = ()
    presence: bool = True

    def filter(self, state: Any, node: NodeView) -> Iterator[Cause]:
        for label in self.labels:
            if (label in node.labels) is not self.presence:
                yield LabelNotAsInPolicy(label, self.presence)
