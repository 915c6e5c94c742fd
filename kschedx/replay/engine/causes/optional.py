"""The names by which all code refers to the causes of devices without importing them."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from kschedx.base.deferred import DeferredClass

if TYPE_CHECKING:
    from kschedx.replay.engine.causes import devices


def _cause(name: str) -> DeferredClass[Any]:
    return DeferredClass(f"kschedx.replay.engine.causes.devices.{name}")


TOO_FEW_DEVICES: DeferredClass[devices.TooFewDevices] = _cause("TooFewDevices")
NO_DEVICES: DeferredClass[devices.NoDevices] = _cause("NoDevices")
SEARCH_TOO_LONG: DeferredClass[devices.SearchTooLong] = _cause("SearchTooLong")
DEVICE_CLAIM_CAUSE: DeferredClass[devices.DeviceClaimCause] = _cause("DeviceClaimCause")
DEVICES_ELSEWHERE: DeferredClass[devices.DevicesElsewhere] = _cause("DevicesElsewhere")
RESOURCE_NOT_OFFERED: DeferredClass[devices.ResourceNotOffered] = _cause("ResourceNotOffered")
DEVICE_CLAIM_PENDING: DeferredClass[devices.DeviceClaimPending] = _cause("DeviceClaimPending")
DEVICE_CLAIM_NOT_FOUND: DeferredClass[devices.DeviceClaimNotFound] = _cause("DeviceClaimNotFound")
DEVICE_CLAIM_BEING_DELETED: DeferredClass[devices.DeviceClaimBeingDeleted] = _cause(
    "DeviceClaimBeingDeleted"
)
DEVICE_CLAIM_OF_ANOTHER_POD: DeferredClass[devices.DeviceClaimOfAnotherPod] = _cause(
    "DeviceClaimOfAnotherPod"
)
DEVICE_CLASS_NOT_FOUND: DeferredClass[devices.DeviceClassNotFound] = _cause("DeviceClassNotFound")
REQUEST_NOT_SUPPORTED: DeferredClass[devices.RequestNotSupported] = _cause("RequestNotSupported")
SELECTOR_FAILED: DeferredClass[devices.SelectorFailed] = _cause("SelectorFailed")
