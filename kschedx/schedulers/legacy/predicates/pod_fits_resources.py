"""PodFitsResources: a node must have a free pod slot and enough free resources for the pod.

Upstream: pkg/scheduler/algorithm/predicates/predicates.go (v1.11.10), PodFitsResources.
Differences: none.
"""

from __future__ import annotations

from collections.abc import Collection, Iterator, Mapping
from typing import ClassVar, Final

from kschedx.api.quantity import CPU, EPHEMERAL_STORAGE, MEMORY, PODS
from kschedx.cluster.accounting import is_extended
from kschedx.cluster.node_view import NodeView
from kschedx.cluster.pod_view import PodView
from kschedx.cluster.views import ClusterView
from kschedx.engine.causes.cause import Cause
from kschedx.engine.causes.room import InsufficientResource, TooManyPods
from kschedx.engine.plugin import NodeFilter, Prepared

ALWAYS: Final = (CPU, MEMORY, EPHEMERAL_STORAGE)
"""Resources that are checked even if the pod requests only other resources.

For example, memory is checked for a pod that requests only cpu.
"""


class PodFitsResources(NodeFilter):
    """The predicate that rejects nodes without a free pod slot or enough free resources."""

    name: ClassVar[str] = "PodFitsResources"

    def __init__(self, ignored: Collection[str] = ()) -> None:
        """Create the predicate. `ignored` names extended resources that an extender manages."""
        self.ignored = frozenset(ignored)

    def prepare(self, pod: PodView, cluster: ClusterView) -> Prepared:
        asked = pod.spec_requests
        scalars = sorted(name for name in asked if name not in ALWAYS)
        if not scalars and not any(asked.values()):
            return Prepared({})
        kept = [name for name in scalars if not (name in self.ignored and is_extended(name))]
        return Prepared({name: asked.get(name, 0) for name in (*ALWAYS, *kept)})

    def filter(self, state: Mapping[str, int], node: NodeView) -> Iterator[Cause]:
        allocatable, used = node.allocatable, node.requested
        slots = allocatable.get(PODS, 0)
        if len(node.pods) >= slots:
            yield TooManyPods(len(node.pods), slots)
        for name, wanted in state.items():
            taken, total = used.get(name, 0), allocatable.get(name, 0)
            if total < wanted + taken:
                yield InsufficientResource(name, wanted, taken, total)
