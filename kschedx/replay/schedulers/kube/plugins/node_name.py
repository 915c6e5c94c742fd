"""NodeName: a pod with spec.nodeName can run only on that node.

Upstream: plugins/nodename/node_name.go (v1.35.4), Filter; v1.37.2 for PreFilter.
Differences: none.
"""

from collections.abc import Iterator
from typing import ClassVar

from kschedx.model.cluster.node_view import NodeView
from kschedx.model.cluster.pod_view import PodView
from kschedx.model.cluster.views import ClusterView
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
        narrows = self.release.minor >= self.prefilter_since
        return Prepared(node_name, nodes=frozenset((node_name,)) if narrows else None)

    def filter(self, state: str, node: NodeView) -> Iterator[Cause]:
        if node.name != state:
            yield OtherNodeNamed(state)
