"""Builders for devices and the claims on them."""

from collections.abc import Sequence

from kschedx.model.api.devices import (
    EXACT_COUNT,
    AllocationResult,
    CELDeviceSelector,
    Device,
    DeviceAllocationResult,
    DeviceAttribute,
    DeviceClaim,
    DeviceClass,
    DeviceClassSpec,
    DeviceRequest,
    DeviceRequestAllocationResult,
    DeviceSelector,
    DeviceTaint,
    ExactDeviceRequest,
    ResourceClaim,
    ResourceClaimConsumerReference,
    ResourceClaimSpec,
    ResourceClaimStatus,
    ResourceClaimTemplate,
    ResourceClaimTemplateSpec,
    ResourcePool,
    ResourceSlice,
    ResourceSliceSpec,
)
from kschedx.model.api.meta import ObjectMeta, OwnerReference
from kschedx.model.api.pod import Pod

DRIVER = "gpu.example.com"


def selected_by(*expressions: str) -> tuple[DeviceSelector, ...]:
    return tuple(DeviceSelector(CELDeviceSelector(text)) for text in expressions)


def device_class(name: str = "gpu", *expressions: str) -> DeviceClass:
    return DeviceClass(
        metadata=ObjectMeta(name=name), spec=DeviceClassSpec(selected_by(*expressions))
    )


def gpus(node: str, count: int = 1, *, model: str = "", taint: str = "") -> ResourceSlice:
    """The slice of a node with this many GPUs."""
    devices = tuple(
        Device(
            name=f"gpu-{number}",
            attributes={"model": DeviceAttribute(string_value=model)} if model else {},
            taints=(DeviceTaint(taint, "", "NoSchedule"),) if taint else (),
        )
        for number in range(count)
    )
    pool = ResourcePool(node, 1, 1)
    spec = ResourceSliceSpec(driver=DRIVER, node_name=node, pool=pool, devices=devices)
    return ResourceSlice(metadata=ObjectMeta(name=f"{node}-gpus"), spec=spec)


def wants(device_class_name: str = "gpu", count: int = 1, *expressions: str) -> ResourceClaimSpec:
    """A claim's spec with one request, gpu."""
    exactly = ExactDeviceRequest(
        device_class_name, selected_by(*expressions), EXACT_COUNT, count=count
    )
    return ResourceClaimSpec(DeviceClaim((DeviceRequest("gpu", exactly),)))


def device_claim(
    name: str,
    spec: ResourceClaimSpec | None = None,
    *,
    devices: Sequence[tuple[str, str]] = (),
    pods: Sequence[str] = (),
    owner: Pod | None = None,
) -> ResourceClaim:
    """`devices`: those that it has, as node and name; `pods`: who uses it.

    `owner`: the pod for which it was made from a template.
    """
    results = tuple(
        DeviceRequestAllocationResult("gpu", DRIVER, node, device) for node, device in devices
    )
    allocation = AllocationResult(DeviceAllocationResult(results)) if devices else None
    users = tuple(ResourceClaimConsumerReference("", "pods", pod, f"default-{pod}") for pod in pods)
    owners = (
        ()
        if owner is None
        else (OwnerReference("Pod", owner.name, owner.metadata.uid, "v1", controller=True),)
    )
    return ResourceClaim(
        metadata=ObjectMeta(name=name, namespace="default", uid=name, owner_references=owners),
        spec=spec or wants(),
        status=ResourceClaimStatus(allocation, users),
    )


def claim_template(name: str, spec: ResourceClaimSpec | None = None) -> ResourceClaimTemplate:
    return ResourceClaimTemplate(
        metadata=ObjectMeta(name=name, namespace="default"),
        spec=ResourceClaimTemplateSpec(spec=spec or wants()),
    )
