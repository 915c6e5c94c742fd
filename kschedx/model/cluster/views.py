"""The immutable view of a whole cluster, which scheduling rules read."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable, Collection, Hashable, Iterable, Iterator, Mapping, Sequence
from collections.abc import Set as AbstractSet
from itertools import chain
from operator import is_
from typing import Any, Final, TypeVar

from kschedx.base.overlay import changed_keys, updated_mapping
from kschedx.base.record import cached_property
from kschedx.base.work import Units, charge_work
from kschedx.model.api.core import Namespace
from kschedx.model.api.meta import Object
from kschedx.model.api.node import Node
from kschedx.model.api.pod import Pod
from kschedx.model.api.selectors import Selector, shared
from kschedx.model.cluster.accounting import Accounting
from kschedx.model.cluster.affinity import (
    AffinityTerm,
    AffinityTerms,
    required_anti_terms,
)
from kschedx.model.cluster.clock import Calendar, latest_time
from kschedx.model.cluster.device_claims import release_devices, with_claims
from kschedx.model.cluster.indexes import (
    NodeIndex,
    NominatedPods,
    SharedIndexes,
    has_free,
    lowest_priority,
    new_places,
    scoring_labels,
    taints_and_labels,
)
from kschedx.model.cluster.mutations.new_pod import replacement_of
from kschedx.model.cluster.node_view import NodeView
from kschedx.model.cluster.pod_view import PodView
from kschedx.model.cluster.view_changes import ViewChanges
from kschedx.model.snapshot.snapshot import Snapshot

K = TypeVar("K", bound=Hashable)
T = TypeVar("T")
_ByNamespace = Mapping[str, Mapping[str, Sequence[PodView]]]
"""The pods on nodes, by namespace and then by node name."""


class ClusterView:
    """An immutable view of the cluster: its nodes with their pods, and all other objects.

    Succeeded and Failed pods are left out. A pod that is bound to a missing node is not listed on
    any node.
    Upstream: Snapshot, listers.
    """

    def __init__(
        self,
        snapshot: Snapshot,
        accounting: Accounting,
        nodes: Mapping[str, NodeView],
        waiting: dict[str, PodView],
        by_namespace: _ByNamespace | None = None,
    ) -> None:
        self.snapshot = snapshot
        self.accounting = accounting
        self.nodes = nodes
        """The nodes by name, in the snapshot's order."""
        self.waiting = waiting
        """Pods without a node, by key, in the snapshot's order."""
        if by_namespace is not None:
            self._by_namespace = by_namespace

    @cached_property
    def _by_namespace(self) -> _ByNamespace:
        found: dict[str, dict[str, list[PodView]]] = {}
        for view in self.nodes.values():
            for pod in view.pods:
                found.setdefault(pod.namespace, {}).setdefault(view.name, []).append(pod)
        return found

    @classmethod
    def of(cls, snapshot: Snapshot, accounting: Accounting | None = None) -> ClusterView:
        """Build the view of a whole snapshot, in O(pods + nodes)."""
        builder = ViewBuilder(accounting or Accounting())
        builder.add(snapshot.all(Pod))
        return builder.build(snapshot)

    def updated_to(self, snapshot: Snapshot) -> ClusterView:
        """Return the view of a similar snapshot, sharing the views of unchanged pods and nodes.

        This view must show the pods and nodes of its own snapshot, as one from `of` does.
        """
        if snapshot is self.snapshot:
            return self
        return self._replace_nodes(*self._changes.to(snapshot)).with_snapshot(snapshot)

    @cached_property
    def _changes(self) -> ViewChanges:
        return ViewChanges(self.snapshot, self.accounting, self.nodes, self.waiting)

    def pod_views(self) -> dict[str, PodView]:
        placed = {view.key: view for node in self.nodes.values() for view in node.pods}
        return placed | self.waiting

    @cached_property
    def nominated(self) -> NominatedPods:
        return NominatedPods(self.waiting.values())

    @cached_property
    def calendar(self) -> Calendar:
        """The converter between timestamps and seconds since the snapshot was taken.

        If the snapshot does not record that time, its newest timestamp is used.
        """
        return latest_time(self.snapshot)

    @cached_property
    def terminating(self) -> tuple[PodView, ...]:
        return tuple([pod for node in self.nodes.values() for pod in node.pods if pod.terminating])

    @cached_property
    def cordoned(self) -> tuple[str, ...]:
        return tuple([name for name, node in self.nodes.items() if node.node.spec.unschedulable])

    @cached_property
    def index(self) -> NodeIndex:
        return NodeIndex(self.nodes.values())

    @cached_property
    def _shared(self) -> SharedIndexes:
        return SharedIndexes()

    def grouped(
        self, groups_of: Callable[..., Collection[K]], *args: Hashable
    ) -> Mapping[K, AbstractSet[str]]:
        """Return the names of the nodes in each of the groups `groups_of(*args, node)`.

        Only the nodes that differ from those of the last such call on a related view are looked at.
        """
        return self._shared.grouping(groups_of, *args).of(self.nodes)

    @cached_property
    def by_lowest_priority(self) -> Mapping[float, AbstractSet[str]]:
        return self.grouped(lowest_priority)

    def nodes_with_free(self, amounts: Mapping[str, int]) -> list[NodeView]:
        """Return the nodes that have these amounts to spare, in the order of `nodes`."""
        needs = tuple([(name, need) for name, need in amounts.items() if need > 0])
        names = self.grouped(has_free, needs).get(True, ())
        return [self.nodes[name] for name in self.in_order(names)]

    def group_alike_nodes(
        self, labels: Iterable[str] = ()
    ) -> list[tuple[NodeView, AbstractSet[str]]]:
        """Group the nodes by taints, cordon and these labels. Return any node of each group too."""
        groups = self.grouped(taints_and_labels, tuple(sorted(set(labels))))
        return [(self.nodes[next(iter(names))], names) for names in groups.values()]

    def cached_for_nodes(self, compute: Callable[[ClusterView, K], T], key: K) -> T:
        """Return `compute(self, key)`, which must read only Node objects, and no pods.

        Views that are made from this one by changing pods share the result.
        """
        if (compute, key) not in self._node_cache:
            self._node_cache[compute, key] = compute(self, key)
        result: T = self._node_cache[compute, key]
        return result

    def cached_for_namespace(
        self, compute: Callable[[ClusterView, str, K], T], namespace: str, key: K
    ) -> T:
        """Return `compute(self, namespace, key)`, which may read nodes and its pods there.

        Views that are made from this one by changing other pods share the result.
        """
        if new_places not in self._node_cache:
            self._node_cache[new_places] = new_places()
        pods = self._by_namespace.get(namespace)
        last = self._node_cache[new_places]((compute, namespace, key))
        if not last or last[0] is not pods:
            last[:] = pods, compute(self, namespace, key)
        result: T = last[1]
        return result

    def cached_for_pods(self, compute: Callable[[ClusterView, K], T], key: K) -> T:
        """Return `compute(self, key)`, which may read anything. Only this view has the result."""
        if (compute, key) not in self._pod_cache:
            self._pod_cache[compute, key] = compute(self, key)
        result: T = self._pod_cache[compute, key]
        return result

    @cached_property
    def _pod_cache(self) -> dict[Hashable, Any]:
        return {}

    @cached_property
    def _node_cache(self) -> dict[Hashable, Any]:
        return {}

    @cached_property
    def affinity_nodes(self) -> tuple[NodeView, ...]:
        return tuple(node for node in self.nodes.values() if node.pods_with_affinity)

    def nodes_that_may_score(self, pod: PodView) -> Iterable[NodeView]:
        """Return the nodes whose `scored_affinities` may select the pod, in any order."""
        groups = self.grouped(scoring_labels)
        names = (groups.get(label, ()) for label in (None, *pod.labels.items()))
        return map(self.nodes.__getitem__, set[str]().union(*names))

    @cached_property
    def required_anti_affinity_nodes(self) -> tuple[NodeView, ...]:
        return tuple(n for n in self.affinity_nodes if n.pods_with_required_anti_affinity)

    @cached_property
    def required_anti_affinities(self) -> frozenset[AffinityTerms]:
        return frozenset(self.nodes_by_anti_affinity)

    @cached_property
    def nodes_by_anti_affinity(self) -> Mapping[AffinityTerms, AbstractSet[str]]:
        """The names of the nodes whose pods have each required anti-affinity."""
        found: dict[AffinityTerms, set[str]] = {}
        for node in self.required_anti_affinity_nodes:
            for terms in node.required_anti_affinities:
                found.setdefault(terms, set()).add(node.name)
        return found

    def terms_that_may_repel(self, pod: PodView) -> list[tuple[AffinityTerm, AffinityTerms]]:
        """Return the required anti-affinity terms of scheduled pods that may select `pod`.

        Each comes with the AffinityTerms that contains it.
        """
        terms = required_anti_terms(self.required_anti_affinities).candidates(pod.labels)
        return [
            (term, pod_terms)
            for term, pod_terms in terms
            if term.may_match(pod.namespace, pod.labels)
        ]

    def pods_that_may_repel(self, pod: PodView) -> Iterator[tuple[NodeView, list[PodView]]]:
        """Yield, for each node, the pods whose required anti-affinity may select `pod`.

        Every namespaceSelector is assumed to match the pod's namespace.
        """
        selecting = {pod_terms for _, pod_terms in self.terms_that_may_repel(pod)}
        names = set[str]().union(*(self.nodes_by_anti_affinity[terms] for terms in selecting))
        for name in self.in_order(names):
            node = self.nodes[name]
            pods = node.pods_with_required_anti_affinity
            yield node, [other for other in pods if other.affinity in selecting]

    def in_order(self, names: Collection[str]) -> list[str]:
        """Return these names of nodes in the order of `nodes`, without a look at the others."""
        return self._shared.order.sort(names, self.nodes)

    def pods_in_namespace(self, namespace: str) -> Mapping[str, Sequence[PodView]]:
        return self._by_namespace.get(namespace, {})

    def select(self, namespace: str, selector: Selector) -> Mapping[str, Sequence[PodView]]:
        """Return the bound pods of this namespace that match the selector, by node name.

        Only the nodes whose pods have changed since the last such call are searched again.
        """
        last = self._shared.selections((namespace, shared(selector)))
        by_node = self.pods_in_namespace(namespace)
        before: Mapping[str, Sequence[PodView]] = last[0] if last else {}
        known: Mapping[str, Sequence[PodView]] = last[1] if last else {}
        nodes = self.nodes
        exact = frozenset(selector.exact)

        def search(name: str, pods: Sequence[PodView]) -> Sequence[PodView]:
            if len(pods) > 1 and not exact <= nodes[name].pod_labels:
                return ()  # as on most nodes
            return [pod for pod in pods if selector.matches(pod.labels)]

        if before is by_node:
            return known
        charge_work(Units.NODE_OR_POD_PASSED * len(by_node))
        selected = {
            name: found
            for name, pods in by_node.items()
            if (found := known.get(name) if before.get(name) is pods else search(name, pods))
        }
        last[:] = by_node, selected
        return selected

    @property
    def namespaces_with_pods(self) -> Iterable[str]:
        return self._by_namespace.keys()

    def waiting_partners(self, pod: PodView) -> tuple[str, ...]:
        """Return the keys of the pending pods that would satisfy this pod's required pod affinity.

        The pod itself is left out. So are pods with the same controller, because they are pending
        for the same reason.
        """
        terms = pod.affinity.required
        owner = pod.pod.metadata.controller
        return tuple(
            other.key
            for other in self.waiting.values()
            if terms
            and other.key != pod.key
            and (owner is None or other.pod.metadata.controller != owner)
            and all(
                term.matches(other.namespace, other.labels, self.namespace_labels(other.namespace))
                for term in terms
            )
        )

    def namespace_labels(self, name: str) -> Mapping[str, str]:
        namespace = self.snapshot.get(Namespace, name)
        return namespace.metadata.labels if namespace is not None else {}

    def find(self, key: str) -> PodView | None:
        """Return the pod with this "namespace/name", or None if it is absent or has finished.

        A pod that is bound to a missing node is found too.
        """
        if key in self.waiting:
            return self.waiting[key]
        by_node = self.pods_in_namespace(key.partition("/")[0])
        lost = self.snapshot.get(Pod, key)
        likely = by_node.get(lost.spec.node_name, ()) if lost is not None else ()
        for pod in chain(likely, chain.from_iterable(by_node.values())):
            if pod.key == key:
                return pod
        if lost is None or lost.terminal:
            return None
        if not lost.spec.node_name or lost.spec.node_name in self.snapshot.all(Node):
            return None
        return self.view(lost)

    def runs(self, pod: Pod) -> bool:
        return pod.spec.node_name in self.nodes and not pod.terminal and not pod.terminating

    def view(self, pod: Pod) -> PodView:
        return PodView.of(pod, self.accounting)

    def _replace_nodes(
        self, nodes: Mapping[str, NodeView | None], waiting: dict[str, PodView] | None = None
    ) -> ClusterView:
        """Return a cluster view with some nodes replaced or removed.

        `nodes` maps a node's name to its new view, or to None to remove the node. If `waiting` is
        given, it replaces the pending pods.
        """
        waiting = self.waiting if waiting is None else waiting
        if not nodes:
            indexes = self.nodes, waiting, self._by_namespace
            new = ClusterView(self.snapshot, self.accounting, *indexes)
            return self._copy_cache_to(new, _NODE_CACHES)
        charge_work(Units.CLUSTER_CHANGED)
        kept = {name: view for name, view in nodes.items() if view is not None}
        changed = updated_mapping(self.nodes, kept, [name for name in nodes if name not in kept])
        by_namespace = dict(self._by_namespace)
        touched: dict[str, dict[str, Sequence[PodView]]] = {}
        for name, view in nodes.items():
            old = self.nodes.get(name)
            pods = view.pods if view is not None else ()
            for namespace in _changed_namespaces(old.pods if old is not None else (), pods):
                if namespace not in touched:
                    touched[namespace] = dict(by_namespace.get(namespace, {}))
                mine = tuple([pod for pod in pods if pod.namespace == namespace])
                if mine:
                    touched[namespace][name] = mine
                else:
                    touched[namespace].pop(name, None)
        for namespace, on_nodes in touched.items():
            if on_nodes:
                by_namespace[namespace] = on_nodes
            else:
                by_namespace.pop(namespace, None)
        new = ClusterView(self.snapshot, self.accounting, changed, waiting, by_namespace)
        self._copy_cache_to(new, ("nominated",) if waiting is self.waiting else ())
        return self._update_caches_of(new, nodes)

    def _update_caches_of(self, new: ClusterView, names: Collection[str]) -> ClusterView:
        """Give `new`, in which these nodes differ, the caches that hold or are easy to correct."""
        pairs = [(self.nodes.get(name), new.nodes.get(name)) for name in names]
        if all(old and view and old.node is view.node for old, view in pairs):
            self._copy_cache_to(new, ("_node_cache",))
        if not any(view and view.pods_with_affinity for pair in pairs for view in pair):
            return self._copy_cache_to(new, _AFFINITY_CACHES)
        if "nodes_by_anti_affinity" not in self.__dict__:
            return new
        index = new.__dict__["nodes_by_anti_affinity"] = dict(self.nodes_by_anti_affinity)
        for name in names:
            for terms in _repelling(self.nodes.get(name)) ^ _repelling(new.nodes.get(name)):
                index[terms] = index.get(terms, frozenset()) ^ {name}
                if not index[terms]:
                    del index[terms]
        is_same = index.keys() == self.nodes_by_anti_affinity.keys()
        return self._copy_cache_to(new, ("required_anti_affinities",)) if is_same else new

    def _copy_cache_to(self, new: ClusterView, names: Iterable[str]) -> ClusterView:
        new._shared = self._shared
        for name in self.__dict__.keys() & names:
            new.__dict__[name] = self.__dict__[name]
        return new

    def with_node(self, view: NodeView) -> ClusterView:
        return self._replace_nodes({view.name: view})

    def with_nodes(self, views: Iterable[NodeView]) -> ClusterView:
        return self._replace_nodes({view.name: view for view in views})

    def with_only(self, views: Collection[NodeView]) -> ClusterView:
        if len(views) == len(self.nodes):
            return self
        nodes = {view.name: view for view in views}
        new = ClusterView(self.snapshot, self.accounting, nodes, self.waiting)
        new.nominated = self.nominated
        return new

    def without_node(self, name: str) -> ClusterView:
        """Return a cluster view without this node and its pods.

        The devices that these pods have claimed are released.
        """
        ended = [pod.pod for pod in self.nodes[name].pods]
        return self._replace_nodes({name: None}).with_snapshot(
            release_devices(ended, self.snapshot)
        )

    def with_pod_on(self, pod: PodView, node: str) -> ClusterView:
        return self._without_waiting(pod.key, {node: self.nodes[node].with_pod(pod)})

    def with_replacement(self, pod: Pod) -> tuple[PodView, ClusterView]:
        """Return the replacement that the pod's controller would create, and a new cluster view.

        The new view includes the replacement's ResourceClaims, which are created from templates.
        """
        replacement, claims = with_claims(replacement_of(pod, self.snapshot), self.snapshot)
        cluster = self.with_snapshot(self.snapshot.with_objects(claims)) if claims else self
        return self.view(replacement), cluster

    def with_waiting(self, pod: PodView) -> ClusterView:
        """Return a cluster view with this pending pod added.

        It replaces any pending pod with the same namespace and name.
        """
        new = self._replace_nodes({}, {**self.waiting, pod.key: pod})
        nominated = pod.pod.status.nominated_node_name or pod.key in self.waiting
        return new if nominated else self._copy_cache_to(new, ("nominated",))

    def without_waiting(self, name: str) -> ClusterView:
        """Return a cluster view without the pending pod `name`, in O(pending pods).

        `name` is the pod's key, or the name that was passed to `with_reservation`.
        """
        return self._without_waiting(name, {})

    def _without_waiting(self, name: str, nodes: Mapping[str, NodeView]) -> ClusterView:
        others = dict(self.waiting)
        pod = others.pop(name, None)
        new = self._replace_nodes(nodes, others)
        nominated = pod is not None and pod.is_nominated
        return new if nominated else self._copy_cache_to(new, ("nominated",))

    def with_reservation(self, name: str, pod: PodView) -> ClusterView:
        """Return a cluster view with an additional pending pod, stored under `name`.

        Pending pods are normally stored under their "namespace/name". Using another name lets the
        view hold two versions of the same pod.
        """
        return self._replace_nodes({}, {**self.waiting, name: pod})

    def without_pods(self, keys: Iterable[str]) -> ClusterView:
        gone = set(keys)
        ended = list(filter(None, map(self.snapshot.all(Pod).get, gone)))
        return self._without(gone).with_snapshot(release_devices(ended, self.snapshot))

    def _without(self, gone: Collection[str]) -> ClusterView:
        hosts = [
            name
            for namespace in {key.partition("/")[0] for key in gone}
            for name, pods in self.pods_in_namespace(namespace).items()
            for pod in pods
            if pod.key in gone
        ]
        nodes = {
            name: self.nodes[name].without(pod for pod in self.nodes[name].pods if pod.key in gone)
            for name in dict.fromkeys(hosts)
        }
        waiting = {key: view for key, view in self.waiting.items() if key not in gone}
        return self._replace_nodes(nodes, waiting)

    def with_objects(self, items: Iterable[Object]) -> ClusterView:
        """Return a cluster view with these objects added.

        Each replaces any existing object with the same kind, namespace and name.
        """
        items = list(items)
        pods = [self.view(item) for item in items if isinstance(item, Pod)]
        changed = self._without({pod.key for pod in pods}) if pods else self
        changed = changed.with_snapshot(self.snapshot.with_objects(items))
        nodes = [item for item in items if isinstance(item, Node)]
        if nodes:
            old = changed.nodes
            views = (NodeView(n, old[n.name].pods if n.name in old else ()) for n in nodes)
            changed = changed.with_nodes(views)
        for pod in pods:
            name = pod.pod.spec.node_name
            if not name:
                changed = changed.with_waiting(pod)
            elif name in changed.nodes:
                changed = changed.with_pod_on(pod, name)
        return changed

    def without_objects(self, kind: type[Object], keys: Iterable[str]) -> ClusterView:
        keys = set(keys)
        changed = self.without_pods(keys) if kind is Pod else self
        if present := sorted(filter(changed.snapshot.all(kind).__contains__, keys)):
            changed = changed.with_snapshot(changed.snapshot.without_object(kind, *present))
        if kind is not Pod:
            return changed
        # Counted anew: a host port that two pods hold is still in use when one of them is deleted.
        touched = [changed.nodes[name] for name in changed_keys(self.nodes, changed.nodes)]
        return changed.with_nodes(NodeView(view.node, view.pods) for view in touched)

    def with_snapshot(self, snapshot: Snapshot) -> ClusterView:
        """Return a cluster view that keeps the current pods and nodes.

        All other objects are taken from `snapshot`.
        """
        if snapshot is self.snapshot:
            return self
        new = ClusterView(snapshot, self.accounting, self.nodes, self.waiting, self._by_namespace)
        return self._copy_cache_to(new, (*_NODE_CACHES, "nominated"))


class ViewBuilder:
    """Builds one ClusterView from pods that may arrive in parts, as those of a live cluster do."""

    def __init__(self, accounting: Accounting) -> None:
        self._accounting = accounting
        self._pods: list[Pod] = []
        self._waiting: dict[str, PodView] = {}
        self._by_node: dict[str, list[PodView]] = defaultdict(list)
        self._by_namespace: dict[str, dict[str, list[PodView]]] = defaultdict(dict)

    def add(self, pods: Mapping[str, Pod]) -> None:
        self._pods += pods.values()
        for key, pod in pods.items():
            if pod.terminal:
                continue
            view = PodView.of(pod, self._accounting, key)
            if node := pod.spec.node_name:
                self._by_node[node].append(view)
                self._by_namespace[view.namespace].setdefault(node, []).append(view)
            else:
                self._waiting[key] = view

    def has_pods_of(self, snapshot: Snapshot) -> bool:
        pods = snapshot.all(Pod).values()
        return len(pods) == len(self._pods) and all(map(is_, pods, self._pods))

    def build(self, snapshot: Snapshot) -> ClusterView:
        nodes = snapshot.all(Node)
        for missing in self._by_node.keys() - nodes.keys():
            for pod in self._by_node[missing]:
                self._by_namespace[pod.namespace].pop(missing, None)
        views = {name: NodeView(node, tuple(self._by_node[name])) for name, node in nodes.items()}
        by_namespace = {name: placed for name, placed in self._by_namespace.items() if placed}
        return ClusterView(snapshot, self._accounting, views, self._waiting, by_namespace)


_AFFINITY_CACHES: Final = (
    "affinity_nodes",
    "required_anti_affinity_nodes",
    "required_anti_affinities",
    "nodes_by_anti_affinity",
)
"""Names of the cached ClusterView properties that are derived from inter-pod affinity.

They stay valid when a node changes, unless a pod on that node has inter-pod affinity or
anti-affinity.
"""
_NODE_CACHES: Final = (*_AFFINITY_CACHES, "_node_cache")
"""Names of the cached properties that stay valid as long as no node or pod on a node changes."""


def _changed_namespaces(before: Sequence[PodView], after: Sequence[PodView]) -> set[str]:
    """Return the namespaces whose pods on a node differ, or are in another order."""
    both = set(before).intersection(after)
    if [pod for pod in before if pod in both] != [pod for pod in after if pod in both]:
        both.clear()
    return {pod.namespace for pod in (*before, *after) if pod not in both}


def _repelling(node: NodeView | None) -> frozenset[AffinityTerms]:
    return frozenset() if node is None else node.required_anti_affinities
