"""The ways out if the API server refuses the change of a field."""

from collections.abc import Iterator, Mapping, Sequence

from kschedx.advice.candidate import Candidate
from kschedx.advice.edits.edit import Step
from kschedx.advice.edits.manual import APPLY, ManualStep
from kschedx.advice.remedies.corrections.old_value import keep_old_value
from kschedx.advice.remedy_kinds import RemedyKind
from kschedx.base.record import replace
from kschedx.base.words import join_few_names
from kschedx.changes.deploy.manifests.plan import ApplyPlan
from kschedx.changes.detection.refusals.fields import refused_fields
from kschedx.diagnosis.rows.row import Label, Row
from kschedx.model.api.validation import InvalidField
from kschedx.model.cluster.references import ObjectName
from kschedx.replay.simulate.control_plane import ControlPlane


def refusals_with_fixes(
    plan: ApplyPlan, control_plane: ControlPlane | None
) -> Iterator[tuple[ObjectName, InvalidField, Candidate | None]]:
    """Yield each certain refusal with its way out."""
    ways = workarounds_in(plan, control_plane)
    for name, refused in refused_fields(plan):
        yield name, refused, way_out(refused, ways.get(name))


def workarounds_in(
    plan: ApplyPlan, control_plane: ControlPlane | None
) -> Mapping[ObjectName, Candidate]:
    """Return the simulated way out for each refused workload; none without a control plane."""
    if control_plane is None or not any(target.refused for target in plan.targets):
        return {}
    from kschedx.advice.remedies.corrections.workarounds import workarounds

    return workarounds(plan, control_plane)


def way_out(refused: InvalidField, workaround: Candidate | None) -> Candidate | None:
    """Return the workaround of the field's object if it applies, or else a manual step."""
    return workaround if workaround and refused.has_workaround else _manual_fix(refused)


def _manual_fix(refused: InvalidField) -> Candidate | None:
    if (remedy := refused.remedy) is None:
        return None
    rows = Row(Label.HARM, remedy.harm), Row(Label.NOTE, remedy.note)
    notes = tuple(row for row in rows if row.text)
    result = "the API server accepts the manifest"
    step = ManualStep(
        remedy.action, notes, remedy.command, result=result, remedy=RemedyKind.CORRECT_VALUE
    )
    fix = replace(Candidate.of_manual_step(step), drawbacks=tuple(filter(None, [remedy.harm])))
    return replace(fix, steps=(*fix.steps, APPLY)) if fix.commands else fix


def with_old_value(refused: InvalidField, fix: Candidate | None) -> tuple[Candidate, ...]:
    """Return the way out, and the advice to leave the field as it is if that is another."""
    return tuple(
        filter(None, (fix, keep_old_value() if may_keep_old_value(refused, fix) else None))
    )


def may_keep_old_value(refused: InvalidField, fix: Candidate | None) -> bool:
    """Return whether leaving the field as it is would be another way out than `fix`."""
    is_offered = fix is not None and fix.remedy_kind is RemedyKind.ROLLBACK
    or_keep = refused.needs_recreation or bool(refused.remedy and refused.remedy.or_keep)
    return or_keep and not is_offered


def as_one_fix(
    ways: Sequence[Candidate], names: Sequence[ObjectName], *, is_whole: bool
) -> Candidate:
    """Return one fix with the ways out for several objects, which were simulated together.

    The manifests are applied once, so all that must come before is done first. Without `is_whole`,
    another object is still refused.
    """
    first, *others = ways
    if not others:
        return replace(first, may_fall_short=not is_whole)

    before: list[Step] = []
    after: list[Step] = []
    for way in ways:
        place = way.steps.index(APPLY) if APPLY in way.steps else len(way.steps)
        before += way.steps[:place]
        after += way.steps[place + 1 :]

    actions = [way.edits[0].message for way in ways]
    action = f"{actions[0]}, for {join_few_names(list(map(str, names)))}"
    if len(set(actions)) > 1:
        action = (
            f"Prepare {join_few_names(list(map(str, names)))} with these commands, and then apply"
        )
    assert first.manual_step is not None
    return replace(
        first,
        edits=(replace(first.manual_step, action=action),),
        steps=(*before, APPLY, *after),
        replayed=all(way.replayed for way in ways),
        outcome=first.outcome if all(way.complete for way in ways) else None,
        may_fall_short=not is_whole,
        drawbacks=tuple(dict.fromkeys(text for way in ways for text in way.drawbacks)),
        notes=tuple(dict.fromkeys(row for way in ways for row in way.notes)),
    )
