"""The interface that all autoscaler models implement, and its settings and result types."""

from collections.abc import Iterator, Sequence
from itertools import count
from typing import Final, Protocol

from kschedx.base.record import Record, replace
from kschedx.model.api.karpenter import InstanceType
from kschedx.model.api.node import Node
from kschedx.model.api.pod import Pod, PodCondition
from kschedx.model.cluster.clock import Seconds
from kschedx.model.cluster.views import ClusterView
from kschedx.replay.autoscalers.scale_up import ScaleUp
from kschedx.replay.autoscalers.shortfalls import NodePoolShortfall

_UNSCHEDULABLE: Final = PodCondition(type="PodScheduled", status="False", reason="Unschedulable")


class AutoscalerSettings(Record):
    """The user's assumptions about the cluster's autoscaler."""

    ignored: bool = False
    """Whether to ignore the autoscaler, so that no node is ever added."""
    instance_types: tuple[InstanceType, ...] = ()
    """The instance types that Karpenter can choose from.

    If empty, they come from kschedx's EC2 table or from the cluster's existing nodes.
    """
    node_start_seconds: Seconds = 60
    """The time from the autoscaler's decision to add a node until that node is Ready."""


class AddedNode(Record):
    """A node that the autoscaler decides to add, and the pods that it is added for."""

    node: Node
    like: Node
    """The existing node whose static pods are copied to the new node.

    If no existing node serves as a model, as with Karpenter, `like` is the new node itself.
    """
    pods: tuple[str, ...]
    delay_seconds: Seconds = 0
    """The time for which the autoscaler waits before it orders the node."""
    is_contested: bool = False
    """Whether pods compete for the nodes that its group may get, so that chance can matter."""
    doubt: str = ""
    """The name of an unknown node group that may grow for its pods instead; usually empty."""

    @property
    def is_copy(self) -> bool:
        return self.like is not self.node


def new_names(cluster: ClusterView) -> Iterator[str]:
    """Yield node names that the cluster does not use yet: "new-1", "new-2" and so on."""
    names = (f"new-{number}" for number in count(1))
    return (name for name in names if name not in cluster.nodes)


class Autoscaler(Protocol):
    """A model of a cluster's node autoscaler, which adds nodes for unschedulable pods."""

    def answer(self, pod: Pod) -> ScaleUp:
        """Predict whether a node is added for the pod."""

    def plans_node_for(self, pod: Pod) -> bool:
        """Return True only if the `answer` is not undecided, as it has a node. This is faster."""
        return False

    def plans(self, pods: Sequence[Pod]) -> Sequence[Sequence[AddedNode]]:
        """Return the nodes that it would add for these pods, for each of its random choices."""

    def shortfalls(self, pod: Pod) -> Iterator[NodePoolShortfall]:
        """Yield what each NodePool lacks for the pod and for those that wait with it."""
        return iter(())

    def manages(self, node: Node) -> bool:
        """Return whether nobody adds a node like this one by hand, as only the autoscaler can."""
        return False

    def may_add_for(self, pod: Pod) -> bool:
        """Return False only if no node that the autoscaler could add would take the pod.

        The result depends on no other pod and on no budget, and False also holds with more nodes.
        """


def mark_unschedulable(pod: Pod) -> Pod:
    """Return the pod with the condition for which autoscalers watch."""
    conditions = pod.status.conditions
    mark = _UNSCHEDULABLE
    if any(
        PodCondition(condition.type, condition.status, condition.reason) == mark
        for condition in conditions
    ):
        return pod
    others = (condition for condition in conditions if condition.type != mark.type)
    return replace(pod, status=replace(pod.status, conditions=(*others, mark)))
