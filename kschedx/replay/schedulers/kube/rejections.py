"""A cache of the filter results and preemption dry runs of equal pods, node by node.

A simulation schedules many equal pods, such as the replicas of a Deployment, and only a few nodes
change between two attempts. `FilterResultCache` remembers whether and why each node rejects such a
pod, so that only the changed nodes are filtered again. A NodeView is an immutable node with its
pods: as long as the object is the same, nothing on that node has changed.

The values of `FilterResult` are ordered. FITS is the lowest, and NOT_CHECKED (a filter could not be
evaluated) comes next. Every higher value is a rejection; UNSCHEDULABLE is the one that evicting
pods may lift. With `every=False`, `Filters.trace` stops at the first filter that rejects the node.
"""

from collections import Counter
from collections.abc import Callable, Collection, Hashable, Iterable, Mapping, Sequence
from collections.abc import Set as AbstractSet
from functools import lru_cache
from itertools import filterfalse
from typing import Final

from kschedx.base.caching import shallow_copy
from kschedx.base.overlay import changed_keys, changed_keys_in_any_order, values_for
from kschedx.base.record import Record
from kschedx.base.work import Units, charge_work
from kschedx.model.api.policy import PodDisruptionBudget
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.model.cluster.views.indexes import taints_and_labels
from kschedx.model.cluster.views.node_view import NodeView
from kschedx.model.cluster.views.pod_view import PodView
from kschedx.replay.engine.attempt import PreemptionCandidate
from kschedx.replay.engine.causes.cause import FilterResult
from kschedx.replay.engine.decision import Decision, sort_by_count
from kschedx.replay.engine.traces import NodeTrace
from kschedx.replay.schedulers.kube.filtering import Filters
from kschedx.replay.schedulers.kube.preemption import DryRunBudgets, dry_run

NominatedPods = Mapping[str, Sequence[PodView]]
"""Nominated pods by node name."""
_Rejection = tuple[str, frozenset[str], FilterResult]
"""A node's filter result, as (rejecting plugin's name, subjects of its causes, outcome).

A subject is the short label of a reason for the rejection, such as "insufficient cpu".
"""
PrepareFilters = Callable[[PodView, ClusterView], Filters]
"""A function that runs the PreFilter plugins for a pod, and returns the filters ready for use."""
_FITS: Final[_Rejection] = "", frozenset(), FilterResult.FITS
"""The result of a node that every filter accepts."""
_MAX_CACHED_STATES: Final = 8
"""For how many filter states `FilterResultCache.with_remaining_filters` keeps preemption dry runs.

A state is what the PreFilter plugins computed, such as the number of matching pods in each zone.
"""
_MIN_NODES_TO_GROUP: Final = 16
"""From how many changed nodes on it pays to rule them out a group at a time."""
MAX_CACHED_VIEWS: Final = 2048
"""How many outdated entries a cache keyed by PodView or NodeView may hold before cleanup.

The limit for the whole cache is this number plus the current number of waiting pods or nodes.
"""


class NodeChanges(Record):
    """The nodes that differ between two states of the cluster."""

    names: Collection[str]
    """The nodes that were changed, added or removed."""
    with_same_object: frozenset[str]
    """Those of `names` that differ only in their pods."""

    @classmethod
    def between(cls, old: Mapping[str, NodeView], new: Mapping[str, NodeView]) -> NodeChanges:
        names = changed_keys_in_any_order(old, new)
        with_same_object = set()
        views = zip(names, values_for(old, names), values_for(new, names), strict=True)
        for name, before, after in views:
            if before is not None and after is not None and before.node is after.node:
                with_same_object.add(name)
        return cls(names, frozenset(with_same_object))


class FilterResultCache:
    """A cache of each node's filter result for one pod spec.

    It also counts how many nodes reject the pod for each reason. All pods with that spec share the
    cache.
    """

    def __init__(
        self, filters: Filters, cluster: ClusterView, prepare: PrepareFilters | None
    ) -> None:
        """Filter all nodes of `cluster` with `filters`, which must be prepared for that cluster.

        Pass `prepare` if the filters' state depends on the pods on the nodes, as with anti-affinity
        by hostname, and None otherwise. Raises CycleError if the scheduling cycle fails.
        """
        self.filters = filters
        self._prepare = prepare
        """Prepares fresh filters for changed nodes; None if `self.filters` never get outdated."""
        self.dry_runs = _DryRuns()
        self._dry_runs_by_state = lru_cache(_MAX_CACHED_STATES)(lambda key: _DryRuns())
        """Returns a separate cache of dry runs for each `Filters.key()`."""
        self.nodes = cluster.nodes
        """The nodes for which the cached results hold, by name."""
        self.fitting_nodes: set[str] = set()
        """Names of the nodes that no filter rejects, including those in `not_checked`."""
        self.not_checked: set[str] = set()
        """Names of the nodes that no filter rejects, but where some filter was not evaluated."""
        self._by_node: dict[str, _Rejection] = {}
        """The results of the nodes that reject the pod, by node name."""
        self._ruled_out: set[str] = set()
        """Names of the nodes whose taints, cordon or labels alone reject the pod."""
        self.outcomes: dict[str, FilterResult] = {}
        """The nodes on which preemption could help, by name. Every value is UNSCHEDULABLE."""
        self._known_apart: AbstractSet[str] | None = None
        """The last set of nodes for which `may_preempt_on` was false, as long as that holds."""
        self._by_view: dict[Hashable, _Rejection] = {}
        """Cached filter results by NodeView, together with its nominated pods if it has any.

        Other simulations use the same NodeView objects, so they can reuse the results.
        """
        self._node_counts: Counter[_Rejection] = Counter()
        """How many nodes reject the pod in each way."""
        self._cached_decision: Decision | None = None
        """The last result of `unschedulable_decision`; None if it must be computed."""
        self.preemption_decisions: Mapping[bool, Decision] = {}
        """The decision after preemption for a pod that fits no node and is not nominated.

        The caller stores it here, keyed by its `with_ties` setting (whether all equally good nodes
        are listed). This class clears it when it is outdated.
        """
        self._ignoring_pods = {plugin.name for plugin, _ in filters.leading_label_plugins()}
        """The plugins at the start of the filter order that do not look at a node's pods."""
        self._deciding_labels = filters.deciding_labels()
        self._by_taints_and_labels: dict[Hashable, _Rejection] = {}
        """The rejections by those plugins, by the node's group in `taints_and_labels`."""
        self._reading_one_node = {plugin.name for plugin, _ in filters.leading_node_plugins()}
        """The plugins at the start of the filter order that read only the pod and one node."""

        # Nodes with the same taints, cordon and relevant labels are ruled out a group at a time.
        remaining_names, ruled_out_groups = filters.split_nodes(cluster)
        for example_node, names in ruled_out_groups:
            self._record(names, _summarize_trace(filters.trace(example_node, every=False)))
        remaining = cluster
        if ruled_out_groups:
            remaining = cluster.cached_for_pods(_cluster_with_only, frozenset(remaining_names))
        # The first time, all nodes are new, and it pays to check those that are alike together.
        for group in filters.traces(remaining, every=True).alike:
            names = group.causes_by_node  # keyed by node name
            self._record(names, _summarize_trace(group.template_trace))

    def update(self, pod: PodView, cluster: ClusterView, changes: NodeChanges) -> None:
        """Run the filters again on the nodes that have changed.

        `changes` are those between `self.nodes` and `cluster`. Raises CycleError if the scheduling
        cycle fails.
        """
        differing = changes.names
        renominated = self._update_nominated_pods(pod, cluster)
        if not (differing or renominated):
            self.nodes = cluster.nodes
            return
        # A rejection for taints, cordon or labels holds while the Node object stays the same.
        still_rejecting = self._ruled_out & changes.with_same_object
        if renominated:
            # Filters count the pods nominated to a node, so a new nomination changes the node too.
            still_rejecting |= self._ruled_out.intersection(renominated).difference(differing)
            differing = dict.fromkeys([*differing, *renominated])
        charge_work(Units.NODE_OR_POD_PASSED * len(differing))

        self.nodes = cluster.nodes
        names = list(filterfalse(still_rejecting.__contains__, differing))
        if len(names) >= _MIN_NODES_TO_GROUP:
            names = self._rule_out_groups(names, cluster)
        to_filter = []
        for name, node in zip(names, values_for(self.nodes, names), strict=True):
            if node is None:
                self._forget(name)
            else:
                to_filter.append(node)
        if not to_filter:
            return

        for node, rejection in self._filter(pod, cluster, to_filter):
            _, _, outcome = rejection
            if self._by_node.get(node.name) != rejection:
                self._forget(node.name)
                self._record((node.name,), rejection)
            elif outcome is FilterResult.UNSCHEDULABLE:
                # The node rejects the pod as before, but it may have other pods to evict now.
                self.preemption_decisions = {}

    def _update_nominated_pods(self, pod: PodView, cluster: ClusterView) -> list[str]:
        """Give the filters the present nominated pods, and return the nodes where they differ."""
        old = self.filters.nominated_pods_by_node
        if not (old or cluster.nominated_pods):
            return []
        new = self.filters.nominated_pods_for(pod, cluster)
        if new is old or new == old:
            return []
        self.filters = self.filters.reuse_for(pod, cluster)
        return [name for name in {**old, **new} if old.get(name) != new.get(name)]

    def _rule_out_groups(self, names: Sequence[str], cluster: ClusterView) -> list[str]:
        """Record the rejections of changed nodes for their taints or labels, and return the others.

        Hundreds of nodes can fail or join between two attempts, and most of them are alike.
        """
        remaining = set(names)
        groups = cluster.group_nodes(taints_and_labels, self._deciding_labels)
        if len(groups) >= len(names):  # as with a label that differs on each node
            return list(names)
        for group, members in groups.items():
            changed = remaining & members
            if len(changed) > 1 and group not in self._by_taints_and_labels:
                self._run_filters(cluster.nodes[min(changed)])
            if changed and (rejection := self._by_taints_and_labels.get(group)):
                remaining -= changed
                self._replace_results(changed, rejection)
        return list(filter(remaining.__contains__, names))

    def _replace_results(self, names: set[str], rejection: _Rejection) -> None:
        """Store one rejection for all the named nodes, in place of the results that they have."""
        outdated = [name for name in names if self._by_node.get(name) != rejection]
        for name in outdated:
            self._forget(name)
        self._record(outdated, rejection)

    def _filter(
        self, pod: PodView, cluster: ClusterView, nodes: Sequence[NodeView]
    ) -> list[tuple[NodeView, _Rejection]]:
        """Return each node with its filter result. Only nodes without a cached one are filtered."""
        nominated = self.filters.nominated_pods_by_node
        cache = self._by_view
        if len(cache) > MAX_CACHED_VIEWS + len(self.nodes):
            cache.clear()
        cache_keys: dict[NodeView, Hashable] = {}
        results: dict[NodeView, _Rejection] = {}
        for node in nodes:
            key = cache_keys[node] = (
                (node, *nominated[node.name]) if node.name in nominated else node
            )
            if key not in cache:
                results[node] = self._run_filters(node)
        if results and self._prepare is not None:
            # The state of `self.filters` is outdated, except for the leading filters that read only
            # the pod and one node. Unless one of those has rejected a node, use fresh filters.
            unsettled = [
                node
                for node, (plugin, _, outcome) in results.items()
                if plugin not in self._reading_one_node or outcome <= FilterResult.NOT_CHECKED
            ]
            fresh_filters = self.filters_for(pod, cluster, unsettled)
            for node in unsettled:
                results[node] = _summarize_trace(fresh_filters.trace(node, every=False))
        for node, rejection in results.items():
            cache[cache_keys[node]] = rejection
        return [(node, cache[key]) for node, key in cache_keys.items()]

    def _run_filters(self, node: NodeView) -> _Rejection:
        """Filter a node, unless one with the same taints and labels was rejected for them."""
        (group,) = taints_and_labels(self._deciding_labels, node)
        if rejection := self._by_taints_and_labels.get(group):
            charge_work(Units.NODE_FILTERED)  # in place of the run that it saves
            return rejection
        rejection = _summarize_trace(self.filters.trace(node, every=False))
        plugin, _, outcome = rejection
        if plugin in self._ignoring_pods and outcome > FilterResult.NOT_CHECKED:
            self._by_taints_and_labels[group] = rejection
        return rejection

    def with_remaining_filters(self, filters: Filters, cluster: ClusterView) -> FilterResultCache:
        """Return the results of all of a pod's `filters`, where this cache covers only the first.

        This is for a pod whose later filters cannot be cached node by node, such as a spread over
        zones. Only the nodes that the cached filters have accepted are filtered again.

        The returned copy serves one decision, and its `outcomes` are complete only if no node fits.
        Raises CycleError if the scheduling cycle fails.
        """
        complete = shallow_copy(self)
        complete.filters = filters
        complete.dry_runs = self._dry_runs_by_state(filters.key())
        complete.fitting_nodes = set()
        complete.not_checked = set()
        complete._by_node = {}
        complete._ruled_out = set()
        complete._node_counts = self._node_counts.copy()
        complete.outcomes = {}
        complete._known_apart = None
        # A nominated pod or a filter that was not evaluated sets a node apart from all others.
        special = self.fitting_nodes.intersection(
            [*filters.nominated_pods_by_node, *self.not_checked]
        )
        groups = [[cluster.nodes[name]] for name in special]
        ordinary = [cluster.nodes[name] for name in self.fitting_nodes - special]
        groups += filters.group_for_later_filters(cluster.with_only_nodes(ordinary))
        for nodes in groups:
            rejection = _summarize_trace(filters.trace(nodes[0], every=False))
            complete._record([node.name for node in nodes], rejection)
            charge_work(
                Units.NODE_FILTERED * (len(nodes) - 1)
            )  # in place of the runs that it saves
        if not complete.fitting_nodes:
            if complete.outcomes:
                complete.outcomes = self.outcomes | complete.outcomes
            else:
                complete.outcomes = self.outcomes
        return complete

    def may_preempt_on(self, names: AbstractSet[str]) -> bool:
        """Return whether preemption could help on one of these nodes. The set must never change."""
        if names is self._known_apart:
            return False
        if self.outcomes.keys().isdisjoint(names):
            self._known_apart = names
            return False
        return True

    def filters_for(self, pod: PodView, cluster: ClusterView, nodes: Iterable[NodeView]) -> Filters:
        """Return filters whose state is up to date for `nodes`, but not necessarily for others."""
        if self._prepare is not None and (views := list(nodes)):
            return self._prepare(pod, cluster.with_only_nodes(views))
        return self.filters

    def _forget(self, name: str) -> None:
        """Remove a node's result, and the cached decisions that depend on it."""
        self._cached_decision = None
        self.preemption_decisions = {}
        self.fitting_nodes.discard(name)
        self.not_checked.discard(name)
        self._ruled_out.discard(name)
        self.outcomes.pop(name, None)
        rejection = self._by_node.pop(name, None)
        if rejection is not None:
            self._node_counts[rejection] -= 1

    def _record(self, names: Collection[str], rejection: _Rejection) -> None:
        """Store one filter result for all the named nodes, which must not have a result yet."""
        plugin, _, outcome = rejection
        if outcome > FilterResult.NOT_CHECKED:  # worse than unknown: the nodes reject the pod
            self._by_node.update(dict.fromkeys(names, rejection))
            self._node_counts[rejection] += len(names)
            if plugin in self._ignoring_pods:
                self._ruled_out.update(names)
            if outcome is FilterResult.UNSCHEDULABLE:
                self.outcomes.update(dict.fromkeys(names, FilterResult.UNSCHEDULABLE))
                self._known_apart = None
        else:
            self.fitting_nodes.update(names)
            if rejection is not _FITS:
                self.not_checked.update(names)

    def unschedulable_decision(self) -> Decision:
        """Return the decision for a pod that fits no node, before preemption."""
        if self._cached_decision is None:
            plugins: set[str] = set()
            count_by_subject: dict[str, int] = {}
            for (plugin, subjects, _), node_count in self._node_counts.items():
                if not node_count:  # `_forget` leaves entries with a count of zero
                    continue
                for subject in subjects:
                    plugins.add(plugin)
                    count_by_subject[subject] = count_by_subject.get(subject, 0) + node_count
            self._cached_decision = Decision(
                best_nodes=(),
                rejecting_plugins=frozenset(plugins),
                node_count_by_cause=sort_by_count(count_by_subject),
                node_count=len(self.nodes),
            )
        return self._cached_decision


def _cluster_with_only(cluster: ClusterView, names: frozenset[str]) -> ClusterView:
    return cluster.with_only_nodes([cluster.nodes[name] for name in cluster.sort_node_names(names)])


def _summarize_trace(trace: NodeTrace) -> _Rejection:
    """Summarize a node's filter results by the one that the real scheduler would report."""
    first = trace.reported_verdict
    if first is None:
        return _FITS
    return first.plugin, frozenset([cause.short_label() for cause in first.causes]), first.outcome


class _DryRuns:
    """A cache of preemption dry runs, which find the pods that a pod would evict on each node."""

    def __init__(self) -> None:
        self._by_node: dict[str, tuple[NodeView, Sequence[PodView], _DryRun]] = {}
        """By node name: the node and its nominated pods at the time of the run, and the result."""
        self._budgets: Mapping[str, PodDisruptionBudget] = {}
        self._victim_namespaces: dict[str, set[str]] = {}
        """The namespaces of the pods that could be evicted, for each node where eviction helps."""

    def update_budgets(self, budgets: Mapping[str, PodDisruptionBudget]) -> bool:
        """Take over the current PodDisruptionBudgets, and drop the results that they may change.

        `budgets` is keyed by "namespace/name". Budgets affect the choice of victims, so a node's
        result is dropped if a budget has changed in the namespace of a possible victim. Returns
        whether any result was dropped.
        """
        old_budgets = self._budgets
        self._budgets = budgets
        if old_budgets is budgets or not self._victim_namespaces:
            return False
        changed_namespaces = {key.partition("/")[0] for key in changed_keys(old_budgets, budgets)}
        outdated = [
            name
            for name, namespaces in self._victim_namespaces.items()
            if not namespaces.isdisjoint(changed_namespaces)
        ]
        for name in outdated:
            del self._by_node[name]
            del self._victim_namespaces[name]
        return bool(outdated)

    def result_for(self, filters: Filters, node: NodeView, budgets: DryRunBudgets) -> _DryRun:
        """Return the result of `dry_run` for the node, from the cache if it is still valid."""
        if not self.is_cached(node, filters.nominated_pods_by_node):
            nominated_pods = filters.nominated_pods_by_node.get(node.name, ())
            result = dry_run(filters, node, budgets)
            self._by_node[node.name] = node, nominated_pods, result
            self._victim_namespaces.pop(node.name, None)
            if isinstance(result, PreemptionCandidate):
                possible_victims = (*result.victims, *result.spared)
                self._victim_namespaces[node.name] = {pod.namespace for pod in possible_victims}
        _, _, result = self._by_node[node.name]
        return result

    def is_cached(self, node: NodeView, nominated: NominatedPods) -> bool:
        """Return whether a result is cached for the node with its present and nominated pods."""
        entry = self._by_node.get(node.name)
        if entry is None:
            return False
        cached_node, cached_nominated, _ = entry
        return cached_node is node and cached_nominated == nominated.get(node.name, ())


_DryRun = PreemptionCandidate | NodeTrace | None
"""The result of a preemption dry run on one node.

It is a PreemptionCandidate with the victims if eviction helps, the node's filter results if it
does not help, and None if the node has no pod of lower priority.
"""
