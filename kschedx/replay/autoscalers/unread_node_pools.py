"""The fallback for a cluster that has Karpenter nodes, but whose NodePools were not read.

This happens if the user's files or permissions do not cover NodePools. kschedx must then not claim
that a Pending pod gets no new node, so it reports that the answer is unknown.
"""

from collections.abc import Sequence

from kschedx.model.api.pod import Pod
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.model.cluster.workloads.ownership import is_one_per_node
from kschedx.model.ecosystem.karpenter import NODE_POOL
from kschedx.model.ecosystem.node_groups import KARPENTER
from kschedx.replay.autoscalers.autoscaler import AddedNode, Autoscaler
from kschedx.replay.autoscalers.reasons import Reason, Why
from kschedx.replay.autoscalers.scale_up import IGNORES_DAEMON_PODS, GroupAnswer, ScaleUp


class UnreadNodePools(Autoscaler):
    """A stand-in for the Karpenter model, used if the NodePools were not read.

    It plans no nodes, and answers "unknown" for every pod that Karpenter would consider.
    """

    def __init__(self, cluster: ClusterView) -> None:
        labels = (node.labels for node in cluster.nodes.values())
        self._pool_names = sorted(
            {node_labels[NODE_POOL] for node_labels in labels if NODE_POOL in node_labels}
        )

    def predict_scale_up(self, pod: Pod) -> ScaleUp:
        if is_one_per_node(pod):
            return ScaleUp(KARPENTER, pod_ignored_reason=IGNORES_DAEMON_PODS)
        answers = (
            GroupAnswer(name, Reason(Why.POOL_NOT_READ), is_decided=False)
            for name in self._pool_names
        )
        return ScaleUp(KARPENTER, group_answers=tuple(answers))

    def scale_up_plans(self, pods: Sequence[Pod]) -> Sequence[Sequence[AddedNode]]:
        return [()]

    def may_add_for(self, pod: Pod) -> bool:
        return False
