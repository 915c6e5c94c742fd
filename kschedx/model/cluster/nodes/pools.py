"""Groups the nodes of a cluster into pools, so that answers can say "pool gpu" for many nodes.

Kubernetes has no object for a pool. A node belongs to the pool that Cluster Autoscaler's status or
a label, such as `karpenter.sh/nodepool`, names. The remaining nodes are grouped by their roles,
taints and hardware, and each group gets a name from what sets it apart, such as "dedicated=data" or
"8cpu-32Gi".
"""

import math
from collections import Counter
from collections.abc import Callable, Hashable, Iterable, Iterator, Mapping, Sequence
from functools import cached_property, lru_cache
from typing import Final

from kschedx.base.caching import cached_for_recent
from kschedx.base.record import Record
from kschedx.base.words import format_count
from kschedx.model.api.cluster_autoscaler import STATUS_CONFIG_MAP, AutoscalerStatus
from kschedx.model.api.core import ConfigMap
from kschedx.model.api.node import Node
from kschedx.model.api.quantity import CPU, MEMORY, Quantity, scheduler_amount, show_amount
from kschedx.model.cluster.clock import Calendar
from kschedx.model.cluster.nodes.new_nodes import permanent_taints
from kschedx.model.cluster.scheduling.placement import HARD_EFFECTS, ZONE
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.model.cluster.wording.units import format_at_most
from kschedx.model.ecosystem.karpenter import INSTANCE_TYPE, NODE_POOL
from kschedx.model.ecosystem.node_groups import (
    CLUSTER_AUTOSCALER,
    GROUP_LABELS,
    KARPENTER,
    POOL_KEY,
)
from kschedx.model.ecosystem.node_kinds import GPU_MODEL_LABELS, ROLE_PREFIX, SYSTEM_LABEL
from kschedx.model.snapshot.config_maps import read_status
from kschedx.model.snapshot.group_members import GroupMembers, group_members, total_maximum
from kschedx.model.snapshot.snapshot import Snapshot

_MAX_CACHED_NODE_SETS: Final = 16
_OUTDATED_SECONDS: Final = 3600
"""The age at which the status of Cluster Autoscaler is considered stale.

A running autoscaler updates its status every 10 seconds. An uninstalled one leaves its last status
in the cluster.
"""
_GI: Final = 1 << 30
_ARCH_LABEL: Final = "kubernetes.io/arch"
_OS_LABEL: Final = "kubernetes.io/os"
_HARDWARE_LABELS: Final = (*GPU_MODEL_LABELS, INSTANCE_TYPE, _ARCH_LABEL, _OS_LABEL)


class Pool(Record):
    """The nodes with one value of a pool label, or with the same roles, taints and hardware."""

    name: str
    """The value of the pool label, or else the role, taint or label that sets the nodes apart."""
    is_labelled: bool
    """Whether the name comes from a pool label or from an autoscaler, and not from kschedx."""
    nodes: tuple[str, ...]
    zones: tuple[str, ...]
    machine_type: str
    """The instance type of most of its nodes, or else their size, such as "8 cpu, 32Gi"."""
    autoscaler: str = ""
    """The autoscaler that is known to manage the pool; empty if there is none."""
    maximum: int | None = None
    """The number of nodes to which Cluster Autoscaler may grow the pool; None if unknown."""
    groups: tuple[GroupMembers, ...] = ()
    """The pool's node groups, as Cluster Autoscaler knows them. There may be one for each zone."""
    empty_zones: tuple[GroupMembers, ...] = ()
    """The pool's node groups in the zones in which the pool has no node."""

    @property
    def total_maximum(self) -> int | None:
        """The maximum number of nodes that the zones of a GKE pool share.

        It is None if each zone has its own maximum, or if the autoscaler's status shows none.
        """
        return total_maximum((*self.groups, *self.empty_zones))

    @property
    def target_size(self) -> int:
        """The number of nodes, including those that were ordered and have not joined yet."""
        statuses = (status for group in self.groups for status in group.statuses)
        cloud_target = sum(status.health.cloud_provider_target for status in statuses)
        return max(len(self.nodes), cloud_target)


class Pools(Record, dict=True):
    """The pools of a cluster. Each node is in exactly one."""

    items: tuple[Pool, ...]
    """The pools that have nodes, the largest first."""
    status: AutoscalerStatus | None
    """What Cluster Autoscaler reports; None if that is missing or stale."""
    empty_groups: tuple[GroupMembers, ...] = ()
    """The node groups in Cluster Autoscaler's status that have no known node."""

    @cached_property
    def by_node(self) -> Mapping[str, Pool]:
        return {node: pool for pool in self.items for node in pool.nodes}

    def containing(self, nodes: Iterable[str]) -> list[Pool]:
        """Return the pools of the named nodes, first the pool that has the most of them."""
        return list(self._find_containing_cached(tuple(nodes)))

    @cached_property
    def _find_containing_cached(self) -> Callable[[tuple[str, ...]], list[Pool]]:
        """`_find_containing` with a cache. Most Pending pods ask about the same set of nodes."""
        return cached_for_recent(self._find_containing, _MAX_CACHED_NODE_SETS)

    def _find_containing(self, nodes: tuple[str, ...]) -> list[Pool]:
        wanted = set(nodes)
        counts = [len(wanted & pool_nodes) for pool_nodes in self._node_sets]
        by_count = sorted(zip(counts, self.items, strict=True), key=lambda pair: -pair[0])
        return [pool for count, pool in by_count if count]

    @cached_property
    def _node_sets(self) -> list[frozenset[str]]:
        return [frozenset(pool.nodes) for pool in self.items]


def pools_of(cluster: ClusterView) -> Pools:
    """Return the pools of the cluster's nodes."""
    # The pools also depend on Cluster Autoscaler's status, so its text is the key of the cache.
    config_maps = cluster.snapshot.all(ConfigMap).values()
    status_text = tuple(repr(item.data) for item in config_maps if item.name == STATUS_CONFIG_MAP)
    return cluster.cached_for_nodes(_find_pools, status_text)


def autoscaler_status(snapshot: Snapshot) -> AutoscalerStatus | None:
    """Return the status that Cluster Autoscaler reports; None if it is missing or stale."""
    item = autoscaler_status_config_map(snapshot)
    return None if item is None else read_status(item.data)


def autoscaler_status_config_map(snapshot: Snapshot) -> ConfigMap | None:
    """Return the ConfigMap with Cluster Autoscaler's status; None if it is missing or stale."""
    config_maps = snapshot.all(ConfigMap).values()
    config_map = next((item for item in config_maps if item.name == STATUS_CONFIG_MAP), None)
    if config_map is None or (status := read_status(config_map.data)) is None:
        return None
    # The calendar counts from the time of the snapshot, so an earlier time is negative.
    calendar = Calendar.of(snapshot.before_changes or snapshot)
    age = -(calendar.seconds_from_start(status.time) or 0)
    return config_map if age <= _OUTDATED_SECONDS else None


def _find_pools(cluster: ClusterView, _status_text: Hashable) -> Pools:
    """Group the nodes into pools. `_status_text` only serves as the key of the caller's cache."""
    nodes = [view.node for view in cluster.nodes.values()]
    status = autoscaler_status(cluster.snapshot)
    groups = group_members(nodes, status.node_groups if status else ())
    group_name_by_node = {node.name: group.name for group in groups for node in group.nodes}
    labelled: dict[str, list[Node]] = {}
    similar_nodes: dict[Hashable, list[Node]] = {}
    for node in nodes:
        if name := group_name_by_node.get(node.name) or pool_label(node):
            labelled.setdefault(name, []).append(node)
        else:
            similar_nodes.setdefault(_similarity_key(node), []).append(node)
    pools = [
        _build_pool(name, members, [group for group in groups if group.name == name])
        for name, members in labelled.items()
    ]
    unlabelled = list(similar_nodes.values())
    names = _name_unlabelled_pools(unlabelled, list(labelled.values()))
    for name, members in zip(names, unlabelled, strict=True):
        pools.append(_build_pool(name, members, groups=None))
    pools.sort(key=lambda pool: (-len(pool.nodes), pool.name))
    return Pools(tuple(pools), status, tuple(group for group in groups if not group.nodes))


def _build_pool(name: str, nodes: Sequence[Node], groups: Sequence[GroupMembers] | None) -> Pool:
    """Build the pool of these nodes.

    `groups` are the node groups with the pool's name, and may be empty. It is None for a pool that
    kschedx has named itself.
    """
    groups_with_nodes = tuple(group for group in groups or () if group.nodes)
    statuses = [status for group in groups_with_nodes for status in group.statuses]
    autoscaler = ""
    if statuses:  # Cluster Autoscaler reports on the pool's groups
        autoscaler = CLUSTER_AUTOSCALER
    elif NODE_POOL in nodes[0].labels:
        autoscaler = KARPENTER
    instance_types = [node.labels.get(INSTANCE_TYPE) for node in nodes]
    most_common_type, _ = Counter(instance_types).most_common(1)[0]
    typical_node = nodes[instance_types.index(most_common_type)]
    summed_maximum = sum(status.health.max_size for status in statuses) if statuses else None
    return Pool(
        name,
        is_labelled=groups is not None,
        nodes=tuple([node.name for node in nodes]),
        zones=tuple(sorted({node.labels.get(ZONE, "") for node in nodes} - {""})),
        machine_type=machine_type(typical_node),
        autoscaler=autoscaler,
        maximum=total_maximum(groups or ()) or summed_maximum,
        groups=groups_with_nodes,
        empty_zones=tuple(group for group in groups or () if group.zone and not group.nodes),
    )


def pool_label(node: Node) -> str:
    """Return the name that a label gives the node's pool; empty if it has no such label."""
    labels = node.labels
    for key in _pool_keys(tuple(labels)):
        if name := labels.get(key):
            return name
    return ""


@lru_cache(maxsize=256)
def _pool_keys(keys: tuple[str, ...]) -> list[str]:
    """Return those of a node's label keys that name a pool.

    The well-known keys of clouds and of Karpenter win over keys that only look like a pool's.
    """
    known: list[str] = [key for key in (*GROUP_LABELS, NODE_POOL) if key in keys]
    return known or sorted(filter(POOL_KEY.search, keys))


def _instance_type(node: Node) -> str:
    name = node.labels.get(INSTANCE_TYPE, "")
    # These distributions of Kubernetes put their own name into the label.
    return "" if name in ("k3s", "rke2") else name


def machine_type(node: Node) -> str:
    """Return the node's instance type, or else its size."""
    return _instance_type(node) or machine_size(node)


def machine_size(node: Node) -> str:
    """Return the size of the node's machine, such as "8 cpu, 32Gi, 1 GPU"."""
    cpu, memory, gpus = _cpu_memory_and_gpus(node)
    return _describe_size(cpu, show_amount(MEMORY, memory), gpus)


def describe_copy_of(node: Node) -> str:
    """Return the node's instance type, or else its size, with no more memory than pods can use."""
    cpu, _, gpus = _cpu_memory_and_gpus(node)
    memory = scheduler_amount(MEMORY, node.status.allocatable.get(MEMORY, 0))
    return _instance_type(node) or _describe_size(cpu, format_at_most(MEMORY, memory), gpus)


def _describe_size(cpu: int, memory: str, gpus: int) -> str:
    gpu_count = [format_count(gpus, "GPU")] if gpus else []
    return ", ".join([f"{show_amount(CPU, cpu)} cpu", memory, *gpu_count])


def _cpu_memory_and_gpus(node: Node) -> tuple[int, int, int]:
    """Return the machine's millicores, its memory in bytes, and its number of GPUs.

    Memory above 1Gi is rounded up to whole Gi.
    """
    allocatable = node.status.allocatable
    # Unlike memory, the capacity of cpu is exactly the machine's size.
    cpu = scheduler_amount(CPU, node.status.capacity.get(CPU, 0))
    allocatable_cpu = scheduler_amount(CPU, allocatable.get(CPU, 0))
    if cpu < allocatable_cpu:  # the node states no capacity, or a wrong one
        cpu = _round_up_to(1000, allocatable_cpu)
    memory = scheduler_amount(MEMORY, allocatable.get(MEMORY, 0))
    if memory > _GI:
        memory = _round_up_to(_GI, memory)
    gpus = sum(
        scheduler_amount(resource, quantity)
        for resource, quantity in allocatable.items()
        if resource.endswith("/gpu")
    )
    return cpu, memory, gpus


def _round_up_to(step: int, amount: int) -> int:
    """Round an amount up to a multiple of `step`."""
    return amount + -amount % step


def _similarity_key(node: Node) -> Hashable:
    """Return a key that is equal for nodes with the same roles, taints and hardware."""
    labels = node.labels
    taints = frozenset(_short_taint_names(node)) if node.spec.taints else frozenset()
    amounts = tuple((node.status.capacity or node.status.allocatable).items())
    hardware = tuple(map(labels.get, _HARDWARE_LABELS))
    return _roles(tuple(labels)), taints, hardware, _size_class(amounts)


@lru_cache(maxsize=256)
def _roles(keys: tuple[str, ...]) -> tuple[str, ...]:
    """Return the node roles that these label keys state.

    "worker" comes last, because nodes with a special role often have it too.
    """
    roles = (key.removeprefix(ROLE_PREFIX) for key in keys if key.startswith(ROLE_PREFIX))
    return tuple(sorted(filter(None, roles), key=lambda role: (role == "worker", role)))


@lru_cache(maxsize=256)
def _size_class(amounts: tuple[tuple[str, Quantity], ...]) -> Hashable:
    """Return a key that is equal for nodes with the same cpu and devices, and similar memory."""
    sizes = {name: scheduler_amount(name, quantity) for name, quantity in amounts}
    # An extended resource has a slash in its name, as nvidia.com/gpu does.
    devices = frozenset((name, count) for name, count in sizes.items() if "/" in name and count)
    # Equal machines report slightly different amounts of memory. There are four classes for each
    # doubling of it.
    memory_class = round(4 * math.log2(max(sizes.get(MEMORY, 0), 1)))
    return sizes.get(CPU), memory_class, devices


def _short_taint_names(node: Node) -> Iterator[str]:
    """Yield a short name for each permanent taint that keeps pods off the node."""
    for taint in permanent_taints(node):
        if taint.effect in HARD_EFFECTS:
            yield _short_name(taint.key, taint.value)


def _short_name(key: str, value: str) -> str:
    """Return a short name for a label or a taint, such as "dedicated=data"."""
    name = key.rpartition("/")[2]
    return name if value in ("", "true") else f"{name}={value}"


def _candidate_names(nodes: Sequence[Node]) -> list[str]:
    """Return the names that could be given to the pool of these nodes, the most telling first.

    They come from the roles, taints and GPU model of the first node, and from the custom labels
    that all the nodes share.
    """
    first = nodes[0]
    custom_labels = []
    for key, value in sorted(first.labels.items()):
        if not SYSTEM_LABEL.search(key) and all(node.labels.get(key) == value for node in nodes):
            custom_labels.append(_short_name(key, value))
    roles = _roles(tuple(first.labels))
    special_roles = [role for role in roles if role != "worker"]
    taints = _short_taint_names(first)
    gpu_models = filter(None, map(first.labels.get, GPU_MODEL_LABELS))
    return [*special_roles, *taints, *custom_labels, *gpu_models, *roles]


def _name_unlabelled_pools(
    unlabelled: Sequence[Sequence[Node]], labelled: Sequence[Sequence[Node]]
) -> list[str]:
    """Return a name for each of the `unlabelled` pools, which are given as lists of nodes.

    A name has up to three parts, joined by "/": the pool's base name, its size if the base name is
    empty or not unique, and the name of its first node if the name is still taken.
    """
    if not unlabelled:
        return []
    bases = _choose_base_names(unlabelled, labelled)
    sizes = [list(_size_descriptions(nodes[0])) for nodes in unlabelled]
    pools_with_base = Counter(bases)
    pools_with_size: Counter[tuple[str, str]] = Counter()
    for base, descriptions in zip(bases, sizes, strict=True):
        pools_with_size.update((base, text) for text in set(descriptions))

    names: list[str] = []
    for base, descriptions, nodes in zip(bases, sizes, unlabelled, strict=True):
        size = ""
        if not base or pools_with_base[base] > 1:
            options = [text for text in descriptions if text]
            cpu_and_memory = options[-3]  # the last two add the operating system or architecture
            unique = (text for text in options if pools_with_size[base, text] == 1)
            size = next(unique, cpu_and_memory)
        name = "/".join(filter(None, (base, size)))
        names.append(f"{name}/{nodes[0].name}" if name in names else name)
    return names


def _choose_base_names(
    unlabelled: Sequence[Sequence[Node]], labelled: Sequence[Sequence[Node]]
) -> list[str]:
    """Choose for each unlabelled pool the candidate name that fits the fewest pools of all.

    A pool without any candidate gets an empty name.
    """
    candidates_by_pool = [_candidate_names(nodes) for nodes in unlabelled]
    pools_with_name: Counter[str] = Counter()
    for candidates in (*candidates_by_pool, *map(_candidate_names, labelled)):
        pools_with_name.update(set(candidates))
    return [
        min(candidates, key=pools_with_name.__getitem__, default="")
        for candidates in candidates_by_pool
    ]


def _size_descriptions(node: Node) -> Iterator[str]:
    """Yield five descriptions of the node's hardware, from the least to the most specific.

    An example is "m5.2xlarge", "8cpu", "8cpu-32Gi", "8cpu-32Gi-linux" and "8cpu-32Gi-amd64". The
    first is empty for a node without an instance type and without GPUs.
    """
    cpu, memory, gpus = _cpu_memory_and_gpus(node)
    parts = [f"{gpus}gpu"] if gpus else []
    yield _instance_type(node) or "".join(parts)
    for part in (f"{show_amount(CPU, cpu)}cpu", show_amount(MEMORY, memory)):
        parts.append(part)
        yield "-".join(parts)
    for label in (_OS_LABEL, _ARCH_LABEL):
        yield "-".join([*parts, node.labels.get(label, "")])
