"""Builds the `Grounds` of errors: the values that tell whether two of them are the same error.

With --base-ref, an error that the base has too does not fail the change. So grounds must have each
name and amount that makes an error another one, and nothing else that a change commonly touches.
"""

from collections.abc import Hashable, Iterable
from typing import Final

from kschedx.changes.detection import suspects
from kschedx.changes.verdicts.origin import Grounds, SuspectField
from kschedx.model.api.validation import InvalidField
from kschedx.model.cluster.admission.pod_creation import (
    CreationRefusal,
    ResourceRefusal,
    SecurityRefusal,
)
from kschedx.model.cluster.admission.quotas import QuotaRefusal
from kschedx.model.cluster.startup.start_obstacles import StartObstacle
from kschedx.replay.engine.causes.room import InsufficientResource
lazy from kschedx.diagnosis.evidence import Evidence

_PLACEMENT: Final = (
    suspects.in_pod("nodeName"),
    suspects.in_pod("nodeSelector"),
    suspects.in_pod("affinity"),
    suspects.in_pod("tolerations"),
    suspects.in_pod("topologySpreadConstraints"),
    suspects.in_pod("priorityClassName"),
    suspects.in_pod("runtimeClassName"),
    suspects.in_pod("schedulerName"),
    suspects.in_pod("schedulingGates"),
    suspects.in_pod("resourceClaims"),
    suspects.in_pod("containers", "ports", "hostPort"),
    suspects.in_pod("volumes", "persistentVolumeClaim"),
    suspects.in_pod("volumes", "ephemeral"),
)
"""The fields, other than requests, that decide which nodes can take a pod."""


def of_invalid_field(invalid: InvalidField) -> Grounds:
    """Return the grounds on which the API server refuses a field."""
    if invalid.old_and_new:  # these are the stored forms, in which "" may be the same as unset
        return Grounds.only(invalid.path, *invalid.old_and_new)
    correction = invalid.remedy.values if invalid.remedy else ()
    return Grounds(
        (invalid.field, invalid.path, invalid.fault, invalid.changed_parts, correction),
        suspects.fields_for_invalid(invalid)[:1],  # the others are its parents
        # A field is immutable whatever the others are. Other rules may relate several fields.
        is_complete=invalid.needs_recreation,
    )


def of_refusal(refusal: CreationRefusal) -> Grounds:
    """Return the grounds on which the API server refuses a pod."""
    identity = (
        refusal.code,
        refusal.object_name,
        refusal.object_or_resource,
        refusal.reported_message,
    )
    if isinstance(refusal, QuotaRefusal):
        is_full = refusal.used >= refusal.requested_amount
        return Grounds.only(identity, refusal.resource, refusal.requested_amount, is_full)
    if isinstance(refusal, SecurityRefusal):
        return Grounds.only(identity, *(rule.code for rule in refusal.violated_rules))
    if isinstance(refusal, ResourceRefusal):
        fields = suspects.container_resource_fields(refusal.container, refusal.resource, "requests")
        values = identity, refusal.side, *sorted(refusal.accepted_amounts.items())
        return Grounds(values, tuple(fields), is_complete=bool(refusal.container))
    at_fault = suspects.fields_for_refusal(refusal)
    return Grounds(identity, at_fault, is_complete=bool(at_fault or refusal.reported_message))


def of_start_obstacle(obstacle: StartObstacle) -> Grounds:
    """Return the grounds on which a pod that has a node cannot start."""
    fields = suspects.fields_for_obstacle(obstacle)
    lacking_keys = obstacle.key_mismatch.lacking if obstacle.key_mismatch else ()
    values = (
        obstacle.need_kind,
        obstacle.container,
        obstacle.path,
        obstacle.missing_object,
        lacking_keys,
    )
    return Grounds(values, fields, is_complete=bool(fields))


def of_pending_pod(
    shared_cause: Hashable, evidence: Evidence, at_fault: Iterable[SuspectField]
) -> Grounds:
    """Return the grounds on which a pod gets no node. `shared_cause` has its diagnosis."""
    shortages = evidence.causes.all(InsufficientResource)
    unmet_requests = frozenset((cause.resource, cause.requested) for cause in shortages)
    if evidence.shortage and unmet_requests:
        # The pod's other fields leave it some nodes, so a change of them makes no other error.
        return Grounds.only(shared_cause, unmet_requests)
    return Grounds((shared_cause, unmet_requests), (*at_fault, *_PLACEMENT), is_complete=True)
