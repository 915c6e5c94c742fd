"""Creates a simulated node, and what drivers publish for it, by copying an existing node."""

from __future__ import annotations

import re
from collections.abc import Collection, Iterator
from functools import lru_cache
from typing import TYPE_CHECKING, Final

from kschedx.base.lazy_regex import lazy_compile
from kschedx.base.overlay import Grouping
from kschedx.base.record import replace
from kschedx.model.api.node import TAINT_PREFIX, Node, Taint
from kschedx.model.api.optional import DEVICE_CLASS, IMPLICIT_PREFIX, RESOURCE_SLICE
from kschedx.model.api.storage import CSINode
from kschedx.model.cluster.placement import BETA_REGION, BETA_ZONE, REGION, ZONE
from kschedx.model.ecosystem.storage_drivers import PER_NODE_SUFFIXES
from kschedx.model.ecosystem.taints import STARTING, TEMPORARY
from kschedx.model.snapshot.snapshot import Snapshot

if TYPE_CHECKING:
    from kschedx.model.api.devices import ResourceSlice


_NOT_READY: Final = f"{TAINT_PREFIX}not-ready"
_PLACES: Final = (ZONE, REGION, BETA_ZONE, BETA_REGION)
_PLACE_KEY: Final = lazy_compile(r"zone|region|rack|location|datacenter", re.IGNORECASE)
_MIN_IDENTIFIER_LENGTH: Final = 8
"""A shorter node name or machine ID could occur inside a label value by chance."""


def permanent_taints(node: Node) -> tuple[Taint, ...]:
    """Return the node's permanent taints.

    Temporary taints, such as "not-ready", are left out because a new, healthy node does not have
    them.
    """
    taints = (taint for taint in node.spec.taints if not taint.key.startswith(TEMPORARY))
    return tuple([taint for taint in taints if not taint.key.endswith(STARTING)])


def is_per_node_label(key: str, node: Node, snapshot: Snapshot) -> bool:
    """Return whether the label is unique to each node, like kubernetes.io/hostname.

    Keys with endings such as "/hostname" or "/nodeid" always are. For other keys, no other node may
    have the same value. In addition, the value must contain the node's name or machine ID, or the
    key must be a CSI driver's topology key. Zone labels never count.
    """
    if key.endswith(PER_NODE_SUFFIXES):
        return True
    value = node.labels.get(key)
    if not value or _PLACE_KEY.search(key) or value in map(node.labels.get, _PLACES):
        return False
    nodes = snapshot.all(Node)
    if not _names_node(value, node):
        drivers = snapshot.get(CSINode, node.name)
        keys = (k for each in drivers.spec.drivers for k in each.topology_keys) if drivers else ()
        if value == "true" or key not in keys:
            return False
    return _by_label(key).of(nodes).get(value, set()) <= {node.name}


@lru_cache(maxsize=32)
def _by_label(key: str) -> Grouping[str | None, Node]:
    return Grouping(lambda node: (node.labels.get(key),))


def _names_node(value: str, node: Node) -> bool:
    """Return whether a label value is or contains the node's name or its machine's ID."""
    names = (node.name, node.name.partition(".")[0], node.spec.provider_id.rpartition("/")[2])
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


def with_lasting_fault(new: Node, like: Node, snapshot: Snapshot) -> Node:
    """Return a copy of `like` as not ready, if the network plugin works on no node at all."""
    nodes = snapshot.all(Node).values()
    if not like.lacks_network or any(node.readiness == "True" for node in nodes):
        return new
    taints = (*new.spec.taints, *(taint for taint in like.spec.taints if taint.key == _NOT_READY))
    status = replace(new.status, conditions=like.status.conditions)
    return replace(new, spec=replace(new.spec, taints=taints), status=status)


def drivers_objects(name: str, like: str, snapshot: Snapshot) -> Iterator[CSINode | ResourceSlice]:
    """Yield the CSINode and ResourceSlices for the new node `name`.

    They are copied from those of the node named `like`. That Node object may already be gone from
    the snapshot. Nothing is yielded if `name` equals `like`.
    """
    if name == like:
        return
    volumes = snapshot.get(CSINode, like)
    if volumes is not None:
        yield replace(volumes, metadata=replace(volumes.metadata, name=name, uid=""))
    for item in snapshot.all(RESOURCE_SLICE.if_loaded).values():
        if item.spec.node_name == like:
            pool = replace(item.spec.pool, name=f"{item.spec.pool.name}-{name}")
            spec = replace(item.spec, node_name=name, pool=pool)
            metadata = replace(item.metadata, name=f"{item.name}-{name}", uid="")
            yield replace(item, metadata=metadata, spec=spec)


def resources_of_devices(node: str, snapshot: Snapshot) -> dict[str, int]:
    """Return the most that the node's devices can provide of each resource of a DeviceClass."""
    slices = snapshot.all(RESOURCE_SLICE.if_loaded).values()
    classes = snapshot.all(DEVICE_CLASS.if_loaded).values()
    count = sum(len(item.spec.devices) for item in slices if item.spec.node_name == node)
    names = (n for c in classes for n in (c.spec.extended_resource_name, IMPLICIT_PREFIX + c.name))
    return {name: count for name in names if name and count}
