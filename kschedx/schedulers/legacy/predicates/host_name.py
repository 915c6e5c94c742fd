"""HostName: a pod with spec.nodeName fits that node only.

Upstream: pkg/scheduler/algorithm/predicates/predicates.go (v1.11.10), PodFitsHost.
Differences: none.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import ClassVar

from kschedx.cluster.node_view import NodeView
from kschedx.cluster.pod_view import PodView
from kschedx.cluster.views import ClusterView
from kschedx.engine.causes.cause import Cause
from kschedx.engine.causes.placement import OtherNodeNamed
from kschedx.engine.plugin import NodeFilter, Prepared


class HostName(NodeFilter):
    """The predicate that rejects every node except the one in the pod's spec.nodeName."""

    name: ClassVar[str] = "HostName"

    def prepare(self, pod: PodView, cluster: ClusterView) -> Prepared:
        wanted = pod.pod.spec.node_name
        return Prepared(wanted, skip=not wanted)

    def filter(self, state: str, node: NodeView) -> Iterator[Cause]:
        if state != node.name:
            yield OtherNodeNamed(state)
