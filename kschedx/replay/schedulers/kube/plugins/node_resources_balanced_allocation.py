"""NodeResourcesBalancedAllocation: prefer nodes whose resources fill up evenly.

A node whose cpu is fully requested cannot use its remaining memory. So this plugin scores a node
by how close the requested fractions of its resources would be with the pod on it: 60% of both cpu
and memory is better than 90% of one and 30% of the other.

Upstream: plugins/noderesources/balanced_allocation.go (v1.32.13, v1.35.4, v1.36.3), PreScore,
Score.
Differences: none.
"""

import math
from collections.abc import Mapping, Sequence
from typing import Any, ClassVar, Self

from kschedx.model.api.plugin_args import (
    NodeResourcesBalancedAllocationArgs,
    invalid_args_error,
    read_args,
)
from kschedx.model.api.release import Release
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.model.cluster.views.node_view import NodeView
from kschedx.model.cluster.views.pod_view import PodView
from kschedx.replay.engine.plugin import MAX_NODE_SCORE, Reads, ScorePlugin
from kschedx.replay.schedulers.kube.plugin import KubePlugin
from kschedx.replay.schedulers.kube.resource_scoring import (
    CPU_AND_MEMORY,
    ScoredResource,
    resource_usages,
    scored_resources,
)


def _balance_score(fractions: Sequence[float]) -> int:
    """Return a score for how evenly a node's resources are used.

    `fractions` holds the used fraction of each resource. The score ranges from 50 (one resource
    full, another empty) to 100 (all equally full). The floating point operations follow upstream's
    order, so that the result is the same integer. sum() would not keep that order.
    """
    deviation = 0.0  # the standard deviation of the fractions
    if len(fractions) == 2:  # upstream's short cut for cpu and memory
        deviation = abs((fractions[0] - fractions[1]) / 2)
    elif len(fractions) > 2:
        total = 0.0
        for fraction in fractions:
            total += fraction
        mean = total / len(fractions)
        squares = 0.0
        for fraction in fractions:
            squares += (fraction - mean) * (fraction - mean)
        deviation = math.sqrt(squares / len(fractions))
    return int((1 - deviation) * MAX_NODE_SCORE)


class NodeResourcesBalancedAllocation(KubePlugin, ScorePlugin):
    """The plugin that prefers nodes on which all resources would be evenly utilized."""

    name: ClassVar[str] = "NodeResourcesBalancedAllocation"
    has_prescore: ClassVar[bool] = True
    score_is_cacheable: ClassVar[bool] = True
    resources: tuple[ScoredResource, ...] = CPU_AND_MEMORY

    @classmethod
    def from_args(cls, args: Mapping[str, Any], release: Release) -> Self:
        parsed = read_args(NodeResourcesBalancedAllocationArgs, cls.name, args)
        resources = scored_resources(cls.name, parsed.resources, max_weight=1)
        if len({resource.name for resource in resources}) < len(resources):
            raise invalid_args_error(cls.name, "a resource is named twice")
        return cls(release, resources)

    def pod_parts_read(self, pod: PodView) -> Reads:
        return Reads.SPEC

    def prepare_score(
        self, pod: PodView, cluster: ClusterView, nodes: Sequence[NodeView]
    ) -> Sequence[int] | None:
        """Return the pod's request for each scored resource. A missing request counts as 0.

        From 1.33 on, return None if all these requests are 0, because such a pod is not scored.
        """
        requests = tuple(pod.requests.get(resource.name, 0) for resource in self.resources)
        return requests if self.release.minor <= 32 or any(requests) else None

    def score(self, state: Sequence[int], node: NodeView) -> int:
        """Score the node for a pod with the requests in `state`."""
        node_usages = resource_usages(node, self.resources, state, stand_ins=False)
        with_pod = _balance_score(
            [min(1.0, float(usage.requested) / float(usage.allocatable)) for usage in node_usages]
        )
        if self.release.minor <= 35:
            return with_pod
        # From 1.36 on, the score is for how much the pod improves the balance. The change, from -50
        # to 50, is mapped to the range from 50 to 100, so that no change scores 75.
        without_pod = _balance_score(
            [min(1.0, float(usage.used) / float(usage.allocatable)) for usage in node_usages]
        )
        half = MAX_NODE_SCORE // 2
        return half + (half + with_pod - without_pod) // 2
