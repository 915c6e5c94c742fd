"""TaintToleration: a pod must tolerate the taints of its node.

The filter rejects a node for each NoSchedule or NoExecute taint that the pod does not tolerate. An
untolerated PreferNoSchedule taint only lowers the node's score. In both steps, `state` holds the
pod's tolerations.

Upstream: plugins/tainttoleration/taint_toleration.go (v1.35.4), Filter, PreScore, Score.
Differences: all untolerated taints are reported; upstream stops at the first.
"""

from collections.abc import Iterable, Mapping, Sequence
from functools import lru_cache
from typing import Any, ClassVar

from kschedx.model.api.node import PREFER_NO_SCHEDULE, Taint
from kschedx.model.api.pod import Toleration
from kschedx.model.cluster.scheduling.placement import (
    COMPARISON_GATE,
    is_tolerated,
    untolerated_taints,
)
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.model.cluster.views.node_view import NodeView
from kschedx.model.cluster.views.pod_view import PodView
from kschedx.replay.engine.causes.cause import Cause
from kschedx.replay.engine.causes.placement import UntoleratedTaint
from kschedx.replay.engine.plugin import NodeFilter, Prepared, ScorePlugin, default_normalize
from kschedx.replay.schedulers.kube.plugin import KubePlugin


class TaintToleration(KubePlugin, NodeFilter, ScorePlugin):
    """The plugin that filters and scores nodes by the taints that the pod does not tolerate."""

    name: ClassVar[str] = "TaintToleration"
    has_prefilter: ClassVar[bool] = True
    prefilter_since: ClassVar[int] = 37
    has_prescore: ClassVar[bool] = True
    needs_prescore: ClassVar[bool] = True

    @property
    def _allows_comparisons(self) -> bool:
        """Whether tolerations can use the operators Lt and Gt, which compare numbers."""
        return self.release.enabled(COMPARISON_GATE)

    def prepare(self, pod: PodView, cluster: ClusterView) -> Prepared:
        return Prepared(pod.pod.spec.tolerations)

    def filter(self, state: tuple[Toleration, ...], node: NodeView) -> Iterable[Cause]:
        taints = node.node.spec.taints
        return _taint_causes(taints, state, comparing=self._allows_comparisons) if taints else ()

    def deciding_labels(self, state: object) -> frozenset[str]:
        """Return the node labels that `filter` reads: none, since only the taints matter."""
        return frozenset()

    def group_equivalent_nodes(
        self, state: Any, cluster: ClusterView
    ) -> Iterable[Sequence[NodeView]]:
        """Group the nodes with equal taints, so that one per group is filtered."""
        return cluster.node_index.by_taints

    def prepare_score(
        self, pod: PodView, cluster: ClusterView, nodes: Sequence[NodeView]
    ) -> Sequence[Toleration]:
        """Return the pod's tolerations that can apply to a PreferNoSchedule taint."""
        return [
            toleration
            for toleration in pod.pod.spec.tolerations
            if toleration.effect in ("", PREFER_NO_SCHEDULE)  # "" matches every effect
        ]

    def score(self, state: Sequence[Toleration], node: NodeView) -> int:
        """Count the untolerated PreferNoSchedule taints. `normalize` makes the fewest win."""
        if not node.node.spec.taints:
            return 0
        return sum(
            taint.effect == PREFER_NO_SCHEDULE
            and not is_tolerated(taint, state, comparing=self._allows_comparisons)
            for taint in node.node.spec.taints
        )

    def normalize(self, state: Any, scores: Mapping[str, int]) -> Mapping[str, int]:
        return default_normalize(scores, reverse=True)


@lru_cache(maxsize=4096)
def _taint_causes(
    taints: tuple[Taint, ...], tolerations: tuple[Toleration, ...], *, comparing: bool
) -> tuple[Cause, ...]:
    """Return a cause for each untolerated taint.

    The result is cached, because many nodes have the same taints. `comparing` enables the operators
    Lt and Gt.
    """
    untolerated = untolerated_taints(taints, tolerations, comparing=comparing)
    if not untolerated:
        return ()
    # Where the real scheduler's message names a taint, it is the first one.
    reported = untolerated[0].key, untolerated[0].value
    return tuple(
        UntoleratedTaint(taint.key, taint.value, taint.effect, reported) for taint in untolerated
    )
