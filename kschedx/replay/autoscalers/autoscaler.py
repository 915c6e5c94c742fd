"""The interface that all autoscaler models implement, and its settings and result types.

A model is made for one state of a cluster, and has two main uses. `predict_scale_up` explains
whether one Pending pod will get a new node. `scale_up_plans` lists the nodes that would be added
for all waiting pods, so that a simulation can add them.
"""

from collections.abc import Iterator, Sequence
from itertools import count
from typing import Final, Protocol

from kschedx.base.record import Record, replace
from kschedx.model.api.karpenter import InstanceType
from kschedx.model.api.node import Node
from kschedx.model.api.pod import Pod, PodCondition
from kschedx.model.cluster.clock import Seconds
from kschedx.model.cluster.views.cluster_view import ClusterView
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
    model_node: Node
    """The existing node whose static pods are copied to the new node.

    If no existing node serves as a model, as with Karpenter, `model_node` is the new node itself.
    """
    pod_keys: tuple[str, ...]
    """The keys, "namespace/name", of the pods that the node is added for."""
    delay_seconds: Seconds = 0
    """The time for which the autoscaler waits before it orders the node."""
    is_contested: bool = False
    """Whether chance may matter, because pods compete for a limited number of new nodes."""
    untried_plan_may_fail: bool = False
    """Whether the autoscaler has too many choices to replay, of which one may serve fewer pods."""
    unknown_group: str = ""
    """The name of a node group with unknown nodes that may be grown instead; usually empty."""

    @property
    def is_copy(self) -> bool:
        """Whether the node is modelled on an existing one."""
        return self.model_node is not self.node


def unused_node_names(cluster: ClusterView) -> Iterator[str]:
    """Yield node names that the cluster does not use yet: "new-1", "new-2" and so on."""
    names = (f"new-{number}" for number in count(1))
    return (name for name in names if name not in cluster.nodes)


class Autoscaler(Protocol):
    """A model of a cluster's node autoscaler, which adds nodes for unschedulable pods."""

    def predict_scale_up(self, pod: Pod) -> ScaleUp:
        """Predict whether a node is added for the pod."""

    def plans_node_for(self, pod: Pod) -> bool:
        """Return whether a node is surely planned for the pod.

        This is a shortcut for `predict_scale_up`. True means that its answer would have a node, and
        would not be undecided. False means nothing, so a model need not implement this.
        """
        return False

    def scale_up_plans(self, pods: Sequence[Pod]) -> Sequence[Sequence[AddedNode]]:
        """Return the possible lists of nodes that the autoscaler would add for these pods.

        There is at least one list. There are several if the autoscaler's random choices matter.
        """

    def shortfalls(self, pod: Pod) -> Iterator[NodePoolShortfall]:
        """Yield what each NodePool lacks to add nodes for the pod and its waiting replicas."""
        return iter(())

    def manages(self, node: Node) -> bool:
        """Return whether only the autoscaler adds nodes like this one, so that a user cannot."""
        return False

    def may_add_for(self, pod: Pod) -> bool:
        """Return False only if no node that the autoscaler could add would take the pod.

        This is a rough test that ignores the other waiting pods. A False stays valid when the
        cluster gets more nodes.
        """


def mark_unschedulable(pod: Pod) -> Pod:
    """Return the pod with the condition Unschedulable, for which autoscalers watch.

    If the pod has that condition already, the very same object is returned.
    """
    conditions = pod.status.conditions
    if any(
        PodCondition(condition.type, condition.status, condition.reason) == _UNSCHEDULABLE
        for condition in conditions
    ):
        return pod
    others = (condition for condition in conditions if condition.type != _UNSCHEDULABLE.type)
    return replace(pod, status=replace(pod.status, conditions=(*others, _UNSCHEDULABLE)))
