"""A cache of scheduling decisions. A decision is reused until one of its inputs changes.

NodeViews and nominated pods are immutable, so the same objects always give the same decision. Tests
check that cached decisions equal those of KubeScheduler.session.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Hashable, Mapping, Sequence
from typing import Final, Self

from kschedx.base.overlay import changed_keys
from kschedx.base.record import Record, replace
from kschedx.base.work import Units, charge_work
from kschedx.model.api.node import Node
from kschedx.model.api.policy import PodDisruptionBudget
from kschedx.model.cluster.node_view import NodeView
from kschedx.model.cluster.ownership import is_one_per_node
from kschedx.model.cluster.pod_view import PodView, spec_text
from kschedx.model.cluster.views import ClusterView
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
    Nominated,
    Prepare,
    Rejections,
)
from kschedx.replay.schedulers.kube.scoring import score_nodes

_Nodes = Mapping[str, NodeView]
_MAX_CACHED_RESULTS: Final = 500_000
"""The limit for the results of leading node filters, of which each kind of pod has one per node."""


class _State(Record):
    """The parts of the cluster state that a scheduling decision depends on."""

    nodes: _Nodes
    snapshot: Snapshot
    nominated: Nominated
    rules: object
    """A token that stays the same while only nodes, their pods and budgets change."""


class _OwnNode(Record):
    """The inputs of the decision for a pod that has only one node, such as a DaemonSet's pod."""

    name: str
    view: NodeView | None
    nominated: Sequence[PodView]
    node_count: int

    @classmethod
    def of(cls, name: str, cluster: ClusterView) -> _OwnNode:
        nodes = cluster.nodes
        return cls(name, nodes.get(name), cluster.nominated.get(name, ()), len(nodes))


class _Differences:
    """A cache of which nodes differ between two views.

    After a change to the cluster, every waiting pod needs the same comparison.
    """

    def __init__(self) -> None:
        self._new: _Nodes = {}
        self._found: dict[int, tuple[_Nodes, list[str]]] = {}
        """The names by the id() of the old nodes, which are kept so that no id is reused."""

    def between(self, old: _Nodes, new: _Nodes) -> list[str]:
        if self._new is not new:
            self._new = new
            self._found = {}
        if id(old) not in self._found:
            self._found[id(old)] = old, changed_keys(old, new)
        return self._found[id(old)][1]


class _Shape:
    """The cache entry for a group of similar pods that all get the same scheduling decision."""

    def __init__(self) -> None:
        self.state: _State | None = None
        self.decision = Decision()
        """The cached scheduling decision. It is valid for the cluster state in `self.state`."""
        self.topology_keys: frozenset[str] | None = None
        """The node labels through which the pods on one node affect the filter results of others.

        The results can be cached if no two nodes have the same value of such a label, as with
        `kubernetes.io/hostname`. None if the pods always need a full scheduling cycle.
        """
        self.spec = ""
        """The pods' namespace and spec as text, used in the cache key for their filter results."""
        self.siblings = ""
        """For a nominated pod, the key that it would share with its replicas otherwise."""
        self.leading: Rejections | None = None
        """The results of their leading node filters, if their other filters read beyond a node."""
        self.without_victims: Preemption | None = None
        """The result of their preemption while there is no pod that they could evict."""
        self.waits_on: _OwnNode | None = None
        """Set while the pod waits for its victims to stop on the only node that it can use."""


class DecisionCache(Decisions):
    """A cache of kube-scheduler's decisions, shared by all simulations on one snapshot."""

    def __init__(
        self, scheduler: Scheduler, filters: Prepare, profiles: Mapping[str, Profile]
    ) -> None:
        super().__init__(scheduler)
        self._prepare = filters
        self._profiles = profiles
        self._shape_of: dict[PodView, _Shape] = {}
        self._shapes: dict[str, _Shape] = defaultdict(_Shape)
        self._rejections: dict[Hashable, Rejections | None] = {}
        self._leading: dict[Hashable, Rejections] = {}
        """The results of the leading node filters, by their states."""
        self._prepared: dict[str, Filters] = {}
        """The filters of nominated pods for the present nodes and snapshot, by `siblings`."""
        self._differences = _Differences()
        self._cluster: ClusterView | None = None
        self._state = _State({}, Snapshot(), {}, object())

    def without_ties(self) -> Self:
        other = super().without_ties()  # it shares the results of filters and dry runs
        other._shape_of, other._shapes, other._prepared = {}, defaultdict(_Shape), {}
        return other

    def session(self, pods: Sequence[PodView], cluster: ClusterView) -> Mapping[str, Decision]:
        return {pod.key: self.decide(pod, cluster) for pod in pods}

    def decide(self, pod: PodView, cluster: ClusterView) -> Decision:
        if cluster is not self._cluster:
            self._set_cluster(cluster)
        shape = self._shape_of.get(pod)
        if shape is None:
            if len(self._shape_of) > MAX_CACHED_VIEWS + len(cluster.waiting):
                self._shape_of.clear()
            shape = self._shape_of[pod] = self._shapes[self.scheduler.equivalence_key(pod)]
        old = shape.state
        new = self._state
        if old is new:
            return shape.decision
        if old is None or old.rules is not new.rules:
            shape.topology_keys = self._topology_keys(pod, cluster)
            shape.leading = None
        if old is None or not self._is_current(old):
            shape.decision = self._decide(pod, cluster, shape)
        shape.state = new
        return shape.decision

    def _is_current(self, old: _State) -> bool:
        return (
            old.snapshot is self._state.snapshot
            and not self._differences.between(old.nodes, self._state.nodes)
            and old.nominated == self._state.nominated
        )

    def _set_cluster(self, cluster: ClusterView) -> None:
        nodes = cluster.nodes
        if nodes is not self._state.nodes or cluster.snapshot is not self._state.snapshot:
            self._prepared.clear()
        last = self._cluster
        self._cluster = cluster
        rules = self._state.rules if last and _have_same_rules(last, cluster) else object()
        self._state = _State(nodes, cluster.snapshot, cluster.nominated, rules)

    def _topology_keys(self, pod: PodView, cluster: ClusterView) -> frozenset[str] | None:
        if is_one_per_node(pod.pod) and not pod.is_nominated:
            return None  # the next pod of a DaemonSet looks at another node
        if self.scheduler.hold_verdict(pod, cluster) is not None:
            return None
        keys: frozenset[str] = frozenset()
        for plugin in self._profiles[pod.pod.spec.scheduler_name].filter:
            more = plugin.topology_keys(pod, cluster)
            if more is None:
                return None
            keys |= more
        return keys

    def _decide(self, pod: PodView, cluster: ClusterView, shape: _Shape) -> Decision:
        if pod.is_nominated and is_one_per_node(pod.pod):
            return self._decide_for_nominated_daemon(pod, cluster, shape)
        charge_work(Units.POD_DECIDED)
        cached = self._update_rejections(pod, cluster, shape)
        rejections = cached or self._rejections_beyond_node(pod, cluster, shape)
        decision = None
        if rejections is not None and not rejections.fits:
            decision = (
                self._preempt(pod, cluster, rejections, shape)
                if _needs_dry_runs(pod, cluster)
                else rejections.unschedulable_decision()
            )
        elif rejections is not None and not rejections.not_checked:
            decision = self._place(pod, cluster, rejections)
        return decision or decision_of(
            self.scheduler.attempt(
                pod, cluster, every_rule=False, dry_runs=_needs_dry_runs(pod, cluster)
            )
        )

    def _decide_for_nominated_daemon(
        self, pod: PodView, cluster: ClusterView, shape: _Shape
    ) -> Decision:
        """Reuse the decision of a pod that waits for its victims, until its own node changes.

        Every victim that stops wakes all such pods, and a DaemonSet can have one on each node.
        """
        nominated = _OwnNode.of(pod.pod.status.nominated_node_name, cluster)
        is_local = shape.topology_keys == frozenset()
        if is_local and shape.waits_on == nominated:
            return shape.decision
        attempt = self.scheduler.attempt(pod, cluster, every_rule=False)
        waits = attempt.preemption is not None and not attempt.preemption.eligible
        is_tied = attempt.narrowed_to == frozenset({nominated.name})
        shape.waits_on = nominated if waits and is_local and is_tied else None
        return decision_of(attempt)

    def _update_rejections(
        self, pod: PodView, cluster: ClusterView, shape: _Shape
    ) -> Rejections | None:
        """Update and return the cached filter results for a pod spec.

        Returns None if the results cannot be cached. Caching requires that a node's result depends
        only on the pod, that node and the pods nominated to it.
        """
        keys = shape.topology_keys
        if keys is None or not all(cluster.cached_for_nodes(_is_unique, key) for key in keys):
            return None
        shape.spec = shape.spec or f"{pod.namespace} {spec_text(pod.pod.spec)}"
        spec = (shape.spec, _selecting(pod, cluster)) if keys else shape.spec
        try:
            if spec not in self._rejections:
                self._rejections[spec] = self._new_rejections(pod, cluster, reads_pods=bool(keys))
            known, nodes = self._rejections[spec], self._state.nodes
            if known is not None:
                changes = self._differences.between(known.nodes, nodes)
                known.update(pod, cluster, changes)
        except CycleError:
            known = self._rejections[spec] = None
        return known

    def _new_rejections(
        self, pod: PodView, cluster: ClusterView, *, reads_pods: bool
    ) -> Rejections | None:
        """Return the cache for a spec. Specs that differ in nothing that filters read share one."""
        filters = self._prepare(pod, cluster)
        is_named = any(p.reads(pod) is not Reads.SPEC for p in filters.profile.filter)
        if is_named or not _looks_at_each_node(filters):
            return None
        if reads_pods:
            return Rejections(filters, cluster, self._prepare)
        key = filters.key(), pod.pod.spec.preemption_policy
        if key not in self._rejections:
            self._rejections[key] = Rejections(filters, cluster, None)
        return self._rejections[key]

    def _rejections_beyond_node(
        self, pod: PodView, cluster: ClusterView, shape: _Shape
    ) -> Rejections | None:
        """Return the filter results for a pod whose filters also read other nodes, or claims.

        Most nodes reject it earlier, for their taints, labels or room, and that part is cached.
        Returns None if the pod needs a full scheduling cycle.
        """
        if is_one_per_node(pod.pod) or self.scheduler.hold_verdict(pod, cluster) is not None:
            return None
        try:
            if (known := shape.leading) is not None:
                known.update(pod, cluster, self._differences.between(known.nodes, cluster.nodes))
                if not (known.fits or _may_evict(pod, cluster, known)):
                    return known  # no node gets as far as the other filters
            filters = self._filters(pod, cluster, shape)
            if not _looks_at_each_node(filters) or filters.devices is not None:
                return None
            leading = filters.leading_node_filters()
            nodes = self._state.nodes
            key = leading.key()
            known = self._leading.get(key)
            if known is None:
                if len(self._leading) * len(nodes) > _MAX_CACHED_RESULTS:
                    self._leading.clear()
                known = self._leading[key] = Rejections(leading, cluster, None)
            known.update(pod, cluster, self._differences.between(known.nodes, nodes))
            shape.leading = known
            return known.completed_by(filters, cluster)
        except CycleError:
            return None

    def _filters(self, pod: PodView, cluster: ClusterView, shape: _Shape) -> Filters:
        """Prepare the filters, once for all replicas that wait for their victims."""
        if not pod.is_nominated:
            return self._prepare(pod, cluster)
        if not shape.siblings:
            status = replace(pod.pod.status, nominated_node_name="")
            plain = replace(pod, pod=replace(pod.pod, status=status))
            shape.siblings = self.scheduler.equivalence_key(plain)
        if shape.siblings not in self._prepared:
            self._prepared[shape.siblings] = self._prepare(pod, cluster)
        return self._prepared[shape.siblings].reuse_for(pod, cluster)

    def _preempt(
        self, pod: PodView, cluster: ClusterView, rejections: Rejections, shape: _Shape
    ) -> Decision:
        if not _may_evict(pod, cluster, rejections):
            if shape.without_victims is None:
                filters = rejections.filters.reuse_for(pod, cluster)
                shape.without_victims = preempt(filters, cluster, {})
            return _refusal(rejections, shape.without_victims)
        dry_runs = rejections.dry_runs
        if dry_runs.begin(cluster.snapshot.all(PodDisruptionBudget)):
            rejections.with_preemption = {}
        if self.with_ties in rejections.with_preemption and not pod.is_nominated:
            return rejections.with_preemption[self.with_ties]
        outcomes = rejections.outcomes
        charge_work(Units.NODE_OR_POD_PASSED * len(outcomes))
        tried = {} if ineligible_cause(pod, cluster, outcomes) else outcomes
        nodes = (
            n for n in map(cluster.nodes.__getitem__, tried) if n.lowest_priority < pod.priority
        )
        outdated = (node for node in nodes if not dry_runs.has(node, rejections.filters.nominated))
        filters = rejections.filters_for(pod, cluster, outdated).reuse_for(pod, cluster)
        result = preempt(filters, cluster, outcomes, dry_runs.make, with_ties=self.with_ties)
        decision = _refusal(rejections, result)
        rejections.with_preemption = {} if pod.is_nominated else {self.with_ties: decision}
        return decision

    def _place(self, pod: PodView, cluster: ClusterView, rejections: Rejections) -> Decision | None:
        """Choose a node for the pod from cached filter results, and return the decision.

        The pod must fit at least one node. Returns None if the choice needs a full scheduling
        cycle.
        """
        if len(rejections.fits) == 1:
            return Decision(tuple(rejections.fits), node_count=len(cluster.nodes))
        profile = rejections.filters.profile
        if not profile.scores_known:
            return None
        feasible = [cluster.nodes[name] for name in rejections.fits]  # the order does not matter
        try:
            winners = top_scorers(score_nodes(profile, pod, cluster, feasible))
        except CycleError:
            return None
        # The nominated node is tried first and wins without a score.
        nominated = pod.pod.status.nominated_node_name
        return Decision(
            (nominated,) if nominated in rejections.fits else winners, node_count=len(cluster.nodes)
        )


def _looks_at_each_node(filters: Filters) -> bool:
    """Return whether the PreFilter plugins have left every node to the filters."""
    return not filters.rejection and filters.narrowed_to is None and not filters.not_checked


def _selecting(pod: PodView, cluster: ClusterView) -> Hashable:
    """Return a key that is equal for pods that the same anti-affinity terms select.

    The pods' labels would not do: each pod of a StatefulSet has its own.
    """
    terms = {term for term, _ in cluster.terms_that_may_repel(pod)}
    nominated = cluster.nominated.required_anti_terms
    terms.update(term for term in nominated if term.may_match(pod.namespace, pod.labels))
    return frozenset(terms), frozenset(cluster.namespace_labels(pod.namespace).items())


def _needs_dry_runs(pod: PodView, cluster: ClusterView) -> bool:
    # A nominated pod loses its node if preemption finds nobody to evict.
    return pod.is_nominated or any(each < pod.priority for each in cluster.by_lowest_priority)


def _may_evict(pod: PodView, cluster: ClusterView, rejections: Rejections) -> bool:
    """Return False if no node on which preemption could help has a pod of lower priority."""
    groups = cluster.by_lowest_priority
    potential = rejections.outcomes.keys()
    return pod.is_nominated or any(
        priority < pod.priority and not potential.isdisjoint(groups[priority])
        for priority in groups
    )


def _refusal(rejections: Rejections, preemption: Preemption) -> Decision:
    unknown = preemption.error or preemption.unknown_reason
    decision = rejections.unschedulable_decision()
    return replace(decision, preemption=preemption, unknown_reason=unknown)


def _have_same_rules(old: ClusterView, new: ClusterView) -> bool:
    """Return whether PreFilter plugins find the same in both, apart from nodes and their pods."""
    return old.required_anti_affinities is new.required_anti_affinities and (
        old.snapshot.differs_only_in((Node, PodDisruptionBudget), new.snapshot)
    )


def _is_unique(cluster: ClusterView, label: str) -> bool:
    """Return whether no two nodes have the same value of a label."""
    groups = cluster.grouped(_value_of, label)
    return len(groups) - (None in groups) == len(cluster.nodes) - len(groups.get(None, ()))


def _value_of(label: str, node: NodeView) -> tuple[str | None]:
    return (node.labels.get(label),)
