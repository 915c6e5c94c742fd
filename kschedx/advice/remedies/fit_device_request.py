"""Proposes fixes for a Pending pod whose request for devices, such as GPUs, cannot be met.

This is about Dynamic Resource Allocation. The fixes repair the request, ask for fewer devices, or
free those that an unused ResourceClaim holds. As a remedy, the module only yields edits, which the
caller tests by scheduling the pod again.

Few clusters have such requests, so the classes are imported only where they are needed.
`NAME.if_loaded` refers to such a class without importing it.
"""

from collections.abc import Iterator
from typing import Final

from kschedx.advice.edits.edit import Edit, Edits
from kschedx.advice.remedies.remedy import Remedy
from kschedx.base.similar import closest_names
from kschedx.diagnosis.rejections.closest_nodes import PodAndRejectingNode
from kschedx.model.api.node import Taint
from kschedx.model.api.optional import DEVICE_CLASS
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.replay.engine.attempt import Attempt
from kschedx.replay.engine.causes.optional import (
    DEVICE_CLASS_NOT_FOUND,
    NO_DEVICES,
    SELECTOR_FAILED,
)
from kschedx.replay.engine.causes.room import InsufficientResource
lazy from kschedx.advice.edits.devices import (
    CheckAttribute,
    CheckAttributeInClass,
    DeleteDeviceClaim,
    RequestFewerDevices,
    ServeResource,
    TolerateDeviceTaint,
    UseDeviceClass,
)
lazy from kschedx.replay.engine.causes.device_findings import InUse, Tainted
lazy from kschedx.replay.engine.causes.devices import NoDevices

_MAX_CLASSES: Final = 3
"""The most DeviceClasses with similar names that are proposed for one that does not exist."""


def _for_lacking_devices(cause: NoDevices, rejection: PodAndRejectingNode) -> Iterator[Edit]:
    """Yield edits for a node that lacks the devices, such as GPUs, that the pod requests.

    Nothing is yielded unless exactly one of the pod's device requests is unsatisfied.
    """
    if cause.stopped_at is not None or len(cause.unmet_requests) != 1:
        return
    request = cause.unmet_requests[0]
    # Each group has the node's devices that are unavailable for one reason, its obstacle.
    obstacles = [group.obstacle for group in request.groups]
    taints = {
        (obstacle.key, obstacle.value, obstacle.effect)
        for obstacle in obstacles
        if isinstance(obstacle, Tainted)
    }

    # A request that comes from an extended resource has no claim that the user could edit.
    if not request.resource:
        for taint in sorted(taints):
            yield TolerateDeviceTaint(request.claim, request.request, Taint(*taint))
        if request.count is not None and 0 < request.free_count < request.count:
            yield RequestFewerDevices(
                request.claim, request.request, request.count, request.free_count
            )
    for group in request.groups:
        holder = group.obstacle
        # Deleting a claim that no pod uses frees its devices.
        if (
            isinstance(holder, InUse)
            and not holder.pods
            and len(group.devices) >= request.missing_count
        ):
            yield DeleteDeviceClaim(holder.claim)


def _for_extended_resource(
    cause: InsufficientResource, rejection: PodAndRejectingNode
) -> Iterator[Edit]:
    """Yield edits that let a DeviceClass provide an extended resource that no node reports.

    Only DeviceClasses with the resource's vendor domain, such as nvidia.com, are considered.
    """
    resource = cause.resource
    vendor_domain = resource.partition("/")[0].split(".")[-2:]
    if any(resource in node.node.status.capacity for node in rejection.cluster.nodes.values()):
        return
    for name, device_class in sorted(
        rejection.cluster.snapshot.all(DEVICE_CLASS.if_loaded).items()
    ):
        if (
            device_class.spec.extended_resource_name is None
            and name.split(".")[-2:] == vendor_domain
        ):
            yield ServeResource(name, resource)


def _for_broken_request(attempt: Attempt, cluster: ClusterView) -> Iterator[Edits]:
    """Yield edits that repair a broken device request.

    They replace a DeviceClass that does not exist, or guard a CEL selector that reads a missing
    attribute.
    """
    if attempt.prefilter_rejection is not None:
        for cause in attempt.prefilter_rejection.causes:
            if isinstance(cause, DEVICE_CLASS_NOT_FOUND.if_loaded):
                classes = sorted(cluster.snapshot.all(DEVICE_CLASS.if_loaded))
                for name in closest_names(cause.device_class, classes, _MAX_CLASSES):
                    yield (UseDeviceClass(cause.claim, cause.request, cause.device_class, name),)
    error = attempt.error_cause
    if isinstance(error, SELECTOR_FAILED.if_loaded) and error.missing:
        if error.device_class:  # the selector belongs to the class, and not to the claim
            yield (CheckAttributeInClass(error.device_class, error.selector, error.missing),)
        else:
            yield (CheckAttribute(error.claim, error.request, error.selector, error.missing),)


REMEDY: Final[Remedy] = Remedy(
    for_unschedulable_pod=_for_broken_request,
    propose_by_rejection={
        NO_DEVICES: _for_lacking_devices,
        InsufficientResource: _for_extended_resource,
    },
)
