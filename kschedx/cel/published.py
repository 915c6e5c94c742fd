"""Converts the devices of a ResourceSlice into the input for CEL selectors."""

from __future__ import annotations

from kschedx.api.devices import Device as PublishedDevice
from kschedx.api.devices import DeviceAttribute
from kschedx.cel.selector import CelDevice, Version


def to_selector_device(driver: str, device: PublishedDevice) -> CelDevice:
    """Convert a device from a ResourceSlice of this driver into the input for CEL selectors."""
    return CelDevice(
        driver=driver,
        attributes={name: attribute_value(each) for name, each in device.attributes.items()},
        capacity={name: str(each.value) for name, each in device.capacity.items()},
        allow_multiple_allocations=bool(device.allow_multiple_allocations),
    )


def attribute_value(attribute: DeviceAttribute) -> bool | int | str | Version | None:
    """Return an attribute's value; None if it is a list or has an unsupported type."""
    if attribute.version_value is not None:
        return Version(attribute.version_value)
    if attribute.string_value is not None:
        return attribute.string_value
    return attribute.int_value if attribute.bool_value is None else attribute.bool_value
