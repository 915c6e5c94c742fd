"""predicates: kube-scheduler's filters, apart from the one for resources.

Upstream: pkg/scheduler/plugins/predicates/predicates.go (v1.15), with the filters of Kubernetes
1.36.
Differences: device claims are not modelled.
"""

from __future__ import annotations

from collections.abc import Hashable, Mapping, Sequence
from typing import Any, ClassVar, Final

from kschedx.replay.engine.causes.cause import FilterResult
from kschedx.replay.engine.causes.room import TooManyPods
from kschedx.replay.engine.plugin import CycleError, FilterPlugin, NodeFilter
from kschedx.replay.engine.traces import PluginResult
from kschedx.replay.schedulers.kube.plugins.inter_pod_affinity import InterPodAffinity
from kschedx.replay.schedulers.kube.plugins.node_affinity import NodeAffinity
from kschedx.replay.schedulers.kube.plugins.node_ports import NodePorts
from kschedx.replay.schedulers.kube.plugins.node_unschedulable import NodeUnschedulable
from kschedx.replay.schedulers.kube.plugins.node_volume_limits import NodeVolumeLimits
from kschedx.replay.schedulers.kube.plugins.pod_topology_spread.plugin import PodTopologySpread
from kschedx.replay.schedulers.kube.plugins.taint_toleration import TaintToleration
from kschedx.replay.schedulers.kube.plugins.volume_binding.plugin import VolumeBinding
from kschedx.replay.schedulers.kube.plugins.volume_zone import VolumeZone
from kschedx.replay.schedulers.volcano.configuration import KUBERNETES, Arguments
from kschedx.replay.schedulers.volcano.jobs import Task
from kschedx.replay.schedulers.volcano.nodes import NodeInfo
from kschedx.replay.schedulers.volcano.plugin import VolcanoPlugin
from kschedx.replay.schedulers.volcano.world import SessionState

_STABLE: Final[tuple[tuple[Any, str], ...]] = (
    (NodeUnschedulable, ""),
    (NodeAffinity, "predicate.NodeAffinityEnable"),
    (TaintToleration, "predicate.TaintTolerationEnable"),
)
"""Filters that run first and do not depend on the pods on a node.

Each is paired with the plugin argument that enables it, or with "" if it always runs.
"""
_OTHERS: Final[tuple[tuple[Any, str], ...]] = (
    (NodePorts, "predicate.NodePortsEnable"),
    (InterPodAffinity, "predicate.PodAffinityEnable"),
    (NodeVolumeLimits, "predicate.NodeVolumeLimitsEnable"),
    (VolumeZone, "predicate.VolumeZoneEnable"),
    (PodTopologySpread, "predicate.PodTopologySpreadEnable"),
    (VolumeBinding, "predicate.VolumeBindingEnable"),
)


class Predicates(VolcanoPlugin):
    """The plugin that rejects nodes with kube-scheduler's filter plugins."""

    name: ClassVar[str] = "predicates"

    def __init__(self, arguments: Arguments, world: SessionState) -> None:
        super().__init__(arguments, world)

        def enabled_plugins(plugins: tuple[tuple[Any, str], ...]) -> list[FilterPlugin]:
            return [
                plugin.from_args({}, KUBERNETES)
                for plugin, switch in plugins
                if not switch or arguments.boolean(switch, default=True)
            ]

        self._stable = enabled_plugins(_STABLE)
        self._others = enabled_plugins(_OTHERS)
        self._reserves = any(plugin.name == VolumeBinding.name for plugin in self._others)
        self._of_node = {
            plugin.name
            for plugin in (*self._stable, *self._others)
            if isinstance(plugin, NodeFilter)
        }
        self._states: dict[str, dict[str, Any]] = {}
        """The prepared state of each applicable filter, by task UID and then by filter name."""

    def pre_predicate(self, task: Task) -> PluginResult | None:
        states = self._states[task.uid] = {}
        for plugin in (*self._stable, *self._others):
            known = plugin.prepare(task.view, self.world.kube)
            if known.rejects:
                return PluginResult(plugin.name, known.rejects)
            if not known.skip:
                states[plugin.name] = known.state
        return None

    def shape(self, task: Task) -> Hashable | None:
        states = self._states.get(task.uid)
        if states is None or not self._of_node.issuperset(states):
            return None
        return tuple(states.items())

    def predicate(self, task: Task, node: NodeInfo) -> tuple[PluginResult, ...]:
        view = self.world.kube.nodes[node.name]
        found = []
        if node.max_tasks <= len(view.pods):
            found.append(PluginResult(self.name, (TooManyPods(len(view.pods), node.max_tasks),)))
        states = self._states.get(task.uid)
        for plugin in self._stable:
            if states is None:
                known = plugin.prepare(task.view, self.world.kube)
                state = known.state
                applies = not known.skip
            else:
                state = states.get(plugin.name)
                applies = plugin.name in states
            causes = tuple(plugin.filter(state, view)) if applies else ()
            if causes:
                return (*found, PluginResult(plugin.name, causes))
        if states is None:
            # Upstream's other filters fail without what pre_predicate prepares.
            return (*found, PluginResult(self.name, ()))
        for plugin in self._others:
            if plugin.name not in states:
                continue
            causes = tuple(plugin.filter(states[plugin.name], view))
            if causes:
                verdict = PluginResult(plugin.name, causes)
                found.append(verdict)
                if verdict.outcome is FilterResult.UNRESOLVABLE:
                    break
        return tuple(found)

    def uniform_score(self, task: Task) -> float | None:
        return 0.0 if task.uid in self._states else None

    def batch_node_order(self, task: Task, nodes: Sequence[NodeInfo]) -> Mapping[str, float]:
        """Return no scores, but raise CycleError if `pre_predicate` never ran for the task.

        The real Volcano computes volume scores in this callback, and fails for such a task.
        """
        if self._reserves and task.uid not in self._states:
            raise CycleError("scoring volumes: not found")
        return {}

    def allocated(self, task: Task) -> bool:
        # Reserving volumes fails for a task that was never prepared. A pod whose eviction is undone
        # is such a task: it stays out of the nodes that Kubernetes' plugins see.
        if self._reserves and task.uid not in self._states:
            return False
        self.world.kube.place(task.view, task.node)
        return True

    def deallocated(self, task: Task) -> None:
        self.world.kube.remove(task.view, task.node)
