"""The scoring phase, which scores the feasible nodes and picks the best.

It answers which node a pod gets when it fits several. Each score plugin gives every node a score,
which is normalized to the range 0 to 100 and multiplied by the plugin's weight. The node with the
highest sum wins.

Upstream: pkg/scheduler/schedule_one.go prioritizeNodes, numFeasibleNodesToFind,
framework/runtime/framework.go (v1.35.4) RunPreScorePlugins, RunScorePlugins.
Differences: all nodes with the best score win; upstream picks one of them.
"""

from collections.abc import Hashable, Mapping, Sequence
from functools import lru_cache
from typing import Any, Final

from kschedx.base.work import Units, charge_work
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.model.cluster.views.node_view import NodeView
from kschedx.model.cluster.views.pod_view import PodView
from kschedx.replay.engine.attempt import Scores
from kschedx.replay.engine.plugin import MAX_NODE_SCORE, CycleError, ScorePlugin
from kschedx.replay.schedulers.kube.profile import Profile
from kschedx.replay.schedulers.kube.wording import MISSING_PRESCORE_ERRORS

_MIN_FEASIBLE_NODES: Final = 100
_MIN_PERCENTAGE_OF_NODES: Final = 5
_MAX_CACHED_LOADS: Final = 10_000
"""For how many node loads a plugin's scores are cached before the cache is cleared.

A node's load is its allocatable and requested resources.
"""


def feasible_nodes_to_find(nodes: int, percentage: int | None) -> int:
    """Return how many feasible nodes the real scheduler looks for before it stops.

    `percentage` is the percentageOfNodesToScore setting. If it is None or 0, it is derived from
    `nodes`, the size of the cluster.
    """
    if not percentage:
        # Upstream's adaptive default: 50%, less one percentage point for every 125 nodes.
        percentage = max(50 - nodes // 125, _MIN_PERCENTAGE_OF_NODES)
    return min(max(nodes * percentage // 100, _MIN_FEASIBLE_NODES), nodes)


def score_nodes(
    profile: Profile, pod: PodView, cluster: ClusterView, nodes: Sequence[NodeView]
) -> Scores:
    """Score the feasible nodes with the profile's score plugins.

    Raises CycleError if the real scheduler would end the cycle with an error.
    """
    charge_work(Units.NODE_SCORED * len(nodes))
    prescored = {plugin.name for plugin in profile.pre_score}
    raw: dict[str, Mapping[str, int]] = {}
    weighted: dict[str, Mapping[str, int]] = {}
    for plugin, weight in profile.weighted_score_plugins:
        if plugin.needs_prescore and plugin.name not in prescored:
            raise CycleError(
                f'running Score plugins: plugin "{plugin.name}" failed with: '
                f"{MISSING_PRESCORE_ERRORS[plugin.name]}"
            )
        state = plugin.prepare_score(pod, cluster, nodes)
        if state is None:  # the plugin does not apply to this pod
            continue
        scores = _raw_scores(plugin, state, nodes)
        normalized = plugin.normalize(state, scores)
        _check_score_range(plugin, normalized)
        raw[plugin.name] = scores
        if weight == 1 or not any(normalized.values()):  # the weight would change nothing
            weighted[plugin.name] = normalized
        else:
            weighted[plugin.name] = {name: score * weight for name, score in normalized.items()}
    return Scores([node.name for node in nodes], weighted, raw)


def _check_score_range(plugin: ScorePlugin, normalized: Mapping[str, int]) -> None:
    """Raise CycleError, with upstream's exact message, if a score is outside 0 to 100."""
    if not normalized:
        return
    for score in (min(normalized.values()), max(normalized.values())):
        if not 0 <= score <= MAX_NODE_SCORE:
            raise CycleError(
                "applying score defaultWeights on Score plugins: plugin "
                f'"{plugin.name}" returns an invalid score {score}, it should in the range of '
                f"[0, {MAX_NODE_SCORE}] after normalizing"
            )


def _raw_scores(plugin: ScorePlugin, state: Any, nodes: Sequence[NodeView]) -> dict[str, int]:
    """Return one plugin's score for each node, before normalization and weighting."""
    if not plugin.score_is_cacheable:
        return {node.name: plugin.score(state, node) for node in nodes}
    cache = _score_cache(repr(plugin), state)
    if len(cache) > _MAX_CACHED_LOADS:
        cache.clear()
    scores = {}
    for node in nodes:
        load = node.load
        if load not in cache:
            cache[load] = plugin.score(state, node)
        scores[node.name] = cache[load]
    return scores


@lru_cache(maxsize=32)
def _score_cache(plugin: str, state: Hashable) -> dict[str, int]:
    """Return the cache of node scores for one plugin and its prepared state.

    Nodes with equal allocatable and requested resources share an entry. The cache helps because
    successive pods are often identical, and few nodes change between them. The arguments serve only
    as the key for `lru_cache`, which returns the same dict each time. The caller fills that dict.
    """
    return {}
