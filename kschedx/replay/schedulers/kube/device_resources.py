"""Find the extended resources of a pod that DRA devices provide instead of node capacity.

A DeviceClass can declare that its devices stand for an extended resource such as "nvidia.com/gpu".
A pod that requests this resource may then fit a node that does not list it as allocatable. DRA is
Dynamic Resource Allocation.

Upstream: dynamic-resource-allocation deviceclass/extendedresourcecache (v0.37.2).
Differences: if the snapshot has no DeviceClasses, a resource is treated as an ordinary one if some
node reports it, and as unknown otherwise. Version 1.34 with the alpha feature gate enabled is
treated like 1.35.
"""

from collections.abc import Iterable, Mapping
from typing import Final

from kschedx.base.record import Record
from kschedx.model.api.optional import DEVICE_CLASS, DEVICE_CLASS_RESOURCE_PREFIX
from kschedx.model.api.release import Release
from kschedx.model.cluster.scheduling.accounting import is_extended_resource
from kschedx.model.cluster.views.cluster_view import ClusterView
lazy from kschedx.model.api.devices import DeviceClass


def can_be_provided_by_devices(resource: str) -> bool:
    """Return whether a DeviceClass can provide a resource of this name."""
    return is_extended_resource(resource) or resource.startswith(DEVICE_CLASS_RESOURCE_PREFIX)


def device_classes_by_resource(cluster: ClusterView) -> Mapping[str, DeviceClass]:
    """Return the DeviceClass that provides each extended resource.

    If several classes provide a resource, the newest one wins. Ties go to the first by name.
    """
    by_resource: dict[str, DeviceClass] = {}
    classes = cluster.snapshot.all(DEVICE_CLASS.if_loaded).values()
    by_name = sorted(classes, key=lambda item: item.name, reverse=True)
    oldest_first = sorted(by_name, key=lambda item: item.metadata.creation_timestamp or "")
    for device_class in oldest_first:  # a later class overwrites an earlier one
        by_resource[DEVICE_CLASS_RESOURCE_PREFIX + device_class.name] = device_class
        if device_class.spec.extended_resource_name:
            by_resource[device_class.spec.extended_resource_name] = device_class
    return by_resource


class DeviceResources(Record):
    """The resources in a pod's requests that DRA devices may provide."""

    backed: frozenset[str] = frozenset()
    """The resources that a DeviceClass provides.

    If a node does not list such a resource as allocatable, the pod must get it from DRA devices.
    """
    unknown: frozenset[str] = frozenset()
    """The resources that no node lists, if DeviceClasses were not read and may provide them."""


NO_DEVICE_RESOURCES: Final = DeviceResources()
"""The result for a pod that gets none of its resources from DRA devices."""


def device_resources(
    requests: Iterable[tuple[str, int]], cluster: ClusterView, release: Release
) -> DeviceResources:
    """Return those of the requested resources that DRA devices may provide.

    This takes O(nodes) time at worst.
    """
    if not release.enabled("DRAExtendedResource"):
        return NO_DEVICE_RESOURCES
    names = {name for name, amount in requests if amount > 0 and can_be_provided_by_devices(name)}
    if not names:
        return NO_DEVICE_RESOURCES
    if cluster.snapshot.was_read(DEVICE_CLASS.if_loaded):
        return DeviceResources(backed=frozenset(names & device_classes_by_resource(cluster).keys()))
    unknown = frozenset(name for name in names if not _is_allocatable_anywhere(name, cluster))
    return DeviceResources(unknown=unknown)


def _is_allocatable_anywhere(resource: str, cluster: ClusterView) -> bool:
    return any(node.allocatable.get(resource, 0) > 0 for node in cluster.nodes.values())
