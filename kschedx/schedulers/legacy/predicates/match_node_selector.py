"""MatchNodeSelector: the node must match the pod's nodeSelector and required node affinity.

Upstream: pkg/scheduler/algorithm/predicates/predicates.go (v1.11.10), PodMatchNodeSelector.
Differences: none.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import ClassVar

from kschedx.cluster.node_view import NodeView
from kschedx.cluster.placement import RequiredNodeAffinity
from kschedx.cluster.pod_view import PodView
from kschedx.cluster.views import ClusterView
from kschedx.engine.causes.cause import Cause
from kschedx.engine.plugin import NodeFilter, Prepared
from kschedx.schedulers.shared.node_affinity import mismatch


class MatchNodeSelector(NodeFilter):
    """The predicate that enforces the pod's nodeSelector and required node affinity."""

    name: ClassVar[str] = "MatchNodeSelector"

    def prepare(self, pod: PodView, cluster: ClusterView) -> Prepared:
        required = RequiredNodeAffinity.of(pod.pod)
        return Prepared(required, skip=not required.labels and required.terms is None)

    def filter(self, state: RequiredNodeAffinity, node: NodeView) -> Iterator[Cause]:
        return mismatch(state, node)
