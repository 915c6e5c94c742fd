"""Creates a simulated node, and what drivers publish for it, by copying an existing node.

To answer "would the pod fit if I added a node?", kschedx copies a node of the cluster. The copy
must not inherit what is specific to the original, such as its hostname label, its cordon or its
temporary taints. The parameter `like` always stands for the original node.
"""

import re
from collections.abc import Collection, Iterator
from functools import lru_cache
from typing import Final

from kschedx.base.lazy_regex import lazy_compile
from kschedx.base.overlay import Grouping
from kschedx.base.record import replace
from kschedx.model.api.node import TAINT_PREFIX, Node, Taint
from kschedx.model.api.optional import DEVICE_CLASS, DEVICE_CLASS_RESOURCE_PREFIX, RESOURCE_SLICE
from kschedx.model.api.storage import CSINode
from kschedx.model.cluster.scheduling.placement import BETA_REGION, BETA_ZONE, REGION, ZONE
from kschedx.model.ecosystem.storage_drivers import PER_NODE_SUFFIXES
from kschedx.model.ecosystem.taints import STARTUP_SUFFIXES, TEMPORARY
from kschedx.model.snapshot.snapshot import Snapshot
lazy from kschedx.model.api.devices import ResourceSlice

_NOT_READY: Final = f"{TAINT_PREFIX}not-ready"
_LOCATION_LABELS: Final = (ZONE, REGION, BETA_ZONE, BETA_REGION)
_LOCATION_KEY: Final = lazy_compile(r"zone|region|rack|location|datacenter", re.IGNORECASE)
"""Matches the keys of labels that say where a node is, which a new node would share."""
_MIN_IDENTIFIER_LENGTH: Final = 8
"""A shorter node name or machine ID could occur inside a label value by chance."""


def permanent_taints(node: Node) -> tuple[Taint, ...]:
    """Return the node's permanent taints.

    Temporary taints, such as "not-ready", are left out because a new, healthy node does not have
    them.
    """
    taints = (taint for taint in node.spec.taints if not taint.key.startswith(TEMPORARY))
    return tuple([taint for taint in taints if not taint.key.endswith(STARTUP_SUFFIXES)])


def is_per_node_label(key: str, node: Node, snapshot: Snapshot) -> bool:
    """Return whether the label is unique to each node, like kubernetes.io/hostname.

    Keys with endings such as "/hostname" or "/nodeid" always are. For other keys, no other node may
    have the same value. In addition, the value must contain the node's name or machine ID, or the
    key must be a CSI driver's topology key. Zone labels never count.
    """
    if key.endswith(PER_NODE_SUFFIXES):
        return True
    value = node.labels.get(key)
    # A zone is no per-node label even if this is the zone's only node.
    if not value or _LOCATION_KEY.search(key) or value in map(node.labels.get, _LOCATION_LABELS):
        return False
    if not _identifies_node(value, node):
        is_flag = value == "true"  # any node may have this value, even if only one has it now
        if is_flag or not _is_csi_topology_key(key, node, snapshot):
            return False
    node_names_by_value = _grouping_by_label(key).keys_by_group(snapshot.all(Node))
    return node_names_by_value.get(value, set()) <= {node.name}  # no other node has the value


def _is_csi_topology_key(key: str, node: Node, snapshot: Snapshot) -> bool:
    csi_node = snapshot.get(CSINode, node.name)
    if csi_node is None:
        return False
    return any(key in driver.topology_keys for driver in csi_node.spec.drivers)


@lru_cache(maxsize=32)
def _grouping_by_label(key: str) -> Grouping[str | None, Node]:
    """Return a cached index that groups nodes by their value of the label `key`."""
    return Grouping(lambda node: (node.labels.get(key),))


def _identifies_node(value: str, node: Node) -> bool:
    """Return whether a label value is or contains the node's name or its machine's ID."""
    host_name = node.name.partition(".")[0]
    machine_id = node.spec.provider_id.rpartition("/")[2]
    names = (node.name, host_name, machine_id)
    return any(
        value == name or (len(name) >= _MIN_IDENTIFIER_LENGTH and name in value) for name in names
    )


def per_node_labels(node: Node, snapshot: Snapshot) -> tuple[str, ...]:
    """Return the keys of the labels that are unique to this node, such as its hostname label."""
    return tuple(key for key in node.labels if is_per_node_label(key, node, snapshot))


def clone_node(node: Node, name: str, per_node: Collection[str] = ()) -> Node:
    """Return a healthy copy of the node, renamed to `name`. Temporary taints are removed.

    The hostname label, and the labels with the keys in `per_node`, get the new name as their value.
    """
    labels = {**node.labels_with_hostname(name), **dict.fromkeys(per_node, name)}
    return replace(
        node,
        metadata=replace(node.metadata, name=name, uid="", labels=labels),
        spec=replace(node.spec, unschedulable=False, taints=permanent_taints(node)),
        status=replace(node.status, conditions=()),
    )


def with_network_fault(new: Node, like: Node, snapshot: Snapshot) -> Node:
    """Make `new`, a copy of the node `like`, not Ready if the network plugin is broken.

    If `like` lacks a network and no node is Ready, a new node would not become Ready either.
    Otherwise `new` is returned unchanged.
    """
    nodes = snapshot.all(Node).values()
    if not like.lacks_network or any(node.readiness == "True" for node in nodes):
        return new
    not_ready_taints = [taint for taint in like.spec.taints if taint.key == _NOT_READY]
    taints = (*new.spec.taints, *not_ready_taints)
    status = replace(new.status, conditions=like.status.conditions)
    return replace(new, spec=replace(new.spec, taints=taints), status=status)


def copy_driver_objects(
    name: str, like: str, snapshot: Snapshot
) -> Iterator[CSINode | ResourceSlice]:
    """Yield the CSINode and ResourceSlices for the new node `name`.

    They are copied from those of the node named `like`. That Node object may already be gone from
    the snapshot. Nothing is yielded if `name` equals `like`.
    """
    if name == like:
        return
    csi_node = snapshot.get(CSINode, like)
    if csi_node is not None:
        yield replace(csi_node, metadata=replace(csi_node.metadata, name=name, uid=""))
    for resource_slice in snapshot.all(RESOURCE_SLICE.if_loaded).values():
        if resource_slice.spec.node_name == like:
            pool = replace(resource_slice.spec.pool, name=f"{resource_slice.spec.pool.name}-{name}")
            spec = replace(resource_slice.spec, node_name=name, pool=pool)
            metadata = replace(
                resource_slice.metadata, name=f"{resource_slice.name}-{name}", uid=""
            )
            yield replace(resource_slice, metadata=metadata, spec=spec)


def resources_of_devices(node: str, snapshot: Snapshot) -> dict[str, int]:
    """Return an upper bound on each extended resource that the node's DRA devices can provide.

    A pod can request the devices of a DeviceClass as an extended resource. The selectors of the
    classes are not evaluated here, so each resource gets the number of all devices on the node.
    """
    slices = snapshot.all(RESOURCE_SLICE.if_loaded).values()
    device_count = sum(len(item.spec.devices) for item in slices if item.spec.node_name == node)
    if not device_count:
        return {}
    resources: dict[str, int] = {}
    for device_class in snapshot.all(DEVICE_CLASS.if_loaded).values():
        if device_class.spec.extended_resource_name:
            resources[device_class.spec.extended_resource_name] = device_count
        resources[DEVICE_CLASS_RESOURCE_PREFIX + device_class.name] = device_count
    return resources
