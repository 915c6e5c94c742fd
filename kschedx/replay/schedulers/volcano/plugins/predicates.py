"""Volcano's predicates plugin, which checks a task (a pod) against a node.

It runs most of kube-scheduler's own filter plugins, such as those for taints and affinity. The
filter for resources is not among them, because Volcano's actions check resources themselves.
`pre_predicate` prepares a "state" for each filter once per task, and `predicate` then checks each
node with these states.

Upstream: pkg/scheduler/plugins/predicates/predicates.go (v1.15), with the filters of Kubernetes
1.36.
Differences: device claims are not modelled.
"""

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
from kschedx.replay.schedulers.volcano.configuration import KUBERNETES_RELEASE, Arguments
from kschedx.replay.schedulers.volcano.jobs import Task
from kschedx.replay.schedulers.volcano.nodes import NodeInfo
from kschedx.replay.schedulers.volcano.plugin import VolcanoPlugin
from kschedx.replay.schedulers.volcano.world import SessionState

_STABLE_FILTERS: Final[tuple[tuple[Any, str], ...]] = (
    (NodeUnschedulable, ""),
    (NodeAffinity, "predicate.NodeAffinityEnable"),
    (TaintToleration, "predicate.TaintTolerationEnable"),
)
"""Filters that run first and do not depend on the pods on a node.

Each is paired with the plugin argument that enables it, or with "" if it always runs.
"""
_OTHER_FILTERS: Final[tuple[tuple[Any, str], ...]] = (
    (NodePorts, "predicate.NodePortsEnable"),
    (InterPodAffinity, "predicate.PodAffinityEnable"),
    (NodeVolumeLimits, "predicate.NodeVolumeLimitsEnable"),
    (VolumeZone, "predicate.VolumeZoneEnable"),
    (PodTopologySpread, "predicate.PodTopologySpreadEnable"),
    (VolumeBinding, "predicate.VolumeBindingEnable"),
)
"""The filters that run afterwards, each with the plugin argument that enables it."""


class Predicates(VolcanoPlugin):
    """The plugin that rejects nodes with kube-scheduler's filter plugins."""

    name: ClassVar[str] = "predicates"

    def __init__(self, arguments: Arguments, world: SessionState) -> None:
        super().__init__(arguments, world)

        def enabled_plugins(plugins: tuple[tuple[Any, str], ...]) -> list[FilterPlugin]:
            return [
                plugin.from_args({}, KUBERNETES_RELEASE)
                for plugin, switch in plugins
                if not switch or arguments.boolean(switch, default=True)
            ]

        self._stable_filters = enabled_plugins(_STABLE_FILTERS)
        self._other_filters = enabled_plugins(_OTHER_FILTERS)
        self._binds_volumes = any(
            plugin.name == VolumeBinding.name for plugin in self._other_filters
        )
        """Whether VolumeBinding is enabled, with which Volcano also scores and reserves volumes."""
        self._node_local_filters = {
            plugin.name
            for plugin in (*self._stable_filters, *self._other_filters)
            if isinstance(plugin, NodeFilter)
        }
        """The names of the filters that read only the task and the node being checked."""
        self._states: dict[str, dict[str, Any]] = {}
        """The prepared state of each applicable filter, by task UID and then by filter name."""

    def pre_predicate(self, task: Task) -> PluginResult | None:
        """Prepare each filter for the task. Return a verdict if a filter rejects all nodes."""
        states: dict[str, Any] = {}
        self._states[task.uid] = states
        for plugin in (*self._stable_filters, *self._other_filters):
            prepared = plugin.prepare(task.view, self.world.kube_view)
            if prepared.rejection_causes:
                return PluginResult(plugin.name, prepared.rejection_causes)
            if not prepared.skip:
                states[plugin.name] = prepared.state
        return None

    def shape(self, task: Task) -> Hashable | None:
        """Return a cache key for the task's results, or None if they depend on other nodes."""
        states = self._states.get(task.uid)
        if states is None or not self._node_local_filters.issuperset(states):
            return None
        return tuple(states.items())

    def predicate(self, task: Task, node: NodeInfo) -> tuple[PluginResult, ...]:
        """Return a verdict for each filter that rejects the node; empty if the task may run there.

        The checks end at the first rejection that evicting pods cannot resolve.
        """
        view = self.world.kube_view.nodes[node.name]
        verdicts = []
        if node.max_tasks <= len(view.pods):
            verdicts.append(PluginResult(self.name, (TooManyPods(len(view.pods), node.max_tasks),)))
        states = self._states.get(task.uid)
        for plugin in self._stable_filters:
            if states is None:  # `pre_predicate` has not run, but these filters work without it
                prepared = plugin.prepare(task.view, self.world.kube_view)
                state = prepared.state
                applies = not prepared.skip
            else:
                state = states.get(plugin.name)
                applies = plugin.name in states
            causes = tuple(plugin.filter(state, view)) if applies else ()
            if causes:
                return (*verdicts, PluginResult(plugin.name, causes))
        if states is None:
            # Upstream's other filters fail without what pre_predicate prepares. A verdict without
            # causes stands for that failure.
            return (*verdicts, PluginResult(self.name, ()))
        for plugin in self._other_filters:
            if plugin.name not in states:
                continue
            causes = tuple(plugin.filter(states[plugin.name], view))
            if causes:
                verdict = PluginResult(plugin.name, causes)
                verdicts.append(verdict)
                if verdict.outcome is FilterResult.UNRESOLVABLE:
                    break
        return tuple(verdicts)

    def uniform_score(self, task: Task) -> float | None:
        """Return 0, as this plugin adds no score; None if `batch_node_order` could fail."""
        return 0.0 if task.uid in self._states else None

    def batch_node_order(self, task: Task, nodes: Sequence[NodeInfo]) -> Mapping[str, float]:
        """Return no scores, but raise CycleError if `pre_predicate` never ran for the task.

        The real Volcano computes volume scores in this callback, and fails for such a task.
        """
        if self._binds_volumes and task.uid not in self._states:
            raise CycleError("scoring volumes: not found")
        return {}

    def allocated(self, task: Task) -> bool:
        """Add the task to the cluster that the filters read. Return False if that fails."""
        # In Volcano, reserving volumes fails for a task for which `pre_predicate` never ran. This
        # happens to a running pod whose eviction is undone, so the filters no longer see that pod.
        if self._binds_volumes and task.uid not in self._states:
            return False
        self.world.kube_view.place(task.view, task.node)
        return True

    def deallocated(self, task: Task) -> None:
        self.world.kube_view.remove(task.view, task.node)
