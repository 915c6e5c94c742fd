"""Run kube-scheduler's PreFilter phase, which prepares a pod's filters to run on any node.

Each plugin first computes a "state" for the pod, such as the number of matching pods in each zone.
It may also reject the pod outright, or narrow it down to some nodes. `Filters` holds the plugins
with their states, and its base class runs them on a node. Its other methods are shortcuts that
rule out nodes without running every filter.

Upstream: pkg/scheduler/framework/runtime/framework.go (v1.35.4), RunPreFilterPlugins.
Differences: none, but `assume_resolved` has no counterpart. If a PreFilter rejects a pod, the real
scheduler checks no node, and so does not show which nodes would reject the pod too.
"""

from collections import defaultdict
from collections.abc import Collection, Hashable, Iterable, Mapping
from typing import Any

from kschedx.base.caching import shallow_copy
from kschedx.base.record import replace
from kschedx.base.work import Units, charge_work
from kschedx.model.api.quantity import PODS, wrap_int64
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.model.cluster.views.indexes import PodsByNode
from kschedx.model.cluster.views.node_view import NodeView
from kschedx.model.cluster.views.pod_view import PodView
from kschedx.replay.engine.causes.cause import Cause, FilterResult, NotModelled
from kschedx.replay.engine.causes.placement import ExcludedByPreFilter
from kschedx.replay.engine.plugin import SKIP, CycleError, FilterPlugin, NodeFilter, Prepared
from kschedx.replay.engine.rules import HypotheticalRules, IgnoredRejection, without_claims
from kschedx.replay.engine.traces import PluginResult, Traces
from kschedx.replay.schedulers.kube.plugins.node_resources_fit import NodeResourcesFit
from kschedx.replay.schedulers.kube.profile import DYNAMIC_RESOURCES, Profile
from kschedx.replay.schedulers.kube.wording import MISSING_PREFILTER_ERRORS
from kschedx.replay.schedulers.shared.plugin_rules import PluginRules
lazy from kschedx.replay.schedulers.kube.devices.pod_devices import PodDevices

RejectingNodes = tuple[NodeView, Collection[str]]
"""Nodes that reject a pod for the same reason, as (one of them, the names of all)."""
_Requests = tuple[tuple[str, int], ...]
"""The requests of a pod that NodeResourcesFit checks, as (resource, amount)."""


class _FilterWithoutPreFilter(FilterPlugin):
    """A stand-in for a filter whose PreFilter is disabled in the profile.

    Running it raises the same error that the real scheduler gives.
    """

    def __init__(self, name: str) -> None:
        self.name = name  # type: ignore[misc]  # stands in for the plugin of that name

    def filter(self, state: Any, node: NodeView) -> Iterable[Cause]:
        raise CycleError(
            f'running "{self.name}" filter plugin: {MISSING_PREFILTER_ERRORS[self.name]}'
        )


class Filters(PluginRules):
    """The filter plugins of a profile, prepared for one pod and one cluster state."""

    def __init__(
        self,
        profile: Profile,
        pod: PodView,
        cluster: ClusterView,
        served: Collection[str],
    ) -> None:
        """Run the PreFilter plugins for the pod. Raises CycleError if one of them fails.

        `served` holds the scheduler names that this scheduler has profiles for.
        """
        self.pod = pod
        self.profile = profile
        self.prefilter_node_names = None
        self.narrowing_plugins = ()
        self.not_checked = tuple(
            PluginResult(name, (NotModelled(name),)) for name in profile.unmodelled_filters
        )
        self._prepared: dict[str, Prepared] = {}
        self.prefilter_rejection = self._pre_filter(cluster)
        self.devices_prepared = DYNAMIC_RESOURCES in self._prepared
        """Whether the DynamicResources plugin ran in PreFilter. If not, its PostFilter fails."""

        # If PreFilter has ruled out every node, no filter runs.
        rules = self._applicable_filters(cluster) if self.prefilter_rejection is None else []
        self.configured_plugins = tuple(plugin.name for plugin in profile.filter_plugins)
        self._use(rules, adjusting=[plugin.name for plugin in profile.pre_filter])
        states = dict(zip(self.applicable_plugins, self.states, strict=True))
        self.devices: PodDevices | None = states.get(DYNAMIC_RESOURCES)
        """The pod's DRA claims and the available devices; None if it needs no devices."""
        fit_state = states.get(NodeResourcesFit.name)
        self._requests: _Requests = fit_state.amounts if fit_state else ()
        self._served = tuple(served)
        self.nominated_pods_by_node = self.nominated_pods_for(pod, cluster)

    def _pre_filter(self, cluster: ClusterView) -> PluginResult | None:
        """Run the PreFilter plugins in order. Return the verdict that rejects all nodes, if any.

        This also fills `_prepared`, `prefilter_node_names`, `narrowing_plugins` and `not_checked`.
        """
        rejection = None
        for plugin in self.profile.pre_filter:
            result = self._prepared[plugin.name] = self._prepare(plugin, cluster)
            if result.rejection_causes:
                verdict = PluginResult(plugin.name, result.rejection_causes)
                if verdict.outcome is FilterResult.UNRESOLVABLE:  # no eviction can help
                    return verdict
                if verdict.outcome is FilterResult.NOT_CHECKED:
                    self.not_checked += (verdict,)
                    self._prepared[plugin.name] = SKIP
                else:
                    # As upstream, go on with the other plugins if evictions might still help.
                    rejection = verdict
            elif result.allowed_nodes is not None:
                before = self.prefilter_node_names
                self.prefilter_node_names = (
                    result.allowed_nodes if before is None else before & result.allowed_nodes
                )
                self.narrowing_plugins = tuple(sorted((*self.narrowing_plugins, plugin.name)))
                if (
                    not self.prefilter_node_names
                ):  # no node is left, and no single plugin is named for it
                    return PluginResult(
                        "", (ExcludedByPreFilter(self.narrowing_plugins, simultaneously=True),)
                    )
        return rejection

    def _prepare(self, plugin: FilterPlugin, cluster: ClusterView) -> Prepared:
        if cluster.snapshot.has_unread_nodes:
            return plugin.prepare_for_unread_nodes(self.pod, cluster)
        return plugin.prepare(self.pod, cluster)

    def _applicable_filters(self, cluster: ClusterView) -> list[tuple[FilterPlugin, Any]]:
        """Return the filter plugins that have something to check for the pod, with their states."""
        rules: list[tuple[FilterPlugin, Any]] = []
        for plugin in self.profile.filter_plugins:
            prepared = self._prepared.get(plugin.name)
            if prepared is None and plugin.needs_prefilter:
                rules.append((_FilterWithoutPreFilter(plugin.name), None))
                continue
            if prepared is None:  # the plugin has no PreFilter step, or works without it
                prepared = self._prepare(plugin, cluster)
            if not prepared.skip:
                rules.append((plugin, prepared.state))
        return rules

    def lacks_room_beside(self, other: PodView, node: NodeView) -> bool:
        """Return whether the requests alone show that the pod cannot share the node with `other`.

        False does not mean that the pod fits: the filters still have to run.
        """
        lacks_room = bool(self.shortfalls(node, other.requests))
        if lacks_room:
            charge_work(Units.NODE_FILTERED)  # in place of the filter run that this saves
        return lacks_room

    def shortfalls(
        self, node: NodeView, extra_requests: Mapping[str, int]
    ) -> list[tuple[str, int]]:
        """Return the resources that the pod surely lacks on the node, with the missing amounts.

        `extra_requests` count as used in addition to the requests of the node's pods.
        """
        return _shortfalls(self._requests, node, extra_requests)

    def room_left(self, node: NodeView) -> dict[str, int]:
        """Return what the pod would leave of the node's pod slots, and of what it requests."""
        for nominee in self.nominated_pods_by_node.get(node.name, ()):
            node = node.with_pod(nominee)
        slots = node.allocatable.get(PODS, 0) - len(node.pods) - 1
        return {PODS: slots} | {
            name: node.allocatable[name] - node.requested.get(name, 0) - amount
            for name, amount in self._requests
            if node.allocatable.get(name, 0) > 0
        }

    def key(self) -> Hashable:
        """Return a key that is equal for filters that give the same results.

        The key does not cover the pods that are nominated to nodes.
        """
        pairs = zip(self.plugins, self.states, strict=True)
        states = tuple([(plugin.name, plugin.state_key(state)) for plugin, state in pairs])
        return self.pod.pod.spec.scheduler_name, self.pod.priority, states

    def leading_label_plugins(self) -> list[tuple[FilterPlugin, Any]]:
        """Return the leading filters that read only a node's taints, cordon and labels.

        The list has pairs of a plugin and its state, and ends before the first other filter.
        """
        leading = []
        for plugin, state in zip(self.plugins, self.states, strict=True):
            if plugin.deciding_labels(state) is None:
                break
            leading.append((plugin, state))
        return leading

    def deciding_labels(self) -> tuple[str, ...]:
        """Return the keys of the node labels that the `leading_label_plugins` read."""
        leading = self.leading_label_plugins()
        keys = {key for plugin, state in leading for key in plugin.deciding_labels(state) or ()}
        return tuple(sorted(keys))

    def leading_node_plugins(self) -> list[tuple[FilterPlugin, Any]]:
        """Return the leading filters that read only the pod and the node that they check.

        The list has pairs of a plugin and its state, and ends before the first other filter.
        """
        leading: list[tuple[FilterPlugin, Any]] = []
        for plugin, state in zip(self.plugins, self.states, strict=True):
            if not isinstance(plugin, NodeFilter):
                break
            leading.append((plugin, state))
        return leading

    def split_nodes(self, cluster: ClusterView) -> tuple[set[str], list[RejectingNodes]]:
        """Rule out the nodes that reject the pod for their taints, cordon or labels.

        Return the names of the remaining nodes, and the rejecting nodes in groups. Only one node
        is filtered for each group with the same taints, cordon and relevant labels.
        """
        leading = self.leading_label_plugins()
        remaining: set[str] = set()
        ruled_out: list[RejectingNodes] = []
        for example_node, names in cluster.group_alike_nodes(self.deciding_labels()):
            charge_work(Units.NODE_OR_POD_PASSED)
            if any(tuple(plugin.filter(state, example_node)) for plugin, state in leading):
                ruled_out.append((example_node, names))
            else:
                remaining |= names
        return remaining, ruled_out

    def traces_for_placing(self, cluster: ClusterView, *, may_evict: bool) -> Traces:
        """Run the filters only on the nodes that the pod may get, and leave out the other nodes.

        This is for callers that ask where the pod goes, and not why nodes reject it. If
        `may_evict`, full nodes are included too, because preemption could make room there.
        """
        if self.prefilter_node_names is not None:
            return self.traces(cluster, every=False)
        remaining, _ = self.split_nodes(cluster)
        names: Collection[str] = remaining
        charge_work(Units.NODE_OR_POD_PASSED * len(names))
        if not may_evict:
            # The pods of many workloads have the same requests, and may use the same nodes.
            names = cluster.cached_for_pods(_without_shortfalls, (frozenset(names), self._requests))
        ordered = cluster.sort_node_names(names)
        return Traces.of({name: self.trace(cluster.nodes[name], every=False) for name in ordered})

    def leading_node_filters(self) -> Filters:
        """Return a copy that has only the leading filters that read just the pod and one node."""
        leading = shallow_copy(self)
        leading._use(self.leading_node_plugins(), adjusting=())
        return leading

    def group_for_later_filters(self, cluster: ClusterView) -> Iterable[list[NodeView]]:
        """Group the nodes that no filter after `leading_node_plugins` can tell apart."""
        later = list(zip(self.plugins, self.states, strict=True))[
            len(self.leading_node_plugins()) :
        ]
        # For each plugin, the number of each node's group. A node that it accepts may have none.
        numbers: list[Iterable[int | None]] = []
        nodes = cluster.nodes.values()
        for plugin, state in later:
            number_by_node: dict[NodeView, int] = {}
            for number, alike in enumerate(plugin.group_equivalent_nodes(state, cluster)):
                number_by_node.update(dict.fromkeys(alike, number))
            numbers.append(map(number_by_node.get, nodes))
        groups = defaultdict(list)
        for node, *key in zip(nodes, *numbers, strict=True):
            groups[tuple(key)].append(node)
        return groups.values()

    def nominated_pods_for(self, pod: PodView, cluster: ClusterView) -> PodsByNode:
        # A pod with a scheduling gate counts as nominated only from 1.37 on.
        gated = self.profile.release.minor >= 37
        return cluster.nominated_pods.competitors_of(pod, self._served, gated=gated)


def _shortfalls(
    requests: _Requests, node: NodeView, extra_requests: Mapping[str, int]
) -> list[tuple[str, int]]:
    shortfalls = []
    for name, amount in requests:
        total = node.allocatable.get(name, 0)
        free = total - node.requested.get(name, 0) - extra_requests.get(name, 0)
        # The filter itself must judge a resource that the node does not list, and an amount
        # that would overflow the real scheduler's int64.
        if total > 0 and free < amount and (free >= 0 or free == wrap_int64(free)):
            shortfalls.append((name, amount - free))
    return shortfalls


def _without_shortfalls(
    cluster: ClusterView, question: tuple[frozenset[str], _Requests]
) -> list[str]:
    """Return those of the named nodes that may have room for the requests."""
    names, requests = question
    return [name for name in names if not _shortfalls(requests, cluster.nodes[name], {})]


def assume_resolved(
    profile: Profile, pod: PodView, cluster: ClusterView, served: Collection[str]
) -> HypotheticalRules:
    """Return the filters that would apply to the pod if all PreFilter rejections were fixed.

    The rejections are removed one at a time, by ignoring the claims or plugins that cause them. The
    filters are not run on any node.
    """
    resolved: list[IgnoredRejection] = []
    while True:
        try:
            filters = Filters(profile, pod, cluster, served)
        except CycleError as error:
            return HypotheticalRules(tuple(resolved), None, str(error))
        rejection = filters.prefilter_rejection
        if rejection is None:
            return HypotheticalRules(tuple(resolved), filters)
        claims, pod_without_claims = without_claims(pod, rejection, cluster)
        if pod_without_claims is not None:
            pod = pod_without_claims
            resolved.append(IgnoredRejection(rejection, claims=claims))
        else:
            rules = _plugins_to_skip(rejection)
            profile = _without_plugins(profile, rules)
            resolved.append(IgnoredRejection(rejection, skipped_plugins=rules))


def _plugins_to_skip(rejection: PluginResult) -> tuple[str, ...]:
    """Return the plugins that must be skipped to get past a PreFilter rejection."""
    for cause in rejection.causes:
        if isinstance(cause, ExcludedByPreFilter):
            return cause.plugins
    return (rejection.plugin,)


def _without_plugins(profile: Profile, names: Collection[str]) -> Profile:
    return replace(
        profile,
        pre_filter=tuple(plugin for plugin in profile.pre_filter if plugin.name not in names),
        filter_plugins=tuple(
            plugin for plugin in profile.filter_plugins if plugin.name not in names
        ),
    )
