"""References to the edit classes in `devices.py` that do not import that module.

Most clusters do not use Dynamic Resource Allocation, and skipping the import makes kschedx start
faster. Code can still recognize such an edit, which is one change that a fix proposes:

    isinstance(edit, DELETE_DEVICE_CLAIM.if_loaded)
"""

from typing import Any

from kschedx.base.deferred import DeferredClass
lazy from kschedx.advice.edits import devices


def _lazy_class(name: str) -> DeferredClass[Any]:
    return DeferredClass(f"kschedx.advice.edits.devices.{name}")


DELETE_DEVICE_CLAIM: DeferredClass[devices.DeleteDeviceClaim] = _lazy_class("DeleteDeviceClaim")
REQUEST_FEWER_DEVICES: DeferredClass[devices.RequestFewerDevices] = _lazy_class(
    "RequestFewerDevices"
)
TOLERATE_DEVICE_TAINT: DeferredClass[devices.TolerateDeviceTaint] = _lazy_class(
    "TolerateDeviceTaint"
)
