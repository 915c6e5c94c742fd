"""The model for a cluster that runs both Karpenter and Cluster Autoscaler.

A Pending pod gets a node if either of them adds one. The first autoscaler, Karpenter, is always
asked first, and the model of the second is only built when it is needed.
"""

from collections.abc import Callable, Iterator, Sequence
from functools import cached_property

from kschedx.base.record import replace
from kschedx.model.api.node import Node
from kschedx.model.api.pod import Pod
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.replay.autoscalers.autoscaler import AddedNode, Autoscaler
from kschedx.replay.autoscalers.scale_up import ScaleUp
from kschedx.replay.autoscalers.shortfalls import NodePoolShortfall


class TwoAutoscalers(Autoscaler):
    """A model of two autoscalers in one cluster.

    For each pod, it asks both and returns the answer that comes closer to adding a node.
    """

    def __init__(
        self,
        first: Callable[[ClusterView], Autoscaler],
        second: Callable[[ClusterView], Autoscaler],
        cluster: ClusterView,
    ) -> None:
        self._first = first(cluster)
        self._second = second
        self._cluster = cluster

    @cached_property
    def _second_model(self) -> Autoscaler:
        return self._second(self._cluster)

    def predict_scale_up(self, pod: Pod) -> ScaleUp:
        first = self._first.predict_scale_up(pod)
        if first.adds_node:
            return first
        second = self._second_model.predict_scale_up(pod)
        if _closeness(second) > _closeness(first):
            return second if second.adds_node else replace(second, other_autoscaler_answer=first)
        return replace(first, other_autoscaler_answer=second)

    def shortfalls(self, pod: Pod) -> Iterator[NodePoolShortfall]:
        return self._first.shortfalls(pod)

    def scale_up_plans(self, pods: Sequence[Pod]) -> Sequence[Sequence[AddedNode]]:
        """Return all nodes that the two autoscalers would add for these pods.

        The second autoscaler gets only the pods for which the first adds no node.
        """
        first_plan = self._first.scale_up_plans(pods)[0]  # Karpenter leaves nothing to chance
        served_keys = {key for added in first_plan for key in added.pod_keys}
        remaining_pods = [pod for pod in pods if pod.key not in served_keys]
        if not remaining_pods:
            return [first_plan]
        with_new_nodes = self._cluster.with_objects([added.node for added in first_plan])
        return [
            [*first_plan, *plan]
            for plan in self._second(with_new_nodes).scale_up_plans(remaining_pods)
        ]

    def manages(self, node: Node) -> bool:
        return self._first.manages(node) or self._second_model.manages(node)

    def may_add_for(self, pod: Pod) -> bool:
        return self._first.may_add_for(pod) or self._second_model.may_add_for(pod)


def _closeness(answer: ScaleUp) -> tuple[bool, bool, bool]:
    """Return a sort key that ranks an autoscaler's answer by how close it is to adding a node.

    "Adds a node" ranks highest, then "may add a node", then "adds no node". In a tie, an answer
    ranks higher if only a limit or a fault prevents the new node.
    """
    return answer.adds_node is True, answer.adds_node is None, answer.obstacle is not None
