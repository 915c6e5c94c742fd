"""The reasons and messages that Kueue writes into conditions, made from the replay's results.

Upstream: kueue pkg/scheduler, pkg/controller/core (v0.19.2).
"""

from __future__ import annotations

import json
from typing import Final, assert_never

from kschedx.model.api.optional import GATED_BY_ANNOTATION, KUEUE_GROUP
from kschedx.model.api.quantity import CPU, format_as_stored, unit
from kschedx.model.cluster.clock import Calendar
from kschedx.replay.kueue.results import (
    AboveMaximum,
    AdmissionRound,
    AdmissionState,
    AdmissionTry,
    FlavorLabels,
    FlavorTaint,
    InvalidResources,
    Misfit,
    QueueObstacle,
    QueueStanding,
    QuotaInUse,
    UncoveredResource,
    WorkloadVerdict,
)

_JOB_UID: Final = f"{KUEUE_GROUP}/job-uid"
_INADMISSIBLE: Final[dict[QueueObstacle | None, str]] = {
    QueueObstacle.NO_LOCAL_QUEUE: "LocalQueue {local} doesn't exist",
    QueueObstacle.LOCAL_QUEUE_STOPPED: "LocalQueue {local} is inactive",
    QueueObstacle.NO_CLUSTER_QUEUE: "ClusterQueue {cluster} doesn't exist",
    QueueObstacle.CLUSTER_QUEUE_INACTIVE: "ClusterQueue {cluster} is inactive",
}
_FIXED: Final[dict[QueueObstacle | None, str]] = {
    QueueObstacle.NAMESPACE: "workload namespace doesn't match ClusterQueue selector",
    QueueObstacle.QUOTA_TAKEN: "Workload no longer fits after processing another workload",
    QueueObstacle.VICTIMS_TAKEN: (
        "Workload has overlapping preemption targets with another workload"
    ),
}
_BOUNDS: Final = {
    "limits": "requests must not exceed its limits",
    "max": "requests must not be above the limitRange max",
    "min": "requests must not be below the limitRange min",
}
_EVICTIONS: Final = {
    "ClusterQueueStopped": "The ClusterQueue is stopped",
    "Deactivated": "The workload is deactivated",
    "LocalQueueStopped": "The LocalQueue is stopped",
}
_PREEMPTIONS: Final = {
    "InClusterQueue": "prioritization in the ClusterQueue",
    "InCohortFairSharing": "Fair Sharing within the cohort",
    "InCohortReclaimWhileBorrowing": "reclamation within the cohort while borrowing",
    "InCohortReclamation": "reclamation within the cohort",
}
_INACTIVE: Final = {
    "AdmissionCheckInactive": "references inactive AdmissionCheck(s): ",
    "AdmissionCheckNotFound": "references missing AdmissionCheck(s): ",
    "FlavorNotFound": "references missing ResourceFlavor(s): ",
    "Stopped": "is stopped",
}


def quota_reserved_condition(
    verdict: WorkloadVerdict, replay: AdmissionRound, calendar: Calendar
) -> tuple[str, str]:
    """Return the reason and message of QuotaReserved. An untried Workload keeps what it has."""
    workload = verdict.workload
    if verdict.state is not AdmissionState.WAITING:
        return "QuotaReserved", f"Quota reserved in ClusterQueue {verdict.cluster_queue}"
    recorded = workload.status.condition("QuotaReserved", "False")
    backoff = calendar.seconds_from_start(workload.status.requeue_state.requeue_at) or 0
    if recorded and workload.spec.active and backoff > 0:
        return recorded.reason, recorded.message
    if text := _INADMISSIBLE.get(verdict.obstacle):
        local = workload.spec.queue_name
        return "Inadmissible", text.format(local=local, cluster=verdict.cluster_queue)
    if verdict.obstacle is QueueObstacle.GATED:
        return (
            "AdmissionGated",
            f"Admission is gated by: {workload.metadata.annotations[GATED_BY_ANNOTATION]}",
        )
    if verdict.last_try:
        return "Pending", try_message(verdict.last_try)
    if verdict.eviction and not (verdict.eviction.is_in_status and recorded):
        return "Pending", eviction_message(verdict, replay)
    return (recorded.reason, recorded.message) if recorded else ("", "")


def try_message(tried: AdmissionTry) -> str:
    """Return Kueue's message about a try that did not end in admission."""
    if tried.invalid_resources:
        texts = [_invalid(invalid) for invalid in tried.invalid_resources]
        listed = texts[0] if len(texts) == 1 else f"[{', '.join(texts)}]"
        if tried.invalid_resources[0].bound == "limits":
            return f"resources validation failed: {listed}"
        return f"resources didn't satisfy LimitRange constraints: {listed}"
    text = _FIXED.get(tried.obstacle) or "; ".join(
        f"couldn't assign flavors to pod set {pod_set.name}: "
        + ", ".join(sorted(map(_misfit, pod_set.flavor_rejections)))
        for pod_set in tried.pod_sets
        if pod_set.flavor_rejections
    )
    if tried.obstacle is QueueObstacle.PREEMPTING:
        return f"{text}. Pending the preemption of {len(tried.victims)} workload(s)"
    return text


def eviction_message(verdict: WorkloadVerdict, replay: AdmissionRound) -> str:
    """Return the message of the condition Evicted; empty if the Workload is not evicted."""
    eviction = verdict.eviction
    if eviction is None or eviction.is_in_status:
        recorded = verdict.workload.status.condition("Evicted", "True")
        return recorded.message if eviction and recorded else ""
    if not eviction.preemptor_key:
        return _EVICTIONS[eviction.reason]

    def path(other: WorkloadVerdict) -> str:
        above = replay.cluster_queues[other.cluster_queue].cohorts
        return "/".join(("", *reversed(above), other.cluster_queue))

    preemptor = replay.workloads[eviction.preemptor_key]
    metadata = preemptor.workload.metadata
    uid, job = (value or "UNKNOWN" for value in (metadata.uid, metadata.labels.get(_JOB_UID)))
    return (
        f"Preempted to accommodate a workload (UID: {uid}, JobUID: {job}) due to "
        f"{_PREEMPTIONS[eviction.preemption]}; preemptor path: {path(preemptor)}; "
        f"preemptee path: {path(verdict)}"
    )


def active_condition(queue: QueueStanding) -> tuple[str, str]:
    """Return the reason and message of a ClusterQueue's condition Active."""
    if not queue.inactive_reasons:
        return "Ready", "Can admit new workloads"
    texts = (
        _INACTIVE[inactivity.reason] + ",".join(inactivity.names)
        for inactivity in queue.inactive_reasons
    )
    return queue.inactive_reasons[0].reason, f"Can't admit new workloads: {', '.join(texts)}."


def _invalid(invalid: InvalidResources) -> str:
    path = f"spec.podSets[{invalid.pod_set}].template.spec.{invalid.field}".rstrip(".")
    names = json.dumps(invalid.resources, separators=(",", ":"))
    return f"{path}: Invalid value: {names}: {_BOUNDS[invalid.bound]}"


def _misfit(misfit: Misfit) -> str:
    match misfit:
        case UncoveredResource(resource):
            return f"resource {resource} unavailable in ClusterQueue"
        case AboveMaximum(flavor, resource, request, earlier, maximum):
            return (
                f"insufficient quota for {resource} in flavor {flavor}, previously considered "
                f"podsets requests ({_amount(resource, earlier)}) + current podset request "
                f"({_amount(resource, request)}) > maximum capacity ({_amount(resource, maximum)})"
            )
        case QuotaInUse(flavor, resource):
            missing = _amount(resource, misfit.missing)
            return (
                f"insufficient unused quota for {resource} in flavor {flavor}, "
                f"{missing} more needed"
            )
        case FlavorTaint(flavor, taint):
            fields = f"{taint.key} {taint.value} {taint.effect} <nil>"
            return f"untolerated taint {{{fields}}} in flavor {flavor}"
        case FlavorLabels(flavor):
            return f"flavor {flavor} doesn't match node affinity"
        case _:
            assert_never(misfit)


def _amount(resource: str, value: int) -> str:
    binary = unit(resource) == "bytes" and value % 1024 == 0
    return format_as_stored(value if resource == CPU else value * 1000, "Ki" if binary else "")
