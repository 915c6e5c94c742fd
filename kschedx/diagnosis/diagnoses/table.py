"""The table of the diagnoses of a pod, in the order in which they are tried.

A diagnosis is a class that recognizes one problem, such as a missing claim, in the evidence about a
pod. `diagnose` returns the first one that applies, so specific diagnoses come before general ones.
To keep the program's start fast, many are in a lambda, so that their modules are imported only if a
cheap test shows that they may apply. For example, `_for_storage(...)` needs a pod with storage.
"""

from collections.abc import Callable, Iterable, Iterator
from functools import cache, partial
from typing import Final

from kschedx.base.record import Record
from kschedx.diagnosis.diagnoses import fallback, waiting
from kschedx.diagnosis.diagnoses.capacity import (
    at_maximum,
    full,
    large_request,
    not_offered,
)
from kschedx.diagnosis.diagnoses.diagnosis import Diagnosis
from kschedx.diagnosis.diagnoses.kubelet import not_pending
from kschedx.diagnosis.diagnoses.nodes import changed_rules, labels, taints, unavailable
from kschedx.diagnosis.diagnoses.scheduler import (
    fits,
    held_back,
    other_schedulers,
    undecided,
)
from kschedx.diagnosis.evidence import Evidence
from kschedx.diagnosis.remark import Remark, deduplicate
from kschedx.model.api.optional import DEVICE_CLASS
from kschedx.model.api.pod import Volume
from kschedx.replay.engine.causes import neighbours
from kschedx.replay.engine.causes.room import HostPortTaken
lazy from kschedx.diagnosis.diagnoses.devices import claims, shortage
lazy from kschedx.diagnosis.diagnoses.kubelet import containers, no_error, sandbox
lazy from kschedx.diagnosis.diagnoses.neighbours import affinity, anti_affinity, spread
lazy from kschedx.diagnosis.diagnoses.scheduler import not_replayed, volcano
lazy from kschedx.diagnosis.diagnoses.storage import (
    classes,
    confined,
    in_use,
    limits,
    provisioners,
    unreachable,
    unusable_claims,
)
lazy from kschedx.diagnosis.diagnoses.workloads.table import WORKLOAD_DIAGNOSES


class _LazyDiagnosis(Record):
    """A diagnosis whose module is imported only for the pods to which it may apply."""

    may_apply: Callable[[Evidence], bool]
    kind: Callable[[], type[Diagnosis]]


def _lazy_entries(
    may_apply: Callable[[Evidence], bool],
) -> Callable[[Callable[[], type[Diagnosis]]], _LazyDiagnosis]:
    """Return a function that makes table entries, which count only if `may_apply` is true."""
    return partial(_LazyDiagnosis, may_apply)


def _asks_for_devices(evidence: Evidence) -> bool:
    """Return whether the pod may get devices through Dynamic Resource Allocation."""
    view = evidence.attempt.pod
    # A DeviceClass can also serve an extended resource, whose name has a slash: example.com/gpu.
    resources = view.spec_requests if evidence.snapshot.all(DEVICE_CLASS.if_loaded) else ()
    return bool(view.pod.spec.resource_claims) or any("/" in name for name in resources)


def _has_storage(evidence: Evidence) -> bool:
    """Return whether the pod has a volume that may need storage, such as a claim."""
    # A volume that equals `Volume(name)` has no source that kschedx reads.
    return any(
        volume != Volume(volume.name) and not (volume.projected or volume.empty_dir is not None)
        for volume in evidence.pod.spec.volumes
    )


def _conflicts_with_other_pods(evidence: Evidence) -> bool:
    """Return whether a node rejects the pod for a host port, inter-pod affinity or spreading."""
    return any(
        isinstance(cause, HostPortTaken) or type(cause).__module__ == neighbours.__name__
        for group in evidence.attempt.grouped_traces.alike
        for cause in group.first_trace.causes
    )


_for_devices = _lazy_entries(_asks_for_devices)
_for_storage = _lazy_entries(_has_storage)
_for_storage_on_node = _lazy_entries(lambda evidence: bool(evidence.pod.spec.node_name))
_for_neighbours = _lazy_entries(_conflicts_with_other_pods)
_for_placed = _lazy_entries(lambda evidence: evidence.placement is not None)
_for_volcano = _lazy_entries(lambda evidence: evidence.attempt.batch is not None)
# These are for an input that lacks the nodes, or fields that a replay of the scheduler needs.
_for_incomplete_input = _lazy_entries(
    lambda evidence: not evidence.was_replayed or bool(evidence.input_gap)
)

DIAGNOSES: Final[tuple[type[Diagnosis] | _LazyDiagnosis, ...]] = (
    _for_incomplete_input(lambda: not_replayed.FieldsNotRead),
    # The pod has a node, has ended or is being deleted.
    not_pending.RejectedByKubelet,
    not_pending.Finished,
    not_pending.OnDeadNode,
    not_pending.BeingDeleted,
    _for_placed(lambda: no_error.OwnNodeDown),
    _for_storage(lambda: in_use.VolumeElsewhere),
    _for_storage_on_node(lambda: unusable_claims.ClaimNeedsScheduler),
    _for_placed(lambda: containers.WrongPlatform),
    _for_placed(lambda: containers.ImageNotPulled),
    _for_placed(lambda: containers.MissingConfiguration),
    _for_placed(lambda: containers.MemoryLimitTooLow),
    _for_placed(lambda: containers.InitContainerUnfinished),
    _for_placed(lambda: containers.ContainerNotCreated),
    _for_placed(lambda: sandbox.VolumeNotMounted),
    _for_placed(lambda: sandbox.NoIpAddress),
    _for_placed(lambda: sandbox.SandboxNotCreated),
    _for_placed(lambda: no_error.Starting),
    _for_placed(lambda: no_error.KubeletSilent),
    _for_placed(lambda: no_error.NotStarted),
    not_pending.NoLongerFits,
    not_pending.HasANode,
    # What a provisioner has reported counts even if the replay cannot decide.
    _for_storage(lambda: provisioners.ProvisioningFailed),
    # The scheduler does not try the pod, or the replay cannot decide.
    _for_incomplete_input(lambda: not_replayed.NodesNotRead),
    other_schedulers.FargateRefuses,
    other_schedulers.OtherScheduler,
    other_schedulers.UnknownScheduler,
    held_back.Gated,
    held_back.GangIncomplete,
    undecided.KindsNotRead,
    _for_volcano(lambda: volcano.GangWaits),
    # A claim has no usable volume.
    _for_storage(lambda: unusable_claims.ClaimMissing),
    _for_storage(lambda: unusable_claims.ClaimTerminating),
    _for_storage(lambda: unusable_claims.ForeignClaim),
    _for_storage(lambda: unusable_claims.VolumeLost),
    _for_storage(lambda: classes.NoDefaultClass),
    _for_storage(lambda: classes.ClassMissing),
    _for_storage(lambda: classes.NoMatchingVolume),
    _for_storage(lambda: provisioners.ProvisionerAbsent),
    _for_storage(lambda: provisioners.VolumeNotCreated),
    _for_storage(lambda: unreachable.ClaimTiedToNode),
    _for_storage(lambda: unreachable.VolumeNodeGone),
    _for_storage(lambda: unreachable.VolumeUnreachable),
    _for_storage(lambda: unreachable.VolumeLabelConflict),
    _for_storage(lambda: unreachable.VolumesApart),
    _for_storage(lambda: limits.CapacityNotPublished),
    _for_storage(lambda: in_use.VolumeInUse),
    # A device claim is not usable.
    _for_devices(lambda: claims.DeviceClaimNotCreated),
    _for_devices(lambda: claims.DeviceClassMissing),
    _for_devices(lambda: claims.DeviceSelectorFails),
    _for_devices(lambda: claims.DevicesOutOfReach),
    _for_devices(lambda: claims.DeviceClaimUnusable),
    _for_devices(lambda: claims.DeviceClaimFull),
    # The attempt fails or is undecided, or the pod fits a node.
    undecided.SchedulerError,
    held_back.GangNotChecked,
    undecided.RuleNotReplayed,
    fits.SchedulerOutdated,
    fits.SchedulerDisagrees,
    fits.SchedulerSilent,
    fits.FitsNow,
    # The pod waits for its own rollout, or for pods that are leaving.
    changed_rules.OutdatedRevision,
    waiting.RolloutStuck,
    waiting.TerminationStuck,
    waiting.WaitsForTermination,
    waiting.NominationOutdated,
    # A volume ties the pod to nodes that reject it.
    _for_storage(lambda: confined.VolumeOnNode),
    _for_storage(lambda: confined.VolumeInZone),
    _for_storage(lambda: classes.ClassTopology),
    _for_storage(lambda: limits.DriverNotOnNode),
    _for_storage(lambda: limits.StorageFull),
    _for_storage(lambda: limits.VolumeLimit),
    # The pod's rules about other pods exclude the nodes that are left.
    _for_neighbours(lambda: spread.TopologyLabelMissing),
    _for_neighbours(lambda: affinity.PartnerPending),
    _for_neighbours(lambda: affinity.NoPartner),
    _for_neighbours(lambda: affinity.PartnerMisplaced),
    _for_neighbours(lambda: spread.TooFewDomains),
    _for_neighbours(lambda: spread.SpreadBlocked),
    _for_neighbours(lambda: anti_affinity.MoreReplicasThanDomains),
    _for_neighbours(lambda: anti_affinity.KeptApart),
    _for_neighbours(lambda: anti_affinity.Repelled),
    _for_neighbours(lambda: anti_affinity.HostPortInUse),
    # Labels, taints or the state of the nodes exclude them.
    labels.NoNodes,
    labels.NamedNodeMissing,
    labels.InvalidComparison,
    changed_rules.AddedNodeRule,
    changed_rules.OutdatedNodeRule,
    labels.NoMatchingNode,
    taints.FargateOnly,
    taints.ControlPlaneOnly,
    taints.SelectedNodesTainted,
    taints.AllTainted,
    unavailable.DrainHeldUp,
    unavailable.UnhealthyNodes,
    unavailable.NoNetworkPlugin,
    unavailable.StartupTaint,
    unavailable.CordonedNodes,
    unavailable.LeavingNodes,
    # The nodes lack devices.
    _for_devices(lambda: shortage.NoDevicesPublished),
    _for_devices(lambda: shortage.DevicesInUse),
    _for_devices(lambda: shortage.UnsuitableDevices),
    # The nodes lack capacity.
    not_offered.DevicesUnhealthy,
    large_request.RequestRaised,
    at_maximum.AutoscalerHeldBack,
    not_offered.ResourceMissing,
    large_request.PodTooLarge,
    full.RoomReserved,
    full.PreemptionRefused,
    full.DaemonNodeFull,
    at_maximum.NoPodSlot,
    full.ResourceUsedUp,
    full.NodesFull,
    # Nothing more specific applies.
    fallback.MixedCauses,
    fallback.OtherCause,
)


def diagnose(evidence: Evidence) -> Diagnosis:
    """Return the first diagnosis that applies to the pod, or to the object that is asked about."""
    results = (kind.recognize(evidence) for kind in _diagnoses_to_try(evidence))
    return next(diagnosis for diagnosis in results if diagnosis is not None)


def all_remarks(evidence: Evidence) -> tuple[Remark, ...]:
    """Return the remarks of all diagnoses about the pod, without duplicates."""
    kinds = _diagnoses_to_try(evidence)
    return deduplicate(remark for kind in kinds for remark in kind.remarks(evidence))


def pod_diagnoses(evidence: Evidence | None = None) -> Iterator[type[Diagnosis]]:
    """Yield the diagnoses that may apply to a pod, in order. Without evidence, yield all."""
    # Many entries share a test, so each test runs only once.
    passes = cache(lambda test: evidence is None or test(evidence))
    for entry in DIAGNOSES:
        if not isinstance(entry, _LazyDiagnosis):
            yield entry
        elif passes(entry.may_apply):
            yield entry.kind()  # this imports the module


def _diagnoses_to_try(evidence: Evidence) -> Iterable[type[Diagnosis]]:
    """Return the diagnoses to try: those of a pod, or those of a workload or other object."""
    if evidence.input_gap is not None and evidence.input_gap.matches_no_node:
        # The input lacks the pod's rules, but the scheduler's message proves that no node matches.
        return (labels.NoMatchingNode,)
    if evidence.subject is None:  # the question is about the pod, not a workload or other object
        return pod_diagnoses(evidence)
    return WORKLOAD_DIAGNOSES
