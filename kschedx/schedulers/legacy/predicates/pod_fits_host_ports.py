"""PodFitsHostPorts: two pods on a node cannot hold the same host port on overlapping addresses.

Upstream: pkg/scheduler/algorithm/predicates/predicates.go (v1.11.10), PodFitsHostPorts.
Differences: all ports in use are reported with a pod that uses them; upstream stops at the first.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import ClassVar

from kschedx.cluster.host_ports import HostPort
from kschedx.cluster.node_view import NodeView
from kschedx.cluster.pod_view import PodView
from kschedx.cluster.views import ClusterView
from kschedx.engine.causes.cause import Cause
from kschedx.engine.plugin import NodeFilter, Prepared
from kschedx.schedulers.shared.host_ports import ports_in_use


class PodFitsHostPorts(NodeFilter):
    """The predicate that rejects nodes on which one of the pod's host ports is in use."""

    name: ClassVar[str] = "PodFitsHostPorts"

    def prepare(self, pod: PodView, cluster: ClusterView) -> Prepared:
        ports = tuple(dict.fromkeys(pod.host_ports))
        return Prepared(ports, skip=not ports)

    def filter(self, state: tuple[HostPort, ...], node: NodeView) -> Iterator[Cause]:
        return ports_in_use(state, node)
