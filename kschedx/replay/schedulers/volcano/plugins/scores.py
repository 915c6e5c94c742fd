"""Volcano's plugins that score nodes: nodeorder and binpack.

When a task (Volcano's word for a pod) fits several nodes, these scores decide which node it gets.
nodeorder runs kube-scheduler's score plugins with Volcano's own weights, and binpack prefers the
fullest node. The base class `VolcanoPlugin` documents the methods that the plugins override.

A kube-scheduler plugin's `prepare_score` returns its "state" for a task, or None if it gives that
task no scores. Its last argument, the nodes to score, is () where they are not known yet.

Upstream: pkg/scheduler/plugins/nodeorder/nodeorder.go, binpack/binpack.go (v1.15), with the scores
of Kubernetes 1.36.
Differences: none.
"""

from collections.abc import Hashable, Iterator, Mapping, Sequence
from typing import Any, ClassVar, Final

from kschedx.model.api.node import PREFER_NO_SCHEDULE
from kschedx.model.api.quantity import CPU, MEMORY
from kschedx.replay.engine.plugin import MAX_NODE_SCORE, CycleError, ScorePlugin
from kschedx.replay.schedulers.kube.plugins.image_locality import ImageLocality, images_of
from kschedx.replay.schedulers.kube.plugins.inter_pod_affinity import InterPodAffinity
from kschedx.replay.schedulers.kube.plugins.node_affinity import NodeAffinity
from kschedx.replay.schedulers.kube.plugins.node_resources_balanced_allocation import (
    NodeResourcesBalancedAllocation,
)
from kschedx.replay.schedulers.kube.plugins.node_resources_fit import NodeResourcesFit
from kschedx.replay.schedulers.kube.plugins.pod_topology_spread.plugin import PodTopologySpread
from kschedx.replay.schedulers.kube.plugins.taint_toleration import TaintToleration
from kschedx.replay.schedulers.kube.resource_scoring import (
    CPU_AND_MEMORY,
    MostAllocated,
    ScoredResource,
)
from kschedx.replay.schedulers.volcano.configuration import KUBERNETES_RELEASE, Arguments
from kschedx.replay.schedulers.volcano.jobs import Task
from kschedx.replay.schedulers.volcano.nodes import NodeInfo
from kschedx.replay.schedulers.volcano.plugin import ScoreTerm, VolcanoPlugin
from kschedx.replay.schedulers.volcano.world import SessionState

_GPU: Final = ScoredResource("nvidia.com/gpu")
_Scores = Sequence[tuple[str, int, ScorePlugin]]
"""A table of score plugins.

Each row is (name, weight, plugin). The argument "NAME.weight" replaces the default weight.
"""
_NODE_SCORES: Final[_Scores] = (
    ("imagelocality", 1, ImageLocality(KUBERNETES_RELEASE)),
    ("leastrequested", 1, NodeResourcesFit(KUBERNETES_RELEASE)),
    ("mostrequested", 0, NodeResourcesFit(KUBERNETES_RELEASE, scoring=MostAllocated())),
    (
        "balancedresource",
        1,
        NodeResourcesBalancedAllocation(KUBERNETES_RELEASE, (*CPU_AND_MEMORY, _GPU)),
    ),
)
"""Score plugins whose result depends only on the task and the node."""
_BATCH_SCORES: Final[_Scores] = (
    ("nodeaffinity", 2, NodeAffinity.from_args({}, KUBERNETES_RELEASE)),
    # Volcano passes empty arguments, so the required affinity of a running pod gives no points.
    ("podaffinity", 2, InterPodAffinity(KUBERNETES_RELEASE, hard_pod_affinity_weight=0)),
    ("tainttoleration", 3, TaintToleration(KUBERNETES_RELEASE)),
    ("podtopologyspread", 2, PodTopologySpread(KUBERNETES_RELEASE)),
)
"""Score plugins whose result for a node also depends on the other nodes."""


def _enabled_plugins(table: _Scores, arguments: Arguments) -> _Scores:
    """Return the rows of `table` with their configured weights, except where that is 0."""
    plugins: list[tuple[str, int, ScorePlugin]] = []
    for name, default_weight, plugin in table:
        weight = arguments.integer(f"{name}.weight", default_weight)
        if weight:
            plugins.append((name, weight, plugin))
    return plugins


class NodeOrder(VolcanoPlugin):
    """The plugin that scores nodes with kube-scheduler's score plugins and its own weights."""

    name: ClassVar[str] = "nodeorder"

    def __init__(self, arguments: Arguments, world: SessionState) -> None:
        super().__init__(arguments, world)
        self._node_plugins = _enabled_plugins(_NODE_SCORES, arguments)
        self._batch_plugins = _enabled_plugins(_BATCH_SCORES, arguments)
        self._all_plugins = (*self._node_plugins, *self._batch_plugins)
        self._states: dict[str, tuple[Any, ...]] = {}
        """The prepared state of each per-node score plugin, by task UID."""
        self._image_states: dict[Hashable, Any] = {}
        """A cache of ImageLocality states, which are slow to prepare, keyed by a pod's images."""
        self._base_score = 0.0
        """The constant TaintToleration score of all nodes if none has a PreferNoSchedule taint.

        It is 0 if some node has such a taint. The plugin then scores each node.
        """
        has_soft_taint = any(
            taint.effect == PREFER_NO_SCHEDULE
            for node in world.nodes.values()
            for taint in node.view.node.spec.taints
        )
        if not has_soft_taint:
            # TaintToleration would give every node the highest score, so it need not run.
            remaining_plugins: list[tuple[str, int, ScorePlugin]] = []
            for name, weight, plugin in self._batch_plugins:
                if isinstance(plugin, TaintToleration):
                    self._base_score += weight * MAX_NODE_SCORE
                else:
                    remaining_plugins.append((name, weight, plugin))
            self._batch_plugins = remaining_plugins

    def _prepare(self, task: Task) -> tuple[Any, ...]:
        """Return each per-node plugin's state for the task; None for a plugin that skips it."""
        states = self._states.get(task.uid)
        if states is None:
            states = self._states[task.uid] = tuple(
                self._image_state_for(task, plugin)
                if isinstance(plugin, ImageLocality)
                else plugin.prepare_score(task.view, self.world.kube_view, ())
                for _, _, plugin in self._node_plugins
            )
        return states

    def _image_state_for(self, task: Task, plugin: ImageLocality) -> Any:
        """Return the ImageLocality state for a task. Tasks with equal images share one object."""
        images = images_of(task.view.pod)
        if images not in self._image_states:
            self._image_states[images] = plugin.prepare_score(task.view, self.world.kube_view, ())
        return self._image_states[images]

    def shape(self, task: Task) -> Hashable | None:
        """Return a cache key: tasks with equal plugin states get equal scores on a node."""
        return self._prepare(task)

    def node_order(self, task: Task, node: NodeInfo) -> float:
        view = self.world.kube_view.nodes[node.name]
        total = 0
        for (_, weight, plugin), state in zip(self._node_plugins, self._prepare(task), strict=True):
            if state is not None:
                total += weight * plugin.score(state, view)
        return float(total)

    def uniform_score(self, task: Task) -> float | None:
        """Return the batch score that every node gets; None if a plugin may tell nodes apart."""
        states = (
            plugin.prepare_score(task.view, self.world.kube_view, ())
            for _, _, plugin in self._batch_plugins
        )
        try:
            return self._base_score if all(state is None for state in states) else None
        except CycleError:
            return None

    def batch_node_order(self, task: Task, nodes: Sequence[NodeInfo]) -> Mapping[str, float]:
        total = {node.name: self._base_score for node in nodes}
        for term in self._terms(self._batch_plugins, task, nodes):
            for name, score in term.normalized.items():
                total[name] += score * term.weight
        return total

    def score_terms(self, task: Task, nodes: Sequence[NodeInfo]) -> Iterator[ScoreTerm]:
        return self._terms(self._all_plugins, task, nodes)

    def _terms(
        self, plugins: _Scores, task: Task, nodes: Sequence[NodeInfo]
    ) -> Iterator[ScoreTerm]:
        """Yield the scores of each of these plugins that does not skip the task."""
        kube = self.world.kube_view
        views = [kube.nodes[node.name] for node in nodes]
        for name, weight, plugin in plugins:
            state = plugin.prepare_score(task.view, kube, views)
            if state is None:
                continue
            raw_scores = {view.name: plugin.score(state, view) for view in views}
            yield ScoreTerm(name, weight, raw_scores, plugin.normalize(state, raw_scores))


class Binpack(VolcanoPlugin):
    """The plugin that prefers the nodes that would be fullest after placing the task."""

    name: ClassVar[str] = "binpack"

    def __init__(self, arguments: Arguments, world: SessionState) -> None:
        super().__init__(arguments, world)
        self._plugin_weight = arguments.integer("binpack.weight", 1)
        extra_resources = (part.strip() for part in arguments.text("binpack.resources").split(","))
        argument_names = {name: f"binpack.resources.{name}" for name in extra_resources if name}
        argument_names |= {CPU: "binpack.cpu", MEMORY: "binpack.memory"}
        self._resource_weights: dict[str, int] = {}
        for resource, argument_name in argument_names.items():
            weight = arguments.integer(argument_name, 1)
            # Volcano replaces a negative weight with the default.
            self._resource_weights[resource] = weight if weight >= 0 else 1

    def shape(self, task: Task) -> Hashable | None:
        """Return one cache key for all tasks, as only a task's requests affect its score."""
        return ()

    def node_order(self, task: Task, node: NodeInfo) -> float:
        return self._fullness(task, node) * self._plugin_weight

    def score_terms(self, task: Task, nodes: Sequence[NodeInfo]) -> Iterator[ScoreTerm]:
        if self._plugin_weight:
            scores = {node.name: self._fullness(task, node) for node in nodes}
            yield ScoreTerm(self.name, self._plugin_weight, scores, scores)

    def _fullness(self, task: Task, node: NodeInfo) -> float:
        """Return the weighted mean of how full the node's resources get, in percent."""
        score = 0.0
        total_weight = 0
        for resource, requested in task.request.items():
            weight = self._resource_weights.get(resource)
            if not requested or weight is None:
                continue
            total_weight += weight
            capacity = node.allocatable.get(resource)
            if capacity == 0 or weight == 0:
                continue
            used_with_task = node.used.get(resource) + requested
            if used_with_task > capacity:
                return 0.0
            score += used_with_task * weight / capacity
        return score / total_weight * MAX_NODE_SCORE if total_weight else 0.0
