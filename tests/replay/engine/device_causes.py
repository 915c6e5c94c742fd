"""What the causes around device claims say; tests/replay/engine/test_causes.py compares."""

from typing import Final

from kschedx.replay.engine.causes.device_findings import DeviceGroup, InUse, RequestFindings
from kschedx.replay.engine.causes.devices import (
    CapacityNotCountable,
    ConstraintBlocksAll,
    ConstraintNotSupported,
    DeviceClaimBeingDeleted,
    DeviceClaimNotFound,
    DeviceClaimOfAnotherPod,
    DeviceClaimPending,
    DeviceClaimWithoutName,
    DeviceClassNotFound,
    DeviceNotReady,
    DevicesElsewhere,
    LeftoverClaim,
    MappedClaimInUse,
    NoDevices,
    OptionalOperationsMissing,
    PodLevelTooSmall,
    PoolBlocksAll,
    RequestNotSupported,
    ResourceNotOffered,
    SearchTooLong,
    SelectorFailed,
    TooManyDevices,
)
from tests.replay.engine.every_cause import says

USED: Final = DeviceGroup("d", "p", ("gpu-0", "gpu-1"), InUse("ml/old-gpu", ("old",)))
FREE: Final = DeviceGroup("d", "p", ("gpu-2",), None)
GPUS: Final = RequestFindings("ml/gpu", "gpus", "gpu", 2, groups=(USED, FREE))
NIC: Final = RequestFindings("ml/p", "container-0-request-0", "nic", 1, "example.com/nic")

DEVICE_CAUSES: Final = [
    says(
        NoDevices(("ml/gpu",), classes=("gpu",)),
        "the node has too few devices of class gpu",
        "too few devices of class gpu",
        "",
    ),
    says(
        NoDevices(("ml/gpu",), classes=("gpu",), requests=(GPUS,)),
        (
            "needs 2 devices of class gpu, but the node has 3 devices: "
            "2 in use by ml/old; 1 free; 2 needed"
        ),
        "too few devices of class gpu",
        "3 devices: 2 in use by ml/old; 1 free; 2 needed",
    ),
    says(
        NoDevices(("ml/gpu",), ("example.com/nic",), ("gpu",), requests=(GPUS, NIC)),
        (
            "needs 2 devices of class gpu and 1 example.com/nic, "
            "but on the node request gpus finds 3 devices: 2 in use by ml/old; 1 free; 2 needed"
        ),
        "too few devices of class gpu and example.com/nic",
        "request gpus finds 3 devices: 2 in use by ml/old; 1 free; 2 needed",
    ),
    says(
        SearchTooLong(("ml/gpu",), classes=("gpu",), node="n1", limit_seconds=10),
        "the scheduler gives up its search for devices of class gpu after 10 seconds",
        "search for devices of class gpu takes too long",
        "",
    ),
    says(
        DevicesElsewhere("ml/gpu", ("n1",), ("a",)),
        "ResourceClaim ml/gpu has its devices on n1, where ml/a uses them",
        "claim ml/gpu has its devices on n1",
        "",
    ),
    says(
        DevicesElsewhere("ml/gpu", ("rack in (1)", "rack in (2)"), ()),
        "ResourceClaim ml/gpu has its devices on rack in (1) or rack in (2)",
        "claim ml/gpu has its devices on rack in (1) or rack in (2)",
        "",
    ),
    says(
        DeviceNotReady("ml/gpu", "d/p/gpu-0", "Attached", failed=True),
        "condition Attached of device d/p/gpu-0 of ResourceClaim ml/gpu failed",
        "condition Attached of device d/p/gpu-0 of claim ml/gpu failed",
    ),
    says(
        DeviceNotReady("ml/gpu", "d/p/gpu-0", "Attached", failed=False),
        (
            "condition Attached of device d/p/gpu-0 of ResourceClaim "
            "ml/gpu did not become true in time"
        ),
        "condition Attached of device d/p/gpu-0 of claim ml/gpu did not become true in time",
    ),
    says(
        OptionalOperationsMissing("ml/gpu"),
        "a device of ResourceClaim ml/gpu needs a newer kubelet than the node's",
        "a device of claim ml/gpu needs a newer kubelet than the node's",
    ),
    says(
        LeftoverClaim("ml/p-extended-resources-x"),
        (
            "ResourceClaim ml/p-extended-resources-x is left from an "
            "earlier attempt to schedule the pod"
        ),
        "claim ml/p-extended-resources-x is left from an earlier attempt to schedule the pod",
    ),
    says(
        ResourceNotOffered("example.com/gpu"),
        "neither the node nor a DeviceClass offers example.com/gpu",
        "example.com/gpu not offered",
    ),
    says(
        MappedClaimInUse("ml/cpus"),
        "ResourceClaim ml/cpus stands for resources of the node, and another pod uses it",
        "claim ml/cpus stands for resources of the node, and another pod uses it",
    ),
    says(
        PodLevelTooSmall("cpu", "limit", "main"),
        "the pod's cpu limit does not cover container main and the devices",
        "pod-level cpu limit too small",
    ),
    says(
        DeviceClaimPending("ml/p", "gpu", "one-gpu"),
        "the ResourceClaim for gpu has not been created yet from ResourceClaimTemplate one-gpu",
        "device claim pending",
    ),
    says(
        DeviceClaimWithoutName("ml/p", "gpu"),
        "resource claim gpu names neither a ResourceClaim nor a template",
        "device claim without name",
    ),
    says(
        DeviceClaimNotFound("ml/gpu"),
        "ResourceClaim ml/gpu does not exist",
        "claim ml/gpu does not exist",
    ),
    says(
        DeviceClaimBeingDeleted("ml/gpu"),
        "ResourceClaim ml/gpu is being deleted",
        "claim ml/gpu is being deleted",
    ),
    says(
        DeviceClaimOfAnotherPod("ml/gpu", "ml/p"),
        "ResourceClaim ml/gpu was not created for pod ml/p",
        "claim ml/gpu was not created for pod ml/p",
    ),
    says(
        DeviceClassNotFound("ml/gpu", "one", "big"),
        "request one of ResourceClaim ml/gpu needs DeviceClass big, which does not exist",
        "DeviceClass big does not exist",
    ),
    says(
        RequestNotSupported("ml/gpu", "one", "DRAPrioritizedList"),
        (
            "request one of ResourceClaim ml/gpu is not supported: "
            "feature gate DRAPrioritizedList is off"
        ),
        "request one of claim ml/gpu is not supported: feature gate DRAPrioritizedList is off",
    ),
    says(
        RequestNotSupported("ml/gpu", "one"),
        "request one of ResourceClaim ml/gpu is not supported: its kind is unknown",
        "request one of claim ml/gpu is not supported: its kind is unknown",
    ),
    says(
        SelectorFailed("ml/gpu", "", 0, "x", "no such key: x", "d/p/gpu-0"),
        "selector 1 of ResourceClaim ml/gpu fails for device d/p/gpu-0: no such key: x",
        "a device selector fails",
    ),
    says(
        SelectorFailed("", "big", 1, "x", "undeclared reference to 'x'"),
        "selector 2 of DeviceClass big is not valid: undeclared reference to 'x'",
        "a device selector fails",
    ),
    says(
        PoolBlocksAll("ml/gpu", "all", "d", "p", invalid=False),
        "request all of ResourceClaim ml/gpu needs all devices, but pool p of d is incomplete",
        "request all of claim ml/gpu needs all devices, but pool p of d is incomplete",
    ),
    says(
        PoolBlocksAll("ml/gpu", "all", "d", "p", invalid=True),
        "request all of ResourceClaim ml/gpu needs all devices, but pool p of d is invalid",
        "request all of claim ml/gpu needs all devices, but pool p of d is invalid",
    ),
    says(
        ConstraintBlocksAll("ml/gpu", "all", "d/p/gpu-0"),
        (
            "request all of ResourceClaim ml/gpu needs all devices, "
            "but a constraint of the claim excludes d/p/gpu-0"
        ),
        (
            "request all of claim ml/gpu needs all devices, "
            "but a constraint of the claim excludes d/p/gpu-0"
        ),
    ),
    says(
        TooManyDevices("ml/gpu", "more", 13, 20, 32),
        "ResourceClaim ml/gpu needs 33 devices, the maximum is 32",
        "claim ml/gpu needs 33 devices, the maximum is 32",
    ),
    says(
        ConstraintNotSupported("ml/gpu", 0),
        "constraint 1 of ResourceClaim ml/gpu is not supported",
        "constraint 1 of claim ml/gpu is not supported",
    ),
    says(
        CapacityNotCountable("ml/gpu", "one", "d/p/gpu-0", "memory", "capacity value is negative"),
        (
            "memory of device d/p/gpu-0 cannot be counted for request one of ResourceClaim ml/gpu: "
            "capacity value is negative"
        ),
        (
            "memory of device d/p/gpu-0 cannot be counted for request one of claim ml/gpu: "
            "capacity value is negative"
        ),
    ),
]
