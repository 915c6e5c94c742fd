"""NodeUnschedulable: a cordoned node accepts only pods that tolerate the unschedulable taint.

`kubectl cordon` sets a node's `spec.unschedulable`, which is the field that this plugin reads. It
is skipped for a pod that tolerates `node.kubernetes.io/unschedulable`, as DaemonSet pods do.

Upstream: plugins/nodeunschedulable/node_unschedulable.go (v1.35.4), Filter.
Differences: none.
"""

from collections.abc import Iterable, Sequence
from typing import ClassVar

from kschedx.model.api.node import UNSCHEDULABLE
from kschedx.model.cluster.scheduling.placement import is_tolerated
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.model.cluster.views.node_view import NodeView
from kschedx.model.cluster.views.pod_view import PodView
from kschedx.replay.engine.causes.cause import Cause
from kschedx.replay.engine.causes.placement import NodeCordoned
from kschedx.replay.engine.plugin import NodeFilter, Prepared
from kschedx.replay.schedulers.kube.plugin import KubePlugin


class NodeUnschedulable(KubePlugin, NodeFilter):
    """The plugin that rejects cordoned nodes, unless the pod tolerates the unschedulable taint."""

    name: ClassVar[str] = "NodeUnschedulable"
    has_prefilter: ClassVar[bool] = True
    prefilter_since: ClassVar[int] = 37

    def prepare(self, pod: PodView, cluster: ClusterView) -> Prepared:
        return Prepared(skip=is_tolerated(UNSCHEDULABLE, pod.pod.spec.tolerations))

    def filter(self, state: None, node: NodeView) -> Iterable[Cause]:
        return (NodeCordoned(),) if node.node.spec.unschedulable else ()

    def deciding_labels(self, state: object) -> frozenset[str]:
        """Return the node labels that `filter` reads: none, since only the cordon matters."""
        return frozenset()

    def group_equivalent_nodes(
        self, state: None, cluster: ClusterView
    ) -> Iterable[Sequence[NodeView]]:
        """Group the nodes with equal taints and cordon, so that one per group is filtered."""
        return cluster.node_index.by_taints
