"""Node pools: the groups of nodes in which people think about a cluster."""

import math
from collections import Counter
from collections.abc import Callable, Hashable, Iterable, Iterator, Mapping, Sequence
from functools import lru_cache
from typing import Final

from kschedx.base.caching import cached_for_recent
from kschedx.base.published import Hidden, NodeNames
from kschedx.base.record import Record, cached_property
from kschedx.base.words import format_count
from kschedx.model.api.cluster_autoscaler import STATUS_MAP, AutoscalerStatus
from kschedx.model.api.core import ConfigMap
from kschedx.model.api.node import Node
from kschedx.model.api.quantity import CPU, MEMORY, Quantity, scheduler_amount, show
from kschedx.model.cluster.clock import Calendar
from kschedx.model.cluster.new_nodes import permanent_taints
from kschedx.model.cluster.placement import HARD_EFFECTS, ZONE
from kschedx.model.cluster.views import ClusterView
from kschedx.model.ecosystem.karpenter import INSTANCE_TYPE, NODE_POOL
from kschedx.model.ecosystem.node_groups import (
    CLUSTER_AUTOSCALER,
    GROUP_LABELS,
    KARPENTER,
    POOL_KEY,
)
from kschedx.model.ecosystem.node_kinds import GPU_MODEL_LABELS, ROLE_PREFIX, SYSTEM_LABEL
from kschedx.model.snapshot.config_maps import read_status
from kschedx.model.snapshot.group_members import Members, group_members, total_maximum
from kschedx.model.snapshot.snapshot import Snapshot

_MAX_CACHED_NODE_SETS: Final = 16
_OUTDATED_SECONDS: Final = 3600
"""The age at which the status of Cluster Autoscaler is considered stale.

A running autoscaler updates its status every 10 seconds. An uninstalled one leaves its last status
in the cluster.
"""
_GI: Final = 1 << 30
_HARDWARE_LABELS: Final = (
    *GPU_MODEL_LABELS,
    INSTANCE_TYPE,
    "kubernetes.io/arch",
    "kubernetes.io/os",
)


class Pool(Record):
    """The nodes with one value of a pool label, or with the same roles, taints and hardware."""

    name: str
    """The value of the pool label, or else the role, taint or label that sets the nodes apart."""
    is_labelled: bool
    """Whether the name comes from a pool label or from an autoscaler, and not from kschedx."""
    nodes: NodeNames
    zones: tuple[str, ...]
    machine_type: str
    """The instance type of most of its nodes, or else their size, such as "8 cpu, 32Gi"."""
    autoscaler: str = ""
    """The autoscaler that is known to manage the pool; empty if there is none."""
    maximum: int | None = None
    """The number of nodes to which Cluster Autoscaler may grow the pool; null if unknown."""
    groups: Hidden[tuple[Members, ...]] = ()
    """The pool's node groups, as Cluster Autoscaler knows them. There may be one for each zone."""
    empty_zones: Hidden[tuple[Members, ...]] = ()
    """Its groups in the zones in which it has no node."""

    @property
    def total_maximum(self) -> int | None:
        """The maximum that its zones share; None if each has its own, or nothing shows it."""
        return total_maximum((*self.groups, *self.empty_zones))

    @property
    def target_size(self) -> int:
        """The number of its nodes, with those that have been ordered and have not joined."""
        statuses = (status for group in self.groups for status in group.statuses)
        return max(len(self.nodes), sum(each.health.cloud_provider_target for each in statuses))


class Pools(Record, dict=True):
    """The pools of a cluster. Each node is in exactly one."""

    items: tuple[Pool, ...]
    """The pools that have nodes, the largest first."""
    status: AutoscalerStatus | None
    """What Cluster Autoscaler reports; None if that is missing or stale."""
    empty_groups: tuple[Members, ...] = ()
    """The node groups in Cluster Autoscaler's status that have no known node."""

    @cached_property
    def by_node(self) -> Mapping[str, Pool]:
        return {node: pool for pool in self.items for node in pool.nodes}

    def containing(self, nodes: Iterable[str]) -> list[Pool]:
        """Return the pools of these nodes, the one with the most of them first."""
        return list(self._containing(tuple(nodes)))

    @cached_property
    def _containing(self) -> Callable[[tuple[str, ...]], list[Pool]]:
        """A cache, as most waiting pods ask about the same thousands of nodes."""
        return cached_for_recent(self._find_containing, _MAX_CACHED_NODE_SETS)

    def _find_containing(self, nodes: tuple[str, ...]) -> list[Pool]:
        wanted = set(nodes)
        counts = zip((len(wanted & own) for own in self._node_sets), self.items, strict=True)
        return [pool for count, pool in sorted(counts, key=lambda pair: -pair[0]) if count]

    @cached_property
    def _node_sets(self) -> list[frozenset[str]]:
        return [frozenset(pool.nodes) for pool in self.items]


def pools_of(cluster: ClusterView) -> Pools:
    """Return the pools of the cluster's nodes."""
    maps = (item for item in cluster.snapshot.all(ConfigMap).values() if item.name == STATUS_MAP)
    return cluster.cached_for_nodes(_find_pools, tuple(repr(item.data) for item in maps))


def autoscaler_status(snapshot: Snapshot) -> AutoscalerStatus | None:
    """Return the status that Cluster Autoscaler reports; None if it is missing or stale."""
    item = status_map(snapshot)
    return None if item is None else read_status(item.data)


def status_map(snapshot: Snapshot) -> ConfigMap | None:
    """Return the ConfigMap with that status; None if it is missing or stale."""
    item = next(
        (each for each in snapshot.all(ConfigMap).values() if each.name == STATUS_MAP), None
    )
    if item is None or (status := read_status(item.data)) is None:
        return None
    age = -(Calendar.of(snapshot.as_read or snapshot).seconds(status.time) or 0)
    return item if age <= _OUTDATED_SECONDS else None


def _find_pools(cluster: ClusterView, _status_text: Hashable) -> Pools:
    nodes = [view.node for view in cluster.nodes.values()]
    status = autoscaler_status(cluster.snapshot)
    groups = group_members(nodes, status.node_groups if status else ())
    in_group = {node.name: group.name for group in groups for node in group.nodes}
    labelled: dict[str, list[Node]] = {}
    by_shape: dict[Hashable, list[Node]] = {}
    for node in nodes:
        if name := in_group.get(node.name) or pool_label(node):
            labelled.setdefault(name, []).append(node)
        else:
            by_shape.setdefault(_shape(node), []).append(node)
    pools = [
        _pool(name, members, [group for group in groups if group.name == name])
        for name, members in labelled.items()
    ]
    unlabelled = list(by_shape.values())
    names = _names(unlabelled, list(labelled.values()))
    pools += [_pool(name, members, None) for name, members in zip(names, unlabelled, strict=True)]
    pools.sort(key=lambda pool: (-len(pool.nodes), pool.name))
    return Pools(tuple(pools), status, tuple(group for group in groups if not group.nodes))


def _pool(name: str, nodes: Sequence[Node], groups: Sequence[Members] | None) -> Pool:
    """Describe a pool. It has `groups`, possibly none, if it is labelled."""
    with_nodes = tuple(group for group in groups or () if group.nodes)
    statuses = [status for group in with_nodes for status in group.statuses]
    autoscaler = KARPENTER if NODE_POOL in nodes[0].labels else ""
    types = [node.labels.get(INSTANCE_TYPE) for node in nodes]
    usual = nodes[types.index(Counter(types).most_common(1)[0][0])]
    maximum = sum(status.health.max_size for status in statuses) if statuses else None
    return Pool(
        name,
        is_labelled=groups is not None,
        nodes=tuple([node.name for node in nodes]),
        zones=tuple(sorted({node.labels.get(ZONE, "") for node in nodes} - {""})),
        machine_type=machine_type(usual),
        autoscaler=CLUSTER_AUTOSCALER if statuses else autoscaler,
        maximum=total_maximum(groups or ()) or maximum,
        groups=with_nodes,
        empty_zones=tuple(group for group in groups or () if group.zone and not group.nodes),
    )


def pool_label(node: Node) -> str:
    """Return the name that a label gives the node's pool; empty if it has no such label."""
    return next(filter(None, map(node.labels.get, _pool_keys(tuple(node.labels)))), "")


@lru_cache(maxsize=256)
def _pool_keys(keys: tuple[str, ...]) -> list[str]:
    known: list[str] = [key for key in (*GROUP_LABELS, NODE_POOL) if key in keys]
    return known or sorted(filter(POOL_KEY.search, keys))


def _instance_type(node: Node) -> str:
    name = node.labels.get(INSTANCE_TYPE, "")
    return "" if name in ("k3s", "rke2") else name  # they put their own name there


def machine_type(node: Node) -> str:
    """Return the node's instance type, or else its size."""
    return _instance_type(node) or machine_size(node)


def machine_size(node: Node) -> str:
    """Return the size of the node's machine, such as "8 cpu, 32Gi, 1 GPU"."""
    cpu, memory, gpus = _size(node)
    gpu_count = [format_count(gpus, "GPU")] if gpus else []
    return ", ".join([f"{show(CPU, cpu)} cpu", show(MEMORY, memory), *gpu_count])


def _size(node: Node) -> tuple[int, int, int]:
    """Return the machine's millicores, its memory rounded up to whole Gi, and its GPUs."""
    capacity = node.status.capacity
    allocatable = node.status.allocatable
    # Unlike memory, the capacity of cpu is exactly the machine's size.
    cpu, usable = (
        scheduler_amount(CPU, amounts.get(CPU, 0)) for amounts in (capacity, allocatable)
    )
    memory = scheduler_amount(MEMORY, allocatable.get(MEMORY, 0))
    gpus = sum(
        scheduler_amount(name, n) for name, n in allocatable.items() if name.endswith("/gpu")
    )
    return (
        cpu if cpu >= usable else usable + -usable % 1000,
        memory + -memory % _GI if memory > _GI else memory,
        gpus,
    )


def _shape(node: Node) -> Hashable:
    """Return a key that is equal for nodes with the same roles, taints and hardware."""
    labels = node.labels
    taints = frozenset(_taint_marks(node)) if node.spec.taints else frozenset()
    amounts = tuple((node.status.capacity or node.status.allocatable).items())
    return _roles(tuple(labels)), taints, tuple(map(labels.get, _HARDWARE_LABELS)), _class(amounts)


@lru_cache(maxsize=256)
def _roles(keys: tuple[str, ...]) -> tuple[str, ...]:
    """Return the roles in these label keys. "worker" is last, as special nodes have it too."""
    roles = (key.removeprefix(ROLE_PREFIX) for key in keys if key.startswith(ROLE_PREFIX))
    return tuple(sorted(filter(None, roles), key=lambda role: (role == "worker", role)))


@lru_cache(maxsize=256)
def _class(amounts: tuple[tuple[str, Quantity], ...]) -> Hashable:
    """Return a key for a size. Equal machines report slightly different amounts of memory."""
    sizes = {name: scheduler_amount(name, quantity) for name, quantity in amounts}
    devices = frozenset((name, count) for name, count in sizes.items() if "/" in name and count)
    return sizes.get(CPU), round(4 * math.log2(max(sizes.get(MEMORY, 0), 1))), devices


def _taint_marks(node: Node) -> Iterator[str]:
    for taint in permanent_taints(node):
        if taint.effect in HARD_EFFECTS:
            yield _mark(taint.key, taint.value)


def _mark(key: str, value: str) -> str:
    """Return a short name for a label or a taint, such as "dedicated=data"."""
    name = key.rpartition("/")[2]
    return name if value in ("", "true") else f"{name}={value}"


def _marks(nodes: Sequence[Node]) -> list[str]:
    """Return what all of these nodes have in common, the most telling first."""
    first = nodes[0]
    custom = [
        _mark(key, value)
        for key, value in sorted(first.labels.items())
        if not SYSTEM_LABEL.search(key) and all(node.labels.get(key) == value for node in nodes)
    ]
    roles = _roles(tuple(first.labels))
    taints = _taint_marks(first)
    models = filter(None, map(first.labels.get, GPU_MODEL_LABELS))
    return [*(role for role in roles if role != "worker"), *taints, *custom, *models, *roles]


def _names(pools: Sequence[Sequence[Node]], labelled: Sequence[Sequence[Node]]) -> list[str]:
    """Name each of the pools without a label by its rarest mark, and by its size if need be."""
    marks = [_marks(nodes) for nodes in pools]
    others = (_marks(nodes) for nodes in labelled) if pools else ()
    uses = Counter(mark for each in (*marks, *others) for mark in set(each))
    bases = [min(each, key=uses.__getitem__, default="") for each in marks]
    sizes = [list(_size_descriptions(nodes[0])) for nodes in pools]
    pools_with_base = Counter(bases)
    pools_with_size = Counter(
        (base, text) for base, texts in zip(bases, sizes, strict=True) for text in set(texts)
    )
    names: list[str] = []
    for base, texts, nodes in zip(bases, sizes, pools, strict=True):
        options = list(filter(None, texts))
        distinct = (text for text in options if pools_with_size[base, text] == 1)
        size = "" if base and pools_with_base[base] == 1 else next(distinct, options[-3])
        name = "/".join(filter(None, (base, size)))
        names.append(f"{name}/{nodes[0].name}" if name in names else name)
    return names


def _size_descriptions(node: Node) -> Iterator[str]:
    """Yield ever longer descriptions of the node's hardware."""
    cpu, memory, gpus = _size(node)
    parts = [f"{gpus}gpu"] if gpus else []
    yield _instance_type(node) or "".join(parts)
    for part in (f"{show(CPU, cpu)}cpu", show(MEMORY, memory)):
        parts.append(part)
        yield "-".join(parts)
    for label in reversed(_HARDWARE_LABELS[-2:]):
        yield "-".join([*parts, node.labels.get(label, "")])
