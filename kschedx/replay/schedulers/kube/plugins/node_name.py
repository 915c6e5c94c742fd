"""NodeName: a pod with spec.nodeName can run only on that node.

`prepare` runs once for the pod, and its state, the node's name, is passed to `filter` for each
node. `filter` yields the reason why the node rejects the pod, or nothing if the pod fits.

Upstream: plugins/nodename/node_name.go (v1.35.4), Filter; v1.37.2 for PreFilter.
Differences: none.
"""

from collections.abc import Iterator
from typing import ClassVar

from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.model.cluster.views.node_view import NodeView
from kschedx.model.cluster.views.pod_view import PodView
from kschedx.replay.engine.causes.cause import Cause
from kschedx.replay.engine.causes.placement import OtherNodeNamed
from kschedx.replay.engine.plugin import SKIP, NodeFilter, Prepared
from kschedx.replay.schedulers.kube.plugin import KubePlugin


class NodeName(KubePlugin, NodeFilter):
    """The plugin that rejects every node except the one in the pod's spec.nodeName."""

    name: ClassVar[str] = "NodeName"
    has_prefilter: ClassVar[bool] = True
    prefilter_since: ClassVar[int] = 37

    def prepare(self, pod: PodView, cluster: ClusterView) -> Prepared:
        node_name = pod.pod.spec.node_name
        if not node_name:
            return SKIP
        if self.release.minor >= self.prefilter_since:
            # PreFilter names the only node to check, so the others are never filtered.
            return Prepared(node_name, allowed_nodes=frozenset((node_name,)))
        return Prepared(node_name)

    def filter(self, state: str, node: NodeView) -> Iterator[Cause]:
        if node.name != state:
            yield OtherNodeNamed(state)
