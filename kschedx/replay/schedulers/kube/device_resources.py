"""Resources that are provided by devices (DRA) instead of node capacity.

Upstream: dynamic-resource-allocation deviceclass/extendedresourcecache (v0.37.2).
Differences: if the snapshot has no DeviceClasses, a resource is treated as an ordinary one if some
node reports it, and as unknown otherwise. Version 1.34 with the alpha feature gate enabled is
treated like 1.35.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import TYPE_CHECKING, Final

from kschedx.base.record import Record
from kschedx.model.api.optional import DEVICE_CLASS, IMPLICIT_PREFIX
from kschedx.model.api.release import Release
from kschedx.model.cluster.accounting import is_extended
from kschedx.model.cluster.views import ClusterView

if TYPE_CHECKING:
    from kschedx.model.api.devices import DeviceClass


def is_served(resource: str) -> bool:
    """Return whether a DeviceClass can provide a resource of this name."""
    return is_extended(resource) or resource.startswith(IMPLICIT_PREFIX)


def serving_classes(cluster: ClusterView) -> Mapping[str, DeviceClass]:
    """Return the DeviceClass that provides each extended resource.

    If several classes provide a resource, the newest one wins. Ties go to the first by name.
    """
    found: dict[str, DeviceClass] = {}
    classes = cluster.snapshot.all(DEVICE_CLASS.if_loaded).values()
    by_name = sorted(classes, key=lambda item: item.name, reverse=True)
    for item in sorted(by_name, key=lambda item: item.metadata.creation_timestamp or ""):
        found[IMPLICIT_PREFIX + item.name] = item
        if item.spec.extended_resource_name:
            found[item.spec.extended_resource_name] = item
    return found


class DeviceResources(Record):
    """The resources in a pod's requests that DRA devices may provide."""

    backed: frozenset[str] = frozenset()
    """The resources that a DeviceClass provides.

    If a node does not list such a resource as allocatable, the pod must get it from DRA devices.
    """
    unknown: frozenset[str] = frozenset()
    """The resources that a DeviceClass may provide, if the snapshot has no DeviceClasses."""


NO_DEVICES: Final = DeviceResources()


def device_resources(
    requests: Iterable[tuple[str, int]], cluster: ClusterView, release: Release
) -> DeviceResources:
    """Return those of the requested resources that DRA devices may provide.

    This takes O(nodes) time at worst.
    """
    if not release.enabled("DRAExtendedResource"):
        return NO_DEVICES
    names = {name for name, amount in requests if amount > 0 and is_served(name)}
    if not names:
        return NO_DEVICES
    if cluster.snapshot.read(DEVICE_CLASS.if_loaded):
        return DeviceResources(backed=frozenset(names & serving_classes(cluster).keys()))
    return DeviceResources(
        unknown=frozenset(
            name
            for name in names
            if not any(node.allocatable.get(name, 0) > 0 for node in cluster.nodes.values())
        )
    )
