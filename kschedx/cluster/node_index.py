"""The nodes of a cluster, grouped by what scheduling rules read of them."""

from collections.abc import Collection, Hashable, Iterable, Mapping, Sequence
from functools import cached_property
from typing import TypeVar

from kschedx.cluster.node_view import NodeView

K = TypeVar("K", bound=Hashable)
Domains = tuple[str | None, ...]
"""A node's values of some labels; None for a label that it lacks."""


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
