"""Chooses which existing node to copy, and how to alter the copy, when a fix adds nodes.

Such a fix reads "add a node like n1", where n1 is called the model. The edit `AddNode` describes
the copy, which may need other labels, fewer taints or more capacity than the model. Only nodes that
a user can really add are proposed, so not Fargate nodes, or nodes in a zone that is down.
"""

from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import Final

from kschedx.advice.edits.added_nodes import AddNode
from kschedx.advice.edits.edit import Edit, Edits
from kschedx.advice.edits.node_words import NEW_DOMAIN_PREFIX
from kschedx.advice.edits.nodes import can_set_label
from kschedx.advice.edits.placement import AddToleration, needs_devices
from kschedx.advice.edits.required_labels import needs_zone
from kschedx.base.lazy_regex import lazy_compile
from kschedx.base.record import replace
from kschedx.model.api.node import Node, Taint
from kschedx.model.api.optional import RESOURCE_CLAIM, RESOURCE_SLICE
from kschedx.model.api.pod import Pod, Toleration
from kschedx.model.api.quantity import CPU, MEMORY
from kschedx.model.api.selectors import NodeSelector, NodeSelectorTerm
from kschedx.model.cluster.nodes.dead_nodes import dead_zones
from kschedx.model.cluster.nodes.new_nodes import per_node_labels, permanent_taints
from kschedx.model.cluster.nodes.node_kinds import (
    is_control_plane,
    is_dedicated_control_plane,
    is_made_by_provider,
)
from kschedx.model.cluster.nodes.pools import machine_type
from kschedx.model.cluster.nodes.target_pools import TargetPools
from kschedx.model.cluster.scheduling.device_claims import device_claim_name, with_claims
from kschedx.model.cluster.scheduling.placement import (
    HOSTNAME,
    ZONE,
    is_zone_label,
    untolerated_taints,
)
from kschedx.model.cluster.storage.claims import bound_volumes
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.model.cluster.views.node_view import NodeView
from kschedx.model.cluster.views.pod_view import PodView
from kschedx.model.ecosystem.node_kinds import POOL_LABELS
from kschedx.model.ecosystem.storage_drivers import PER_NODE_SUFFIXES
from kschedx.model.ecosystem.taints import CONTROL_PLANE, is_startup_taint, purpose_of
from kschedx.replay.engine.attempt import Attempt
from kschedx.replay.engine.causes.neighbours import SkewTooLarge

_MAX_SIZES: Final = 4
"""How many new nodes are taken from each list: the preferred, the largest, the other zones."""
_LARGEST_MACHINE: Final = frozendict() | {CPU: 512_000, MEMORY: 24 << 40}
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
    untainted = any(taint.key in CONTROL_PLANE for taint in taints)
    if not untainted and tolerations is not None:
        untainted = bool(untolerated_taints(taints, tolerations))
    if untainted and any(_comes_with_machine(taint, node) for taint in taints):
        return None
    return replace(AddNode.of(like, untainted=untainted), as_worker=is_control_plane(node))


def is_in_dead_zone(edit: Edit, cluster: ClusterView) -> bool:
    """Return whether the edit adds nodes to a zone that is down, where none would join."""
    if not isinstance(edit, AddNode):
        return False
    return edit.zone_in(cluster) in dead_zones(cluster.snapshot.all(Node))


def _comes_with_machine(taint: Taint, node: Node) -> bool:
    """Return whether every machine of this type has the taint, as with a GPU or spot taint."""
    # A GPU taint is named after a resource of the node. A known taint with a `safe_if_clause` warns
    # of a trait of the machine, such as arm64 processors.
    purpose = purpose_of(taint.key, taint.value)
    return taint.key in node.status.capacity or (
        purpose is not None and bool(purpose.safe_if_clause)
    )


def copyable_nodes(cluster: ClusterView) -> list[NodeView]:
    """Return the nodes that a new node may be copied from.

    Nodes in a zone that is down are left out, and so is the control plane if there are workers.
    """
    down_zones = dead_zones(cluster.snapshot.all(Node))
    return [
        node
        for node in cluster.nodes.values()
        if not is_dedicated_control_plane(node.name, cluster)
        and node.labels.get(ZONE) not in down_zones
    ]


def nodes_for_pod(attempt: Attempt, target_pools: TargetPools) -> Iterator[Edits]:
    """Yield sets of edits that each add one node for the pod that `attempt` has failed to place.

    If the cloud provider would taint the new node, the set also adds the toleration to the pod.
    """
    cluster = target_pools.cluster
    if _claims_specific_device(attempt.pod.pod, cluster):
        return
    new_nodes = *node_copy_edits(attempt.pod, target_pools), *_node_in_new_domain(attempt, cluster)
    for edit in new_nodes:
        if any(
            amount > _LARGEST_MACHINE.get(name, amount) for name, amount in edit.larger_resources
        ):
            continue
        taints = edit.provider_taints(cluster.nodes[edit.copied_node].node)
        untolerated = untolerated_taints(taints, attempt.pod.pod.spec.tolerations)
        yield (edit, *map(AddToleration, untolerated))


def _claims_specific_device(pod: Pod, cluster: ClusterView) -> bool:
    """Return whether a device claim of the pod asks for a serial number, which no new node has."""
    pod, claims_from_templates = with_claims(pod, cluster.snapshot)
    keys = (
        f"{pod.namespace}/{device_claim_name(pod, claim)}" for claim in pod.spec.resource_claims
    )
    stored_claims = (cluster.snapshot.get(RESOURCE_CLAIM.if_loaded, key) for key in keys)
    claims = (*claims_from_templates, *filter(None, stored_claims))
    return any(_SERIAL_NUMBER.search(repr(claim.spec)) for claim in claims)


def node_copy_edits(pod: PodView, target_pools: TargetPools) -> Iterator[AddNode]:
    """Yield edits that each add a copy of an existing node, those of the pod's own pools first.

    Of nodes that are alike, only one is copied. The copy gets the labels that the pod and its
    volumes need, and is enlarged if the pod would not fit.
    """
    cluster = target_pools.cluster
    needed_labels = _needed_labels(pod.pod, cluster)
    if needed_labels is None:
        return
    zone_matters = needs_zone(pod.pod, cluster)
    copies = []
    for node in _distinct_models(pod, target_pools, by_zone=zone_matters):
        edit = node_like(node, pod.pod.spec.tolerations)
        if edit is not None:
            labels = _labels_to_change(node, pod.pod, needed_labels, target_pools)
            if not _names_existing_pool(labels, cluster):
                copies.append(replace(edit, changed_labels=tuple(sorted(labels.items()))))
    copies.sort(
        key=lambda edit: (new_node_sort_key(edit, target_pools), edit.cpu_milli, edit.memory_bytes)
    )

    # `max_copies_of` is 0 if the pod is too large for the node.
    large_enough = [edit for edit in copies if cluster.nodes[edit.copied_node].max_copies_of(pod)]
    preferred = (large_enough or copies)[:_MAX_SIZES]
    # The largest sizes are tried too, since the preferred ones may all be too small.
    largest = sorted(copies, key=lambda edit: (edit.cpu_milli, edit.memory_bytes))[-_MAX_SIZES:]
    chosen = list(dict.fromkeys([*preferred, *largest]))
    if chosen and zone_matters and ZONE not in needed_labels:
        # A rule such as a topology spread may call for a zone that no chosen node is in.
        other_zones = {zone for pool in target_pools.all_pools.items for zone in pool.zones}
        other_zones.difference_update(
            cluster.nodes[edit.copied_node].labels.get(ZONE) for edit in chosen
        )
        chosen += map(chosen[0].for_zone, sorted(other_zones)[:_MAX_SIZES])
    for edit in chosen:
        if not is_in_dead_zone(edit, cluster):
            yield edit.with_capacity_for(pod.spec_requests, cluster)


def _labels_to_change(
    node: NodeView, pod: Pod, needed_labels: Mapping[str, str], target_pools: TargetPools
) -> dict[str, str]:
    """Return the labels in which a copy must differ from `node`, for the pod and its volumes."""
    # `needed_labels` has only the first value that an affinity allows. A node that the pod selects
    # may have another allowed value, and keeps it.
    is_selected = node.name in target_pools.node_access.selected
    wanted = {} if is_selected else dict(needed_labels)
    wanted.update(_labels_for_first_terms(_volume_affinities(pod, target_pools.cluster)))
    return {
        _standard_key(key, node): value
        for key, value in wanted.items()
        if node.labels.get(key) != value
    }


def _names_existing_pool(labels: Mapping[str, str], cluster: ClusterView) -> bool:
    """Return whether the changed labels would give a copy the name of another pool with nodes."""
    pool_labels = [(key, labels[key]) for key in POOL_LABELS if key in labels]
    nodes = cluster.nodes.values()
    return any(node.labels.get(key) == name for key, name in pool_labels for node in nodes)


def _standard_key(key: str, node: NodeView) -> str:
    """Return the standard zone label if `key` is a storage driver's copy of it, or else `key`."""
    repeats_zone = is_zone_label(key) and node.labels.get(key, "") == node.labels.get(ZONE)
    return ZONE if repeats_zone else key


def new_node_sort_key(edit: AddNode, target_pools: TargetPools) -> tuple[int, ...]:
    """Return a sort key for new nodes that puts plain copies from the pod's own pools first."""
    # A pool can put a node into another zone. Any other label has to be set on the node by hand,
    # and is lost when the pool replaces that node.
    is_relabelled = any(not is_zone_label(key) for key, _ in edit.changed_labels)
    if not target_pools.prefers_pool_names:  # The cluster is too small for pools to matter.
        return edit.needs_new_pool, is_relabelled, edit.difference_count
    pool = target_pools.all_pools.by_node[edit.copied_node]
    like = target_pools.cluster.nodes[edit.copied_node].node
    is_unusual = machine_type(like) != pool.machine_type
    return (
        edit.needs_new_pool,
        is_relabelled,
        edit.difference_count,
        target_pools.rank(edit.copied_node),
        is_unusual,
    )


def _distinct_models(pod: PodView, target_pools: TargetPools, *, by_zone: bool) -> list[NodeView]:
    """Return one node for each combination of size, labels, taints and devices, sorted by name.

    Labels that identify one node are ignored, and so are zone labels unless `by_zone` is set.
    """
    cluster = target_pools.cluster
    nodes = copyable_nodes(cluster)
    # Pools that the pod is not meant for are copied only if there are no others.
    nodes = [node for node in nodes if node.name not in target_pools.nodes_of_closed_pools] or nodes
    devices = _devices_by_node(cluster) if needs_devices(pod) else {}
    ignored_keys = {HOSTNAME}
    if nodes:
        ignored_keys.update(per_node_labels(nodes[0].node, cluster.snapshot))
    if nodes and not by_zone:
        # The suffix is for a label such as topology.k8s.aws/zone-id.
        ignored_keys.update(
            key for key in nodes[0].labels if is_zone_label(key.removesuffix("-id"))
        )
    by_shape: dict[object, NodeView] = {}
    for node in nodes:
        amounts = frozenset(node.allocatable.items())
        labels = frozenset(
            [(key, value) for key, value in node.labels.items() if key not in ignored_keys]
        )
        is_starting = any(is_startup_taint(taint.key) for taint in node.node.spec.taints)
        taints = permanent_taints(node.node), is_starting
        node_devices = tuple(sorted(devices.get(node.name, ())))
        by_shape.setdefault((amounts, labels, taints, node_devices), node)
    return sorted(by_shape.values(), key=lambda node: node.name)


def _devices_by_node(cluster: ClusterView) -> Mapping[str, list[str]]:
    """Return descriptions of each node's devices, by node name.

    A description gives the device's driver and capacities. It omits names and serial numbers, so
    that nodes with the same hardware compare equal.
    """
    by_node: dict[str, list[str]] = defaultdict(list)
    for resource_slice in cluster.snapshot.all(RESOURCE_SLICE.if_loaded).values():
        spec = resource_slice.spec
        if not spec.node_name:
            continue
        for device in spec.devices:
            sizes = sorted((name, str(size.value)) for name, size in device.capacity.items())
            by_node[spec.node_name].append(f"{spec.driver} {sizes}")
    return by_node


def _needed_labels(pod: Pod, cluster: ClusterView) -> dict[str, str] | None:
    """Return the labels that a new node needs so that the pod can run on it.

    Return None if a new node cannot have them, such as when the pod requires a certain hostname.
    """
    selectors = [pod.spec.required_node_affinity, *_volume_affinities(pod, cluster)]
    # matchFields selects nodes by name, which no label can satisfy.
    if any(term.match_fields for term in _first_terms(selectors)):
        return None
    needed = dict(pod.spec.node_selector)
    for key, value in _labels_for_first_terms(selectors):
        needed.setdefault(key, value)
    return needed if all(can_set_label(*label, cluster) for label in needed.items()) else None


def _first_terms(selectors: Iterable[NodeSelector | None]) -> Iterator[NodeSelectorTerm]:
    """Yield the first term of each selector. Its terms are alternatives, so one is enough."""
    for selector in selectors:
        if selector and selector.node_selector_terms:
            yield selector.node_selector_terms[0]


def _labels_for_first_terms(selectors: Iterable[NodeSelector | None]) -> Iterator[tuple[str, str]]:
    """Yield labels with which a node meets the `In` requirements in each selector's first term."""
    for term in _first_terms(selectors):
        for rule in term.match_expressions:
            if rule.operator == "In" and rule.values:
                yield rule.key, rule.values[0]


def _volume_affinities(pod: Pod, cluster: ClusterView) -> Iterator[NodeSelector | None]:
    """Yield the required node affinity of each PersistentVolume that is bound for the pod."""
    for _, volume in bound_volumes(pod, cluster.snapshot):
        if volume.spec.node_affinity is not None:
            yield volume.spec.node_affinity.required


def _node_in_new_domain(attempt: Attempt, cluster: ClusterView) -> Iterator[AddNode]:
    """Yield at most one edit, which adds a node in a new topology domain such as a new zone.

    That helps if the pod's topology spread has fewer domains than its minDomains.
    """
    skews = attempt.grouped_traces.example_causes(SkewTooLarge)
    if all(cause.domains >= cause.min_domains for cause in skews):
        return
    for node in copyable_nodes(cluster):
        for cause in attempt.grouped_traces.causes_by_node.get(node.name, ()):
            if not isinstance(cause, SkewTooLarge) or cause.domains >= cause.min_domains:
                continue
            edit = node_like(node, attempt.pod.pod.spec.tolerations)
            # With a key such as the hostname, any plain copy is a new domain already.
            if edit is not None and not cause.topology_key.endswith(PER_NODE_SUFFIXES):
                edit = replace(
                    edit, changed_labels=((cause.topology_key, NEW_DOMAIN_PREFIX + cause.domain),)
                )
                yield edit.with_capacity_for(attempt.pod.spec_requests, cluster)
                return


def new_nodes_by_size(cluster: ClusterView) -> list[AddNode]:
    """Return edits that add one node of each existing size, the smallest first."""
    by_size: dict[tuple[int, int], AddNode] = {}
    for node in copyable_nodes(cluster):
        # A copy without taints is preferred, but a taint that comes with the machine has to stay.
        if edit := node_like(node, tolerations=()) or node_like(node):
            by_size.setdefault((edit.cpu_milli, edit.memory_bytes), edit)
    return [by_size[size] for size in sorted(by_size)]
