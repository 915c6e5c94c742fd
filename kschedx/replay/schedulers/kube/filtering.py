"""The PreFilter phase, which prepares a pod's filters once so that they can run on any node.

Upstream: pkg/scheduler/framework/runtime/framework.go (v1.35.4), RunPreFilterPlugins.
Differences: none, but `assume_resolved` has no counterpart. If a PreFilter rejects a pod, the real
scheduler checks no node, and so does not show which nodes would reject the pod too.
"""

from __future__ import annotations

import copy
from collections.abc import Collection, Hashable, Iterable, Mapping
from itertools import takewhile
from typing import TYPE_CHECKING, Any

from kschedx.base.record import replace
from kschedx.base.work import Units, charge_work
from kschedx.model.api.quantity import wrap_int64
from kschedx.model.cluster.indexes import PodsByNode
from kschedx.model.cluster.node_view import NodeView
from kschedx.model.cluster.pod_view import PodView
from kschedx.model.cluster.views import ClusterView
from kschedx.replay.engine.causes.cause import Cause, FilterResult, NotModelled
from kschedx.replay.engine.causes.placement import NodesNotSatisfying
from kschedx.replay.engine.plugin import SKIP, CycleError, FilterPlugin, NodeFilter, Prepared
from kschedx.replay.engine.rules import HypotheticalRules, IgnoredRejection, without_claims
from kschedx.replay.engine.traces import PluginResult, Traces
from kschedx.replay.schedulers.kube.plugins.node_resources_fit import NodeResourcesFit
from kschedx.replay.schedulers.kube.profile import DYNAMIC_RESOURCES, Profile
from kschedx.replay.schedulers.kube.wording import WITHOUT_PREFILTER
from kschedx.replay.schedulers.shared.plugin_rules import PluginRules

if TYPE_CHECKING:
    from kschedx.replay.schedulers.kube.devices.pod_devices import PodDevices

ClosedNodes = tuple[NodeView, Collection[str]]
"""Nodes that reject a pod for the same reason, as (one of them, the names of all)."""


class _Unprepared(FilterPlugin):
    """A stand-in for a filter whose PreFilter is disabled in the profile.

    Running it raises the same error that the real scheduler gives.
    """

    def __init__(self, name: str) -> None:
        self.name = name  # type: ignore[misc]  # stands in for the plugin of that name

    def filter(self, state: Any, node: NodeView) -> Iterable[Cause]:
        raise CycleError(f'running "{self.name}" filter plugin: {WITHOUT_PREFILTER[self.name]}')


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
        self.narrowed_to = None
        self.narrowed_by = ()
        self.not_checked = tuple(
            PluginResult(name, (NotModelled(name),)) for name in profile.unmodelled_filters
        )
        self._prepared: dict[str, Prepared] = {}
        self.rejection = self._pre_filter(cluster)
        self.devices_prepared = DYNAMIC_RESOURCES in self._prepared
        """Whether the DynamicResources plugin ran in PreFilter. If not, its PostFilter fails."""

        rules: list[tuple[FilterPlugin, Any]] = []
        # Where PreFilter has ruled out every node, no filter runs.
        for plugin in profile.filter if self.rejection is None else ():
            prepared = self._prepared.get(plugin.name)
            if prepared is None and plugin.needs_prefilter:
                rules.append((_Unprepared(plugin.name), None))
                continue
            if prepared is None:
                prepared = plugin.prepare(pod, cluster)
            if not prepared.skip:
                rules.append((plugin, prepared.state))
        self.configured = tuple(plugin.name for plugin in profile.filter)
        self._use(rules, adjusting=[plugin.name for plugin in profile.pre_filter])
        states = dict(zip(self.applicable, self.states, strict=True))
        self.devices: PodDevices | None = states.get(DYNAMIC_RESOURCES)
        """The pod's DRA claims and the available devices; None if it needs no devices."""
        fit = states.get(NodeResourcesFit.name)
        self._requests: tuple[tuple[str, int], ...] = fit.amounts if fit else ()
        self._served = tuple(served)
        self.nominated = self._nominated_pods(cluster)

    def _pre_filter(self, cluster: ClusterView) -> PluginResult | None:
        """Run the PreFilter plugins in order, and return the verdict that rejects all nodes."""
        rejection = None
        for plugin in self.profile.pre_filter:
            result = self._prepared[plugin.name] = plugin.prepare(self.pod, cluster)
            if result.rejects:
                verdict = PluginResult(plugin.name, result.rejects)
                if verdict.outcome is FilterResult.UNRESOLVABLE:
                    return verdict
                if verdict.outcome is FilterResult.NOT_CHECKED:
                    self.not_checked += (verdict,)
                    self._prepared[plugin.name] = SKIP
                else:
                    rejection = verdict
            elif result.nodes is not None:
                before = self.narrowed_to
                self.narrowed_to = result.nodes if before is None else before & result.nodes
                self.narrowed_by = tuple(sorted((*self.narrowed_by, plugin.name)))
                if not self.narrowed_to:
                    return PluginResult(
                        "", (NodesNotSatisfying(self.narrowed_by, simultaneously=True),)
                    )
        return rejection

    def lacks_room_beside(self, other: PodView, node: NodeView) -> bool:
        """Return True if a sum shows that the pod does not fit once `other` is on the node."""
        if lacks := bool(self.shortfalls(node, other.requests)):
            charge_work(Units.NODE_FILTERED)
        return lacks

    def shortfalls(self, node: NodeView, more: Mapping[str, int]) -> list[tuple[str, int]]:
        """Return how much of each resource the pod surely lacks once others request `more`."""
        found = []
        for name, amount in self._requests:
            total = node.allocatable.get(name, 0)
            free = total - node.requested.get(name, 0) - more.get(name, 0)
            if total > 0 and free < amount and (free >= 0 or free == wrap_int64(free)):
                found.append((name, amount - free))
        return found

    def key(self) -> Hashable:
        """Return a key that is equal for filters with the same results, but for nominated pods."""
        pairs = zip(self.plugins, self.states, strict=True)
        states = tuple([(plugin.name, plugin.state_key(state)) for plugin, state in pairs])
        return self.pod.pod.spec.scheduler_name, self.pod.priority, states

    def ignoring_pods(self) -> list[tuple[FilterPlugin, Any]]:
        """Return the first filters with their states: those that read only taints and labels."""
        pairs = zip(self.plugins, self.states, strict=True)
        return list(takewhile(lambda pair: pair[0].deciding_labels(pair[1]) is not None, pairs))

    def reading_one_node(self) -> list[tuple[FilterPlugin, Any]]:
        """Return the first filters with their states: those that read only the pod and the node."""
        pairs = zip(self.plugins, self.states, strict=True)
        return list(takewhile(lambda pair: isinstance(pair[0], NodeFilter), pairs))

    def split_nodes(self, cluster: ClusterView) -> tuple[set[str], list[ClosedNodes]]:
        """Return the nodes that the first filters leave, and those they reject whatever runs there.

        One node answers for all that have its taints, cordon and labels.
        """
        first = self.ignoring_pods()
        labels = {key for plugin, state in first for key in plugin.deciding_labels(state) or ()}
        left = set[str]()
        closed = list[ClosedNodes]()
        for node, names in cluster.group_alike_nodes(labels):
            charge_work(Units.NODE_OR_POD_PASSED)
            if any(tuple(plugin.filter(state, node)) for plugin, state in first):
                closed.append((node, names))
            else:
                left |= names
        return left, closed

    def traces_for_placing(self, cluster: ClusterView, *, may_evict: bool) -> Traces:
        """Run the filters only on the nodes that the pod may get."""
        if self.narrowed_to is not None:
            return self.traces(cluster, every=False)
        names: Collection[str] = self.split_nodes(cluster)[0]
        charge_work(Units.NODE_OR_POD_PASSED * len(names))
        if not may_evict:
            names = [name for name in names if not self.shortfalls(cluster.nodes[name], {})]
        ordered = cluster.in_order(names)
        return Traces.of({name: self.trace(cluster.nodes[name], every=False) for name in ordered})

    def leading_node_filters(self) -> Filters:
        """Return only the first filters, up to one that reads more than the pod and the node."""
        leading = copy.copy(self)
        leading._use(self.reading_one_node(), adjusting=())
        return leading

    def _nominated_pods(self, cluster: ClusterView) -> PodsByNode:
        # Until 1.36 a gated pod is not nominated; from 1.37 on it is.
        gated = self.profile.release.minor >= 37
        return cluster.nominated.competitors_of(self.pod, self._served, gated=gated)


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
        rejection = filters.rejection
        if rejection is None:
            return HypotheticalRules(tuple(resolved), filters)
        claims, without = without_claims(pod, rejection, cluster)
        if without is not None:
            pod = without
            resolved.append(IgnoredRejection(rejection, claims=claims))
        else:
            rules = _rules_of(rejection)
            profile = _without_rules(profile, rules)
            resolved.append(IgnoredRejection(rejection, rules=rules))


def _rules_of(rejection: PluginResult) -> tuple[str, ...]:
    """Return the plugins that must be skipped to get past a PreFilter rejection."""
    for cause in rejection.causes:
        if isinstance(cause, NodesNotSatisfying):
            return cause.plugins
    return (rejection.plugin,)


def _without_rules(profile: Profile, names: Collection[str]) -> Profile:
    return replace(
        profile,
        pre_filter=tuple(plugin for plugin in profile.pre_filter if plugin.name not in names),
        filter=tuple(plugin for plugin in profile.filter if plugin.name not in names),
    )
