"""binpack: prefer the nodes that would be fullest after placing the task.

Upstream: pkg/scheduler/plugins/binpack/binpack.go (v1.15).
Differences: none.
"""

from collections.abc import Hashable
from typing import ClassVar

from kschedx.api.quantity import CPU, MEMORY
from kschedx.engine.plugin import MAX_NODE_SCORE
from kschedx.schedulers.volcano.configuration import Arguments
from kschedx.schedulers.volcano.jobs import Task
from kschedx.schedulers.volcano.nodes import NodeInfo
from kschedx.schedulers.volcano.plugin import VolcanoPlugin
from kschedx.schedulers.volcano.world import SessionState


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
        self._weights = {name: own if own >= 0 else 1 for name, own in weights.items()}

    def shape(self, task: Task) -> Hashable | None:
        return ()

    def node_order(self, task: Task, node: NodeInfo) -> float:
        score, weights = 0.0, 0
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
