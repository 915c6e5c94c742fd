"""The plugins that score nodes: nodeorder, with kube-scheduler's score plugins, and binpack.

Upstream: pkg/scheduler/plugins/nodeorder/nodeorder.go, binpack/binpack.go (v1.15), with the scores
of Kubernetes 1.36.
Differences: none.
"""

from __future__ import annotations

from collections.abc import Hashable, Mapping, Sequence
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
from kschedx.replay.schedulers.volcano.configuration import KUBERNETES, Arguments
from kschedx.replay.schedulers.volcano.jobs import Task
from kschedx.replay.schedulers.volcano.nodes import NodeInfo
from kschedx.replay.schedulers.volcano.plugin import VolcanoPlugin
from kschedx.replay.schedulers.volcano.world import SessionState

_GPU: Final = ScoredResource("nvidia.com/gpu")
_Scores = tuple[tuple[str, int, ScorePlugin], ...]
"""A table of score plugins.

Each row is (name of the argument that sets the weight, default weight, plugin).
"""
_NODE_SCORES: Final[_Scores] = (
    ("imagelocality.weight", 1, ImageLocality(KUBERNETES)),
    ("leastrequested.weight", 1, NodeResourcesFit(KUBERNETES)),
    ("mostrequested.weight", 0, NodeResourcesFit(KUBERNETES, scoring=MostAllocated())),
    (
        "balancedresource.weight",
        1,
        NodeResourcesBalancedAllocation(KUBERNETES, (*CPU_AND_MEMORY, _GPU)),
    ),
)
"""Score plugins whose result depends only on the task and the node."""
_BATCH_SCORES: Final[_Scores] = (
    ("nodeaffinity.weight", 2, NodeAffinity.from_args({}, KUBERNETES)),
    ("podaffinity.weight", 2, InterPodAffinity(KUBERNETES)),
    ("tainttoleration.weight", 3, TaintToleration(KUBERNETES)),
    ("podtopologyspread.weight", 2, PodTopologySpread(KUBERNETES)),
)
"""Score plugins whose result for a node also depends on the other nodes."""


class NodeOrder(VolcanoPlugin):
    """The plugin that scores nodes with kube-scheduler's score plugins and its own weights."""

    name: ClassVar[str] = "nodeorder"

    def __init__(self, arguments: Arguments, world: SessionState) -> None:
        super().__init__(arguments, world)

        def with_weights(scores: _Scores) -> list[tuple[int, ScorePlugin]]:
            found = ((arguments.integer(key, weight), plugin) for key, weight, plugin in scores)
            return [(weight, plugin) for weight, plugin in found if weight]

        self._of_node = with_weights(_NODE_SCORES)
        self._compared = with_weights(_BATCH_SCORES)
        self._states: dict[str, tuple[Any, ...]] = {}
        """The prepared state of each per-node score plugin, by task UID."""
        self._images: dict[Hashable, Any] = {}
        """A cache of ImageLocality states, which are slow to prepare, keyed by a pod's images."""
        self._of_all = 0.0
        """The constant TaintToleration score of all nodes if none has a PreferNoSchedule taint.

        It is 0 if some node has such a taint. The plugin then scores each node.
        """
        if not any(
            taint.effect == PREFER_NO_SCHEDULE
            for node in world.nodes.values()
            for taint in node.view.node.spec.taints
        ):
            taints = [
                weighted for weighted in self._compared if isinstance(weighted[1], TaintToleration)
            ]
            self._compared = [weighted for weighted in self._compared if weighted not in taints]
            self._of_all = float(sum(weight * MAX_NODE_SCORE for weight, _ in taints))

    def _prepare(self, task: Task) -> tuple[Any, ...]:
        states = self._states.get(task.uid)
        if states is None:
            states = self._states[task.uid] = tuple(
                self._images_of(task, plugin)
                if isinstance(plugin, ImageLocality)
                else plugin.prepare_score(task.view, self.world.kube, ())
                for _, plugin in self._of_node
            )
        return states

    def _images_of(self, task: Task, plugin: ImageLocality) -> Any:
        """Return the ImageLocality state for a task. Tasks with equal images share one object."""
        names = images_of(task.view.pod)
        if names not in self._images:
            self._images[names] = plugin.prepare_score(task.view, self.world.kube, ())
        return self._images[names]

    def shape(self, task: Task) -> Hashable | None:
        return self._prepare(task)

    def node_order(self, task: Task, node: NodeInfo) -> float:
        view = self.world.kube.nodes[node.name]
        return float(
            sum(
                weight * plugin.score(state, view)
                for (weight, plugin), state in zip(self._of_node, self._prepare(task), strict=True)
                if state is not None
            )
        )

    def uniform_score(self, task: Task) -> float | None:
        states = (
            plugin.prepare_score(task.view, self.world.kube, ()) for _, plugin in self._compared
        )
        try:
            return self._of_all if all(state is None for state in states) else None
        except CycleError:
            return None

    def batch_node_order(self, task: Task, nodes: Sequence[NodeInfo]) -> Mapping[str, float]:
        kube = self.world.kube
        views = [kube.nodes[node.name] for node in nodes]
        names = [node.name for node in nodes]
        total = dict.fromkeys(names, self._of_all)
        for weight, plugin in self._compared:
            state = plugin.prepare_score(task.view, kube, views)
            if state is None:
                continue
            raw = {view.name: plugin.score(state, view) for view in views}
            for name, score in plugin.normalize(state, raw).items():
                total[name] += score * weight
        return total


class Binpack(VolcanoPlugin):
    """The plugin that prefers the nodes that would be fullest after placing the task."""

    name: ClassVar[str] = "binpack"

    def __init__(self, arguments: Arguments, world: SessionState) -> None:
        super().__init__(arguments, world)
        self._weight = arguments.integer("binpack.weight", 1)
        named = (part.strip() for part in arguments.text("binpack.resources").split(","))
        keys = {name: f"binpack.resources.{name}" for name in named if name}
        keys |= {CPU: "binpack.cpu", MEMORY: "binpack.memory"}
        weights = {name: arguments.integer(key, 1) for name, key in keys.items()}
        self._weights = {name: weight if weight >= 0 else 1 for name, weight in weights.items()}

    def shape(self, task: Task) -> Hashable | None:
        return ()

    def node_order(self, task: Task, node: NodeInfo) -> float:
        score = 0.0
        weights = 0
        for name, asked in task.request.items():
            weight = self._weights.get(name)
            if not asked or weight is None:
                continue
            weights += weight
            capacity = node.allocatable.get(name)
            if capacity == 0 or weight == 0:
                continue
            then = node.used.get(name) + asked
            if then > capacity:
                return 0.0
            score += then * weight / capacity
        return score / weights * MAX_NODE_SCORE * self._weight if weights else 0.0
