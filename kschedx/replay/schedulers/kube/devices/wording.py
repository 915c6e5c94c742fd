"""kube-scheduler's exact messages for pods that cannot get their DRA devices.

kschedx records why a pod cannot be scheduled as a typed `Cause`. `DEVICE_TEXT_BUILDERS` turns each
cause about devices or ResourceClaims into the text of the real scheduler, such as "cannot allocate
all claims". The texts must match upstream's to the letter, and some differ between releases.

Upstream: plugins/dynamicresources/dynamicresources.go, dynamic-resource-allocation structured.
Differences: none.
"""

from collections.abc import Callable, Mapping
from typing import Any, Final

from kschedx.model.api.release import Release
from kschedx.replay.engine.causes import devices
from kschedx.replay.engine.causes.cause import Cause
lazy from kschedx.model.cel.errors import add_missing_key_hint

_NOT_AVAILABLE_TEXT: Final = "resourceclaim not available on the node"


def _search_too_long_text(cause: devices.SearchTooLong, release: Release) -> str:
    where = f"node {cause.node}: " if release.is_at_least(36) else ""
    return f"{where}timed out trying to allocate devices"


def _claim_not_owned_text(cause: devices.DeviceClaimOfAnotherPod, release: Release) -> str:
    if release.is_at_least(36):
        return f"ResourceClaim {cause.claim} was not created for Pod {cause.pod} (Pod is not owner)"
    return f"ResourceClaim {cause.claim} was not created for pod {cause.pod} (pod is not owner)"


def _unsupported_request_text(cause: devices.RequestNotSupported) -> str:
    # `gate` is the disabled feature gate that the request needs, or "" if its type is unknown.
    if cause.gate == "DRAAdminAccess":
        return (
            f"claim {cause.claim}, request {cause.request}: admin access is requested, but the "
            "feature is disabled"
        )
    if cause.gate:
        reason = f"has subrequests, but the {cause.gate} feature is disabled"
    else:
        reason = "unknown request type"
    return f"resource claim {cause.claim}, request {cause.request}: {reason}"


def _selector_error_text(cause: devices.SelectorFailed, release: Release) -> str:
    owner = f"class {cause.device_class}" if cause.device_class else f"claim {cause.claim}"
    if not cause.device:  # the selector is invalid, so it never ran on a device
        return f"{owner}: selector #{cause.selector}: CEL compile error: {cause.error}"
    device = ""
    error = cause.error
    if release.is_at_least(37):
        # From 1.37 on, the message names the device, and may add a hint to the error.
        device = f" on device {cause.device}"
        error = add_missing_key_hint(error)
    return f"{owner}: selector #{cause.selector}{device}: CEL runtime error: {error}"


def _pod_level_text(cause: devices.PodLevelTooSmall) -> str:
    if cause.container:
        return (
            f"pod level {cause.kind} for {cause.resource} is insufficient to cover the "
            f"limit and DRA overhead for container {cause.container}"
        )
    return (
        f"pod level {cause.kind} for {cause.resource} is insufficient to cover the "
        f"aggregated container and node-allocatable DRA {cause.kind}s"
    )


def _too_many_devices_text(cause: devices.TooManyDevices) -> str:
    if not cause.request:  # older releases do not say which request exceeds the limit
        return (
            f"claim {cause.claim}: number of requested devices {cause.adding} exceeds the claim "
            f"limit of {cause.limit}"
        )
    return (
        f"claim {cause.claim}, request {cause.request}: adding {cause.adding} devices exceeds the "
        f"claim limit of {cause.limit}, with {cause.before} already accounted for"
    )


def _pool_blocks_all_text(cause: devices.PoolBlocksAll) -> str:
    state = "invalid" if cause.invalid else "being updated"
    return (
        f"claim {cause.claim}, request {cause.request}: asks for all devices, but resource pool "
        f"{cause.driver}/{cause.pool} is currently {state}"
    )


def _uncountable_capacity_text(cause: devices.CapacityNotCountable) -> str:
    return (
        f"claim {cause.claim}, request {cause.request}: checking capacity for device "
        f'{cause.device}: capacity "{cause.capacity}": {cause.problem}'
    )


DEVICE_TEXT_BUILDERS: Final[Mapping[type[Cause], Callable[[Any, Release], str]]] = frozendict() | {
    devices.DevicesElsewhere: lambda *_: _NOT_AVAILABLE_TEXT,
    devices.DeviceNotReady: lambda *_: _NOT_AVAILABLE_TEXT,
    devices.OptionalOperationsMissing: lambda *_: _NOT_AVAILABLE_TEXT,
    devices.LeftoverClaim: lambda *_: "cannot schedule extended resource claim",
    devices.ResourceNotOffered: lambda *_: "cannot fit resource",
    devices.NoDevices: lambda cause, _: (
        "invalid resource pools were encountered"
        if cause.invalid_pools
        else "cannot allocate all claims"
    ),
    devices.SearchTooLong: _search_too_long_text,
    devices.DeviceClaimPending: lambda cause, _: (
        f'pod "{cause.pod}": ResourceClaim not created yet'
    ),
    devices.DeviceClaimWithoutName: lambda cause, _: (
        f'pod "{cause.pod}", spec.resourceClaim "{cause.entry}": none of the supported fields are '
        "set"
    ),
    devices.DeviceClaimNotFound: lambda cause, _: f'could not find ResourceClaim "{cause.claim}"',
    devices.DeviceClaimBeingDeleted: lambda cause, _: (
        f'resourceclaim "{cause.claim.partition("/")[2]}" is being deleted'
    ),
    devices.DeviceClaimOfAnotherPod: _claim_not_owned_text,
    devices.DeviceClassNotFound: lambda cause, _: (
        f"request {cause.request}: device class {cause.device_class} does not exist"
    ),
    devices.RequestNotSupported: lambda cause, _: _unsupported_request_text(cause),
    devices.SelectorFailed: _selector_error_text,
    devices.PoolBlocksAll: lambda cause, _: _pool_blocks_all_text(cause),
    devices.ConstraintBlocksAll: lambda cause, _: (
        f"claim {cause.claim}, request {cause.request}: cannot add device {cause.device} because a "
        "claim constraint would not be satisfied"
    ),
    devices.TooManyDevices: lambda cause, _: _too_many_devices_text(cause),
    devices.ConstraintNotSupported: lambda cause, _: (
        f"claim {cause.claim}, constraint #{cause.constraint}: empty constraint (unsupported "
        "constraint type?)"
    ),
    devices.MappedClaimInUse: lambda cause, _: (
        f"node allocatable resource claim {cause.claim.partition('/')[2]} has a mapped device "
        "and cannot be shared across pods"
    ),
    devices.PodLevelTooSmall: lambda cause, _: _pod_level_text(cause),
    devices.CapacityNotCountable: lambda cause, _: _uncountable_capacity_text(cause),
}
"""For each type of cause, a function that builds the message from the cause and the release."""
