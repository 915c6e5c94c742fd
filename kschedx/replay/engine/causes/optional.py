"""Lazy references to the classes in devices.py, so that code can test for them cheaply.

Those classes are the reasons why a pod cannot get its devices through Dynamic Resource Allocation.
Few clusters use that, so kschedx saves start-up time by importing devices.py only when needed.
Other code writes `isinstance(cause, TOO_FEW_DEVICES.if_loaded)`, which is simply false as long as
the module has not been imported.
"""

from typing import Any

from kschedx.base.deferred import DeferredClass
lazy from kschedx.replay.engine.causes import devices


def _deferred_cause(name: str) -> DeferredClass[Any]:
    return DeferredClass(f"kschedx.replay.engine.causes.devices.{name}")


TOO_FEW_DEVICES: DeferredClass[devices.TooFewDevices] = _deferred_cause("TooFewDevices")
NO_DEVICES: DeferredClass[devices.NoDevices] = _deferred_cause("NoDevices")
SEARCH_TOO_LONG: DeferredClass[devices.SearchTooLong] = _deferred_cause("SearchTooLong")
DEVICE_CLAIM_CAUSE: DeferredClass[devices.DeviceClaimCause] = _deferred_cause("DeviceClaimCause")
DEVICES_ELSEWHERE: DeferredClass[devices.DevicesElsewhere] = _deferred_cause("DevicesElsewhere")
RESOURCE_NOT_OFFERED: DeferredClass[devices.ResourceNotOffered] = _deferred_cause(
    "ResourceNotOffered"
)
DEVICE_CLAIM_PENDING: DeferredClass[devices.DeviceClaimPending] = _deferred_cause(
    "DeviceClaimPending"
)
DEVICE_CLAIM_NOT_FOUND: DeferredClass[devices.DeviceClaimNotFound] = _deferred_cause(
    "DeviceClaimNotFound"
)
DEVICE_CLAIM_BEING_DELETED: DeferredClass[devices.DeviceClaimBeingDeleted] = _deferred_cause(
    "DeviceClaimBeingDeleted"
)
DEVICE_CLAIM_OF_ANOTHER_POD: DeferredClass[devices.DeviceClaimOfAnotherPod] = _deferred_cause(
    "DeviceClaimOfAnotherPod"
)
DEVICE_CLASS_NOT_FOUND: DeferredClass[devices.DeviceClassNotFound] = _deferred_cause(
    "DeviceClassNotFound"
)
REQUEST_NOT_SUPPORTED: DeferredClass[devices.RequestNotSupported] = _deferred_cause(
    "RequestNotSupported"
)
SELECTOR_FAILED: DeferredClass[devices.SelectorFailed] = _deferred_cause("SelectorFailed")
