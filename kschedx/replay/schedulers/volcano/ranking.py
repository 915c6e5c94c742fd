"""The scores by which Volcano chooses the node of one pod, for `kschedx score`.

A session places many pods, and each placement changes the scores for the next. So the scores are
taken while the session runs, at the moment when the action allocate or backfill chooses a node for
this pod.

Upstream: pkg/scheduler/util/scheduler_helper.go CalculateNumOfFeasibleNodesToFind (v1.15).
Differences: the flags that limit the search are assumed to have their defaults.
"""

import math
from collections.abc import Sequence
from typing import Final

from kschedx.base.record import Record, replace
from kschedx.replay.engine.attempt import Attempt, NodeScore
from kschedx.replay.engine.traces import NodeTrace
from kschedx.replay.schedulers.volcano.jobs import Task
from kschedx.replay.schedulers.volcano.nodes import NodeInfo
from kschedx.replay.schedulers.volcano.plugin import ScoreTerm
from kschedx.replay.schedulers.volcano.session import Session

_MIN_NODES_TO_FIND: Final = 100
"""The default of Volcano's flag --minimum-feasible-nodes."""
_MIN_PERCENTAGE_TO_FIND: Final = 5
"""The default of Volcano's flag --minimum-percentage-nodes-to-find."""


class _Choice(Record):
    """What a session knew when it chose a pod's node."""

    nodes: tuple[str, ...]
    """The names of the nodes to choose from."""
    best_nodes: tuple[str, ...]
    """The sorted names of the nodes with the highest score."""
    terms: Sequence[ScoreTerm]
    """The parts of the scores. There are none for a single node, which Volcano does not score."""
    placed_before: tuple[str, ...]
    """The keys of the other Pending pods that had got a node by then."""


class Ranking:
    """An observer of a session, which keeps the scores of the nodes for one pod."""

    def __init__(self, session: Session, pod_key: str) -> None:
        self._session = session
        self._choice: _Choice | None = None
        session.score_observers[pod_key] = self._observe

    def _observe(self, task: Task, nodes: Sequence[NodeInfo], chosen: NodeInfo) -> None:
        session = self._session
        names = tuple(node.name for node in nodes)
        best_nodes = tuple(sorted(session.ties.get(task.uid, (chosen.name,))))
        terms = session.score_terms(task, nodes) if len(nodes) > 1 else []
        waiting = (session.tasks.get(key) for key in session.cluster.waiting)
        placed = sorted(other.key for other in waiting if other is not None and other.node)
        self._choice = _Choice(names, best_nodes, terms, tuple(placed))

    def added_to(self, attempt: Attempt) -> Attempt:
        """Return the pod's attempt with the scores; unchanged if no node was chosen for the pod."""
        choice = self._choice
        if choice is None:
            return attempt
        if len(choice.nodes) == 1:
            scores = {}
        else:
            scores = {node: _node_score(node, choice.terms) for node in choice.nodes}
        nodes_to_find = _nodes_to_find(attempt.node_count)
        nominated_node = attempt.pod.pod.status.nominated_node_name
        return replace(
            attempt,
            traces={node: NodeTrace(node, ()) for node in choice.nodes},
            scores=scores,
            score_weights=tuple((term.name, term.weight) for term in choice.terms),
            best_nodes=choice.best_nodes,
            uses_nominated_node=choice.nodes == (nominated_node,),
            nodes_to_find=nodes_to_find if nodes_to_find < len(choice.nodes) else None,
            nodes_to_find_setting="the default of --percentage-nodes-to-find",
            placed_before=choice.placed_before,
            # The pod has passed the filters. What holds it back is its gang, or pods that end.
            not_bound=attempt.prefilter_rejection,
            prefilter_rejection=None,
        )


def _node_score(node: str, terms: Sequence[ScoreTerm]) -> NodeScore:
    weighted = {term.name: _round_half_up(term.normalized[node] * term.weight) for term in terms}
    raw = {term.name: _round_half_up(term.raw[node]) for term in terms}
    return NodeScore(node, weighted, raw)


def _round_half_up(points: float) -> int:
    """Round a score. `round` takes halves to the even number, so equal totals could then differ."""
    return math.floor(points + 0.5)


def _nodes_to_find(node_count: int) -> int:
    """Return after how many nodes that fit Volcano stops its search."""
    percentage = max(50 - node_count // 125, _MIN_PERCENTAGE_TO_FIND)
    return max(node_count * percentage // 100, _MIN_NODES_TO_FIND)
