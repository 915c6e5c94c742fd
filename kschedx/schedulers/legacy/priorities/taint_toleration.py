"""TaintTolerationPriority: prefer nodes with few untolerated PreferNoSchedule taints.

Upstream: pkg/scheduler/algorithm/priorities/taint_toleration.go (v1.11.10).
Differences: none.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any, ClassVar

from kschedx.api.node import PREFER_NO_SCHEDULE
from kschedx.api.pod import Toleration
from kschedx.cluster.node_view import NodeView
from kschedx.cluster.placement import untolerated_taints
from kschedx.cluster.pod_view import PodView
from kschedx.cluster.views import ClusterView
from kschedx.engine.plugin import default_normalize
from kschedx.schedulers.legacy.priorities.priority import MAX_PRIORITY, PriorityFunction


class TaintToleration(PriorityFunction):
    """The priority that prefers nodes with few untolerated PreferNoSchedule taints."""

    name: ClassVar[str] = "TaintTolerationPriority"

    def prepare_score(
        self, pod: PodView, cluster: ClusterView, nodes: Sequence[NodeView]
    ) -> Sequence[Toleration]:
        return pod.pod.spec.tolerations

    def score(self, state: Sequence[Toleration], node: NodeView) -> int:
        return len(untolerated_taints(node.node.spec.taints, state, (PREFER_NO_SCHEDULE,)))

    def normalize(self, state: Any, scores: Mapping[str, int]) -> Mapping[str, int]:
        return default_normalize(scores, reverse=True, highest=MAX_PRIORITY)
