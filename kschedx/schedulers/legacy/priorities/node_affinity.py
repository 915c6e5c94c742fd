"""NodeAffinityPriority: prefer nodes that match the pod's preferred node affinity.

Upstream: pkg/scheduler/algorithm/priorities/node_affinity.go (v1.11.10).
Differences: a term that the API server would reject gets a generic error message. A term's
`matchFields` are ignored, as they are upstream.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any, ClassVar

from kschedx.api.label_syntax import go_quote, label_value_error, reword_for_version
from kschedx.api.numbers import parse_integer
from kschedx.api.selectors import (
    GREATER_THAN,
    LESS_THAN,
    NodeSelectorRequirement,
    NodeSelectorTerm,
    NodeTerm,
)
from kschedx.cluster.node_view import NodeView
from kschedx.cluster.pod_view import PodView
from kschedx.cluster.views import ClusterView
from kschedx.engine.plugin import CycleError, default_normalize
from kschedx.schedulers.legacy.priorities.priority import MAX_PRIORITY, PriorityFunction

WeightedTerms = Sequence[tuple[int, NodeTerm]]


class NodeAffinity(PriorityFunction):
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
                raise CycleError(_error_in(expressions))
            terms.append((preferred.weight, term))
        return terms

    def score(self, state: WeightedTerms, node: NodeView) -> int:
        return sum(weight for weight, term in state if term.matches(node.name, node.labels))

    def normalize(self, state: Any, scores: Mapping[str, int]) -> Mapping[str, int]:
        return default_normalize(scores, reverse=False, highest=MAX_PRIORITY)


def _error_in(expressions: Sequence[NodeSelectorRequirement]) -> str:
    """Return the error for the first invalid value in a term. Upstream: labels.NewRequirement."""
    for expression in expressions:
        for value in expression.values:
            if expression.operator in (GREATER_THAN, LESS_THAN) and parse_integer(value) is None:
                return "for 'Gt', 'Lt' operators, the value must be an integer"
            if complaint := label_value_error(value):
                return f"invalid label value: {go_quote(value)}: {reword_for_version(complaint, minor=11)}"
    return "a preferred node affinity term cannot be parsed"
