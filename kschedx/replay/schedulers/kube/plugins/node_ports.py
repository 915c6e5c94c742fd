"""NodePorts: two pods on a node cannot hold the same host port on overlapping addresses.

`prepare` collects the pod's host ports once, and skips the plugin if there are none. `filter` gets
them as its `state`, and yields a reason for each port that is already taken on the node.

Upstream: plugins/nodeports/node_ports.go (v1.35.4), PreFilter, Filter; kube-scheduler
framework/types.go (v0.35.4), HostPortInfo.
Differences: every conflicting port is reported, together with a pod that uses it. Upstream stops at
the first conflict.
"""

from collections.abc import Iterator
from typing import ClassVar

from kschedx.model.cluster.scheduling.host_ports import HostPort
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.model.cluster.views.node_view import NodeView
from kschedx.model.cluster.views.pod_view import PodView
from kschedx.replay.engine.causes.cause import Cause
from kschedx.replay.engine.plugin import NodeFilter, Prepared
from kschedx.replay.schedulers.kube.plugin import KubePlugin
from kschedx.replay.schedulers.shared.filters import ports_in_use


class NodePorts(KubePlugin, NodeFilter):
    """The plugin that rejects nodes on which one of the pod's host ports is in use."""

    name: ClassVar[str] = "NodePorts"
    has_prefilter: ClassVar[bool] = True
    needs_prefilter: ClassVar[bool] = True

    def prepare(self, pod: PodView, cluster: ClusterView) -> Prepared:
        ports = tuple(dict.fromkeys(pod.host_ports))
        return Prepared(ports, skip=not ports)

    def filter(self, state: tuple[HostPort, ...], node: NodeView) -> Iterator[Cause]:
        return ports_in_use(state, node)
