"""Indexes that a `ClusterView` computes once for all pods: groups of nodes, and nominated pods.

Checking every pod against every node is slow in a large cluster. But nodes with the same taints,
say, give the same answer, so a scheduling rule can check one node of each group. A view is an
immutable state of the cluster, and a simulation derives a new view for each change. `NodeIndex`
groups a fixed set of nodes, while `SharedIndexes` follows the changes from view to view.
"""

from collections.abc import Callable, Collection, Hashable, Iterable, Mapping, Sequence
from functools import cached_property, lru_cache, partial
from typing import Any, Final

from kschedx.base.overlay import Grouping, KeyOrder
from kschedx.base.work import Units, charge_work
from kschedx.model.cluster.scheduling.affinity import AffinityTerm, labels_that_score
from kschedx.model.cluster.views.node_view import NodeView
from kschedx.model.cluster.views.pod_view import PodView

Domains = tuple[str | None, ...]
"""A node's values of some labels; None for a label that it lacks."""
_MAX_GROUPINGS: Final = 256
_MAX_CACHED_RESULTS: Final = 256
"""How many results about the pods of a namespace are cached. Each keeps those pods in memory."""


class NodeIndex:
    """Groups of nodes, such as those of one zone. Each grouping is made once, for all pods."""

    def __init__(self, nodes: Collection[NodeView]) -> None:
        self._nodes = nodes
        self._by_labels: dict[tuple[str, ...], Mapping[Domains, Sequence[NodeView]]] = {}
        self._free: dict[str, Mapping[str, int]] = {}

    @cached_property
    def one_per_group(self) -> Sequence[Sequence[NodeView]]:
        """Every node in a group of its own, for a rule that cannot treat any two nodes alike."""
        return [(node,) for node in self._nodes]

    @cached_property
    def by_taints(self) -> Collection[Sequence[NodeView]]:
        """Groups of nodes that have the same taints, and are all cordoned or all not."""
        specs = (node.node.spec for node in self._nodes)
        return self._group((spec.taints, spec.unschedulable) for spec in specs).values()

    @cached_property
    def by_load(self) -> Collection[Sequence[NodeView]]:
        """Groups of nodes with the same allocatable resources, pod count and total requests."""
        return self._group(node.occupancy for node in self._nodes).values()

    @cached_property
    def by_size(self) -> Collection[Sequence[NodeView]]:
        """Groups of nodes with the same allocatable resources."""
        return self._group(frozenset(node.allocatable.items()) for node in self._nodes).values()

    def by_labels(self, keys: tuple[str, ...]) -> Mapping[Domains, Sequence[NodeView]]:
        """Return the nodes by their values of these labels. There must be at least one key."""
        if keys not in self._by_labels:
            values_per_key = ([node.labels.get(key) for node in self._nodes] for key in keys)
            self._by_labels[keys] = self._group(zip(*values_per_key, strict=True))
        return self._by_labels[keys]

    def free(self, resource: str) -> Mapping[str, int]:
        """Return the unrequested amount of a resource, by node name. It is never negative."""
        if resource not in self._free:
            self._free[resource] = {
                node.name: max(
                    0, node.allocatable.get(resource, 0) - node.requested.get(resource, 0)
                )
                for node in self._nodes
            }
        return self._free[resource]

    def _group[K: Hashable](self, keys: Iterable[K]) -> dict[K, list[NodeView]]:
        """Group the nodes by `keys`, which has one key for each node, in the order of the nodes."""
        groups: dict[K, list[NodeView]] = {}
        for node, key in zip(self._nodes, keys, strict=True):
            groups.setdefault(key, []).append(node)
        return groups


class SharedIndexes:
    """The indexes of nodes that a view shares with all views that are made from it."""

    def __init__(self) -> None:
        self.order = KeyOrder()
        """Sorts node names into the order of a view's nodes."""
        self.grouping = lru_cache(_MAX_GROUPINGS)(_new_grouping)
        """Returns the one `Grouping` for a grouping function and its leading arguments."""
        self.selections = new_slot_cache()
        """The last result of `ClusterView.select_pods` for each namespace and selector."""


def new_slot_cache() -> Callable[[Hashable], list[Any]]:
    """Return a cache of slots: a function that returns the same list whenever it gets a key.

    The list is empty at first. The caller stores a result in it, together with the pods that the
    result was computed from. Only the recently used keys are kept.
    """
    return lru_cache(_MAX_CACHED_RESULTS)(lambda key: [])


def _new_grouping(
    groups_of: Callable[..., Collection[Any]], *args: Hashable
) -> Grouping[Any, NodeView]:
    return Grouping(partial(groups_of, *args))


# The next four functions are grouping functions for `ClusterView.group_nodes`. Each returns the
# keys of the groups that a node belongs to, which may be none, one or several.


def taints_and_labels(keys: tuple[str, ...], node: NodeView) -> tuple[Hashable]:
    """Group nodes by their taints, their cordon, and their values of the labels `keys`."""
    spec = node.node.spec
    return ((spec.taints, spec.unschedulable, *map(node.labels.get, keys)),)


def lowest_priority(node: NodeView) -> tuple[float]:
    """Group nodes by the lowest priority among their pods."""
    return (node.lowest_priority,)


def has_free(needs: Iterable[tuple[str, int]], node: NodeView) -> tuple[bool, ...]:
    """Put a node in the group True if it has each (resource, amount) to spare; else in no group."""
    charge_work(Units.NODE_OR_POD_PASSED)
    for name, need in needs:
        if node.free(name) < need:
            return ()
    return (True,)


def scoring_labels(node: NodeView) -> Collection[tuple[str, str] | None]:
    """Group nodes by the labels of the pods that their own pods' affinity terms may score.

    A node is in the group None if such a term may select a pod with any labels.
    """
    return [label for terms in node.scored_affinities for label in labels_that_score(terms)]


PodsByNode = dict[str, tuple[PodView, ...]]


class NominatedPods(PodsByNode):
    """Pending pods, grouped by their status.nominatedNodeName. Do not modify the dict.

    After a preemption, each nominated pod is tried again whenever a victim stops, and each attempt
    must account for the other nominated pods. So those lists are computed once and cached here.
    """

    def __init__(self, pods: Iterable[PodView]) -> None:
        self._pods = [pod for pod in pods if pod.pod.status.nominated_node_name]
        self._nodes_by_pod: dict[str, set[str]] = {}
        """The nodes by pod key. A reservation can hold a second node for the same pod."""
        self._competitors_cache: dict[Hashable, NominatedPods] = {}
        """The cache of `competitors_of`, before the asking pod itself is removed."""
        for pod in self._pods:
            node = pod.pod.status.nominated_node_name
            self[node] = (*self.get(node, ()), pod)
            self._nodes_by_pod.setdefault(pod.key, set()).add(node)

    @cached_property
    def required_anti_terms(self) -> frozenset[AffinityTerm]:
        """The required anti-affinity terms of all nominated pods."""
        return frozenset(term for pod in self._pods for term in pod.affinity.required_anti)

    def competitors_of(
        self, pod: PodView, schedulers: tuple[str, ...], *, gated: bool
    ) -> PodsByNode:
        """Return the nominated pods, by node, whose room the scheduler keeps free from `pod`.

        These are the other pods of the `schedulers` that have at least the priority of `pod`. Pods
        with a scheduling gate count only if `gated` is set.
        """
        key = pod.priority, schedulers, gated
        if key not in self._competitors_cache:
            self._competitors_cache[key] = NominatedPods(
                other
                for other in self._pods
                if other.priority >= pod.priority
                and (gated or not other.pod.spec.scheduling_gates)
                and other.pod.spec.scheduler_name in schedulers
            )
        return self._competitors_cache[key]._without(pod.key)

    def _without(self, pod_key: str) -> PodsByNode:
        """Return the nominated pods by node, without the pod that has this key."""
        if pod_key not in self._nodes_by_pod:
            return self
        others = dict(self)
        for node in self._nodes_by_pod[pod_key]:
            others[node] = tuple(pod for pod in self[node] if pod.key != pod_key)
            if not others[node]:
                del others[node]
        return others
