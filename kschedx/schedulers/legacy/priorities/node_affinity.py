"""NodeAffinityPriority: prefer nodes that match the pod's preferred node affinity.

Upstream: pkg/scheduler/algorithm/priorities/node_affinity.go (v1.11.10).
Differences: none. A term's matchFields count for nothing.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any, ClassVar

from kschedx.api.selectors import NodeSelectorTerm, NodeTerm
from kschedx.cluster.views import ClusterView, NodeView, PodView
from kschedx.engine.plugin import CycleError, default_normalize
from kschedx.schedulers.legacy.priorities.priority import MAX_PRIORITY, Priority

WeightedTerms = Sequence[tuple[int, NodeTerm]]


class NodeAffinity(Priority):
    """The priority that scores nodes by the pod's preferred node affinity."""

    name: ClassVar[str] = "NodeAffinityPriority"

    def prepare_score(
        self, pod: PodView, cluster: ClusterView, nodes: Sequence[NodeView]
    ) -> WeightedTerms:
        """Return the pod's preferred terms with their weights.

        Raises CycleError for a term that cannot be parsed.
        """
        affinity = pod.pod.spec.affinity
        rules = affinity.node_affinity if affinity is not None else None
        terms = []
        for preferred in rules.preferred if rules is not None else ():
            expressions = preferred.preference.match_expressions
            if not preferred.weight or not expressions:
                continue
            term = NodeTerm(NodeSelectorTerm(match_expressions=expressions))
            if not term.valid:
                raise CycleError("a preferred node affinity term cannot be parsed")
            terms.append((preferred.weight, term))
        return terms

    def score(self, state: WeightedTerms, node: NodeView) -> int:
        return sum(weight for weight, term in state if term.matches(node.name, node.labels))

    def normalize(self, state: Any, scores: Mapping[str, int]) -> Mapping[str, int]:
        return default_normalize(scores, reverse=False, highest=MAX_PRIORITY)
