"""Describes why a future pod would not run, so that workloads with one cause share a finding."""

from collections.abc import Hashable

from kschedx.base.record import replace
from kschedx.changes.scenarios.summary import Summary
from kschedx.changes.verdicts.origin import RiskOrigin
from kschedx.model.cluster.admission.pod_creation import CreationRefusal
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.rows.refusals import refusal_reason
from kschedx.rows.row import Label

_CODES_OF_CLUSTER = ("priority-class-missing", "runtime-class-missing")
"""The refusals whose cause is in no namespace."""
_LABELS_OF_FACTS = (Label.NEEDS, Label.FREE, Label.QUOTA, Label.LIMIT, Label.FOUND, Label.UNSURE)
"""The rows that an audit shows without --details. It lists many problems, so each must be short."""


def origin_of_fault(
    name: ObjectName, headline: str, why: Summary, refusal: CreationRefusal | None
) -> RiskOrigin:
    """Return the origin of a fault, with its cause. `refusal` is that cause, if it is one."""
    cause = why.shared_cause or why.cause
    key: Hashable = cause
    if refusal is not None:
        cause = refusal_reason(refusal)
        namespace = "" if refusal.code in _CODES_OF_CLUSTER else name.namespace
        key = refusal.code, namespace, refusal.object_or_resource, cause
    rows = tuple(row if row.label in _LABELS_OF_FACTS else row.as_detail() for row in why.rows)
    label = cause if refusal else why.cause
    origin = RiskOrigin(name, headline, label, rows, refusal=refusal)
    return replace(origin, cause=(cause,), shared_cause_key=key) if cause else origin
