"""PodToleratesNodeTaints: a pod must tolerate the taints of its node.

Upstream: pkg/scheduler/algorithm/predicates/predicates.go (v1.11.10), PodToleratesNodeTaints.
Differences: all untolerated taints are reported; upstream stops at the first.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import ClassVar

from kschedx.api.pod import Toleration
from kschedx.cluster.node_view import NodeView
from kschedx.cluster.placement import untolerated_taints
from kschedx.cluster.pod_view import PodView
from kschedx.cluster.views import ClusterView
from kschedx.engine.causes.cause import Cause
from kschedx.engine.causes.placement import UntoleratedTaint
from kschedx.engine.plugin import NodeFilter, Prepared


class PodToleratesNodeTaints(NodeFilter):
    """The predicate that rejects nodes with a taint that the pod does not tolerate."""

    name: ClassVar[str] = "PodToleratesNodeTaints"

    def prepare(self, pod: PodView, cluster: ClusterView) -> Prepared:
        return Prepared(pod.pod.spec.tolerations)

    def filter(self, state: Sequence[Toleration], node: NodeView) -> Iterator[Cause]:
        taints = node.node.spec.taints
        left = untolerated_taints(taints, state) if taints else []
        for taint in left:
            reported = (left[0].key, left[0].value)
            yield UntoleratedTaint(taint.key, taint.value, taint.effect, reported)
