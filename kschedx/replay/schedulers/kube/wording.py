"""kube-scheduler's exact messages by version, for each cause and for an unschedulable pod.

kschedx records why a node rejects a pod as a typed `Cause`. This module turns causes into the text
of the real scheduler's FailedScheduling event, such as "0/3 nodes are available: 3 Insufficient
cpu." The texts must match upstream's to the letter, including its mistakes.

Upstream: the ErrReason constants of framework/plugins/* (v1.30.14 to v1.37.2);
pkg/scheduler/framework/types.go (v1.35.4), FitError.Error.
Differences: none.
"""

from collections import Counter
from collections.abc import Callable, Iterable, Mapping, Sequence
from itertools import chain
from typing import Any, Final

from kschedx.model.api.release import Release
from kschedx.replay.engine.causes import claims, neighbours, never_tried, placement, room
from kschedx.replay.engine.causes.cause import Cause, FilterFailed, NotModelled, SnapshotLacks
from kschedx.replay.engine.traces import PluginResult
lazy from kschedx.replay.schedulers.kube.devices.wording import DEVICE_TEXT_BUILDERS

NO_NODES_MESSAGE: Final = "no nodes available to schedule pods"
_SPREAD_TEXT: Final = "node(s) didn't match pod topology spread constraints"
_AFFINITY_TEXT: Final = "node(s) didn't match pod affinity rules"
_NOTHING_TO_BIND_TEXT: Final = "node(s) didn't find available persistent volumes to bind"


def _name_in_key(key: str) -> str:
    """Return the name in a "namespace/name" key."""
    return key.partition("/")[2]


def _not_satisfying_text(cause: placement.ExcludedByPreFilter) -> str:
    names = " ".join(cause.plugins)
    if not cause.simultaneously:
        return f"node(s) didn't satisfy plugin(s) [{names}]"
    if len(cause.plugins) == 1:
        return f"node(s) didn't satisfy plugin {names}"
    return f"node(s) didn't satisfy plugin(s) [{names}] simultaneously"


def _taint_text(cause: placement.UntoleratedTaint, release: Release) -> str:
    if release.is_at_least(34, 2):
        return "node(s) had untolerated taint(s)"
    key, value = cause.reported
    return f"node(s) had untolerated taint {{{key}: {value}}}"


def _features_text(cause: placement.FeatureNotDeclared, release: Release) -> str:
    if release.is_at_least(36):
        return "node(s) didn't match Pod's required features"
    missing = ", ".join(cause.features)
    return f"node declared features check failed - unsatisfied requirements: {missing}"


def _claim_in_use_text(release: Release) -> str:
    if release.is_at_least(34):
        return (
            "node(s) unavailable due to PersistentVolumeClaim with ReadWriteOncePod access "
            "mode already in-use by another pod"
        )
    return (
        "node has pod using PersistentVolumeClaim with the same name and ReadWriteOncePod "
        "access mode"
    )


def _volume_affinity_text(release: Release) -> str:
    if release.is_at_least(33):
        return "node(s) didn't match PersistentVolume's node affinity"
    return "node(s) had volume node affinity conflict"


_FIXED_TEXTS: Final[Mapping[type[Cause], str]] = frozendict() | {
    room.TooManyPods: "Too many pods",
    room.SidecarsDisabled: (
        "Pod has a restartable init container and the SidecarContainers feature is disabled"
    ),
    room.HostPortTaken: "node(s) didn't have free ports for the requested pod ports",
    room.DiskInUse: "node(s) had no available disk",
    room.VolumeLimitReached: "node(s) exceed max volume count",
    placement.NodeCordoned: "node(s) were unschedulable",
    placement.OtherNodeNamed: "node(s) didn't match the requested node name",
    placement.NodeAffinityMismatch: "node(s) didn't match Pod's node affinity/selector",
    placement.EnforcedAffinityMismatch: "node(s) didn't match scheduler-enforced node affinity",
    placement.AffinityTermsConflict: "pod affinity terms conflict",
    neighbours.AffinityLabelMissing: _AFFINITY_TEXT,
    neighbours.PodAffinityNotMet: _AFFINITY_TEXT,
    neighbours.PodAntiAffinityConflict: "node(s) didn't match pod anti-affinity rules",
    neighbours.RepelledByPod: "node(s) didn't satisfy existing pods anti-affinity rules",
    neighbours.SpreadLabelMissing: f"{_SPREAD_TEXT} (missing required label)",
    neighbours.SkewTooLarge: _SPREAD_TEXT,
    claims.ClaimNotBound: "pod has unbound immediate PersistentVolumeClaims",
    claims.BoundVolumeMissing: (
        "node(s) unavailable due to one or more pvc(s) bound to non-existent pv(s)"
    ),
    claims.ProvisionedElsewhere: _NOTHING_TO_BIND_TEXT,
    claims.NoVolumeToBind: _NOTHING_TO_BIND_TEXT,
    claims.TopologyNotAllowed: _NOTHING_TO_BIND_TEXT,
    claims.StorageExhausted: "node(s) did not have enough free storage",
    claims.ClaimWithoutName: "PersistentVolumeClaim had no name",
    claims.ClaimWithoutClass: "PersistentVolumeClaim had no pv name and storageClass name",
    claims.ClaimWithoutVolume: "PersistentVolume had no name",
    claims.VolumeInOtherZone: "node(s) had no available volume zone",
}
"""Scheduler messages that have no variable parts and are the same in every version."""

_TEXT_BUILDERS: Final[Mapping[type[Cause], Callable[[Any, Release], str]]] = frozendict() | {
    SnapshotLacks: lambda cause, _: f"not checked: {cause.kind} not read",
    NotModelled: lambda cause, _: f"not checked: {cause.what}",
    FilterFailed: lambda cause, _: cause.error,
    room.InsufficientResource: lambda cause, _: f"Insufficient {cause.resource}",
    room.ClaimInUse: lambda _, release: _claim_in_use_text(release),
    room.DriverNotInstalled: lambda cause, _: (
        f"{cause.drivers[0]} CSI driver is not installed on the node"
    ),
    room.UncountableClaim: lambda cause, _: (
        f"looking up PVC {cause.claim}: "
        f'persistentvolumeclaim "{_name_in_key(cause.claim)}" not found'
    ),
    placement.UntoleratedTaint: _taint_text,
    placement.FeatureNotDeclared: _features_text,
    placement.ExcludedByPreFilter: lambda cause, _: _not_satisfying_text(cause),
    neighbours.AffinityUnreadable: lambda cause, _: (
        f"parsing pod: {cause.old_complaint or cause.complaint}"
    ),
    never_tried.SchedulingGated: lambda cause, _: (
        f"waiting for scheduling gates: [{' '.join(cause.gates)}]"
    ),
    never_tried.SchedulerNotServed: lambda cause, _: (
        f"no profile for schedulerName {cause.scheduler_name}"
    ),
    claims.ClaimNotFound: lambda cause, _: (
        f'persistentvolumeclaim "{_name_in_key(cause.claim)}" not found'
    ),
    claims.EphemeralClaimPending: lambda cause, _: (
        "waiting for ephemeral volume controller to create the "
        f'persistentvolumeclaim "{_name_in_key(cause.claim)}"'
    ),
    claims.ClaimOfAnotherPod: lambda cause, _: (
        f"PVC {cause.claim} was not created for pod {cause.pod} (pod is not owner)"
    ),
    claims.ClaimLost: lambda cause, _: (
        f'persistentvolumeclaim "{_name_in_key(cause.claim)}" bound to non-existent '
        f'persistentvolume "{cause.volume}"'
    ),
    claims.ClaimBeingDeleted: lambda cause, _: (
        f'persistentvolumeclaim "{_name_in_key(cause.claim)}" is being deleted'
    ),
    claims.VolumeOutOfReach: lambda _, release: _volume_affinity_text(release),
    claims.StorageClassNotFound: lambda cause, _: (
        f'storageclass.storage.k8s.io "{cause.storage_class}" not found'
    ),
    claims.BindingModeNotSet: lambda cause, _: (
        f'VolumeBindingMode not set for StorageClass "{cause.storage_class}"'
    ),
    claims.VolumeNotFound: lambda cause, _: f'persistentvolume "{cause.volume}" not found',
}
"""Functions that build the scheduler messages whose text is not fixed."""


def scheduler_message(cause: Cause, release: Release) -> str:
    """Return the scheduler's text for one cause, in this release."""
    kind = type(cause)
    if kind in _FIXED_TEXTS:
        return _FIXED_TEXTS[kind]
    if kind in _TEXT_BUILDERS:
        return _TEXT_BUILDERS[kind](cause, release)
    return DEVICE_TEXT_BUILDERS[kind](cause, release)


def scheduler_messages(verdict: PluginResult, release: Release) -> list[str]:
    """Return the scheduler's messages for one plugin's rejection, in order, without duplicates."""
    return list({scheduler_message(cause, release): None for cause in verdict.causes})


def fit_error(
    node_count: int,
    *,
    prefilter: str = "",
    per_node: Iterable[Sequence[str]] = (),
    absent: Sequence[str] = (),
    tail: str = "",
) -> str:
    """Build the scheduler's "0/3 nodes are available: ..." message.

    `per_node` holds the rejection reasons of each node that was checked. `absent` holds the reasons
    for the nodes that were not checked. `prefilter` is a reason that rejects all nodes at once, and
    replaces the other two. `tail` is the text that preemption appends.
    """
    text = f"0/{node_count} nodes are available:"
    if prefilter:
        text += f" {prefilter}."
    else:
        reasons_per_node = list(per_node)
        histogram = Counter(chain.from_iterable(reasons_per_node))
        unchecked_count = node_count - len(reasons_per_node)
        if unchecked_count > 0:
            for reason in absent:
                histogram[reason] += unchecked_count
        # Upstream sorts the entries as strings, so "10 ..." comes before "2 ...".
        entries = sorted(f"{count} {reason}" for reason, count in histogram.items())
        if entries:
            text += f" {', '.join(entries)}."
    return f"{text} {tail}" if tail else text


MISSING_PREFILTER_ERRORS: Final[Mapping[str, str]] = frozendict() | {
    "DynamicResources": "not found",
    "InterPodAffinity": 'error reading "PreFilterInterPodAffinity" from cycleState: not found',
    "NodeDeclaredFeatures": (
        'error reading "PreFilterNodeDeclaredFeatures" from cycle-state: not found'
    ),
    "NodePorts": 'reading "PreFilterNodePorts" from cycleState: not found',
    "NodeResourcesFit": 'error reading "PreFilterNodeResourcesFit" from cycleState: not found',
    "PodTopologySpread": 'reading "PreFilterPodTopologySpread" from cycleState: not found',
    "VolumeBinding": "not found",
    "VolumeRestrictions": 'cannot read "PreFilterVolumeRestrictions" from cycleState',
}
"""The error of each plugin's Filter if the profile has disabled the plugin's PreFilter."""

MISSING_PRESCORE_ERRORS: Final[Mapping[str, str]] = frozendict() | {
    "InterPodAffinity": 'failed to read "PreScoreInterPodAffinity" from cycleState: not found',
    "PodTopologySpread": 'error reading "PreScorePodTopologySpread" from cycleState: not found',
    "TaintToleration": 'failed to read "PreScoreTaintToleration" from cycleState: not found',
}
"""The error of each plugin's Score if the profile has disabled the plugin's PreScore."""
