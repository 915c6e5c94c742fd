"""Chooses the fix for a field whose change the API server refuses, such as an immutable selector.

The first choice is a workaround: commands after which the server accepts the manifest as it is, and
which were tested in a simulation. Otherwise the fix is the advice that comes with the refusal.
Keeping the field's old value may be offered as well.
"""

from collections.abc import Iterator, Mapping, Sequence

from kschedx.advice.edits.edit import Step
from kschedx.advice.edits.manual import APPLY_MANIFESTS_STEP, ManualStep
from kschedx.advice.fix import Fix
from kschedx.advice.remedies.corrections.old_value import keep_old_value
from kschedx.advice.remedy_kinds import RemedyKind
from kschedx.advice.trial import Proof
from kschedx.base.record import replace
from kschedx.base.words import join_few_names
from kschedx.changes.deploy.manifests.plan import ApplyPlan
from kschedx.changes.detection.refusals.fields import refused_fields
from kschedx.model.api.validation import InvalidField
from kschedx.model.cluster.wording.command_line import (
    NO_COMMAND,
)
from kschedx.model.cluster.wording.printed_commands import kubectl
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.replay.simulate.control_plane import ControlPlane
from kschedx.rows.row import Label, Row
lazy from kschedx.advice.remedies.corrections.workarounds import workarounds


def refusals_with_fixes(
    plan: ApplyPlan, control_plane: ControlPlane | None
) -> Iterator[tuple[ObjectName, InvalidField, Fix | None]]:
    """Yield each field that is certainly refused, with its object and its fix, if it has one."""
    workaround_by_object = workarounds_in(plan, control_plane)
    for name, refused in refused_fields(plan):
        yield name, refused, fix_for_refused_field(refused, workaround_by_object.get(name))


def workarounds_in(plan: ApplyPlan, control_plane: ControlPlane | None) -> Mapping[ObjectName, Fix]:
    """Return a simulated workaround for each refused workload; none without a control plane."""
    if control_plane is None or not any(target.refused_fields for target in plan.targets):
        return {}
    return workarounds(plan, control_plane)


def fix_for_refused_field(refused: InvalidField, workaround: Fix | None) -> Fix | None:
    """Return the fix for a refused field; None if no advice is known.

    That is the `workaround` for the field's object if it applies to this field, or else a manual
    step.
    """
    return workaround if workaround and refused.has_workaround else _manual_fix(refused)


def _manual_fix(refused: InvalidField) -> Fix | None:
    """Return the advice that comes with the refusal as a fix; None if it has none."""
    advice = refused.remedy
    if advice is None:
        return None
    rows = (Row(Label.HARM, advice.harm), Row(Label.NOTE, advice.note))
    step = ManualStep(
        advice.action,
        tuple(row for row in rows if row.text),
        kubectl(*advice.kubectl_arguments) if advice.kubectl_arguments else NO_COMMAND,
        expected_result="the API server accepts the manifest",
        remedy=RemedyKind.CORRECT_VALUE,
    )
    drawbacks = (advice.harm,) if advice.harm else ()
    fix = Fix.of_manual_step(step).with_price(drawbacks=drawbacks)
    # After the advised command, the user still has to apply the manifests.
    return fix.with_steps((*fix.steps, APPLY_MANIFESTS_STEP)) if fix.commands else fix


def with_keep_old_value(refused: InvalidField, fix: Fix | None) -> tuple[Fix, ...]:
    """Return `fix`, if any, and then the fix that keeps the old value, if that is another way."""
    fixes = [fix] if fix else []
    if may_keep_old_value(refused, fix):
        fixes.append(keep_old_value())
    return tuple(fixes)


def may_keep_old_value(refused: InvalidField, fix: Fix | None) -> bool:
    """Return whether keeping the old value avoids the refusal, and `fix` is another way."""
    is_offered = fix is not None and fix.remedy_kind is RemedyKind.ROLLBACK
    old_value_works = refused.needs_recreation or bool(
        refused.remedy and refused.remedy.can_keep_old_value
    )
    return old_value_works and not is_offered


def combine_workarounds(
    workarounds: Sequence[Fix], names: Sequence[ObjectName], *, is_whole: bool
) -> Fix:
    """Combine the workarounds for the objects `names`, which were simulated together, in one fix.

    `is_whole` is False if yet another object is still refused.
    """
    first = workarounds[0]
    if not is_whole:
        first = first.marked_uncertain().with_trial(still_at_risk=1)
    if len(workarounds) == 1:
        return first

    # The manifests are applied only once, so all the steps that precede an apply come first.
    before_apply: list[Step] = []
    after_apply: list[Step] = []
    for fix in workarounds:
        apply_index = (
            fix.steps.index(APPLY_MANIFESTS_STEP)
            if APPLY_MANIFESTS_STEP in fix.steps
            else len(fix.steps)
        )
        before_apply += fix.steps[:apply_index]
        after_apply += fix.steps[apply_index + 1 :]

    actions = [fix.edits[0].message for fix in workarounds]
    objects = join_few_names([str(name) for name in names])
    if len(set(actions)) == 1:
        action = f"{actions[0]}, for {objects}"
    else:
        action = f"Prepare {objects} with these commands, and then apply"
    step = first.manual_step
    assert step is not None
    if not all(fix.solves_problem for fix in workarounds):
        # The first outcome would speak for all objects.
        is_simulated = all(fix.is_simulated for fix in workarounds)
        first = first.with_trial(
            outcome=None, proof=Proof.UNCERTAIN if is_simulated else Proof.UNTESTED
        )
    drawbacks = (text for fix in workarounds for text in fix.trial.price.drawbacks)
    joint = replace(
        first,
        edits=(replace(step, action=action),),
        notes=tuple(dict.fromkeys(row for fix in workarounds for row in fix.notes)),
    )
    joint = joint.with_steps((*before_apply, APPLY_MANIFESTS_STEP, *after_apply))
    return joint.with_price(drawbacks=tuple(dict.fromkeys(drawbacks)))
