"""The predicates of kube-scheduler 1.11 that check a node's conditions, taints and labels.

They explain messages such as "node(s) were not ready". Unlike later releases, 1.11 reads a node's
conditions directly, and not through taints, so no toleration helps against them. In each class,
`filter` yields the reasons to reject one node, and its `state` comes from `prepare`.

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
from kschedx.model.cluster.scheduling.placement import untolerated_taints
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.model.cluster.views.node_view import NodeView
from kschedx.model.cluster.views.pod_view import PodView
from kschedx.replay.engine.causes.cause import Cause
from kschedx.replay.engine.causes.legacy import LabelNotAsInPolicy, UnhealthyNode
from kschedx.replay.engine.causes.placement import NodeCordoned, UntoleratedTaint
from kschedx.replay.engine.plugin import SKIP, NodeFilter, Prepared

REQUIRED_CONDITIONS: Final = frozendict() | {
    "Ready": "True",
    "OutOfDisk": "False",
    "NetworkUnavailable": "False",
}
"""The status that each of these conditions must have. A node may also lack the condition."""


class CheckNodeCondition(NodeFilter):
    """The predicate that rejects unhealthy and cordoned nodes.

    A node is unhealthy if it is not Ready, is out of disk space or has no network.
    """

    name: ClassVar[str] = "CheckNodeCondition"

    def filter(self, state: Any, node: NodeView) -> Iterator[Cause]:
        for condition in node.node.status.conditions:
            if (
                condition.type in REQUIRED_CONDITIONS
                and condition.status != REQUIRED_CONDITIONS[condition.type]
            ):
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
    for container in pod.spec.containers:
        for amounts in (container.resources.requests, container.resources.limits):
            if any(to_nano(amounts.get(name, 0)) > 0 for name in (CPU, MEMORY)):
                return False
    return True


class CheckNodePressure(NodeFilter):
    """The predicate that rejects nodes under one kind of pressure: memory, disk or PID."""

    def __init__(self, condition: str) -> None:
        self.condition = condition
        self.name = f"CheckNode{condition}"  # type: ignore[misc]  # one class for three rules

    def prepare(self, pod: PodView, cluster: ClusterView) -> Prepared:
        # Memory pressure keeps only BestEffort pods off a node. The other kinds apply to all pods.
        if self.condition == MEMORY_PRESSURE and not is_best_effort(pod.pod):
            return SKIP
        return Prepared()

    def filter(self, state: Any, node: NodeView) -> Iterator[Cause]:
        # If a node lists a type of condition twice, only the last entry counts.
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
        untolerated = untolerated_taints(taints, state) if taints else []
        for taint in untolerated:
            # Each cause also records the first such taint, at which the real scheduler stops.
            first_taint = (untolerated[0].key, untolerated[0].value)
            yield UntoleratedTaint(taint.key, taint.value, taint.effect, first_taint)


class NodeLabelPresence(Record, NodeFilter):
    """The predicate that requires or forbids node labels. It runs only if a policy enables it."""

    name: ClassVar[str] = "CheckNodeLabelPresence"
    labels: tuple[str, ...] = ()
    presence: bool = True
    """True if a node must have all of the `labels`, and False if it must have none of them."""

    def filter(self, state: Any, node: NodeView) -> Iterator[Cause]:
        for label in self.labels:
            if (label in node.labels) is not self.presence:
                yield LabelNotAsInPolicy(label, self.presence)
