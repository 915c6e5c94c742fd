"""The scoring phase of 1.11, which scores the feasible nodes and picks the best.

Upstream: pkg/scheduler/core/generic_scheduler.go (v1.11.10), PrioritizeNodes, selectHost.
Differences: all nodes with the best score win; upstream takes them in turn.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence

from kschedx.cluster.node_view import NodeView
from kschedx.cluster.pod_view import PodView
from kschedx.cluster.views import ClusterView
from kschedx.engine.attempt import NodeScore
from kschedx.schedulers.legacy.priorities.registry import Priorities


def score_nodes(
    priorities: Priorities, pod: PodView, cluster: ClusterView, nodes: Sequence[NodeView]
) -> dict[str, NodeScore]:
    """Score the feasible nodes with the priorities, and return the scores by node name.

    Raises CycleError if a priority fails.
    """
    raw: dict[str, Mapping[str, int]] = {}
    weighted: dict[str, dict[str, int]] = {}
    for name, priority, weight in priorities:
        state = priority.prepare_score(pod, cluster, nodes)
        counted = {node.name: priority.score(state, node) for node in nodes}
        scores = priority.normalize(state, counted)
        raw[name] = scores
        weighted[name] = {node: score * weight for node, score in scores.items()}
    return {
        node.name: NodeScore(
            node.name,
            {name: scores[node.name] for name, scores in weighted.items()},
            {name: scores[node.name] for name, scores in raw.items()},
        )
        for node in nodes
    }


def top_scorers(scores: Mapping[str, NodeScore]) -> tuple[str, ...]:
    """Return the sorted names of the nodes with the highest total score."""
    best = max((score.total for score in scores.values()), default=0)
    return tuple(sorted(name for name, score in scores.items() if score.total == best))
