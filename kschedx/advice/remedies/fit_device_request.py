"""Repair a pod's request for devices, ask for fewer, or free those that an unused claim holds.

Few clusters have such requests, so the edits are imported only where they are needed.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import TYPE_CHECKING, Final

from kschedx.advice.edits.edit import Edit, Edits
from kschedx.advice.remedies.remedy import Remedy
from kschedx.base.similar import closest_names
from kschedx.diagnosis.explain.rejections.closest_nodes import PodAndRejectingNode
from kschedx.model.api.node import Taint
from kschedx.model.api.optional import DEVICE_CLASS
from kschedx.model.cluster.views import ClusterView
from kschedx.replay.engine.attempt import Attempt
from kschedx.replay.engine.causes.optional import (
    DEVICE_CLASS_NOT_FOUND,
    NO_DEVICES,
    SELECTOR_FAILED,
)
from kschedx.replay.engine.causes.room import InsufficientResource

if TYPE_CHECKING:
    from kschedx.replay.engine.causes.devices import NoDevices

_MAX_CLASSES: Final = 3


def _for_lacking_devices(cause: NoDevices, on: PodAndRejectingNode) -> Iterator[Edit]:
    """Yield edits for a node that lacks the devices, such as GPUs, that the pod requests.

    Nothing is yielded unless exactly one of the pod's device requests is unsatisfied.
    """
    if cause.stopped_at is not None or len(cause.lacking) != 1:
        return
    request = cause.lacking[0]
    from kschedx.advice.edits.devices import (
        DeleteDeviceClaim,
        RequestFewerDevices,
        TolerateDeviceTaint,
    )
    from kschedx.replay.engine.causes.device_findings import InUse, Tainted

    taints = {
        (each.key, each.value, each.effect)
        for group in request.groups
        if isinstance(each := group.obstacle, Tainted)
    }

    if not request.resource:
        for taint in sorted(taints):
            yield TolerateDeviceTaint(request.claim, request.request, Taint(*taint))
        if request.count is not None and 0 < request.free < request.count:
            numbers = request.count, request.free
            yield RequestFewerDevices(request.claim, request.request, *numbers)
    for group in request.groups:
        each = group.obstacle
        if isinstance(each, InUse) and not each.pods and len(group.devices) >= request.missing:
            yield DeleteDeviceClaim(each.claim)


def _for_extended_resource(cause: InsufficientResource, on: PodAndRejectingNode) -> Iterator[Edit]:
    """Yield edits that let a DeviceClass provide an extended resource that no node reports.

    Only DeviceClasses with the resource's vendor domain, such as nvidia.com, are considered.
    """
    resource = cause.resource
    vendor = resource.partition("/")[0].split(".")[-2:]
    if any(resource in node.node.status.capacity for node in on.cluster.nodes.values()):
        return
    for name, item in sorted(on.cluster.snapshot.all(DEVICE_CLASS.if_loaded).items()):
        if item.spec.extended_resource_name is None and name.split(".")[-2:] == vendor:
            from kschedx.advice.edits.devices import ServeResource

            yield ServeResource(name, resource)


def _for_broken_request(attempt: Attempt, cluster: ClusterView) -> Iterator[Edits]:
    """Yield edits that repair a broken device request.

    They replace a DeviceClass that does not exist, or guard a CEL selector that reads a missing
    attribute.
    """
    if attempt.prefilter is not None:
        for cause in attempt.prefilter.causes:
            if isinstance(cause, DEVICE_CLASS_NOT_FOUND.if_loaded):
                from kschedx.advice.edits.devices import UseDeviceClass

                classes = sorted(cluster.snapshot.all(DEVICE_CLASS.if_loaded))
                for name in closest_names(cause.device_class, classes, _MAX_CLASSES):
                    yield (UseDeviceClass(cause.claim, cause.request, cause.device_class, name),)
    failed = attempt.error_cause
    if isinstance(failed, SELECTOR_FAILED.if_loaded) and failed.missing:
        from kschedx.advice.edits.devices import CheckAttribute, CheckAttributeInClass

        place = failed.selector, failed.missing
        if failed.device_class:
            yield (CheckAttributeInClass(failed.device_class, *place),)
        else:
            yield (CheckAttribute(failed.claim, failed.request, *place),)


REMEDY: Final = Remedy(
    for_unschedulable_pod=_for_broken_request,
    against_rejection={
        NO_DEVICES: _for_lacking_devices,
        InsufficientResource: _for_extended_resource,
    },
)
