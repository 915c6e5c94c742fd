"""kube-scheduler's exact text for every cause."""

from kschedx.replay.engine.causes import claims, devices, neighbours, never_tried, placement, room
from kschedx.replay.engine.causes.cause import Cause, FilterFailed, NotModelled, SnapshotLacks

SPREAD = "node(s) didn't match pod topology spread constraints"
NOT_AVAILABLE = "resourceclaim not available on the node"
DEVICE = "gpu.example.com/n1/gpu-0"
NOTHING_TO_BIND = "node(s) didn't find available persistent volumes to bind"


TEXTS: list[tuple[Cause, str, str]] = [
    (SnapshotLacks("Namespace"), "1.35", "not checked: Namespace not read"),
    (NotModelled("Coscheduling"), "1.35", "not checked: Coscheduling"),
    (FilterFailed("not found"), "1.35", "not found"),
    (never_tried.SchedulingGated(("b", "a")), "1.35", "waiting for scheduling gates: [b a]"),
    (never_tried.SchedulerNotServed("mine", ()), "1.35", "no profile for schedulerName mine"),
    (
        placement.UntoleratedTaint("b", "2", "NoSchedule", ("a", "1")),
        "1.34.1",
        "node(s) had untolerated taint {a: 1}",
    ),
    (
        placement.UntoleratedTaint("b", "2", "NoSchedule", ("a", "1")),
        "1.34.2",
        "node(s) had untolerated taint(s)",
    ),
    (placement.NodeCordoned(), "1.35", "node(s) were unschedulable"),
    (placement.OtherNodeNamed("n2"), "1.35", "node(s) didn't match the requested node name"),
    (
        placement.FeatureNotDeclared(("A", "B")),
        "1.35",
        "node declared features check failed - unsatisfied requirements: A, B",
    ),
    (
        placement.FeatureNotDeclared(("A", "B")),
        "1.36",
        "node(s) didn't match Pod's required features",
    ),
    (
        placement.NodeAffinityMismatch(()),
        "1.35",
        "node(s) didn't match Pod's node affinity/selector",
    ),
    (
        placement.EnforcedAffinityMismatch(()),
        "1.35",
        "node(s) didn't match scheduler-enforced node affinity",
    ),
    (placement.AffinityTermsConflict(), "1.35", "pod affinity terms conflict"),
    (
        placement.ExcludedByPreFilter(("A", "B")),
        "1.35",
        "node(s) didn't satisfy plugin(s) [A B]",
    ),
    (
        placement.ExcludedByPreFilter(("A", "B"), simultaneously=True),
        "1.35",
        "node(s) didn't satisfy plugin(s) [A B] simultaneously",
    ),
    (
        placement.ExcludedByPreFilter(("A",), simultaneously=True),
        "1.35",
        "node(s) didn't satisfy plugin A",
    ),
    (room.InsufficientResource("cpu", 1, 1, 1), "1.35", "Insufficient cpu"),
    (room.TooManyPods(110, 110), "1.35", "Too many pods"),
    (
        room.SidecarsDisabled(),
        "1.32",
        "Pod has a restartable init container and the SidecarContainers feature is disabled",
    ),
    (
        room.HostPortTaken(80, "TCP", "0.0.0.0", "prod/a"),
        "1.35",
        "node(s) didn't have free ports for the requested pod ports",
    ),
    (room.DiskInUse("iscsi q", "prod/a"), "1.35", "node(s) had no available disk"),
    (
        room.ClaimInUse("prod/c", ()),
        "1.33",
        "node has pod using PersistentVolumeClaim with the same name and ReadWriteOncePod "
        "access mode",
    ),
    (
        room.ClaimInUse("prod/c", ()),
        "1.34",
        "node(s) unavailable due to PersistentVolumeClaim with ReadWriteOncePod access mode "
        "already in-use by another pod",
    ),
    (room.VolumeLimitReached("d", 25, 3, 1, 25), "1.35", "node(s) exceed max volume count"),
    (
        room.DriverNotInstalled(("a.example.com", "z")),
        "1.37",
        "a.example.com CSI driver is not installed on the node",
    ),
    (
        room.UncountableClaim("prod/c"),
        "1.35",
        'looking up PVC prod/c: persistentvolumeclaim "c" not found',
    ),
    (neighbours.AffinityUnreadable("terms: bad"), "1.35", "parsing pod: terms: bad"),
    (
        neighbours.AffinityLabelMissing("zone", ""),
        "1.35",
        "node(s) didn't match pod affinity rules",
    ),
    (
        neighbours.PodAffinityNotMet("zone", "a", "", "", 1, elsewhere=True),
        "1.35",
        "node(s) didn't match pod affinity rules",
    ),
    (
        neighbours.PodAntiAffinityConflict("zone", "a", "", "prod/a", 1),
        "1.35",
        "node(s) didn't match pod anti-affinity rules",
    ),
    (
        neighbours.RepelledByPod("zone", "a", "", "prod/a", 1),
        "1.35",
        "node(s) didn't satisfy existing pods anti-affinity rules",
    ),
    (neighbours.SpreadLabelMissing("zone"), "1.35", f"{SPREAD} (missing required label)"),
    (neighbours.SkewTooLarge("zone", "a", "", 3, 1, 1, "b", 1, 2, 1), "1.35", SPREAD),
    (claims.ClaimNotFound("prod/c"), "1.35", 'persistentvolumeclaim "c" not found'),
    (
        claims.EphemeralClaimPending("prod/c"),
        "1.35",
        'waiting for ephemeral volume controller to create the persistentvolumeclaim "c"',
    ),
    (
        claims.ClaimOfAnotherPod("prod/c", "prod/a"),
        "1.35",
        "PVC prod/c was not created for pod prod/a (pod is not owner)",
    ),
    (
        claims.ClaimLost("prod/c", "v"),
        "1.35",
        'persistentvolumeclaim "c" bound to non-existent persistentvolume "v"',
    ),
    (claims.ClaimBeingDeleted("prod/c"), "1.35", 'persistentvolumeclaim "c" is being deleted'),
    (
        claims.ClaimNotBound("prod/c", "now", class_exists=True),
        "1.35",
        "pod has unbound immediate PersistentVolumeClaims",
    ),
    (
        claims.VolumeOutOfReach("prod/c", "v", (), ()),
        "1.32",
        "node(s) had volume node affinity conflict",
    ),
    (
        claims.VolumeOutOfReach("prod/c", "v", (), ()),
        "1.33",
        "node(s) didn't match PersistentVolume's node affinity",
    ),
    (
        claims.BoundVolumeMissing("prod/c", "v"),
        "1.35",
        "node(s) unavailable due to one or more pvc(s) bound to non-existent pv(s)",
    ),
    (claims.ProvisionedElsewhere("prod/c", "n1"), "1.35", NOTHING_TO_BIND),
    (claims.NoVolumeToBind("prod/c", "local", 1, 1, 0), "1.35", NOTHING_TO_BIND),
    (claims.TopologyNotAllowed("prod/c", "fast", (), ()), "1.35", NOTHING_TO_BIND),
    (
        claims.StorageExhausted("prod/c", "fast", 1, 0, 0),
        "1.35",
        "node(s) did not have enough free storage",
    ),
    (claims.ClaimWithoutName(), "1.35", "PersistentVolumeClaim had no name"),
    (
        claims.ClaimWithoutClass("prod/c"),
        "1.35",
        "PersistentVolumeClaim had no pv name and storageClass name",
    ),
    (
        claims.StorageClassNotFound("prod/c", "s"),
        "1.35",
        'storageclass.storage.k8s.io "s" not found',
    ),
    (claims.BindingModeNotSet("s"), "1.35", 'VolumeBindingMode not set for StorageClass "s"'),
    (claims.ClaimWithoutVolume("prod/c"), "1.35", "PersistentVolume had no name"),
    (claims.VolumeNotFound("prod/c", "v"), "1.35", 'persistentvolume "v" not found'),
    (
        claims.VolumeInOtherZone("prod/c", "v", "zone", ("a",), "b"),
        "1.35",
        "node(s) had no available volume zone",
    ),
    (devices.NoDevices(("prod/c",)), "1.35", "cannot allocate all claims"),
    (
        devices.NoDevices(("prod/c",), invalid_pools=True),
        "1.35",
        "invalid resource pools were encountered",
    ),
    (
        devices.SearchTooLong(("prod/c",), node="n"),
        "1.35",
        "timed out trying to allocate devices",
    ),
    (
        devices.SearchTooLong(("prod/c",), node="n"),
        "1.36",
        "node n: timed out trying to allocate devices",
    ),
    (devices.DevicesElsewhere("prod/c", ("n2",), ()), "1.35", NOT_AVAILABLE),
    (devices.DeviceNotReady("prod/c", DEVICE, "ok", failed=True), "1.36", NOT_AVAILABLE),
    (devices.OptionalOperationsMissing("prod/c"), "1.37", NOT_AVAILABLE),
    (devices.LeftoverClaim("prod/c"), "1.36", "cannot schedule extended resource claim"),
    (devices.ResourceNotOffered("a/b"), "1.36", "cannot fit resource"),
    (
        devices.MappedClaimInUse("prod/c"),
        "1.37",
        "node allocatable resource claim c has a mapped device and cannot be shared across pods",
    ),
    (
        devices.PodLevelTooSmall("cpu", "request"),
        "1.37",
        "pod level request for cpu is insufficient to cover the aggregated container and "
        "node-allocatable DRA requests",
    ),
    (
        devices.PodLevelTooSmall("cpu", "limit", "main"),
        "1.37",
        "pod level limit for cpu is insufficient to cover the limit and DRA overhead for "
        "container main",
    ),
    (
        devices.DeviceClaimPending("prod/a", "gpu", "one-gpu"),
        "1.35",
        'pod "prod/a": ResourceClaim not created yet',
    ),
    (
        devices.DeviceClaimWithoutName("prod/a", "gpu"),
        "1.35",
        'pod "prod/a", spec.resourceClaim "gpu": none of the supported fields are set',
    ),
    (devices.DeviceClaimNotFound("prod/c"), "1.35", 'could not find ResourceClaim "prod/c"'),
    (devices.DeviceClaimBeingDeleted("prod/c"), "1.35", 'resourceclaim "c" is being deleted'),
    (
        devices.DeviceClaimOfAnotherPod("prod/c", "prod/a"),
        "1.35",
        "ResourceClaim prod/c was not created for pod prod/a (pod is not owner)",
    ),
    (
        devices.DeviceClaimOfAnotherPod("prod/c", "prod/a"),
        "1.36",
        "ResourceClaim prod/c was not created for Pod prod/a (Pod is not owner)",
    ),
    (
        devices.DeviceClassNotFound("prod/c", "r0/s1", "gpus"),
        "1.35",
        "request r0/s1: device class gpus does not exist",
    ),
    (
        devices.RequestNotSupported("prod/c", "r0", "DRAPrioritizedList"),
        "1.35",
        "resource claim prod/c, request r0: has subrequests, but the DRAPrioritizedList feature "
        "is disabled",
    ),
    (
        devices.SelectorFailed("", "gpus", 0, "x", "no such key: x", DEVICE),
        "1.36",
        "class gpus: selector #0: CEL runtime error: no such key: x",
    ),
    (
        devices.SelectorFailed("prod/c", "", 1, "x", "no such key: x", DEVICE),
        "1.37",
        f"claim prod/c: selector #1 on device {DEVICE}: CEL runtime error: no such key: x. "
        "consider using CEL optional chaining (.? followed by orValue()) or guarding the check "
        "with has() for optional fields",
    ),
    (
        devices.PoolBlocksAll("prod/c", "r0", "d", "p", invalid=False),
        "1.35",
        "claim prod/c, request r0: asks for all devices, but resource pool d/p is currently being "
        "updated",
    ),
    (
        devices.ConstraintBlocksAll("prod/c", "r0", DEVICE),
        "1.35",
        f"claim prod/c, request r0: cannot add device {DEVICE} because a claim constraint would "
        "not be satisfied",
    ),
    (
        devices.TooManyDevices("prod/c", "", 33, 0, 32),
        "1.35.4",
        "claim prod/c: number of requested devices 33 exceeds the claim limit of 32",
    ),
    (
        devices.TooManyDevices("prod/c", "r0", 13, 20, 32),
        "1.37",
        "claim prod/c, request r0: adding 13 devices exceeds the claim limit of 32, with 20 "
        "already accounted for",
    ),
    (
        devices.ConstraintNotSupported("prod/c", 0),
        "1.35",
        "claim prod/c, constraint #0: empty constraint (unsupported constraint type?)",
    ),
    (
        devices.CapacityNotCountable("prod/c", "r0", DEVICE, "memory", "too large"),
        "1.37",
        f'claim prod/c, request r0: checking capacity for device {DEVICE}: capacity "memory": '
        "too large",
    ),
]
