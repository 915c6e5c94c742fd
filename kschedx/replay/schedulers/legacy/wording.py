"""The exact messages of kube-scheduler 1.11, as they appear in FailedScheduling events.

kschedx records each reason against a node as a typed "cause", and a "verdict" holds the causes that
one predicate found. This module turns them into upstream's texts, such as "node(s) were not ready".
The summary "0/3 nodes are available: ..." (upstream's FitError) has the same form as in later
releases, and is built in `kube/wording.py`.

Upstream: pkg/scheduler/algorithm/predicates/error.go, pkg/scheduler/core/generic_scheduler.go
(v1.11.10); apimachinery pkg/util/errors/errors.go, CreateAggregateFromMessageCountMap.
Differences: several errors are sorted; upstream gives them in any order.
"""

from collections import Counter
from collections.abc import Callable, Iterable, Mapping
from typing import Any, Final

from kschedx.replay.engine.causes import claims, neighbours, never_tried, placement, room
from kschedx.replay.engine.causes.cause import Cause, NotModelled, SnapshotLacks
from kschedx.replay.engine.causes.legacy import LabelNotAsInPolicy, ServiceElsewhere, UnhealthyNode
from kschedx.replay.engine.traces import PluginResult

_GENERIC_AFFINITY_TEXT: Final = "node(s) didn't match pod affinity/anti-affinity"
"""The generic message for any pod affinity or anti-affinity failure in 1.11.

The scheduler reports it together with a more specific message.
"""
_AFFINITY_TEXTS: Final[Mapping[type[Cause], str]] = frozendict() | {
    neighbours.RepelledByPod: "node(s) didn't satisfy existing pods anti-affinity rules",
    neighbours.AffinityLabelMissing: "node(s) didn't match pod affinity rules",
    neighbours.PodAffinityNotMet: "node(s) didn't match pod affinity rules",
    neighbours.PodAntiAffinityConflict: "node(s) didn't match pod anti-affinity rules",
}
"""The specific message for each kind of pod affinity or anti-affinity failure."""
_CONDITION_TEXTS: Final = frozendict() | {
    "Ready": "node(s) were not ready",
    "OutOfDisk": "node(s) were out of disk space",
    "NetworkUnavailable": "node(s) had unavailable network",
    "MemoryPressure": "node(s) had memory pressure",
    "DiskPressure": "node(s) had disk pressure",
    "PIDPressure": "node(s) had pid pressure",
}
"""The message for each node condition that can reject a pod."""


def _name_from_key(key: str) -> str:
    """Return the name from a key of the form "namespace/name"."""
    return key.partition("/")[2]


_REASON_TEXTS: Final[Mapping[type[Cause], str | Callable[[Any], str]]] = frozendict() | {
    SnapshotLacks: lambda cause: f"not checked: {cause.kind} not read",
    NotModelled: lambda cause: f"not checked: {cause.what}",
    never_tried.SchedulerNotServed: lambda cause: (
        f"no scheduler for schedulerName {cause.scheduler_name}"
    ),
    UnhealthyNode: lambda cause: _CONDITION_TEXTS[cause.condition],
    placement.NodeCordoned: "node(s) were unschedulable",
    placement.OtherNodeNamed: "node(s) didn't match the requested hostname",
    placement.NodeAffinityMismatch: "node(s) didn't match node selector",
    placement.UntoleratedTaint: "node(s) had taints that the pod didn't tolerate",
    LabelNotAsInPolicy: "node(s) didn't have the requested labels",
    ServiceElsewhere: "node(s) didn't match service affinity",
    room.TooManyPods: "Insufficient pods",
    room.InsufficientResource: lambda cause: f"Insufficient {cause.resource}",
    room.HostPortTaken: "node(s) didn't have free ports for the requested pod ports",
    room.DiskInUse: "node(s) had no available disk",
    room.VolumeLimitReached: "node(s) exceed max volume count",
    claims.VolumeOutOfReach: "node(s) had volume node affinity conflict",
    claims.NoVolumeToBind: "node(s) didn't find available persistent volumes to bind",
    claims.VolumeInOtherZone: "node(s) had no available volume zone",
}
"""The message for each of the other causes against a node, or a function that builds it.

The first three are kschedx's own, because the real scheduler has no message for these cases.
"""

_ERROR_TEXTS: Final[Mapping[type[Cause], str | Callable[[Any], str]]] = frozendict() | {
    claims.ClaimNotFound: lambda cause: (
        f'persistentvolumeclaim "{_name_from_key(cause.claim)}" not found'
    ),
    claims.ClaimBeingDeleted: lambda cause: (
        f'persistentvolumeclaim "{_name_from_key(cause.claim)}" is being deleted'
    ),
    claims.ClaimNotBound: "pod has unbound immediate PersistentVolumeClaims",
    claims.BindingModeNotSet: lambda cause: (
        f'VolumeBindingMode not set for StorageClass "{cause.storage_class}"'
    ),
    claims.VolumeNotFound: lambda cause: f'could not find v1.PersistentVolume "{cause.volume}"',
}
"""Messages for the causes that abort the whole cycle, regardless of the other nodes."""


def cycle_error_in(verdict: PluginResult | None) -> str:
    """Return the error message if the verdict aborts the whole scheduling cycle, otherwise ""."""
    if verdict is None:
        return ""
    for cause in verdict.causes:
        if type(cause) in _ERROR_TEXTS:
            return _look_up_text(cause, _ERROR_TEXTS)
    return ""


def _look_up_text(cause: Cause, texts: Mapping[type[Cause], str | Callable[[Any], str]]) -> str:
    text = texts[type(cause)]
    return text if isinstance(text, str) else text(cause)


def is_legacy_reason(reason: str) -> bool:
    """Return whether a reason in a FitError message is one that 1.11 can produce."""
    known_reasons = {
        _GENERIC_AFFINITY_TEXT,
        *_AFFINITY_TEXTS.values(),
        *_CONDITION_TEXTS.values(),
        *_REASON_TEXTS.values(),
    }
    return reason in known_reasons or reason.startswith("Insufficient ")


def texts_of(verdict: PluginResult) -> list[str]:
    """Return the scheduler's messages for a verdict's causes, without duplicates."""
    texts: list[str] = []
    for cause in verdict.causes:
        if type(cause) in _AFFINITY_TEXTS:
            texts += (_GENERIC_AFFINITY_TEXT, _AFFINITY_TEXTS[type(cause)])
        else:
            texts.append(
                _look_up_text(cause, _ERROR_TEXTS if type(cause) in _ERROR_TEXTS else _REASON_TEXTS)
            )
    return list(dict.fromkeys(texts))


def join_errors(errors: Iterable[str]) -> str:
    """Join the errors of several nodes into one message, counting repeated ones."""
    counted = [
        f"{text} (repeated {count} times)" if count > 1 else text
        for text, count in sorted(Counter(errors).items())
    ]
    return counted[0] if len(counted) == 1 else f"[{', '.join(counted)}]"


def aggregate_error(error: str, node_count: int) -> str:
    """Build the message for a priority function that fails on several nodes.

    The error is repeated once per node, as in "[error, error]".
    """
    return f"[{', '.join([error] * node_count)}]"
