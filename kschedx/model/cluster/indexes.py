"""What a view of a cluster computes once for all pods: groups of nodes, and the nominated pods."""

from collections.abc import Callable, Collection, Hashable, Iterable, Mapping, Sequence
from functools import lru_cache, partial
from typing import Any, Final, TypeVar

from kschedx.base.overlay import Grouping, KeyOrder
from kschedx.base.record import cached_property
from kschedx.base.work import Units, charge_work
from kschedx.model.cluster.affinity import AffinityTerm, labels_that_score
from kschedx.model.cluster.node_view import NodeView
from kschedx.model.cluster.pod_view import PodView

K = TypeVar("K", bound=Hashable)
Domains = tuple[str | None, ...]
"""A node's values of some labels; None for a label that it lacks."""
_MAX_GROUPINGS: Final = 256
_MAX_CACHED_RESULTS: Final = 256
"""How many results about the pods of a namespace are kept. Each holds on to these pods."""


class NodeIndex:
    """Groups of nodes, such as those of one zone. Each grouping is made once, for all pods."""

    def __init__(self, nodes: Collection[NodeView]) -> None:
        self._nodes = nodes
        self._by_labels: dict[tuple[str, ...], Mapping[Domains, Sequence[NodeView]]] = {}
        self._free: dict[str, Mapping[str, int]] = {}

    @cached_property
    def singly(self) -> Sequence[Sequence[NodeView]]:
        return [(node,) for node in self._nodes]

    @cached_property
    def by_taints(self) -> Collection[Sequence[NodeView]]:
        specs = (node.node.spec for node in self._nodes)
        return self._group((spec.taints, spec.unschedulable) for spec in specs).values()

    @cached_property
    def by_load(self) -> Collection[Sequence[NodeView]]:
        return self._group(
            (*node.allocatable.items(), len(node.pods), *node.requested.items())
            for node in self._nodes
        ).values()

    @cached_property
    def by_size(self) -> Collection[Sequence[NodeView]]:
        return self._group(frozenset(node.allocatable.items()) for node in self._nodes).values()

    def by_labels(self, keys: tuple[str, ...]) -> Mapping[Domains, Sequence[NodeView]]:
        """Return the nodes by their values of these labels. There must be at least one key."""
        if keys not in self._by_labels:
            values = ([node.labels.get(key) for node in self._nodes] for key in keys)
            self._by_labels[keys] = self._group(zip(*values, strict=True))
        return self._by_labels[keys]

    def free(self, resource: str) -> Mapping[str, int]:
        if resource not in self._free:
            self._free[resource] = {
                node.name: max(
                    0, node.allocatable.get(resource, 0) - node.requested.get(resource, 0)
                )
                for node in self._nodes
            }
        return self._free[resource]

    def _group(self, keys: Iterable[K]) -> dict[K, list[NodeView]]:
        groups: dict[K, list[NodeView]] = {}
        for node, key in zip(self._nodes, keys, strict=True):
            groups.setdefault(key, []).append(node)
        return groups


class SharedIndexes:
    """The indexes of nodes that a view shares with all views that are made from it."""

    def __init__(self) -> None:
        self.order = KeyOrder()
        self.grouping = lru_cache(_MAX_GROUPINGS)(_new_grouping)
        self.selections = new_places()


def new_places() -> Callable[[Hashable], list[Any]]:
    """Return a function that gives each key a place for a result and the pods that it is from."""
    return lru_cache(_MAX_CACHED_RESULTS)(lambda key: [])


def _new_grouping(
    groups_of: Callable[..., Collection[Any]], *args: Hashable
) -> Grouping[Any, NodeView]:
    return Grouping(partial(groups_of, *args))


def taints_and_labels(keys: tuple[str, ...], node: NodeView) -> tuple[Hashable]:
    """Put a node into the group of those with the same taints, cordon and values of labels."""
    spec = node.node.spec
    return ((spec.taints, spec.unschedulable, *map(node.labels.get, keys)),)


def lowest_priority(node: NodeView) -> tuple[float]:
    """Put a node into the group of those whose least important pod has the same priority."""
    return (node.lowest_priority,)


def has_free(needs: Iterable[tuple[str, int]], node: NodeView) -> tuple[bool, ...]:
    """Put a node into the group True if it has these amounts to spare."""
    charge_work(Units.NODE_OR_POD_PASSED)
    for name, need in needs:
        if node.free(name) < need:
            return ()
    return (True,)


def scoring_labels(node: NodeView) -> Collection[tuple[str, str] | None]:
    """Put a node into the group of each label by which its pods' affinities may select others."""
    return [label for terms in node.scored_affinities for label in labels_that_score(terms)]


PodsByNode = dict[str, tuple[PodView, ...]]


class NominatedPods(PodsByNode):
    """Pending pods, grouped by their status.nominatedNodeName. It must not be changed.

    Each of many such pods is tried again whenever a victim stops. What their attempts need to know
    about the others is therefore computed once.
    """

    def __init__(self, pods: Iterable[PodView]) -> None:
        self._pods = [pod for pod in pods if pod.pod.status.nominated_node_name]
        self._nodes_of: dict[str, set[str]] = {}
        """The nodes by pod key. A reservation can hold a second node for the same pod."""
        self._counted: dict[Hashable, NominatedPods] = {}
        for pod in self._pods:
            node = pod.pod.status.nominated_node_name
            self[node] = (*self.get(node, ()), pod)
            self._nodes_of.setdefault(pod.key, set()).add(node)

    @cached_property
    def required_anti_terms(self) -> frozenset[AffinityTerm]:
        return frozenset(term for pod in self._pods for term in pod.affinity.required_anti)

    def competitors_of(
        self, pod: PodView, schedulers: tuple[str, ...], *, gated: bool
    ) -> PodsByNode:
        """Return the other pods of these schedulers that have at least the pod's priority.

        Pods with a scheduling gate count only if `gated` is set.
        """
        key = pod.priority, schedulers, gated
        if key not in self._counted:
            self._counted[key] = NominatedPods(
                other
                for other in self._pods
                if other.priority >= pod.priority
                and (gated or not other.pod.spec.scheduling_gates)
                and other.pod.spec.scheduler_name in schedulers
            )
        return self._counted[key]._without(pod.key)

    def _without(self, key: str) -> PodsByNode:
        if key not in self._nodes_of:
            return self
        others = dict(self)
        for node in self._nodes_of[key]:
            others[node] = tuple(pod for pod in self[node] if pod.key != key)
            if not others[node]:
                del others[node]
        return others
