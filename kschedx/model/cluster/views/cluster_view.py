"""The immutable view of a whole cluster, which scheduling rules read.

A snapshot is a plain collection of API objects. A `ClusterView` indexes it for scheduling: each
node with its pods, and the pods that wait for a node. Simulations ask many questions such as "what
if this pod were evicted?", so the methods `with_...` and `without_...` return a new view cheaply.
The new view shares the unchanged nodes and the caches that are still valid.
"""

from collections.abc import Callable, Collection, Hashable, Iterable, Iterator, Mapping
from collections.abc import Set as AbstractSet
from functools import cached_property
from itertools import chain
from typing import Any, Final

from kschedx.base.overlay import changed_keys, updated_mapping
from kschedx.base.work import Units, charge_work
from kschedx.model.api.core import Namespace
from kschedx.model.api.meta import Object
from kschedx.model.api.node import Node
from kschedx.model.api.pod import Pod
from kschedx.model.api.selectors import Selector, intern_selector
from kschedx.model.cluster.clock import Calendar, calendar_at_latest_time
from kschedx.model.cluster.mutations.new_pod import replacement_of
from kschedx.model.cluster.scheduling.accounting import Accounting
from kschedx.model.cluster.scheduling.affinity import (
    AffinityTerm,
    AffinityTerms,
    required_anti_terms,
)
from kschedx.model.cluster.scheduling.device_claims import release_devices, with_claims
from kschedx.model.cluster.views.indexes import (
    NodeIndex,
    NominatedPods,
    SharedIndexes,
    has_free,
    lowest_priority,
    new_slot_cache,
    scoring_labels,
    taints_and_labels,
)
from kschedx.model.cluster.views.node_view import NodeView
from kschedx.model.cluster.views.pod_hosts import hosts_of
from kschedx.model.cluster.views.pod_indexes import (
    NodesByAntiAffinity,
    PodsByNamespace,
    PodsOnNodes,
    add_pods,
    index_by_anti_affinity,
    index_by_namespace,
    select_pods,
    update_anti_affinity_index,
    update_namespace_index,
)
from kschedx.model.cluster.views.pod_view import PodView
from kschedx.model.cluster.views.view_builder import view_parts
from kschedx.model.cluster.views.view_changes import ViewChanges
from kschedx.model.snapshot.snapshot import Snapshot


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
        by_namespace: PodsByNamespace | None = None,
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
    def _by_namespace(self) -> PodsByNamespace:
        return index_by_namespace(self.nodes.values())

    @classmethod
    def of(cls, snapshot: Snapshot, accounting: Accounting | None = None) -> ClusterView:
        """Build the view of a whole snapshot, in O(pods + nodes)."""
        return cls(snapshot, *view_parts(snapshot, accounting or Accounting()))

    def updated_to(self, snapshot: Snapshot) -> ClusterView:
        """Return the view of a similar snapshot, sharing the views of unchanged pods and nodes.

        `self` must show exactly the pods and nodes of `self.snapshot`, as a view from `of` does.
        """
        if snapshot is self.snapshot:
            return self
        changed_nodes, waiting = self._changes.compare_with(snapshot)
        return self._replace_nodes(changed_nodes, waiting).with_snapshot(snapshot)

    @cached_property
    def _changes(self) -> ViewChanges:
        return ViewChanges(self.snapshot, self.accounting, self.nodes, self.waiting)

    def pod_views(self) -> dict[str, PodView]:
        """Return the views of all bound and waiting pods, by "namespace/name"."""
        placed = {view.key: view for node in self.nodes.values() for view in node.pods}
        return placed | self.waiting

    @cached_property
    def nominated_pods(self) -> NominatedPods:
        """The waiting pods that have a `nominatedNodeName`, grouped by that node."""
        return NominatedPods(self.waiting.values())

    @cached_property
    def calendar(self) -> Calendar:
        """The converter between timestamps and seconds since the snapshot was taken.

        If the snapshot does not record that time, its newest timestamp is used.
        """
        return calendar_at_latest_time(self.snapshot)

    @cached_property
    def terminating(self) -> tuple[PodView, ...]:
        return tuple([pod for node in self.nodes.values() for pod in node.pods if pod.terminating])

    @cached_property
    def cordoned_nodes(self) -> tuple[str, ...]:
        return tuple([name for name, node in self.nodes.items() if node.node.spec.unschedulable])

    @cached_property
    def node_index(self) -> NodeIndex:
        return NodeIndex(self.nodes.values())

    @cached_property
    def _shared(self) -> SharedIndexes:
        return SharedIndexes()

    def group_nodes[K: Hashable](
        self, groups_of: Callable[..., Collection[K]], *args: Hashable
    ) -> Mapping[K, AbstractSet[str]]:
        """Return the names of the nodes by group. `groups_of(*args, node)` gives a node's groups.

        Views that derive from each other share the index, so only changed nodes are regrouped.
        """
        return self._shared.grouping(groups_of, *args).keys_by_group(self.nodes)

    @cached_property
    def by_lowest_priority(self) -> Mapping[float, AbstractSet[str]]:
        """The names of the nodes, by the lowest priority among their pods."""
        return self.group_nodes(lowest_priority)

    def nodes_with_free(self, amounts: Mapping[str, int]) -> list[NodeView]:
        """Return the nodes that have these amounts to spare, in the order of `nodes`."""
        needs = tuple([(name, need) for name, need in amounts.items() if need > 0])
        names = self.group_nodes(has_free, needs).get(True, ())  # the group of the nodes with room
        return [self.nodes[name] for name in self.sort_node_names(names)]

    def group_alike_nodes(
        self, labels: Iterable[str] = ()
    ) -> list[tuple[NodeView, AbstractSet[str]]]:
        """Group the nodes by taints, cordon and these labels.

        Each group is a pair of one example node and the names of all its nodes.
        """
        groups = self.group_nodes(taints_and_labels, tuple(sorted(set(labels))))
        return [(self.nodes[next(iter(names))], names) for names in groups.values()]

    def cached_for_nodes[K: Hashable, T](self, compute: Callable[[ClusterView, K], T], key: K) -> T:
        """Return `compute(self, key)`, cached until a Node changes. `compute` must read no pods.

        Views that are made from this view by changing pods share the result.
        """
        if (compute, key) not in self._node_cache:
            self._node_cache[compute, key] = compute(self, key)
        result: T = self._node_cache[compute, key]
        return result

    def cached_for_namespace[K: Hashable, T](
        self, compute: Callable[[ClusterView, str, K], T], namespace: str, key: K
    ) -> T:
        """Return `compute(self, namespace, key)`, cached until its inputs change.

        `compute` may read Node objects, and the bound pods of `namespace`.
        """
        # `new_slot_cache()` makes a bounded cache. The function itself serves as that cache's key.
        if new_slot_cache not in self._node_cache:
            self._node_cache[new_slot_cache] = new_slot_cache()
        pods = self._by_namespace.get(namespace)
        # The entry is a list that is empty at first, and then holds the pods and their result.
        entry = self._node_cache[new_slot_cache]((compute, namespace, key))
        if not entry or entry[0] is not pods:
            entry[:] = pods, compute(self, namespace, key)
        result: T = entry[1]
        return result

    def cached_for_pods[K: Hashable, T](self, compute: Callable[[ClusterView, K], T], key: K) -> T:
        """Return `compute(self, key)`, cached for this view only. `compute` may read anything."""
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
    def nodes_with_affinity_pods(self) -> tuple[NodeView, ...]:
        """The nodes that have a pod with inter-pod affinity or anti-affinity."""
        return tuple(node for node in self.nodes.values() if node.pods_with_affinity)

    def nodes_that_may_score(self, pod: PodView) -> Iterable[NodeView]:
        """Return, unordered, the nodes with a pod whose affinity may affect the scores of `pod`."""
        groups = self.group_nodes(scoring_labels)
        # The group None has the nodes with a term that may select a pod with any labels.
        names = (groups.get(label, ()) for label in (None, *pod.labels.items()))
        return map(self.nodes.__getitem__, set[str]().union(*names))

    @cached_property
    def required_anti_affinity_nodes(self) -> tuple[NodeView, ...]:
        return tuple(
            node for node in self.nodes_with_affinity_pods if node.pods_with_required_anti_affinity
        )

    @cached_property
    def required_anti_affinities(self) -> frozenset[AffinityTerms]:
        return frozenset(self.nodes_by_anti_affinity)

    @cached_property
    def nodes_by_anti_affinity(self) -> NodesByAntiAffinity:
        """For each required anti-affinity of a bound pod, the names of the nodes that have it."""
        return index_by_anti_affinity(self.required_anti_affinity_nodes)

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
        for name in self.sort_node_names(names):
            node = self.nodes[name]
            pods = node.pods_with_required_anti_affinity
            yield node, [other for other in pods if other.affinity in selecting]

    def sort_node_names(self, names: Collection[str]) -> list[str]:
        """Sort these node names in the order of `nodes`, without iterating over all nodes."""
        return self._shared.order.sort(names, self.nodes)

    def pods_in_namespace(self, namespace: str) -> PodsOnNodes:
        """Return the bound pods of a namespace, by node name."""
        return self._by_namespace.get(namespace, {})

    def select_pods(self, namespace: str, selector: Selector) -> PodsOnNodes:
        """Return the bound pods of this namespace that match the selector, by node name.

        Only the nodes whose pods have changed since the last such call are searched again.
        """
        entry = self._shared.selections((namespace, intern_selector(selector)))
        last_pods: PodsOnNodes = entry[0] if entry else {}
        last_result: PodsOnNodes = entry[1] if entry else {}
        by_node = self.pods_in_namespace(namespace)
        if last_pods is by_node:
            return last_result
        selected = select_pods(selector, by_node, self.nodes, last_pods, last_result)
        entry[:] = by_node, selected
        return selected

    @property
    def namespaces_with_pods(self) -> Iterable[str]:
        return self._by_namespace.keys()

    def pending_affinity_targets(self, pod: PodView) -> tuple[str, ...]:
        """Return the keys of the pending pods that would satisfy this pod's required pod affinity.

        The pod itself is left out. So are pods with the same controller, because they are pending
        for the same reason.
        """
        terms = pod.affinity.required
        owner = pod.pod.metadata.controller
        if not terms:
            return ()
        partners = []
        for other in self.waiting.values():
            is_sibling = owner is not None and other.pod.metadata.controller == owner
            if other.key == pod.key or is_sibling:
                continue
            namespace_labels = self.namespace_labels(other.namespace)
            if all(term.matches(other.namespace, other.labels, namespace_labels) for term in terms):
                partners.append(other.key)
        return tuple(partners)

    def namespace_labels(self, name: str) -> Mapping[str, str]:
        namespace = self.snapshot.get(Namespace, name)
        return namespace.metadata.labels if namespace is not None else {}

    def find_pod(self, key: str) -> PodView | None:
        """Return the pod with this "namespace/name", or None if it is absent or has finished.

        A pod that is bound to a missing node is found too.
        """
        if key in self.waiting:
            return self.waiting[key]
        by_node = self.pods_in_namespace(key.partition("/")[0])
        stored = self.snapshot.get(Pod, key)
        # Try the snapshot's node first. A simulation may have put the pod on another node.
        likely = by_node.get(stored.spec.node_name, ()) if stored is not None else ()
        for pod in chain(likely, chain.from_iterable(by_node.values())):
            if pod.key == key:
                return pod
        if stored is None or stored.terminal:
            return None
        if not stored.spec.node_name or stored.spec.node_name in self.snapshot.all(Node):
            return None  # the view would list such a pod, so a simulation has removed it
        return self.view(stored)  # its node is missing

    def runs(self, pod: Pod) -> bool:
        """Return whether the pod is on one of these nodes, and neither finished nor terminating."""
        return pod.spec.node_name in self.nodes and not pod.terminal and not pod.terminating

    def view(self, pod: Pod) -> PodView:
        """Return a new `PodView` of any pod, which need not be in this cluster."""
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
            new = ClusterView(
                self.snapshot, self.accounting, self.nodes, waiting, self._by_namespace
            )
            return self._copy_cache_to(new, _NODE_CACHES)
        charge_work(Units.CLUSTER_CHANGED)
        kept = {name: view for name, view in nodes.items() if view is not None}
        all_nodes = updated_mapping(self.nodes, kept, [name for name in nodes if name not in kept])
        by_namespace = update_namespace_index(self._by_namespace, self.nodes, nodes)
        new = ClusterView(self.snapshot, self.accounting, all_nodes, waiting, by_namespace)
        self._copy_cache_to(new, ("nominated_pods",) if waiting is self.waiting else ())
        return self._update_caches_of(new, nodes)

    def _update_caches_of(self, new: ClusterView, names: Collection[str]) -> ClusterView:
        """Give `new` the caches that are still valid or easy to correct, and return `new`.

        `names` are the nodes in which `new` differs from this view.
        """
        pairs = [(self.nodes.get(name), new.nodes.get(name)) for name in names]
        only_pods_differ = all(old and view and old.node is view.node for old, view in pairs)
        if only_pods_differ:
            self._copy_cache_to(new, ("_node_cache",))
        # The affinity caches stay valid if no changed node has, or had, a pod with affinity.
        if not any(view and view.pods_with_affinity for pair in pairs for view in pair):
            return self._copy_cache_to(new, _AFFINITY_CACHES)
        if "nodes_by_anti_affinity" not in self.__dict__:  # it has not been computed yet
            return new
        index = update_anti_affinity_index(
            self.nodes_by_anti_affinity, self.nodes, new.nodes, names
        )
        new.__dict__["nodes_by_anti_affinity"] = index
        if index.keys() == self.nodes_by_anti_affinity.keys():
            self._copy_cache_to(new, ("required_anti_affinities",))
        return new

    def _copy_cache_to(self, new: ClusterView, names: Iterable[str]) -> ClusterView:
        """Copy the cached properties `names`, if they have been computed, and return `new`."""
        new._shared = self._shared
        for name in self.__dict__.keys() & names:
            new.__dict__[name] = self.__dict__[name]
        return new

    def with_node(self, view: NodeView) -> ClusterView:
        return self._replace_nodes({view.name: view})

    def with_nodes(self, views: Iterable[NodeView]) -> ClusterView:
        return self._replace_nodes({view.name: view for view in views})

    def with_only_nodes(self, views: Collection[NodeView]) -> ClusterView:
        """Return a cluster view with only these nodes, which must be among those of this view."""
        if len(views) == len(self.nodes):
            return self
        nodes = {view.name: view for view in views}
        new = ClusterView(self.snapshot, self.accounting, nodes, self.waiting)
        new.nominated_pods = self.nominated_pods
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
        """Return a cluster view in which `pod` is bound to `node`, and no longer waits."""
        return self._without_waiting(pod.key, {node: self.nodes[node].with_pod(pod)})

    def with_replacement(self, pod: Pod) -> tuple[PodView, ClusterView]:
        """Return the replacement that the pod's controller would create, and a new cluster view.

        The new view includes the replacement's ResourceClaims, which are created from templates.
        """
        replacement, claims = with_claims(replacement_of(pod, self.snapshot), self.snapshot)
        cluster = self.with_snapshot(self.snapshot.with_objects(claims)) if claims else self
        return self.view(replacement), cluster

    def with_pending_pod(self, pod: PodView) -> ClusterView:
        """Return a cluster view with this pending pod added.

        It replaces any pending pod with the same namespace and name.
        """
        new = self._replace_nodes({}, self.waiting | {pod.key: pod})
        affects_nominations = pod.pod.status.nominated_node_name or pod.key in self.waiting
        return new if affects_nominations else self._copy_cache_to(new, ("nominated_pods",))

    def without_pending_pod(self, name: str) -> ClusterView:
        """Return a cluster view without the pending pod `name`, in O(pending pods).

        `name` is the pod's key, or the name that was passed to `with_reservation`.
        """
        return self._without_waiting(name, {})

    def _without_waiting(self, name: str, nodes: Mapping[str, NodeView]) -> ClusterView:
        others = self.waiting.copy()
        pod = others.pop(name, None)
        new = self._replace_nodes(nodes, others)
        was_nominated = pod is not None and pod.is_nominated
        return new if was_nominated else self._copy_cache_to(new, ("nominated_pods",))

    def with_reservation(self, name: str, pod: PodView) -> ClusterView:
        """Return a cluster view with an additional pending pod, stored under `name`.

        Pending pods are normally stored under their "namespace/name". Using another name lets the
        view hold two versions of the same pod.
        """
        return self._replace_nodes({}, {**self.waiting, name: pod})

    def without_pods(self, keys: Iterable[str]) -> ClusterView:
        """Return a cluster view without these pods. The devices that they claimed are released."""
        gone = set(keys)
        ended = list(filter(None, map(self.snapshot.all(Pod).get, gone)))
        return self._without_pod_views(gone).with_snapshot(release_devices(ended, self.snapshot))

    def without_pending_objects(self, keys: Collection[str]) -> ClusterView:
        """Do what `without_objects` does for pods that are on no node, without searching there."""
        stored = self.snapshot.all(Pod)
        present = sorted(filter(stored.__contains__, keys))
        snapshot = release_devices([stored[key] for key in present], self.snapshot)
        waiting = {key: view for key, view in self.waiting.items() if key not in keys}
        without_views = self._replace_nodes({}, waiting)
        return without_views.with_snapshot(snapshot.without_object(Pod, *present))

    def _without_pod_views(self, keys: Collection[str]) -> ClusterView:
        """Remove these pods from their nodes and from `waiting`, but not from the snapshot."""
        hosts: list[str] = []
        for namespace in {key.partition("/")[0] for key in keys}:
            hosts += hosts_of(keys, self.pods_in_namespace(namespace))
        nodes = {
            name: self.nodes[name].without_pods(
                pod for pod in self.nodes[name].pods if pod.key in keys
            )
            for name in dict.fromkeys(hosts)
        }
        waiting = {key: view for key, view in self.waiting.items() if key not in keys}
        return self._replace_nodes(nodes, waiting)

    @property
    def lacks_nodes(self) -> bool:
        """Whether the nodes were not read, so that there are none, or only assumed ones."""
        if self.snapshot.has_unread_nodes:
            return True
        return not self.nodes and not self.snapshot.was_read(Node)

    def with_objects(self, items: Iterable[Object]) -> ClusterView:
        """Return a cluster view with these objects added.

        Each replaces any existing object with the same kind, namespace and name.
        """
        items = list(items)
        pods = [self.view(item) for item in items if isinstance(item, Pod)]
        changed = self._without_pod_views({pod.key for pod in pods}) if pods else self
        changed = changed.with_snapshot(self.snapshot.with_objects(items))
        nodes = [item for item in items if isinstance(item, Node)]
        if nodes:
            old = changed.nodes
            views = (
                NodeView(node, old[node.name].pods if node.name in old else ()) for node in nodes
            )
            changed = changed.with_nodes(views)
        if not pods:
            return changed
        hosts, waiting = add_pods(pods, changed.nodes, changed.waiting)
        return changed._replace_nodes(hosts, waiting)

    def without_objects(self, kind: type[Object], keys: Iterable[str]) -> ClusterView:
        keys = set(keys)
        changed = self.without_pods(keys) if kind is Pod else self
        if present := sorted(filter(changed.snapshot.all(kind).__contains__, keys)):
            changed = changed.with_snapshot(changed.snapshot.without_object(kind, *present))
        if kind is not Pod:
            return changed
        # Rebuild these nodes: a host port that two pods hold is still in use when one is deleted.
        touched = [changed.nodes[name] for name in changed_keys(self.nodes, changed.nodes)]
        return changed.with_nodes(NodeView(view.node, view.pods) for view in touched)

    def with_snapshot(self, snapshot: Snapshot) -> ClusterView:
        """Return a cluster view that keeps the current pods and nodes.

        All other objects are taken from `snapshot`.
        """
        if snapshot is self.snapshot:
            return self
        new = ClusterView(snapshot, self.accounting, self.nodes, self.waiting, self._by_namespace)
        return self._copy_cache_to(new, (*_NODE_CACHES, "nominated_pods"))


_AFFINITY_CACHES: Final = (
    "nodes_with_affinity_pods",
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
