"""Turns the manifests that the API server refuses, or may refuse, into problems to report.

Each problem is a `RiskOrigin`: the object, a headline such as "the API server would refuse
Deployment shop/web", the cause, and the fields at whose line it is shown. An `Obstacle` pairs it
with a `RiskTopic`, which is the kind of problem. An uncertain refusal becomes a `Doubt`.
"""

from collections.abc import Iterator
from typing import Final

from kschedx.base.record import replace
from kschedx.changes.deploy.manifests.plan import ApplyPlan
from kschedx.changes.detection import grounds, suspects
from kschedx.changes.detection.facts import RefusedChange, UnknownKubernetesVersion, UnservedKind
from kschedx.changes.detection.refusals.fields import (
    apply_conflict_origin,
    invalid_fields,
    refused_fields,
    unserved_manifests,
)
from kschedx.changes.verdicts.origin import Grounds, RiskOrigin
from kschedx.changes.verdicts.risk import Doubt, DoubtCode, Obstacle, RiskTopic, certainty_verb
from kschedx.model.api.served_kinds import served_kinds
from kschedx.model.api.validation import InvalidField
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.rows.row import Label, Row

_UNKNOWN_FIELD_ROW: Final = Row(
    Label.WHY, "kubectl and a server-side apply refuse it, and other tools drop the field"
)
_BASE_IS_ASSUMED_ROW: Final = Row(
    Label.NOTE,
    "the base is assumed to be applied. If it was never applied, you can change the field back",
)


def refusals_in(plan: ApplyPlan) -> Iterator[Obstacle]:
    """Yield each refusal of a write, and each unknown field that a tool may refuse or drop."""
    for name, invalid in invalid_fields(plan):
        yield RiskTopic.INVALID_VALUE, _refusal_origin(name, invalid)
    for name, refused in refused_fields(plan):
        verb = certainty_verb(is_certain=not refused.has_exception)
        origin = replace(_refusal_origin(name, refused, verb), facts=RefusedChange(refused))
        if plan.before.is_invented and refused.needs_recreation and not refused.has_exception:
            origin = replace(origin, rows=(_BASE_IS_ASSUMED_ROW,))
        yield RiskTopic.IMMUTABLE_FIELD, origin
    for name, write in plan.sync.writes.items():
        for unknown in write.validation.ignored_by_server:
            origin = replace(_refusal_origin(name, unknown, "may"), rows=(_UNKNOWN_FIELD_ROW,))
            yield RiskTopic.UNKNOWN_FIELD, origin
        for dropped in write.validation.dropped_by_tool:
            headline = f"Flux would silently drop a field of {name}"
            yield (
                RiskTopic.DROPPED_FIELD,
                replace(_refusal_origin(name, dropped), headline=headline),
            )
    for name, refused in unserved_manifests(plan):
        if not _may_be_served(name, plan):
            yield RiskTopic.NOT_SERVED, _not_served_origin(name, refused, plan)
    conflicting = (target for target in plan.targets if target.conflicting_command)
    for target in conflicting:
        yield RiskTopic.CONFLICT, apply_conflict_origin(target)


def possible_refusals(plan: ApplyPlan) -> Iterator[Doubt]:
    """Yield a doubt for each refusal that depends on something unknown, such as the version."""
    for name, refused in refused_fields(plan, certain=False):
        origin = replace(_refusal_origin(name, refused, "may"), cause=(refused.message,))
        yield Doubt.of(origin, DoubtCode.MAY_BE_REFUSED, details=(refused.path, refused.fault))
    for name, refused in unserved_manifests(plan):
        if _may_be_served(name, plan):
            origin = replace(
                _not_served_origin(name, refused, plan),
                headline=f"the API server may refuse {name}",
                facts=UnknownKubernetesVersion(),
                about="apiVersion",
            )
            yield Doubt.of(origin, DoubtCode.MAY_BE_REFUSED)


def _may_be_served(name: ObjectName, plan: ApplyPlan) -> bool:
    """Return whether the cluster's version is a guess, and some version serves the manifest."""
    manifest = plan.manifests.documents[name.as_tuple]
    return plan.sync.release.is_assumed and (manifest.api_version, manifest.kind) in served_kinds()


def _refusal_origin(name: ObjectName, invalid: InvalidField, verb: str = "would") -> RiskOrigin:
    """Return the report that the API server "would" or "may" refuse an object for one field."""
    headline = f"the API server {verb} refuse {name}"
    fields = suspects.fields_for_invalid(invalid)
    return RiskOrigin(
        name,
        headline,
        invalid.message,
        suspect_fields=fields,
        about=invalid.field,
        grounds=grounds.of_invalid_field(invalid),
    )


def _not_served_origin(name: ObjectName, refused: InvalidField, plan: ApplyPlan) -> RiskOrigin:
    assert refused.remedy is not None
    manifest = plan.manifests.documents[name.as_tuple]
    # A correction sets one field, "apiVersion" or "kind". That is the one at fault.
    field = next((name for name, _ in refused.remedy.values), "kind")
    origin = replace(
        _refusal_origin(name, refused),
        suspect_fields=suspects.fields_at(field),
        cause=(refused.why,),
        grounds=Grounds.only(manifest.api_version, manifest.kind),
    )
    return replace(origin, facts=UnservedKind(refused, manifest))
