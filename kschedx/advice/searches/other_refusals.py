"""Says if a fix for one problem of a manifest leaves other fields that the API server refuses.

Each finding of `check` has its own fixes. "Keep the old value" promises that the manifest is
accepted, which is not so while a second immutable field is still changed.
"""

from collections.abc import Iterator

from kschedx.advice.edits.rollback import CorrectChange
from kschedx.advice.fix import Fix
from kschedx.advice.remedy_kinds import RemedyKind
from kschedx.base.words import join_few_names
from kschedx.changes.deploy.manifests.plan import ApplyPlan
from kschedx.changes.detection.facts import RefusedChange
from kschedx.changes.detection.refusals.fields import invalid_fields, refused_fields
from kschedx.changes.verdicts.origin import RiskOrigin
from kschedx.rows.row import Label, Row


def with_note_on_other_refusals(fix: Fix, origin: RiskOrigin, plan: ApplyPlan) -> Fix:
    """Add a note if the fix's result also needs other fields of the origin's object corrected."""
    if any(isinstance(edit, CorrectChange) for edit in fix.edits):
        return fix  # its trial has checked all manifests again, and names what remains
    fields = dict.fromkeys(_fields_left_by(fix, origin, plan))
    others = [field for field in fields if field != origin.about]
    if not others:
        return fix
    note = f"for this result, you must also correct {join_few_names(others)}"
    return fix.with_rows(Row(Label.NOTE, note))


def _fields_left_by(fix: Fix, origin: RiskOrigin, plan: ApplyPlan) -> Iterator[str]:
    """Yield the refused fields of the origin's object that a fix for another field leaves."""
    yield from (invalid.field for name, invalid in invalid_fields(plan) if name == origin.object)

    # A fix that recreates the object, or gives it another name, serves all its immutable fields.
    may_recreate = (
        isinstance(origin.facts, RefusedChange) and fix.remedy_kind is not RemedyKind.ROLLBACK
    )
    if not may_recreate:
        for name, refused in refused_fields(plan):
            if name == origin.object and refused.needs_recreation:
                yield refused.field

    # Only a workload's other refusals are independent of each other. One change of a Service's
    # type, for example, can make several of its fields wrong.
    for target in plan.targets:
        if target.shown_name == origin.object:
            yield from (each.field for each in target.refused_fields if not each.has_workaround)
