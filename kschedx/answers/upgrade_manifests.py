"""Simulation of the rollouts that applying a set of manifests would start."""

from collections.abc import Callable, Iterator, Mapping, Sequence

from kschedx.advice.candidate import Candidate
from kschedx.advice.fix import Fix
from kschedx.advice.problems.refusal_message import refusal_message
from kschedx.advice.remedies.corrections.refused_fields import refusals_with_fixes
from kschedx.advice.remedies.manifest_steps import step_against_reset
from kschedx.answers.setup import Setup, control_plane_of
from kschedx.answers.upgrade import UpgradeOptions, simulate_upgrade
from kschedx.answers.upgrade_list import not_simulated, simulate_together
from kschedx.base.errors import KschedxError, UsageError
from kschedx.base.record import Record, replace
from kschedx.base.words import as_sentence, join_names
from kschedx.changes.deploy.manifests.plan import (
    ApplyPlan,
    ManifestChange,
    UncheckedInput,
    plan_apply,
)
from kschedx.changes.deploy.manifests.removals import find_unknown_removals
from kschedx.changes.deploy.manifests.simulated import apply_non_workloads
from kschedx.changes.deploy.target import NEW, Target
from kschedx.changes.detection.refusals.fields import (
    conflict_of,
    invalid_fields,
)
from kschedx.changes.scenarios.rollout.report import RolloutOutcome
from kschedx.changes.scenarios.summary import Summary
from kschedx.changes.verdicts.assessment import Assessment
from kschedx.changes.verdicts.risk import Doubt, Verdict
from kschedx.diagnosis.rows.row import Label, Row, in_label_order
from kschedx.model.api.workloads.rollable import Rollable
from kschedx.model.api.workloads.workload import runs_to_completion
from kschedx.model.cluster.ownership import Owner
from kschedx.model.cluster.references import ObjectName
from kschedx.model.snapshot.kinds import ROLLABLE_KINDS
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.output.reports.simulation import is_warning
from kschedx.output.reports.upgrade import (
    RolloutList,
    RolloutReport,
    RolloutSummary,
    unchecked_objects,
)

Answer = RolloutReport | RolloutList
_ONE_OFF = "Jobs, hooks and bare pods are not simulated; kschedx check does that"


class SelectedWorkload(Record):
    """The workload that the user asks about, and an optional further change to it."""

    stored: Rollable | None = None
    """The selected workload, as it is stored in the snapshot.

    None selects all workloads that the manifests change.
    """
    edit: Callable[[Rollable], Rollable] | None = None
    """A function that changes the selected workload further, after its manifest is applied."""


def simulate_manifests(
    snapshot: Snapshot,
    setup: Setup,
    change: ManifestChange,
    selection: SelectedWorkload,
    options: UpgradeOptions,
) -> Answer:
    """Simulate the rollouts that applying the manifests would start.

    Return a full report for one workload, or a list for several. Raises KschedxError if the
    manifests lack the selected workload, or if the API server would reject it.
    """
    plan = plan_apply(change, snapshot, setup.server)
    uncertainty = find_unknown_removals(plan, change)
    variants = (plan,) if uncertainty is None else (plan, uncertainty.removing)
    for item in UncheckedInput.of(change).unrendered_base:
        problem = f"--base: {item.tool} {item.folder} must be rendered first"
        raise KschedxError("template-not-rendered", problem, hint=item.advice_for_base)
    unchecked = {
        resource.shown: resource.unchecked for resource in plan.resources if resource.unchecked
    }
    unchecked |= {
        resource.shown: "a run has no rollout" for resource in plan.resources if resource.stages
    }
    unchecked |= {
        target.shown: target.why_not_simulated for target in plan.targets if target.unread
    }
    if unchecked and not any(target.before and target.rollable for target in plan.targets):
        return not_simulated(setup, unchecked, "; ".join(dict.fromkeys(unchecked.values())))
    refusals = [list(_refusals(way, selection, setup)) for way in variants]
    if all(refusals):
        raise KschedxError("immutable-field", refusals[0][0])
    chosen = _choose_workloads(variants, change, selection)
    answer = _simulate_plan(plan, chosen, selection, setup, options)
    completing = {name for name, outcome in _outcomes(answer).items() if not outcome.stops}
    reasons = {
        t.shown: Summary(
            "the upgrade may fail with a conflict",
            (Row(Label.WHY, f"{t.conflicts} needs --force-conflicts: {conflict_of(t).label}"),),
        )
        for t in plan.targets
        if t.conflicts and t.shown in completing
    }
    for name, why in (field for field in plan.unknown_fields if field[0] in completing):
        reasons[name] = Summary("the manifest has unknown fields", (Row(Label.WHY, why),))
    if uncertainty is not None:
        quick = replace(options, fixes=False, undo=False)
        other = _simulate_plan(uncertainty.removing, chosen, selection, setup, quick)
        refused = next((messages[0] for messages in refusals if messages), "")
        for name, reason in _differences(answer, other, refused):
            reasons[name] = reason.with_rows(*uncertainty.rows)
    custom = (
        ObjectName(c.kind, c.namespace, c.name) for c in UncheckedInput.of(change).custom_resources
    )
    left_out = *_one_off_objects(plan), *custom, *unchecked
    answer = replace(_mark_not_checked(answer, reasons), not_checked=left_out)
    return (
        _with_doubts(answer, unchecked_objects(left_out))
        if isinstance(answer, RolloutReport)
        else answer
    )


def _with_doubts(report: RolloutReport, doubts: Sequence[Doubt]) -> RolloutReport:
    known = report.assessment
    assessment = Assessment.across([known, Assessment.of((), doubts)])
    more = (row for row in assessment.rows() if doubts and row.label is Label.UNSURE)
    return replace(report, assessment=assessment, rows=in_label_order((*report.rows, *more)))


def _undecided(assessment: Assessment, why: Summary) -> Assessment:
    """Return the assessment of a rollout that may also end otherwise."""
    is_stuck = assessment.verdict is Verdict.STUCK
    return Assessment.of(() if is_stuck else assessment.risks, (why.as_doubt, *assessment.doubts))


def _one_off_objects(plan: ApplyPlan) -> list[ObjectName]:
    """Return the objects that run only once when the manifests are applied.

    These are hooks (such as Helm hooks), new Jobs and new pods without a controller.
    """
    created = (t for t in plan.targets if t.change == NEW and t.shown == ObjectName.of(t.item))
    new = (target.shown for target in created if runs_to_completion(target.item))
    return list(dict.fromkeys((*(ObjectName.of(h.item) for h in plan.manifests.hooks), *new)))


def _changed_workloads(plan: ApplyPlan) -> list[Target]:
    """Return the workloads that the manifests create or change, in manifest order.

    Kinds without rollouts, such as Jobs, are left out.
    """
    return [t for t in plan.targets if t.rollable is not None and t.item is not t.before]


def _choose_workloads(
    variants: Sequence[ApplyPlan], change: ManifestChange, selection: SelectedWorkload
) -> list[Owner]:
    rollable = [target for target in variants[0].targets if target.rollable is not None]
    if selection.stored is not None:
        owner = Owner.of(selection.stored)
        if owner not in {target.owner for target in rollable}:
            names = join_names([str(target.shown) for target in variants[0].targets])
            name = f"{owner.kind.lower()}/{owner.namespace}/{owner.name}"
            raise KschedxError("no-such-workload", f"--to has no {name}", hint=names or None)
        return [owner]
    stored = [target.owner for target in rollable if target.before or target.replaces]
    if not rollable or not (stored or change.base or variants[-1].pruned):
        unknown = [f"{c.kind.lower()}/{c.name}" for c in UncheckedInput.of(change).custom_resources]
        if unknown and not rollable:
            raise KschedxError(
                "no-such-workload",
                f"--to: kschedx does not know the fields of {join_names(unknown)}",
                hint=(
                    "if it has pods, name the change: "
                    f"kschedx simulate-upgrade {unknown[0]} --requests cpu=2"
                ),
            )
        raise KschedxError(
            "no-such-workload",
            f"--to: the cluster contains no {ROLLABLE_KINDS} of this manifest",
            hint="kschedx check FILE checks new workloads",
        )
    written = list(
        dict.fromkeys(target.owner for way in variants for target in _changed_workloads(way))
    )
    changed = [owner for owner in written if owner in stored] or stored
    chosen = changed if change.base is None and len(changed) == 1 else written or stored
    if len(chosen) > 1 and selection.edit is not None:
        raise UsageError(
            "which-workload",
            f"--to changes {len(chosen)} workloads: {join_names(list(map(str, chosen)))}",
            hint="name the one that the other options change: kschedx simulate-upgrade KIND/NAME",
        )
    return chosen


def _refusals(plan: ApplyPlan, selection: SelectedWorkload, setup: Setup) -> Iterator[str]:
    named = None if selection.stored is None else ObjectName.of(selection.stored)
    is_refused = any(target.refused for target in plan.targets)
    control_plane = control_plane_of(setup, plan.before) if is_refused else None
    invalid = ((name, refused, None) for name, refused in invalid_fields(plan))
    for name, refused, fix in (*refusals_with_fixes(plan, control_plane), *invalid):
        if named in (None, name):
            yield f"{name}: {refusal_message(refused, fix)}"


def _simulate_plan(
    plan: ApplyPlan,
    chosen: Sequence[Owner],
    selection: SelectedWorkload,
    setup: Setup,
    options: UpgradeOptions,
) -> Answer:
    cluster = apply_non_workloads(plan, setup.server)
    written = {target.owner for target in _changed_workloads(plan)}.union(chosen)
    also = {
        t.owner: item
        for t in plan.targets
        if t.owner in written and (item := t.rollable) is not None
    }
    items = [also[owner] for owner in chosen]
    if selection.edit is not None:
        items = [selection.edit(items[0])]
        also[chosen[0]] = items[0]
    options = replace(
        options,
        also=tuple(also.values()),
        before=plan.before,
        writes=plan.writes,
        autoscaled=[target for target in plan.targets if target.scaling],
        dips={
            t.owner: t.dip
            for t in plan.targets
            if t.dip is not None and t.owner in also and t.dip < also[t.owner].replicas
        },
        rows=(
            *_scaling_rows(plan, items),
            *(Row(Label.NOTE, note) for note in plan.notes()),
            *(Row(Label.UNSURE, limit) for limit in plan.limits()),
        ),
        assumptions=(_ONE_OFF,) if _one_off_objects(plan) else (),
    )
    if len(items) == 1:
        return simulate_upgrade(cluster, items, setup, options)
    return simulate_together(cluster, items, setup, options)


def _scaling_rows(plan: ApplyPlan, simulated: Sequence[Rollable]) -> Iterator[Row]:
    """Yield rows for each workload whose replicas drop, or are not those of its manifest."""
    sizes = {Owner.of(item): item.replicas for item in simulated}
    for target in plan.targets:
        if (scaling := target.scaling) is None:
            continue
        if scaling.drops:
            yield Row(Label.AUTOSCALER, scaling.afterwards)
        if scaling.drops and scaling.cause:
            yield Row(Label.WHY, scaling.cause)
        if scaling.drops and scaling.reset:
            step = step_against_reset(scaling.reset)
            yield Row(Label.FIX, Fix.of(Candidate.of_manual_step(step)).action_as_clause)
            yield from (Row(Label.FIX, row.text) for row in step.notes)
        if sizes.get(target.owner) == scaling.final != scaling.applied:
            yield Row(Label.NOTE, scaling.tested_with(str(target.shown)), is_detail=scaling.drops)


def _outcomes(answer: Answer) -> dict[ObjectName, RolloutOutcome]:
    rollouts = answer.rollouts if isinstance(answer, RolloutList) else (answer,)
    return {rollout.workload: rollout.outcome for rollout in rollouts}


def _differences(
    keeping: Answer, removing: Answer, refused: str
) -> Iterator[tuple[ObjectName, Summary]]:
    """Yield (workload, reason) for each workload whose rollout result is uncertain.

    If the manifests omit a field or an object that is in the cluster, applying them may keep it or
    remove it. `keeping` and `removing` are the simulation results for these two cases. `refused` is
    the reason why the API server may reject the apply; it is empty if there is none.
    """
    others = _outcomes(removing)
    for name, outcome in _outcomes(keeping).items():
        if refused:
            yield name, Summary("the API server may refuse it", (Row(Label.WHY, refused),))
        elif outcome.stops != others[name].stops:
            what = "keeps" if outcome.stops else "drops"
            cause = f"it may get stuck if the cluster {what} what the manifests leave out"
            yield name, Summary(cause)


def _mark_not_checked(answer: Answer, reasons: Mapping[ObjectName, Summary]) -> Answer:
    """Return the answer with the outcome "not checked" for each workload in `reasons`."""
    unknown = RolloutOutcome.NOT_CHECKED
    if isinstance(answer, RolloutList):
        rollouts = (
            RolloutSummary(
                each.workload,
                unknown,
                proved=False,
                reason=_in_full(why),
                cause=why.cause,
                assessment=_undecided(each.assessment, why),
            )
            if (why := reasons.get(each.workload)) is not None
            else each
            for each in answer.rollouts
        )
        rows = in_label_order(
            (*(row for why in reasons.values() for row in why.rows), *answer.rows)
        )
        return replace(answer, rollouts=tuple(rollouts), rows=rows)
    if (why := reasons.get(answer.workload)) is None:
        return answer
    assessment = _undecided(answer.assessment, why)
    kept = (row for row in answer.rows if is_warning(row))
    return replace(
        answer,
        outcome=unknown,
        worst=replace(answer.worst, outcome=unknown, reason=_in_full(why)),
        cause=why.cause,
        symptom="",
        assessment=assessment,
        rows=in_label_order((*assessment.rows(), *kept)),
        outlook="",
        key_events=(),
    )


def _in_full(why: Summary) -> str:
    return " ".join((f"{why.cause}.", *(as_sentence(row.text) for row in why.rows)))
