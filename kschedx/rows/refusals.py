"""Explains why the API server refuses to create a workload's pods.

A Deployment may have no Pending pod at all, because a ResourceQuota, a LimitRange or a security
rule rejects the pod. `refusal_reason` gives the clause for an answer's first sentence, and the
other functions give the labelled lines below it, such as "Quota: 7 of 8 cpu requested". An
"addition" is something that admission has added to the template, such as an injected sidecar.
"""

from collections.abc import Iterator
from typing import Final

from kschedx.base.similar import nearest_first
from kschedx.base.words import join_names
from kschedx.model.api.additions import Addition, AdditionSource
from kschedx.model.api.meta import Object
from kschedx.model.api.quantity import PODS
from kschedx.model.api.scheduling import PriorityClass, RuntimeClass
from kschedx.model.cluster.admission.pod_creation import (
    CreationRefusal,
    ResourceRefusal,
    SecurityRefusal,
)
from kschedx.model.cluster.admission.quotas import QuotaRefusal, counted_resource
from kschedx.model.cluster.clock import Calendar
from kschedx.model.cluster.wording.units import Unit
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.rows.row import Label, Row

_CLASSES: Final[frozendict[str, type[Object]]] = frozendict() | {
    "priority-class-missing": PriorityClass,
    "runtime-class-missing": RuntimeClass,
}
"""The kind of the missing object, by the code of the refusal."""


def refusal_reason(refusal: CreationRefusal) -> str:
    """Return a clause for an answer's first sentence, such as "ResourceQuota compute is full"."""
    if isinstance(refusal, QuotaRefusal) and refusal.requested_amount and not refusal.is_miscounted:
        # If the quota's present users hold as much as the pod needs, they are the problem.
        state = "is full" if refusal.used >= refusal.requested_amount else "is too small"
        return f"ResourceQuota {refusal.object_name} {state}"
    return refusal.clause or refusal.message


def refusal_rows(
    refusal: CreationRefusal, count: int = 1, calendar: Calendar | None = None
) -> Iterator[Row]:
    """Yield what the `count` refused pods ask for, and what the quota or the rule allows.

    If the refusal is known from a controller's event or condition, quote that instead. With a
    `calendar`, which knows the snapshot's time, the quote also says how old it is.
    """
    if (report := refusal.reported_message) is not None:
        event = report.describe_occurrences(calendar) if calendar else report.reason
        event += f" of {refusal.reporting_workload}" if refusal.reporting_workload else ""
        yield Row(Label.REPORTED, f"{event}{report.quote_suffix}", source=report.source)
    elif isinstance(refusal, QuotaRefusal) and refusal.requested_amount:
        if not refusal.is_miscounted:
            yield from _quota_rows(refusal, count)
    elif isinstance(refusal, SecurityRefusal):
        if refusal.injected_container:
            text = (
                f"the capability NET_ADMIN, for the injected container {refusal.injected_container}"
            )
            yield Row(Label.NEEDS, text)
        yield Row(Label.FOUND, f'it objects to "{refusal.violations_text}"')
    else:
        if isinstance(refusal, ResourceRefusal):
            yield from _resource_rows(refusal)
        yield from map(_addition_row, refusal.admission_additions)


def class_rows(refusal: CreationRefusal, snapshot: Snapshot) -> Iterator[Row]:
    """If a PriorityClass or RuntimeClass is missing, list the existing ones, most similar first."""
    kind = _CLASSES.get(refusal.code)
    if names := nearest_first(refusal.object_name, snapshot.all(kind) if kind else ()):
        yield Row(Label.FOUND, join_names(names))


def _resource_rows(refusal: ResourceRefusal) -> Iterator[Row]:
    """Yield the row on requests or limits that break a bound, or that clash with a default."""
    if refusal.bound_text:
        yield Row(Label.LIMIT, f"{refusal.violation_text}, but {refusal.bound_text}")
    elif refusal.object_name and not refusal.injected_container:
        limit_range = f"LimitRange {refusal.object_name}"
        text = f"the template sets no limit, so it gets the default of {limit_range}"
        yield Row(Label.FOUND, text)


def _quota_rows(refusal: QuotaRefusal, count: int) -> Iterator[Row]:
    """Yield what `count` refused pods need of a ResourceQuota, and how much of it is used."""
    resource = refusal.resource
    unit = Unit.of_quota(
        counted_resource(resource), refusal.requested_amount, refusal.used, refusal.hard
    )
    usage = f"{unit.format_number(refusal.used, needed=True)} of {unit.format_number(refusal.hard)}"
    if resource == PODS or resource.startswith("count/"):  # a quota on the number of objects
        yield Row(Label.QUOTA, f"{usage} {resource} used")
        return
    # In a quota, "requests.cpu" and "cpu" are the same. A name such as "limits.cpu" is shown whole.
    is_request = resource.removeprefix("requests.") == unit.resource
    noun = unit.resource if is_request else resource
    need = f"{unit.format_request_part(refusal.requested_amount)} {noun}"
    if refusal.claim:
        yield Row(Label.NEEDS, f"{need} for claim {refusal.claim}")
    elif count > 1:
        yield Row(Label.NEEDS, f"{count} x {need}{_describe_injected_parts(refusal, unit)}")
    else:
        yield Row(Label.NEEDS, f"{need}{_describe_injected_parts(refusal, unit)}")
    yield from (
        _addition_row(addition)
        for addition in refusal.admission_additions
        if not addition.is_injected
    )
    yield Row(Label.QUOTA, f"{usage} {noun} {'requested' if is_request else 'used'}")


def _describe_injected_parts(refusal: QuotaRefusal, unit: Unit) -> str:
    """Return words such as " (1 for the app, 0.1 for proxy)"; empty if nothing is injected."""
    added = zip(refusal.admission_additions, refusal.added_amounts, strict=True)
    injected = {addition.container: amount for addition, amount in added if addition.is_injected}
    shares = {"the app": refusal.requested_amount - sum(injected.values()), **injected}
    parts = (f"{unit.format_request_part(amount)} for {name}" for name, amount in shares.items())
    return f" ({', '.join(parts)})" if injected else ""


def _addition_row(addition: Addition) -> Row:
    """Return the row that says why a container needs other resources than the template shows."""
    container = f"container {addition.container}"
    if addition.is_injected:
        return Row(Label.NEEDS, f"{container} is injected, and not in the template")
    if addition.source in (AdditionSource.VPA, AdditionSource.VPA_MINIMUM):
        return Row(Label.NEEDS, f"VerticalPodAutoscaler {addition.name} resizes {container}")
    return Row(Label.NEEDS, f"admission gives {container} other resources than the template")
