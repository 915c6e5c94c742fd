"""Run a scheduler's filter plugins for one pod on any node.

Each plugin first prepares a "state": what it can compute once for the pod, such as the number of
matching pods in each zone. Running the plugins on a node then gives a "trace", with one "verdict"
for each plugin that does not accept the node. A verdict's outcome is NOT_CHECKED if kschedx cannot
tell, and any greater outcome is a rejection. Preemption uses the same methods for its "dry runs",
in which pods are taken off a node to see whether the pod then fits.

Two attributes come from the base class `Rules`. `not_checked` holds the NOT_CHECKED verdicts that
apply to every node. `prefilter_node_names` is None unless a PreFilter has limited the pod to
certain nodes.

Upstream: pkg/scheduler/framework/runtime/framework.go (v1.35.4), RunFilterPluginsWithNominatedPods;
pkg/scheduler/core/generic_scheduler.go (v1.11.10), podFitsOnNode.
Differences: all plugins can run, not only those up to the first rejection.
"""

from collections.abc import Iterable, Mapping, Sequence
from contextlib import suppress
from typing import Any, Self

from kschedx.base.caching import shallow_copy
from kschedx.base.work import Units, charge_work
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.model.cluster.views.node_view import NodeView
from kschedx.model.cluster.views.pod_view import PodView
from kschedx.replay.engine.causes.cause import (
    FITS,
    NOT_CHECKED,
    UNRESOLVABLE,
    FilterFailed,
    FilterResult,
)
from kschedx.replay.engine.plugin import CycleError, FilterPlugin, NodeFilter
from kschedx.replay.engine.rules import Rules
from kschedx.replay.engine.traces import NodeTrace, PluginResult, Traces, TracesBuilder

States = tuple[Any, ...]
"""The prepared state of each plugin, in the order of `PluginRules.plugins`."""


class PluginRules(Rules):
    """The base class for checking one pod against nodes with a list of filter plugins."""

    nominated_pods_by_node: Mapping[str, Sequence[PodView]]
    """Nominated pods by node name. The filters treat them as if they already ran there."""

    def _use(
        self, plugins: Iterable[tuple[FilterPlugin, Any]], *, adjusting: Iterable[str]
    ) -> None:
        """Set the plugins to run, each paired with its prepared state.

        `adjusting` names the plugins whose state is updated when a dry run adds or removes pods.
        """
        charge_work(Units.RULES_PREPARED)  # counts towards the limit on the work for one answer
        prepared = tuple(plugins)
        names = set(adjusting)
        self.plugins = tuple(plugin for plugin, _ in prepared)
        self.states: States = tuple(state for _, state in prepared)
        self.applicable_plugins = tuple(plugin.name for plugin in self.plugins)
        # The default `update_state` does nothing, so only plugins that override it are called.
        self._indexes_to_update = tuple(
            index
            for index, plugin in enumerate(self.plugins)
            if type(plugin).update_state is not FilterPlugin.update_state and plugin.name in names
        )

    def states_after(
        self,
        states: States,
        node: NodeView,
        *,
        added: Sequence[PodView] = (),
        removed: Sequence[PodView] = (),
    ) -> States:
        """Return the plugins' states after adding pods to `node` and removing pods from it."""
        if not self._indexes_to_update:
            return states
        changed = list(states)
        for index in self._indexes_to_update:
            changed[index] = self.plugins[index].update_state(changed[index], node, added, removed)
        return tuple(changed)

    def _verdicts(self, states: States, node: NodeView, *, every: bool) -> list[PluginResult]:
        """Run the plugins on a node, and return the verdicts of those that do not accept it.

        Unless `every` is set, stop at the first rejection. Raises CycleError if a plugin fails.
        """
        charge_work(Units.NODE_FILTERED)
        verdicts: list[PluginResult] = []
        for index, plugin in enumerate(self.plugins):  # faster than a strict zip
            state = states[index]
            try:
                causes = tuple(plugin.filter(state, node))
            except CycleError as error:
                # The real scheduler stops at a node's first rejection, and never gets this far.
                if _has_rejection(verdicts):
                    continue
                error.plugin = plugin.name
                raise
            if causes:
                if every:
                    causes = tuple(plugin.add_details(state, node, causes))
                verdict = PluginResult(plugin.name, causes)
                verdicts.append(verdict)
                if not every and verdict.outcome > NOT_CHECKED:
                    break
        return verdicts

    def _with_nominated_pods(
        self, node: NodeView, states: States
    ) -> tuple[NodeView, States] | None:
        """Return the node and the plugins' states with the node's nominated pods added.

        Return None if no such pod is nominated to the node.
        """
        nominated = self.nominated_pods_by_node.get(node.name)
        if not nominated:
            return None
        for other in nominated:
            node = node.with_nominated_pod(other)
            states = self.states_after(states, node, added=(other,))
        return node, states

    def reuse_for(self, pod: PodView, cluster: ClusterView) -> Self:
        """Return a copy for an equivalent pod, such as another replica, without preparing again."""
        rules = shallow_copy(self)
        rules.pod = pod
        rules.nominated_pods_by_node = self.nominated_pods_for(pod, cluster)
        return rules

    def nominated_pods_for(
        self, pod: PodView, cluster: ClusterView
    ) -> Mapping[str, Sequence[PodView]]:
        """Return the nominated pods whose room `pod` must leave free, by node name."""
        raise NotImplementedError

    def trace(
        self,
        node: NodeView,
        *,
        removed: tuple[PodView, ...] = (),
        added: tuple[PodView, ...] = (),
        every: bool = True,
    ) -> NodeTrace:
        """Run the filters on one node, after taking `removed` off it and putting `added` on it.

        If `every` is set, the filters continue after the first rejection.
        """
        states = self.states
        if removed:
            node = node.without_pods(removed)
            states = self.states_after(states, node, removed=removed)
        for other in added:
            node = node.with_pod(other)
            states = self.states_after(states, node, added=(other,))
        return self.trace_with_states(states, node, every=every)

    def traces(self, cluster: ClusterView, *, every: bool) -> Traces:
        if every and self.prefilter_node_names is None:
            # Going plugin by plugin is faster. But a plugin's error counts only on a node that no
            # earlier plugin rejects, so after an error the nodes are filtered one by one.
            with suppress(CycleError):
                return self._traces_by_plugin(cluster)
        return super().traces(cluster, every=every)

    def _traces_by_plugin(self, cluster: ClusterView) -> Traces:
        """Run one plugin after the other on all nodes.

        A plugin runs only once for a group of nodes that it cannot tell apart.
        """
        charge_work(Units.NODE_FILTERED * len(cluster.nodes))
        builder = TracesBuilder(cluster.nodes, self.not_checked)
        for plugin, state in zip(self.plugins, self.states, strict=True):
            for nodes in plugin.group_equivalent_nodes(state, cluster):
                if causes := tuple(plugin.filter(state, nodes[0])):
                    detailed = tuple(plugin.add_details(state, nodes[0], causes))
                    builder.add(plugin.name, detailed, nodes)
        # The loop has ignored nominated pods, so their nodes are filtered again one by one.
        nominated_nodes = (
            cluster.nodes[name] for name in self.nominated_pods_by_node if name in cluster.nodes
        )
        return builder.build({node.name: self.trace(node) for node in nominated_nodes})

    def trace_with_states(self, states: States, node: NodeView, *, every: bool) -> NodeTrace:
        """Run the filters on a node using the given plugin states, and return their verdicts.

        The states may come from `states_after`, which adds or removes pods. If `every` is true, the
        filters continue after the first rejection.
        """
        # As upstream, filter twice. The pod must fit with the node's nominated pods. It must also
        # fit without them, because its affinity cannot rely on pods that may never run there.
        with_nominated = (
            self._with_nominated_pods(node, states) if self.nominated_pods_by_node else None
        )
        if with_nominated is not None:
            fuller_node, fuller_states = with_nominated
            verdicts = self._verdicts(fuller_states, fuller_node, every=every)
            if _has_rejection(verdicts):
                fits_without = every and self._first_outcome(states, node) <= NOT_CHECKED
                return NodeTrace(
                    node.name, (*self.not_checked, *verdicts), fits_without_nominated=fits_without
                )
        return NodeTrace(node.name, (*self.not_checked, *self._verdicts(states, node, every=every)))

    def trace_or_failure(self, states: States, node: NodeView, *, every: bool) -> NodeTrace:
        """Run the filters on a node and return their verdicts.

        Unlike `trace_with_states`, this does not raise a plugin's error. The error counts as a
        rejection of the node instead.
        """
        try:
            return self.trace_with_states(states, node, every=every)
        except CycleError as error:
            failed = FilterFailed(str(error), error.cause)
            return NodeTrace(node.name, (PluginResult(error.plugin, (failed,)),))

    def rejected_by_node_alone(self, node: NodeView) -> bool:
        """Return whether a filter that reads only the pod and this node rejects the node."""
        for plugin, state in zip(self.plugins, self.states, strict=True):
            if isinstance(plugin, NodeFilter):
                for cause in plugin.filter(state, node):
                    if cause.outcome > NOT_CHECKED:
                        return True
        return False

    def outcome(self, states: States, node: NodeView) -> FilterResult:
        """Run the filters on a node and return only the outcome, without the reasons."""
        outcome = FITS
        with_nominated = self._with_nominated_pods(node, states)
        if with_nominated is not None:
            fuller_node, fuller_states = with_nominated
            outcome = self._first_outcome(fuller_states, fuller_node)
        if outcome > NOT_CHECKED:
            return outcome
        return max(outcome, self._first_outcome(states, node))

    def _first_outcome(self, states: States, node: NodeView) -> FilterResult:
        """Run the filters up to the first rejection and return the outcome.

        A plugin error counts as a rejection, as it does in upstream's dry runs.
        """
        charge_work(Units.NODE_FILTERED)
        outcome = NOT_CHECKED if self.not_checked else FITS
        try:
            for plugin, state in zip(self.plugins, states, strict=True):
                for cause in plugin.filter(state, node):
                    if cause.outcome > NOT_CHECKED:
                        return cause.outcome
                    outcome = NOT_CHECKED
        except CycleError:
            return UNRESOLVABLE
        return outcome


def _has_rejection(verdicts: Sequence[PluginResult]) -> bool:
    return any(verdict.outcome > NOT_CHECKED for verdict in verdicts)
