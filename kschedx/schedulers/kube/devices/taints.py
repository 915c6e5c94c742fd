"""Device taints and the tolerations of device requests.

Upstream: dynamic-resource-allocation resourceclaim/devicetoleration.go (v0.37.2), ToleratesTaint.
Differences: none.
"""

from __future__ import annotations

from typing import Final

from kschedx.api.devices import DeviceTaint, DeviceToleration
from kschedx.api.node import NO_EXECUTE, NO_SCHEDULE
from kschedx.schedulers.kube.devices.published import PublishedDevice
from kschedx.schedulers.kube.devices.requests import WantedRequest

_BLOCKING: Final = (NO_SCHEDULE, NO_EXECUTE)
EXISTS: Final = "Exists"
EQUAL: Final = "Equal"


def tolerates(toleration: DeviceToleration, taint: DeviceTaint) -> bool:
    """Return whether a toleration matches a device taint.

    A toleration with an empty key matches every key. Likewise, an empty effect matches every
    effect.
    """
    return (
        toleration.effect in ("", taint.effect)
        and toleration.key in ("", taint.key)
        and (
            toleration.operator == EXISTS
            or (toleration.operator in ("", EQUAL) and toleration.value == taint.value)
        )
    )


def untolerated_taint(
    device: PublishedDevice, request: WantedRequest
) -> tuple[DeviceTaint, str] | None:
    """Return the first taint that keeps the request from using the device, or None.

    The result is (taint, name of the DeviceTaintRule that adds the taint).
    """
    for taint, rule in device.taints:
        if taint.effect in _BLOCKING and not any(
            tolerates(toleration, taint) for toleration in request.tolerations
        ):
            return taint, rule
    return None
