"""A cache of kube-scheduler's decisions, which makes simulations of rollouts and drains fast.

A simulation asks thousands of times where a pod would go, mostly for replicas of one workload, and
with only a few nodes changed in between. So this module reuses a whole decision until the cluster
changes, and after a change filters only the changed nodes (see `FilterResultCache`). Where that is
not safe, it falls back to a full scheduling cycle. Tests check that both ways give equal decisions.

A NodeView is an immutable node with its pods, so the same object always gives the same result.
"""

from collections import defaultdict
from collections.abc import Hashable, Mapping, Sequence
from typing import Final, Self

from kschedx.base.record import Record, replace
from kschedx.base.work import Units, charge_work
from kschedx.model.api.node import Node
from kschedx.model.api.policy import PodDisruptionBudget
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.model.cluster.views.node_view import NodeView
from kschedx.model.cluster.views.pod_view import PodView, spec_text
from kschedx.model.cluster.workloads.ownership import is_one_per_node
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.replay.engine.attempt import Preemption, top_scorers
from kschedx.replay.engine.decision import Decision, decision_of
from kschedx.replay.engine.plugin import CycleError, Reads
from kschedx.replay.engine.scheduler import Decisions, Scheduler
from kschedx.replay.schedulers.kube.filtering import Filters
from kschedx.replay.schedulers.kube.preemption import ineligible_cause, preempt
from kschedx.replay.schedulers.kube.profile import Profile
from kschedx.replay.schedulers.kube.rejections import (
    MAX_CACHED_VIEWS,
    FilterResultCache,
    NodeChanges,
    NominatedPods,
    PrepareFilters,
)
from kschedx.replay.schedulers.kube.scoring import score_nodes

_Nodes = Mapping[str, NodeView]
_MAX_CACHED_RESULTS: Final = 500_000
"""The limit on the node results in `DecisionCache._leading_rejections`, over all its entries."""


class _State(Record):
    """The parts of the cluster state that a scheduling decision depends on."""

    nodes: _Nodes
    snapshot: Snapshot
    nominated: NominatedPods
    rules_token: object
    """A marker that stays the same object as long as `_have_same_rules` holds between states."""


class _OwnNode(Record):
    """All that decides about a pod that can use only one node, such as a DaemonSet's pod."""

    name: str
    view: NodeView | None
    nominated: Sequence[PodView]
    node_count: int

    @classmethod
    def of(cls, name: str, cluster: ClusterView) -> _OwnNode:
        nodes = cluster.nodes
        return cls(name, nodes.get(name), cluster.nominated_pods.get(name, ()), len(nodes))


class _ChangedNodesCache:
    """A cache of which nodes differ between two states of the cluster.

    After a change to the cluster, every waiting pod needs the same comparison.
    """

    def __init__(self) -> None:
        self._new_nodes: _Nodes = {}
        self._by_old_id: dict[int, tuple[_Nodes, NodeChanges]] = {}
        """The changes by id() of the old nodes, which are kept so that no id is reused."""

    def between(self, old: _Nodes, new: _Nodes) -> NodeChanges:
        if self._new_nodes is not new:
            self._new_nodes = new
            self._by_old_id = {}
        if id(old) not in self._by_old_id:
            self._by_old_id[id(old)] = old, NodeChanges.between(old, new)
        _, changes = self._by_old_id[id(old)]
        return changes


class _CacheEntry:
    """What is cached for a group of equivalent pods, which all get the same decision."""

    def __init__(self) -> None:
        self.state: _State | None = None
        self.decision = Decision()
        """The cached scheduling decision. It is valid for the cluster state in `self.state`."""
        self.topology_keys: frozenset[str] | None = None
        """The node labels through which the pods on one node affect the filter results of others.

        The results can be cached if no two nodes have the same value of such a label, as with
        `kubernetes.io/hostname`. None if the results of all filters cannot be cached by node.
        """
        self.spec_key = ""
        """The pods' namespace and spec as text, used in the cache key for their filter results."""
        self.replica_key = ""
        """For a nominated pod, the equivalence key that it would have without its nomination."""
        self.leading_rejections: FilterResultCache | None = None
        """The cached results of the leading filters, if the later filters cannot be cached."""
        self.preemption_without_victims: Preemption | None = None
        """The result of preemption while there is no pod that the pods could evict."""
        self.waits_on: _OwnNode | None = None
        """Set while the pod waits for its victims to stop on the only node that it can use."""


class DecisionCache(Decisions):
    """A cache of kube-scheduler's decisions, shared by all simulations on one snapshot.

    The "leading" filters of a pod are those at the start of its list that read only the pod and
    one node, such as taints and resources. Their results can be cached by node even if those of
    later filters, such as a spread over zones, cannot.
    """

    def __init__(
        self, scheduler: Scheduler, filters: PrepareFilters, profiles: Mapping[str, Profile]
    ) -> None:
        super().__init__(scheduler)
        self._prepare = filters
        self._profiles = profiles
        self._entry_by_pod: dict[PodView, _CacheEntry] = {}
        """A shortcut into `_entry_by_key`, which saves computing a pod's equivalence key."""
        self._entry_by_key: dict[str, _CacheEntry] = defaultdict(_CacheEntry)
        self._rejections: dict[Hashable, FilterResultCache | None] = {}
        """The results of all filters, by pod spec and by filter key; None if not cacheable."""
        self._leading_rejections: dict[Hashable, FilterResultCache] = {}
        """The results of the leading filters, by their `Filters.key()`."""
        self._nominated_filters: dict[str, Filters] = {}
        """The filters of nominated pods for the present nodes and snapshot, by `replica_key`."""
        self._changed_nodes = _ChangedNodesCache()
        self._cluster: ClusterView | None = None
        self._state = _State({}, Snapshot(), {}, object())

    def without_ties(self) -> Self:
        # The copy shares the results of filters and dry runs, but needs its own decisions.
        other = super().without_ties()
        other._entry_by_pod = {}
        other._entry_by_key = defaultdict(_CacheEntry)
        other._nominated_filters = {}
        return other

    def session(self, pods: Sequence[PodView], cluster: ClusterView) -> Mapping[str, Decision]:
        return {pod.key: self.decide(pod, cluster) for pod in pods}

    def decide(self, pod: PodView, cluster: ClusterView) -> Decision:
        """Return the scheduler's decision for the pod, from the cache if it is still valid."""
        if cluster is not self._cluster:
            self._set_cluster(cluster)
        entry = self._entry_by_pod.get(pod)
        if entry is None:
            if len(self._entry_by_pod) > MAX_CACHED_VIEWS + len(cluster.waiting):
                self._entry_by_pod.clear()
            entry = self._entry_by_key[self.scheduler.equivalence_key(pod)]
            self._entry_by_pod[pod] = entry
        old_state = entry.state
        new_state = self._state
        if old_state is new_state:
            return entry.decision
        if old_state is None or old_state.rules_token is not new_state.rules_token:
            entry.topology_keys = self._topology_keys(pod, cluster)
            entry.leading_rejections = None
        if old_state is None or not self._is_current(old_state):
            entry.decision = self._compute_decision(pod, cluster, entry)
        entry.state = new_state
        return entry.decision

    def _is_current(self, old_state: _State) -> bool:
        """Return whether nothing that a decision depends on has changed since `old_state`."""
        return (
            old_state.snapshot is self._state.snapshot
            and not self._changed_nodes.between(old_state.nodes, self._state.nodes).names
            and old_state.nominated == self._state.nominated
        )

    def _set_cluster(self, cluster: ClusterView) -> None:
        nodes = cluster.nodes
        if nodes is not self._state.nodes or cluster.snapshot is not self._state.snapshot:
            self._nominated_filters.clear()
        previous = self._cluster
        self._cluster = cluster
        has_same_rules = previous and _have_same_rules(previous, cluster)
        rules_token = self._state.rules_token if has_same_rules else object()
        self._state = _State(nodes, cluster.snapshot, cluster.nominated_pods, rules_token)

    def _topology_keys(self, pod: PodView, cluster: ClusterView) -> frozenset[str] | None:
        """Compute the value of `_CacheEntry.topology_keys` for a pod."""
        if is_one_per_node(pod.pod) and not pod.is_nominated:
            return None  # caching would not pay: the next pod of a DaemonSet looks at another node
        if self.scheduler.pre_enqueue_rejection(pod, cluster) is not None:
            return None
        keys: frozenset[str] = frozenset()
        for plugin in self._profiles[pod.pod.spec.scheduler_name].filter_plugins:
            plugin_keys = plugin.topology_keys(pod, cluster)
            if plugin_keys is None:
                return None
            keys |= plugin_keys
        return keys

    def _compute_decision(self, pod: PodView, cluster: ClusterView, entry: _CacheEntry) -> Decision:
        """Decide from the cached filter results if possible, and otherwise run a full cycle."""
        if pod.is_nominated and is_one_per_node(pod.pod):
            return self._decide_for_nominated_daemon(pod, cluster, entry)
        charge_work(Units.POD_DECIDED)
        fully_cached = self._update_rejections(pod, cluster, entry)
        rejections = fully_cached or self._partly_cached_rejections(pod, cluster, entry)
        # Without cached results (None), or with rules that were not checked, a pod that may fit
        # needs the full cycle below.
        if rejections is not None and not rejections.fitting_nodes:
            if _needs_dry_runs(pod, cluster):
                return self._decide_by_preemption(pod, cluster, rejections, entry)
            return rejections.unschedulable_decision()
        if rejections is not None and not rejections.not_checked:
            decision = self._choose_node(pod, cluster, rejections)
            if decision is not None:
                return decision
        dry_runs = _needs_dry_runs(pod, cluster)
        return decision_of(
            self.scheduler.attempt(pod, cluster, every_rule=False, dry_runs=dry_runs)
        )

    def _decide_for_nominated_daemon(
        self, pod: PodView, cluster: ClusterView, entry: _CacheEntry
    ) -> Decision:
        """Reuse the decision of a pod that waits for its victims, until its own node changes.

        Every victim that stops wakes all such pods, and a DaemonSet can have one on each node.
        """
        own_node = _OwnNode.of(pod.pod.status.nominated_node_name, cluster)
        ignores_other_nodes = entry.topology_keys == frozenset()
        if ignores_other_nodes and entry.waits_on == own_node:
            return entry.decision
        attempt = self.scheduler.attempt(pod, cluster, every_rule=False)
        # A pod is not eligible to preempt again while its victims are terminating.
        is_waiting = attempt.preemption is not None and not attempt.preemption.eligible
        is_tied_to_node = attempt.prefilter_node_names == frozenset({own_node.name})
        is_reusable = is_waiting and ignores_other_nodes and is_tied_to_node
        entry.waits_on = own_node if is_reusable else None
        return decision_of(attempt)

    def _update_rejections(
        self, pod: PodView, cluster: ClusterView, entry: _CacheEntry
    ) -> FilterResultCache | None:
        """Update and return the cached results of all filters for the pod's spec.

        Returns None if the results cannot be cached. Caching requires that a node's result depends
        only on the pod, that node and the pods nominated to it.
        """
        labels = entry.topology_keys
        if labels is None:
            return None
        if not all(cluster.cached_for_nodes(_is_unique_per_node, label) for label in labels):
            return None
        if not entry.spec_key:
            entry.spec_key = f"{pod.namespace} {spec_text(pod.pod.spec)}"
        key = (entry.spec_key, _anti_affinity_key(pod, cluster)) if labels else entry.spec_key
        try:
            if key not in self._rejections:
                self._rejections[key] = self._new_rejections(pod, cluster, reads_pods=bool(labels))
            rejections = self._rejections[key]
            if rejections is not None:
                changes = self._changed_nodes.between(rejections.nodes, self._state.nodes)
                rejections.update(pod, cluster, changes)
        except CycleError:
            self._rejections[key] = None
            return None
        return rejections

    def _new_rejections(
        self, pod: PodView, cluster: ClusterView, *, reads_pods: bool
    ) -> FilterResultCache | None:
        """Return the filter results for a spec that is not cached yet; None if it cannot be.

        `reads_pods` means that the filters' prepared state depends on the pods on the nodes.
        Otherwise, specs that differ only in what no filter reads share their results.
        """
        filters = self._prepare(pod, cluster)
        plugins = filters.profile.filter_plugins
        reads_more_than_spec = any(
            plugin.pod_parts_read(pod) is not Reads.SPEC for plugin in plugins
        )
        if reads_more_than_spec or not _looks_at_each_node(filters):
            return None
        if reads_pods:
            return FilterResultCache(filters, cluster, self._prepare)
        key = filters.key(), pod.pod.spec.preemption_policy
        if key not in self._rejections:
            self._rejections[key] = FilterResultCache(filters, cluster, None)
        return self._rejections[key]

    def _partly_cached_rejections(
        self, pod: PodView, cluster: ClusterView, entry: _CacheEntry
    ) -> FilterResultCache | None:
        """Return the filter results for a pod whose filters also read other nodes, or claims.

        Most nodes reject the pod in a leading filter, and that part is cached. The other filters
        run only on the remaining nodes. Returns None if the pod needs a full scheduling cycle.
        """
        if (
            is_one_per_node(pod.pod)
            or self.scheduler.pre_enqueue_rejection(pod, cluster) is not None
        ):
            return None
        try:
            leading = entry.leading_rejections
            if leading is not None:
                leading.update(
                    pod, cluster, self._changed_nodes.between(leading.nodes, cluster.nodes)
                )
                if not (leading.fitting_nodes or _may_evict(pod, cluster, leading)):
                    return leading  # no node gets as far as the other filters
            filters = self._prepare_filters(pod, cluster, entry)
            if not _looks_at_each_node(filters) or filters.devices is not None:
                return None
            leading_filters = filters.leading_node_filters()
            nodes = self._state.nodes
            key = leading_filters.key()
            leading = self._leading_rejections.get(key)
            if leading is None:
                if len(self._leading_rejections) * len(nodes) > _MAX_CACHED_RESULTS:
                    self._leading_rejections.clear()
                leading = FilterResultCache(leading_filters, cluster, None)
                self._leading_rejections[key] = leading
            leading.update(pod, cluster, self._changed_nodes.between(leading.nodes, nodes))
            entry.leading_rejections = leading
            return leading.with_remaining_filters(filters, cluster)
        except CycleError:
            return None

    def _prepare_filters(self, pod: PodView, cluster: ClusterView, entry: _CacheEntry) -> Filters:
        """Run the PreFilter plugins for the pod.

        Each nominated pod has a cache entry of its own, but nominated replicas share this work.
        """
        if not pod.is_nominated:
            return self._prepare(pod, cluster)
        if not entry.replica_key:
            status = replace(pod.pod.status, nominated_node_name="")
            without_nomination = replace(pod, pod=replace(pod.pod, status=status))
            entry.replica_key = self.scheduler.equivalence_key(without_nomination)
        if entry.replica_key not in self._nominated_filters:
            self._nominated_filters[entry.replica_key] = self._prepare(pod, cluster)
        return self._nominated_filters[entry.replica_key].reuse_for(pod, cluster)

    def _decide_by_preemption(
        self, pod: PodView, cluster: ClusterView, rejections: FilterResultCache, entry: _CacheEntry
    ) -> Decision:
        """Return the decision for a pod that fits no node, reusing the dry runs that still hold."""
        if not _may_evict(pod, cluster, rejections):
            if entry.preemption_without_victims is None:
                filters = rejections.filters.reuse_for(pod, cluster)
                entry.preemption_without_victims = preempt(filters, cluster, {})
            return _unschedulable_decision(rejections, entry.preemption_without_victims)

        dry_runs = rejections.dry_runs
        budgets_outdate_results = dry_runs.update_budgets(cluster.snapshot.all(PodDisruptionBudget))
        if budgets_outdate_results:
            rejections.preemption_decisions = {}
        # The cached decision is stored under the value of `with_ties` with which it was made.
        if self.with_ties in rejections.preemption_decisions and not pod.is_nominated:
            return rejections.preemption_decisions[self.with_ties]

        # The filters need an up-to-date state only for the nodes that get a new dry run.
        outcomes = rejections.outcomes
        charge_work(Units.NODE_OR_POD_PASSED * len(outcomes))
        names_to_try = {} if ineligible_cause(pod, cluster, outcomes) else outcomes
        nodes_to_try = map(cluster.nodes.__getitem__, names_to_try)
        nodes_needing_dry_run = (
            node
            for node in nodes_to_try
            if node.lowest_priority < pod.priority
            and not dry_runs.is_cached(node, rejections.filters.nominated_pods_by_node)
        )
        filters = rejections.filters_for(pod, cluster, nodes_needing_dry_run).reuse_for(
            pod, cluster
        )
        preemption = preempt(
            filters, cluster, outcomes, dry_runs.result_for, with_ties=self.with_ties
        )
        decision = _unschedulable_decision(rejections, preemption)
        rejections.preemption_decisions = {} if pod.is_nominated else {self.with_ties: decision}
        return decision

    def _choose_node(
        self, pod: PodView, cluster: ClusterView, rejections: FilterResultCache
    ) -> Decision | None:
        """Choose a node for the pod from cached filter results, and return the decision.

        The pod must fit at least one node. Returns None if the choice needs a full scheduling
        cycle.
        """
        if len(rejections.fitting_nodes) == 1:
            return Decision(tuple(rejections.fitting_nodes), node_count=len(cluster.nodes))
        profile = rejections.filters.profile
        if not profile.is_scoring_modelled:  # the profile has a score plugin that is not modelled
            return None
        # The order of the nodes does not matter.
        feasible = [cluster.nodes[name] for name in rejections.fitting_nodes]
        try:
            winners = top_scorers(score_nodes(profile, pod, cluster, feasible))
        except CycleError:
            return None
        # The nominated node is tried first and wins without a score.
        nominated = pod.pod.status.nominated_node_name
        return Decision(
            (nominated,) if nominated in rejections.fitting_nodes else winners,
            node_count=len(cluster.nodes),
        )


def _looks_at_each_node(filters: Filters) -> bool:
    """Return whether the PreFilter plugins have left every node to the filters."""
    return (
        not filters.prefilter_rejection
        and filters.prefilter_node_names is None
        and not filters.not_checked
    )


def _anti_affinity_key(pod: PodView, cluster: ClusterView) -> Hashable:
    """Return a key that is equal for pods that the same anti-affinity terms of other pods select.

    The pod's labels would be a poor key, because each pod of a StatefulSet has different ones.
    """
    terms = {term for term, _ in cluster.terms_that_may_repel(pod)}
    nominated_terms = cluster.nominated_pods.required_anti_terms
    terms.update(term for term in nominated_terms if term.may_match(pod.namespace, pod.labels))
    return frozenset(terms), frozenset(cluster.namespace_labels(pod.namespace).items())


def _needs_dry_runs(pod: PodView, cluster: ClusterView) -> bool:
    """Return whether preemption can matter for the pod, if it fits no node."""
    if pod.is_nominated:
        return True  # it loses its nomination if preemption finds nobody to evict
    return any(priority < pod.priority for priority in cluster.by_lowest_priority)


def _may_evict(pod: PodView, cluster: ClusterView, rejections: FilterResultCache) -> bool:
    """Return whether a node on which preemption could help has a pod of lower priority.

    For a nominated pod, this is always True, so that it gets a complete preemption.
    """
    return pod.is_nominated or any(
        priority < pod.priority and rejections.may_preempt_on(names)
        for priority, names in cluster.by_lowest_priority.items()
    )


def _unschedulable_decision(rejections: FilterResultCache, preemption: Preemption) -> Decision:
    """Return the decision for a pod that fits no node, with the result of its preemption."""
    unknown_reason = preemption.error or preemption.unknown_reason
    decision = rejections.unschedulable_decision()
    return replace(decision, preemption=preemption, unknown_reason=unknown_reason)


def _have_same_rules(old: ClusterView, new: ClusterView) -> bool:
    """Return whether the same filters apply to a pod in both states of the cluster.

    That is so if the states have the same anti-affinity terms, and their objects differ only in
    Nodes and PodDisruptionBudgets.
    """
    return old.required_anti_affinities is new.required_anti_affinities and (
        old.snapshot.differs_only_in((Node, PodDisruptionBudget), new.snapshot)
    )


def _is_unique_per_node(cluster: ClusterView, label: str) -> bool:
    """Return whether no two nodes have the same value of a label. Nodes may lack the label."""
    nodes_by_value = cluster.group_nodes(_group_by_label_value, label)
    value_count = len(nodes_by_value) - 1 if None in nodes_by_value else len(nodes_by_value)
    labelled_node_count = len(cluster.nodes) - len(nodes_by_value.get(None, ()))
    return value_count == labelled_node_count


def _group_by_label_value(label: str, node: NodeView) -> tuple[str | None]:
    """Return the node's one group for `ClusterView.group_nodes`: the label's value, or None."""
    return (node.labels.get(label),)
