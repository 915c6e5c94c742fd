"""Proposes new nodes that a user can really add, for pods, pod groups, rollouts and drains."""

from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import Final

from kschedx.advice.edits.added_nodes import NEW_DOMAIN, AddNode, needs_zone
from kschedx.advice.edits.edit import Edit, Edits
from kschedx.advice.edits.nodes import can_set_label
from kschedx.advice.edits.placement import AddToleration, needs_devices
from kschedx.base.lazy_regex import lazy_compile
from kschedx.base.record import replace
from kschedx.model.api.node import Node, Taint
from kschedx.model.api.optional import RESOURCE_CLAIM, RESOURCE_SLICE
from kschedx.model.api.pod import Pod, Toleration
from kschedx.model.api.quantity import CPU, MEMORY
from kschedx.model.api.selectors import NodeSelector
from kschedx.model.cluster.claims import bound_volumes
from kschedx.model.cluster.dead_nodes import dead_zones
from kschedx.model.cluster.device_claims import device_claim_name, with_claims
from kschedx.model.cluster.new_nodes import per_node_labels, permanent_taints
from kschedx.model.cluster.node_kinds import (
    is_control_plane,
    is_dedicated_control_plane,
    is_made_by_provider,
)
from kschedx.model.cluster.node_view import NodeView
from kschedx.model.cluster.placement import HOSTNAME, ZONE, is_zone_label, untolerated_taints
from kschedx.model.cluster.pod_view import PodView
from kschedx.model.cluster.pools import machine_type
from kschedx.model.cluster.target_pools import TargetPools
from kschedx.model.cluster.views import ClusterView
from kschedx.model.ecosystem.node_kinds import POOL_LABELS
from kschedx.model.ecosystem.storage_drivers import PER_NODE_SUFFIXES
from kschedx.model.ecosystem.taints import CONTROL_PLANE, is_startup_taint, purpose_of
from kschedx.replay.engine.attempt import Attempt
from kschedx.replay.engine.causes.neighbours import SkewTooLarge

_MAX_SIZES: Final = 4
_LARGEST_MACHINE: Final = {CPU: 512_000, MEMORY: 24 << 40}
"""The largest plausible machine, by resource. A request above that is taken to be a mistake."""
_SERIAL_NUMBER: Final = lazy_compile(r"(?i)(uuid|serial(number)?)\W*(==| in )")
"""Matches a device selector that compares an attribute which no two devices share."""


def node_like(like: NodeView, tolerations: Sequence[Toleration] | None = None) -> AddNode | None:
    """Return the edit that adds a copy of the node `like`; None if a user cannot add such a node.

    The copy of a control-plane node is a worker of the same size, without taints. Any other copy
    loses its taints if `tolerations` are given and do not cover them all. Return None if that would
    drop a taint that comes with the machine, such as a GPU or spot taint.
    """
    node = like.node
    # Nothing shows that the agent which should remove a startup taint does so on a new node.
    if is_made_by_provider(node) or any(is_startup_taint(t.key) for t in node.spec.taints):
        return None
    taints = permanent_taints(node)
    untainted = any(taint.key in CONTROL_PLANE for taint in taints) or bool(
        tolerations is not None and untolerated_taints(taints, tolerations)
    )
    if untainted and any(_comes_with_machine(taint, node) for taint in taints):
        return None
    return replace(AddNode.of(like, untainted=untainted), worker=is_control_plane(node))


def is_in_dead_zone(edit: Edit, cluster: ClusterView) -> bool:
    """Return whether the edit adds nodes to a zone that is down, where none would join."""
    if not isinstance(edit, AddNode):
        return False
    zone = dict(edit.labels).get(ZONE) or cluster.nodes[edit.like].labels.get(ZONE)
    return zone in dead_zones(cluster.snapshot.all(Node))


def _comes_with_machine(taint: Taint, node: Node) -> bool:
    """Return whether every machine of this type has the taint, as with a GPU or spot taint."""
    purpose = purpose_of(taint.key, taint.value)
    return taint.key in node.status.capacity or (purpose is not None and bool(purpose.proviso))


def models(cluster: ClusterView) -> list[NodeView]:
    """Return the nodes that a new node may be copied from: the workers, or else all nodes."""
    nodes = (n for n in cluster.nodes.values() if not is_dedicated_control_plane(n.name, cluster))
    dead = dead_zones(cluster.snapshot.all(Node))
    return [node for node in nodes if node.labels.get(ZONE) not in dead]


def nodes_for_pod(attempt: Attempt, target_pools: TargetPools) -> Iterator[Edits]:
    """Yield the sets of edits that each add one node for the pod."""
    cluster = target_pools.cluster
    if _claims_one_device(attempt.pod.pod, cluster):
        return
    for edit in (*node_copy_edits(attempt.pod, target_pools), *_new_domains(attempt, cluster)):
        if any(amount > _LARGEST_MACHINE.get(name, amount) for name, amount in edit.room):
            continue
        taints = edit.provider_taints(cluster.nodes[edit.like].node)
        new = untolerated_taints(taints, attempt.pod.pod.spec.tolerations)
        yield (edit, *map(AddToleration, new))


def _claims_one_device(pod: Pod, cluster: ClusterView) -> bool:
    """Return whether a device claim of the pod asks for a serial number, which no new node has."""
    pod, made = with_claims(pod, cluster.snapshot)
    keys = (
        f"{pod.namespace}/{device_claim_name(pod, claim)}" for claim in pod.spec.resource_claims
    )
    claims = (
        *made,
        *filter(None, (cluster.snapshot.get(RESOURCE_CLAIM.if_loaded, key) for key in keys)),
    )
    return any(_SERIAL_NUMBER.search(repr(claim.spec)) for claim in claims)


def node_copy_edits(pod: PodView, target_pools: TargetPools) -> Iterator[AddNode]:
    """Yield edits that each add a copy of an existing node, those of the pod's own pools first.

    Of nodes that are alike, only one is copied. The copy gets the labels that the pod and its
    volumes need.
    """
    cluster = target_pools.cluster
    needed = _needed_labels(pod.pod, cluster)
    if needed is None:
        return
    zone_matters = needs_zone(pod.pod, cluster)
    new = []
    for node in _distinct_models(pod, target_pools, by_zone=zone_matters):
        edit = node_like(node, pod.pod.spec.tolerations)
        if edit is not None:
            # Of several allowed values, the node may have another than the first.
            wrong = needed.items() if node.name not in target_pools.access.selected else ()
            wanted = dict((*wrong, *_first_values(_volume_affinities(pod.pod, cluster))))
            labels = {_usual_key(k, node): v for k, v in wanted.items() if node.labels.get(k) != v}
            if not _names_existing_pool(labels, cluster):
                new.append(replace(edit, labels=tuple(sorted(labels.items()))))
    new.sort(key=lambda edit: (rank_of(edit, target_pools), edit.cpu_milli, edit.memory_bytes))
    fitting = [edit for edit in new if cluster.nodes[edit.like].max_copies_of(pod)]
    # Of many sizes only the largest can be the one that is needed.
    largest = sorted(new, key=lambda edit: (edit.cpu_milli, edit.memory_bytes))[-_MAX_SIZES:]
    chosen = list(dict.fromkeys([*(fitting or new)[:_MAX_SIZES], *largest]))
    if chosen and zone_matters and ZONE not in needed:
        pools = target_pools.all_pools
        elsewhere = {zone for pool in pools.items for zone in pool.zones}
        elsewhere.difference_update(cluster.nodes[e.like].labels.get(ZONE) for e in chosen)
        chosen += map(chosen[0].for_zone, sorted(elsewhere)[:_MAX_SIZES])
    for edit in chosen:
        if not is_in_dead_zone(edit, cluster):
            yield edit.with_capacity_for(pod.spec_requests, cluster)


def _names_existing_pool(labels: Mapping[str, str], cluster: ClusterView) -> bool:
    """Return whether the labels ask for a new pool with the name of one that has nodes."""
    names = [(key, labels[key]) for key in POOL_LABELS if key in labels]
    return any(node.labels.get(k) == name for k, name in names for node in cluster.nodes.values())


def _usual_key(key: str, node: NodeView) -> str:
    """Return the zone's own label for a storage driver's copy of it, and any other key as it is."""
    is_copy = is_zone_label(key) and node.labels.get(key, "") == node.labels.get(ZONE)
    return ZONE if is_copy else key


def rank_of(edit: AddNode, target_pools: TargetPools) -> tuple[int, ...]:
    """Return the key that sorts new nodes: the usual ones of the pod's own pools come first."""
    if not target_pools.prefers_pool_names:
        return edit.needs_new_pool, edit.differences
    pool = target_pools.all_pools.by_node[edit.like]
    like = target_pools.cluster.nodes[edit.like].node
    is_unusual = machine_type(like) != pool.machine_type
    return edit.needs_new_pool, edit.differences, target_pools.rank(edit.like), is_unusual


def _distinct_models(pod: PodView, target_pools: TargetPools, *, by_zone: bool) -> list[NodeView]:
    """Return one node of each pool, size and set of devices, and of the labels that matter."""
    cluster = target_pools.cluster
    nodes = models(cluster)
    nodes = [node for node in nodes if node.name not in target_pools.closed_nodes] or nodes
    devices = _devices_by_node(cluster) if needs_devices(pod) else {}
    ignored = {HOSTNAME, *(per_node_labels(nodes[0].node, cluster.snapshot) if nodes else ())}
    if nodes and not by_zone:
        ignored.update(key for key in nodes[0].labels if is_zone_label(key.removesuffix("-id")))
    by_shape: dict[object, NodeView] = {}
    for node in nodes:
        amounts = frozenset(node.allocatable.items())
        labels = frozenset([each for each in node.labels.items() if each[0] not in ignored])
        starting = any(is_startup_taint(taint.key) for taint in node.node.spec.taints)
        taints = permanent_taints(node.node), starting
        node_devices = tuple(sorted(devices.get(node.name, ())))
        by_shape.setdefault((amounts, labels, taints, node_devices), node)
    return sorted(by_shape.values(), key=lambda node: node.name)


def _devices_by_node(cluster: ClusterView) -> Mapping[str, list[str]]:
    """Return descriptions of each node's devices, by node name.

    A description gives the device's driver and capacities. It omits names and serial numbers, so
    that nodes with the same hardware compare equal.
    """
    by_node: dict[str, list[str]] = defaultdict(list)
    for item in cluster.snapshot.all(RESOURCE_SLICE.if_loaded).values():
        for device in item.spec.devices if item.spec.node_name else ():
            sizes = sorted((name, str(each.value)) for name, each in device.capacity.items())
            by_node[item.spec.node_name or ""].append(f"{item.spec.driver} {sizes}")
    return by_node


def _needed_labels(pod: Pod, cluster: ClusterView) -> dict[str, str] | None:
    """Return the labels that a new node needs so that the pod can run on it.

    Return None if a new node cannot have them, such as when the pod requires a certain hostname.
    """
    selectors = [pod.spec.required_nodes, *_volume_affinities(pod, cluster)]
    if any(t.match_fields for s in filter(None, selectors) for t in s.node_selector_terms[:1]):
        return None
    needed = dict(pod.spec.node_selector)
    for key, value in _first_values(selectors):
        needed.setdefault(key, value)
    return needed if all(can_set_label(*label, cluster) for label in needed.items()) else None


def _first_values(selectors: Iterable[NodeSelector | None]) -> Iterator[tuple[str, str]]:
    """Yield labels with which a node meets the first term of each selector."""
    for selector in filter(None, selectors):
        for term in selector.node_selector_terms[:1]:
            rules = (each for each in term.match_expressions if each.operator == "In")
            yield from ((each.key, each.values[0]) for each in rules if each.values)


def _volume_affinities(pod: Pod, cluster: ClusterView) -> Iterator[NodeSelector | None]:
    for _, volume in bound_volumes(pod, cluster.snapshot):
        if volume.spec.node_affinity is not None:
            yield volume.spec.node_affinity.required


def _new_domains(attempt: Attempt, cluster: ClusterView) -> Iterator[AddNode]:
    """Yield the edit that adds a node in a new topology domain, if minDomains is not reached."""
    skews = attempt.grouped.examples(SkewTooLarge)
    if all(cause.domains >= cause.min_domains for cause in skews):
        return
    for node in models(cluster):
        for cause in attempt.grouped.causes.get(node.name, ()):
            if not isinstance(cause, SkewTooLarge) or cause.domains >= cause.min_domains:
                continue
            edit = node_like(node, attempt.pod.pod.spec.tolerations)
            if edit is not None and not cause.topology_key.endswith(PER_NODE_SUFFIXES):
                edit = replace(edit, labels=((cause.topology_key, NEW_DOMAIN + cause.domain),))
                yield edit.with_capacity_for(attempt.pod.spec_requests, cluster)
                return


def new_nodes_by_size(cluster: ClusterView) -> list[AddNode]:
    """Return edits that add one node of each existing size, the smallest first."""
    by_size: dict[tuple[int, int], AddNode] = {}
    for node in models(cluster):
        if edit := node_like(node, tolerations=()) or node_like(node):
            by_size.setdefault((edit.cpu_milli, edit.memory_bytes), edit)
    return [by_size[size] for size in sorted(by_size)]
