"""The cached filter results and preemption dry runs of one kind of pod, node by node."""

from __future__ import annotations

import copy
from collections import Counter
from collections.abc import Callable, Collection, Hashable, Iterable, Mapping, Sequence
from functools import lru_cache
from typing import Final

from kschedx.base.overlay import changed_keys
from kschedx.base.work import Units, charge_work
from kschedx.model.api.policy import PodDisruptionBudget
from kschedx.model.cluster.node_view import NodeView
from kschedx.model.cluster.pod_view import PodView
from kschedx.model.cluster.views import ClusterView
from kschedx.replay.engine.attempt import PreemptionCandidate
from kschedx.replay.engine.causes.cause import FilterResult
from kschedx.replay.engine.decision import Decision, sort_by_count
from kschedx.replay.engine.traces import NodeTrace
from kschedx.replay.schedulers.kube.filtering import Filters
from kschedx.replay.schedulers.kube.preemption import DryRunBudgets, dry_run

Nominated = Mapping[str, Sequence[PodView]]
"""Nominated pods by node name."""
_Rejection = tuple[str, frozenset[str], FilterResult]
"""Why a node rejects a pod, as (plugin name, subjects of the causes, filter outcome).

A subject is the short label of a cause, such as "insufficient cpu".
"""
Prepare = Callable[[PodView, ClusterView], Filters]
_FITS: Final[_Rejection] = "", frozenset(), FilterResult.FITS
_MAX_CACHED_STATES: Final = 8
"""For how many states of the other filters, such as counts by zone, dry runs are kept."""
MAX_CACHED_VIEWS: Final = 2048
"""How many outdated entries a cache keyed by PodView or NodeView may hold before cleanup.

The limit for the whole cache is this number plus the current number of waiting pods or nodes.
"""


class Rejections:
    """A cache of each node's filter result for one pod spec.

    It also counts how many nodes reject the pod for each reason. All pods with that spec share the
    cache.
    """

    def __init__(self, filters: Filters, cluster: ClusterView, prepare: Prepare | None) -> None:
        """`filters` were prepared for `cluster`.

        Raises CycleError if the scheduling cycle fails.
        """
        self.filters = filters
        self._prepare = prepare
        """Prepares the filters again; set only if their state holds the nodes' pods."""
        self.dry_runs = _DryRuns()
        self._dry_runs_with = lru_cache(_MAX_CACHED_STATES)(lambda key: _DryRuns())
        self.nodes = cluster.nodes
        self.fits: set[str] = set()
        self.not_checked: set[str] = set()
        """Names of the nodes that no filter rejects, but where some filter was not evaluated."""
        self._by_node: dict[str, _Rejection] = {}
        self.outcomes: dict[str, FilterResult] = {}
        """The nodes on which preemption could help, as `preempt` takes them."""
        self._by_view: dict[Hashable, _Rejection] = {}
        """Cached filter results by NodeView, together with its nominated pods if it has any.

        Other simulations use the same NodeView objects, so they can reuse the results.
        """
        self._totals: Counter[_Rejection] = Counter()
        self._refusal: Decision | None = None
        self.with_preemption: Mapping[bool, Decision] = {}
        """The decision for a pod that fits no node and is not nominated, by `with_ties`."""
        self._ignoring_pods = {plugin.name for plugin, _ in filters.ignoring_pods()}
        self._reading_one_node = {plugin.name for plugin, _ in filters.reading_one_node()}
        left, closed = filters.split_nodes(cluster)
        for node, names in closed:
            self._record(names, _rejection_in(filters.trace(node, every=False)))
        # The first time, all nodes are new, and it pays to check those that are alike together.
        part = cluster.cached_for_pods(_with_only, frozenset(left)) if closed else cluster
        for group in filters.traces(part, every=True).alike:
            self._record(group.causes, _rejection_in(group.like))

    def update(self, pod: PodView, cluster: ClusterView, differing: Collection[str]) -> None:
        """Run the filters again on the nodes that have changed.

        Raises CycleError if the scheduling cycle fails.
        """
        before = self.filters.nominated
        if before or cluster.nominated:
            self.filters = self.filters.reuse_for(pod, cluster)
            now = self.filters.nominated
            names = [name for name in {**before, **now} if before.get(name) != now.get(name)]
            differing = dict.fromkeys([*differing, *names])
        charge_work(Units.NODE_OR_POD_PASSED * len(differing))
        old = self.nodes
        self.nodes = cluster.nodes
        changed = []
        for name in differing:
            if (node := self.nodes.get(name)) is None:
                self._forget(name)
            elif not (self._is_closed(name) and old[name].node is node.node):
                changed.append(node)
        for node, rejection in self._filter(pod, cluster, changed) if changed else ():
            if self._by_node.get(node.name) != rejection:
                self._forget(node.name)
                self._record((node.name,), rejection)
            elif rejection[2] is FilterResult.UNSCHEDULABLE:
                self.with_preemption = {}

    def _is_closed(self, name: str) -> bool:
        """Return whether a node rejects the pod whatever runs there."""
        return self._by_node.get(name, _FITS)[0] in self._ignoring_pods

    def _filter(
        self, pod: PodView, cluster: ClusterView, nodes: Sequence[NodeView]
    ) -> list[tuple[NodeView, _Rejection]]:
        nominated = self.filters.nominated
        known = self._by_view
        if len(known) > MAX_CACHED_VIEWS + len(self.nodes):
            known.clear()
        keys = {n: (n, *nominated[n.name]) if n.name in nominated else n for n in nodes}
        new = [node for node in nodes if keys[node] not in known]
        found = {node: _rejection_in(self.filters.trace(node, every=False)) for node in new}
        if self._prepare is not None:  # only the first filters have had a current state
            new = [
                node
                for node, (plugin, _, outcome) in found.items()
                if plugin not in self._reading_one_node or outcome <= FilterResult.NOT_CHECKED
            ]
            filters = self.filters_for(pod, cluster, new)
            found |= {node: _rejection_in(filters.trace(node, every=False)) for node in new}
        known.update({keys[node]: rejection for node, rejection in found.items()})
        return [(node, known[key]) for node, key in keys.items()]

    def completed_by(self, filters: Filters, cluster: ClusterView) -> Rejections:
        """Return the results of `filters`, which begin with those that are cached here.

        Only the nodes that these have accepted are filtered again. Raises CycleError if that fails.
        The result serves one decision, and has `outcomes` only if no node fits.
        """
        whole = copy.copy(self)
        whole.filters, whole.dry_runs = filters, self._dry_runs_with(filters.key())
        whole.fits, whole.not_checked = set(), set()
        whole._by_node, whole._totals, whole.outcomes = {}, self._totals.copy(), {}
        for name in self.fits:
            whole._record((name,), _rejection_in(filters.trace(cluster.nodes[name], every=False)))
        if not whole.fits:
            whole.outcomes = self.outcomes | whole.outcomes if whole.outcomes else self.outcomes
        return whole

    def filters_for(self, pod: PodView, cluster: ClusterView, nodes: Iterable[NodeView]) -> Filters:
        if self._prepare is not None and (views := list(nodes)):
            return self._prepare(pod, cluster.with_only(views))
        return self.filters

    def _forget(self, name: str) -> None:
        self._refusal = None
        self.with_preemption = {}
        self.fits.discard(name)
        self.not_checked.discard(name)
        self.outcomes.pop(name, None)
        known = self._by_node.pop(name, None)
        if known is not None:
            self._totals[known] -= 1

    def _record(self, names: Collection[str], rejection: _Rejection) -> None:
        """Record the same result for nodes that have none."""
        if rejection[2] > FilterResult.NOT_CHECKED:
            self._by_node.update(dict.fromkeys(names, rejection))
            self._totals[rejection] += len(names)
            if rejection[2] is FilterResult.UNSCHEDULABLE:
                self.outcomes.update(dict.fromkeys(names, FilterResult.UNSCHEDULABLE))
        else:
            self.fits.update(names)
            if rejection is not _FITS:
                self.not_checked.update(names)

    def unschedulable_decision(self) -> Decision:
        """Return the decision for a pod that fits no node, before preemption."""
        if self._refusal is None:
            plugins: set[str] = set()
            causes: dict[str, int] = {}
            for (plugin, subjects, _), nodes in self._totals.items():
                for subject in subjects if nodes else ():
                    plugins.add(plugin)
                    causes[subject] = causes.get(subject, 0) + nodes
            self._refusal = Decision((), frozenset(plugins), sort_by_count(causes), len(self.nodes))
        return self._refusal


def _with_only(cluster: ClusterView, names: frozenset[str]) -> ClusterView:
    return cluster.with_only([cluster.nodes[name] for name in cluster.in_order(names)])


def _rejection_in(trace: NodeTrace) -> _Rejection:
    first = trace.first
    if first is None:
        return _FITS
    return first.plugin, frozenset([cause.subject() for cause in first.causes]), first.outcome


class _DryRuns:
    """A cache of preemption dry runs, which find the pods that a pod would evict on each node."""

    def __init__(self) -> None:
        self._known: dict[str, tuple[NodeView, Sequence[PodView], _DryRun]] = {}
        self._budgets: Mapping[str, PodDisruptionBudget] = {}
        self._candidates: dict[str, set[str]] = {}
        """The namespaces of the pods that could be evicted, for each node where that helps."""

    def begin(self, budgets: Mapping[str, PodDisruptionBudget]) -> bool:
        """Forget the candidates whose pods a changed budget may cover. Return whether any did."""
        before = self._budgets
        self._budgets = budgets
        if before is budgets or not self._candidates:
            return False
        changed = {key.partition("/")[0] for key in changed_keys(before, budgets)}
        outdated = [
            name
            for name, namespaces in self._candidates.items()
            if not namespaces.isdisjoint(changed)
        ]
        for name in outdated:
            del self._known[name], self._candidates[name]
        return bool(outdated)

    def make(self, filters: Filters, node: NodeView, budgets: DryRunBudgets) -> _DryRun:
        """Return the result of `dry_run` for the node, from the cache if it is still valid."""
        if not self.has(node, filters.nominated):
            held = filters.nominated.get(node.name, ())
            result = dry_run(filters, node, budgets)
            self._known[node.name] = node, held, result
            self._candidates.pop(node.name, None)
            if isinstance(result, PreemptionCandidate):
                pods = (*result.victims, *result.spared)
                self._candidates[node.name] = {pod.namespace for pod in pods}
        return self._known[node.name][2]

    def has(self, node: NodeView, nominated: Nominated) -> bool:
        known = self._known.get(node.name)
        return known is not None and known[0] is node and known[1] == nominated.get(node.name, ())


_DryRun = PreemptionCandidate | NodeTrace | None
