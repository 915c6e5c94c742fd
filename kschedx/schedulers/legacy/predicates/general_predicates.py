"""GeneralPredicates: the combined check of resources, node name, host ports and node selector.

Upstream: pkg/scheduler/algorithm/predicates/predicates.go (v1.11.10), GeneralPredicates.
Differences: none.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import Any, ClassVar

from kschedx.cluster.node_view import NodeView
from kschedx.cluster.pod_view import PodView
from kschedx.cluster.views import ClusterView
from kschedx.engine.causes.cause import Cause
from kschedx.engine.plugin import NodeFilter, Prepared
from kschedx.schedulers.legacy.predicates.host_name import HostName
from kschedx.schedulers.legacy.predicates.match_node_selector import MatchNodeSelector
from kschedx.schedulers.legacy.predicates.pod_fits_host_ports import PodFitsHostPorts
from kschedx.schedulers.legacy.predicates.pod_fits_resources import PodFitsResources


class GeneralPredicates(NodeFilter):
    """The predicate that checks resources, node name, host ports and node selector together."""

    name: ClassVar[str] = "GeneralPredicates"

    def __init__(self, resources: PodFitsResources | None = None) -> None:
        self.parts: tuple[NodeFilter, ...] = (
            resources or PodFitsResources(),
            HostName(),
            PodFitsHostPorts(),
            MatchNodeSelector(),
        )

    def prepare(self, pod: PodView, cluster: ClusterView) -> Prepared:
        prepared = [(part, part.prepare(pod, cluster)) for part in self.parts]
        return Prepared([(part, known.state) for part, known in prepared if not known.skip])

    def filter(self, state: Sequence[tuple[NodeFilter, Any]], node: NodeView) -> Iterator[Cause]:
        for part, own in state:
            yield from part.filter(own, node)
