"""What each cause says: in a sentence, as the name of a row in a table, and below that name."""

import pytest

from kschedx.replay.engine.causes.cause import (
    Cause,
    FilterFailed,
    FilterResult,
    NotModelled,
    SnapshotLacks,
)
from kschedx.replay.engine.causes.claims import (
    BindingModeNotSet,
    BoundVolumeMissing,
    ClaimBeingDeleted,
    ClaimLost,
    ClaimNotBound,
    ClaimNotFound,
    ClaimOfAnotherPod,
    ClaimWithoutClass,
    ClaimWithoutName,
    ClaimWithoutVolume,
    EphemeralClaimPending,
    NoVolumeToBind,
    ProvisionedElsewhere,
    StorageClassNotFound,
    StorageExhausted,
    TopologyNotAllowed,
    VolumeInOtherZone,
    VolumeNotFound,
    VolumeOutOfReach,
)
from kschedx.replay.engine.causes.legacy import LabelNotAsInPolicy, ServiceElsewhere, UnhealthyNode
from kschedx.replay.engine.causes.neighbours import (
    AffinityLabelMissing,
    AffinityUnreadable,
    PodAffinityNotMet,
    PodAntiAffinityConflict,
    RepelledByPod,
    SkewTooLarge,
    SpreadLabelMissing,
)
from kschedx.replay.engine.causes.never_tried import SchedulerNotServed, SchedulingGated
from kschedx.replay.engine.causes.placement import (
    AffinityTermsConflict,
    EnforcedAffinityMismatch,
    ExcludedByPreFilter,
    FailedRequirement,
    FeatureNotDeclared,
    NodeAffinityMismatch,
    NodeCordoned,
    OtherNodeNamed,
    UntoleratedTaint,
)
from kschedx.replay.engine.causes.room import (
    ClaimInUse,
    DiskInUse,
    DriverNotInstalled,
    HostPortTaken,
    InsufficientResource,
    SidecarsDisabled,
    TooManyPods,
    UncountableClaim,
    VolumeLimitReached,
)
from tests.replay.engine.device_causes import DEVICE_CAUSES
from tests.replay.engine.every_cause import EVERY_CAUSE, says
from tests.replay.engine.group_causes import EVICTIONS_HELP_GROUPS, GROUP_CASES

GIB = 2**30
DISK = FailedRequirement("disk", "In", ("ssd",), "hdd")
GENERATION = FailedRequirement("gen", "Gt", ("3",), "3")
POOL = FailedRequirement("pool", "Exists", (), None)


CASES = [
    *DEVICE_CAUSES,
    says(
        SnapshotLacks("Namespace", "labels of prod"),
        "no Namespace objects were read (labels of prod)",
        "not checked: no Namespace objects were read",
        "",
    ),
    says(
        NotModelled("allocation of device claims (gpu)"),
        "allocation of device claims (gpu) is not modelled",
        "not modelled: allocation of device claims (gpu)",
        "",
    ),
    says(FilterFailed("not found"), "a filter fails (not found)", "filter failed"),
    # never tried
    says(
        SchedulingGated(("quota", "image")),
        "waits for scheduling gates quota, image",
        "scheduling gated",
    ),
    says(
        SchedulerNotServed("volcano", ("default-scheduler",)),
        "schedulerName is volcano, but this scheduler only serves default-scheduler",
        "scheduler not served",
    ),
    # placement
    says(
        UntoleratedTaint("gpu", "a", "NoSchedule", ("gpu", "a")),
        "does not tolerate taint gpu=a:NoSchedule",
        "untolerated taint gpu=a:NoSchedule",
        "",
    ),
    says(NodeCordoned(), "the node is cordoned", "cordoned", ""),
    says(OtherNodeNamed("n2"), "requires node/n2 (spec.nodeName)", "requires node/n2"),
    says(
        FeatureNotDeclared(("VolumeBindMountOptions",)),
        "needs VolumeBindMountOptions, which the node's kubelet does not declare",
        "feature VolumeBindMountOptions not declared",
    ),
    says(
        NodeAffinityMismatch((DISK,), 1),
        "requires disk in (ssd), node has disk=hdd",
        "requires disk in (ssd)",
        "node has disk=hdd",
    ),
    says(
        NodeAffinityMismatch((GENERATION, POOL), 3),
        "requires gen > 3 and pool exists (closest of 3 terms), node has gen=3, no label pool",
        "requires gen > 3 and pool exists",
        "node has gen=3, no label pool",
    ),
    says(
        NodeAffinityMismatch((), 1),
        "has no valid node affinity term, so no node can match",
        "has no valid node affinity term",
        "",
    ),
    says(
        EnforcedAffinityMismatch((POOL,), 1),
        "the scheduler's addedAffinity requires pool exists, node has no label pool",
        "the scheduler's addedAffinity requires pool exists",
        "node has no label pool",
    ),
    says(
        AffinityTermsConflict(),
        "node affinity requires several nodes by name at the same time",
        "affinity terms conflict",
    ),
    says(
        ExcludedByPreFilter(("NodeAffinity", "NodeName")),
        "excluded by NodeAffinity and NodeName before the scheduler checks any node",
        "excluded by NodeAffinity and NodeName",
        "",
    ),
    # room
    says(
        InsufficientResource("cpu", 9000, 9000, 12000),
        "needs 9 cpu, 3 of 12 free",
        "insufficient cpu",
    ),
    says(
        InsufficientResource("memory", 3 * GIB, 2 * GIB, 2 * GIB, preemptible=False),
        "needs 3Gi memory, 0 of 2Gi free",
        "insufficient memory",
    ),
    says(TooManyPods(110, 110), "the node runs 110 pods, its maximum is 110", "too many pods"),
    says(
        SidecarsDisabled(),
        "has a restartable init container, but feature gate SidecarContainers is off",
        "sidecars disabled",
    ),
    says(
        HostPortTaken(80, "TCP", "0.0.0.0", "prod/a"),
        "needs host port 80/TCP, which pod/prod/a uses",
        "host port 80/TCP in use",
    ),
    says(
        HostPortTaken(80, "TCP", "0.0.0.0", "prod/a", "10.0.0.1"),
        "needs host port 80/TCP on all addresses, which pod/prod/a uses on 10.0.0.1",
        "host port 80/TCP in use",
    ),
    says(
        HostPortTaken(53, "UDP", "10.0.0.1", "prod/a"),
        "needs host port 10.0.0.1:53/UDP, which pod/prod/a uses on all addresses",
        "host port 10.0.0.1:53/UDP in use",
    ),
    says(
        DiskInUse("iscsi q", "prod/a"),
        "iscsi q is in use by pod prod/a on the node",
        "iscsi q in use",
        "by pod prod/a",
    ),
    says(
        ClaimInUse("prod/c", ("prod/a",)),
        "PersistentVolumeClaim prod/c is ReadWriteOncePod and already in use by pod prod/a",
        "claim prod/c is in use by another pod",
        "by pod prod/a",
    ),
    says(
        VolumeLimitReached("ebs.csi.aws.com", 25, 3, 1, 25),
        (
            "needs 1 more volume of ebs.csi.aws.com, 25 of 25 attached, "
            "3 of them unused by pods on the node"
        ),
        "volume limit of ebs.csi.aws.com reached",
    ),
    says(
        DriverNotInstalled(("a.example.com", "b.example.com")),
        "CSI driver a.example.com, b.example.com is not installed on the node",
        "CSI driver a.example.com, b.example.com not installed",
        "",
    ),
    says(
        UncountableClaim("prod/c"),
        "PersistentVolumeClaim prod/c does not exist, so volumes cannot be counted",
        "claim prod/c does not exist",
    ),
    # neighbours
    says(
        AffinityUnreadable("requiredAffinityTerms: bad"),
        "the pod's affinity is invalid: requiredAffinityTerms: bad",
        "invalid affinity",
    ),
    says(
        AffinityLabelMissing("zone", "app=db"),
        "the node has no label zone, which affinity to app=db needs",
        "no label zone for pod affinity",
        "",
    ),
    says(
        PodAffinityNotMet("zone", "b", "app=db", "namespace prod", terms=1, elsewhere=True),
        "no pod in zone b matches app=db in namespace prod",
        "no pod matches its affinity by zone",
    ),
    says(
        PodAffinityNotMet("zone", "b", "app=db", "namespace prod", terms=2, elsewhere=False),
        (
            "no pod in zone b matches app=db in namespace prod and all 2 affinity terms, "
            "nor in any other domain"
        ),
        "no pod matches its affinity by zone",
    ),
    says(
        PodAntiAffinityConflict("zone", "b", "app=db", "prod/a", 3),
        "zone b has pod/prod/a and 2 more; the pod's anti-affinity excludes app=db",
        "pod anti-affinity by zone",
    ),
    says(
        RepelledByPod("zone", "b", "app=web", "prod/a", 1),
        "zone b has pod/prod/a, whose anti-affinity excludes app=web",
        "anti-affinity of running pods by zone",
    ),
    says(
        SpreadLabelMissing("zone"),
        "the node has no label zone, which a topology spread constraint needs",
        "no label zone for topology spread",
        "",
    ),
    says(
        SkewTooLarge("zone", "a", "app=web", 3, 1, 1, "b", 1, 2, 1),
        "zone a would have 4 pods matching app=web, b has 1: skew 3, maxSkew 1",
        "would exceed maxSkew over zone",
    ),
    says(
        SkewTooLarge("zone", "a", "app=web", 1, 1, 0, "", 1, 2, 3),
        (
            "zone a would have 2 pods matching app=web, the minimum is 0 (2 of 3 domains): "
            "skew 2, maxSkew 1"
        ),
        "would exceed maxSkew over zone",
    ),
    # claims
    says(
        ClaimNotFound("prod/c"),
        "PersistentVolumeClaim prod/c does not exist",
        "claim prod/c does not exist",
    ),
    says(
        EphemeralClaimPending("prod/c"),
        "PersistentVolumeClaim prod/c of an ephemeral volume does not exist yet",
        "claim prod/c of an ephemeral volume does not exist yet",
    ),
    says(
        ClaimOfAnotherPod("prod/c", "prod/a"),
        "PersistentVolumeClaim prod/c exists but was not created for pod prod/a",
        "claim prod/c exists but was not created for pod prod/a",
    ),
    says(
        ClaimLost("prod/c", "v"),
        "PersistentVolumeClaim prod/c is Lost: its PersistentVolume v does not exist",
        "claim prod/c is Lost: its PersistentVolume v does not exist",
    ),
    says(
        ClaimBeingDeleted("prod/c"),
        "PersistentVolumeClaim prod/c is being deleted",
        "claim prod/c is being deleted",
    ),
    says(
        ClaimNotBound("prod/c", "now", class_exists=True),
        (
            "PersistentVolumeClaim prod/c is not bound yet, "
            "although StorageClass now binds immediately"
        ),
        "claim prod/c is not bound",
    ),
    says(
        ClaimNotBound("prod/c", "gone", class_exists=False),
        "PersistentVolumeClaim prod/c is not bound: StorageClass gone does not exist",
        "claim prod/c is not bound",
    ),
    says(
        ClaimNotBound("prod/c", "", class_exists=False),
        "PersistentVolumeClaim prod/c is not bound and has no StorageClass",
        "claim prod/c is not bound",
    ),
    says(
        ClaimNotBound("prod/c", "now", class_exists=True, volume="v"),
        "PersistentVolumeClaim prod/c requests PersistentVolume v but is not bound to it yet",
        "claim prod/c is not bound",
    ),
    says(
        VolumeOutOfReach("prod/c", "v", ("zone in (a)", "zone in (b)"), ("zone=c",)),
        (
            "volume of claim prod/c is only accessible from zone in (a) or zone in (b), "
            "the node has zone=c"
        ),
        "volume of claim prod/c is only accessible from zone in (a) or zone in (b)",
        "the node has zone=c",
    ),
    says(
        BoundVolumeMissing("prod/c", "v"),
        "PersistentVolume v of claim prod/c does not exist",
        "volume of claim prod/c does not exist",
        "PersistentVolume v",
    ),
    says(
        ProvisionedElsewhere("prod/c", "n1"),
        "the volume of PersistentVolumeClaim prod/c is being provisioned for node n1",
        "volume of claim prod/c is being provisioned for another node",
        "for node n1",
    ),
    says(
        NoVolumeToBind("prod/c", "local", 10 * GIB, 3, 2),
        (
            "PersistentVolumeClaim prod/c needs a volume with 10Gi of class local, "
            "0 of 2 matching volumes are available on the node"
        ),
        "no volume for claim prod/c",
    ),
    says(
        NoVolumeToBind("prod/c", "local", 10 * GIB, 3, 0),
        (
            "PersistentVolumeClaim prod/c needs a volume with 10Gi of class local, "
            "0 of 3 match and are free"
        ),
        "no volume for claim prod/c",
    ),
    says(
        NoVolumeToBind("prod/c", "local", 10 * GIB, 0, 0),
        (
            "PersistentVolumeClaim prod/c needs a volume with 10Gi of class local, "
            "which has no volumes"
        ),
        "no volume for claim prod/c",
    ),
    says(
        NoVolumeToBind("prod/c", "local", 10 * GIB, 3, 2, "v"),
        (
            "PersistentVolumeClaim prod/c needs a volume with 10Gi of class local, "
            "but the node cannot access its PersistentVolume v"
        ),
        "no volume for claim prod/c",
    ),
    says(
        TopologyNotAllowed("prod/c", "fast", ("zone in (a)",), ()),
        (
            "StorageClass fast of claim prod/c provisions volumes only for zone in (a), "
            "the node has none of these labels"
        ),
        "class fast provisions volumes only for zone in (a)",
        "claim prod/c, the node has none of these labels",
    ),
    says(
        StorageExhausted("prod/c", "fast", 10 * GIB, 9 * GIB, 1),
        (
            "PersistentVolumeClaim prod/c needs 10Gi of class fast, "
            "at most 9Gi can be provisioned for the node"
        ),
        "not enough storage of class fast",
    ),
    says(
        StorageExhausted("prod/c", "fast", 10 * GIB, 0, 0),
        (
            "PersistentVolumeClaim prod/c needs 10Gi of class fast, "
            "no CSIStorageCapacity applies to the node"
        ),
        "not enough storage of class fast",
    ),
    says(
        ClaimWithoutName(),
        "a volume of the pod refers to a claim without a name",
        "claim without name",
    ),
    says(
        ClaimWithoutClass("prod/c"),
        "PersistentVolumeClaim prod/c has neither a volume nor a StorageClass",
        "claim prod/c has neither a volume nor a StorageClass",
    ),
    says(
        StorageClassNotFound("prod/c", "fast"),
        "PersistentVolumeClaim prod/c needs StorageClass fast, which does not exist",
        "claim prod/c needs StorageClass fast, which does not exist",
    ),
    says(
        BindingModeNotSet("fast"),
        "StorageClass fast has no volumeBindingMode",
        "binding mode not set",
    ),
    says(
        ClaimWithoutVolume("prod/c"),
        "PersistentVolumeClaim prod/c has no volume yet",
        "claim prod/c has no volume yet",
    ),
    says(
        VolumeNotFound("prod/c", "v"),
        "PersistentVolumeClaim prod/c is bound to PersistentVolume v, which does not exist",
        "claim prod/c is bound to PersistentVolume v, which does not exist",
    ),
    says(
        VolumeInOtherZone("prod/c", "v", "zone", ("a", "b"), "c"),
        "PersistentVolume v of claim prod/c requires zone a or b, the node has c",
        "volume of claim prod/c requires zone a or b",
        "PersistentVolume v, the node has c",
    ),
    says(
        VolumeInOtherZone("prod/c", "v", "zone", ("a",), None),
        "PersistentVolume v of claim prod/c requires zone a, the node has no such label",
        "volume of claim prod/c requires zone a",
        "PersistentVolume v, the node has no such label",
    ),
    (
        UnhealthyNode("Ready", "False"),
        "the node is not ready (condition Ready is False)",
        "node is not ready",
        "condition Ready is False",
    ),
    says(
        LabelNotAsInPolicy("rack", required=True),
        "the scheduler's policy requires the label rack",
        "label rack missing",
    ),
    says(
        ServiceElsewhere((("zone", "a"),), "prod/web"),
        "the scheduler's policy requires a node with zone=a, like the node of pod prod/web",
        "another group of nodes than the Service's pods",
    ),
    *(says(cause, sentence, subject) for cause, sentence, subject in GROUP_CASES),
]


@pytest.mark.parametrize(
    ("cause", "sentence", "subject", "detail"), CASES, ids=[cause.code for cause, *_ in CASES]
)
def test_cause_has_the_expected_sentence_subject_and_detail(
    cause: Cause, sentence: str, subject: str, detail: str
) -> None:
    assert (cause.sentence(), cause.short_label(), cause.detail()) == (sentence, subject, detail)


def test_every_cause_is_in_the_table() -> None:
    assert {type(cause) for cause, *_ in CASES} == EVERY_CAUSE


OTHERS = {SnapshotLacks: FilterResult.NOT_CHECKED, NotModelled: FilterResult.NOT_CHECKED}
EVICTIONS_HELP = {
    TooManyPods,
    HostPortTaken,
    DiskInUse,
    ClaimInUse,
    VolumeLimitReached,
    DriverNotInstalled,
    PodAntiAffinityConflict,
    RepelledByPod,
    SkewTooLarge,
    ServiceElsewhere,
    *EVICTIONS_HELP_GROUPS,
}


def test_each_cause_has_the_expected_outcome() -> None:
    """InsufficientResource knows for itself."""
    expected = {
        kind: FilterResult.UNSCHEDULABLE if kind in EVICTIONS_HELP else FilterResult.UNRESOLVABLE
        for kind in EVERY_CAUSE - {InsufficientResource}
    }
    outcomes = {type(cause): cause.outcome for cause, *_ in CASES}
    del outcomes[InsufficientResource]

    assert outcomes == expected | OTHERS


def test_cause_reports_the_missing_amount() -> None:
    assert InsufficientResource("cpu", 9000, 9000, 12000).missing_amount() == 6000
    assert TooManyPods(110, 110).missing_amount() == 1
    assert VolumeLimitReached("d", 25, 3, 1, 25).missing_amount() == 1
    assert StorageExhausted("prod/c", "fast", 10 * GIB, 9 * GIB, 1).missing_amount() == GIB
    assert SkewTooLarge("zone", "a", "app=web", 3, 1, 1, "b", 1, 2, 1).missing_amount() == 2
    assert NodeCordoned().missing_amount() is None
