"""Answers `kschedx simulate-upgrade --to FILE`: do the rollouts that the manifests start complete?

An `ApplyPlan` lists the writes and deletions with which a tool would apply the manifests, and has a
`Target` for each of their workloads. Often the input does not show whether the apply removes a
field or an object that the manifests leave out. Both possibilities are then simulated, and a
rollout that gets stuck in only one of them is reported as "not checked". `shown_name` is the name
by which the answer calls an object. A target's `before` is the workload in the cluster, or None if
it is new, and its `rollable` is None for a kind without rollouts.
"""

from collections.abc import Callable, Iterator, Mapping, Sequence

from kschedx.advice.fix import Fix
from kschedx.advice.remedies.corrections.refused_fields import refusals_with_fixes
from kschedx.advice.remedies.manifest_steps import step_against_replicas_reset
from kschedx.advice.searches.refusal_message import refusal_message
from kschedx.answers.question.needed_links import plan_with_link_ends
from kschedx.answers.question.setup import Setup, control_plane_of
from kschedx.answers.rollouts.sent_change import send_change
from kschedx.answers.rollouts.upgrade import UpgradeOptions, simulate_upgrade
from kschedx.answers.rollouts.upgrade_list import report_not_simulated, simulate_together
from kschedx.base.errors import KschedxError, UsageError
from kschedx.base.record import Record, replace
from kschedx.base.words import join_names
from kschedx.changes.deploy.manifests.plan import ApplyPlan, ManifestChange, UncheckedInput
from kschedx.changes.deploy.manifests.simulated import apply_non_workloads
from kschedx.changes.deploy.target import NEW, Target
from kschedx.changes.detection.refusals.fields import (
    apply_conflict_origin,
    invalid_fields,
    problems_with_fault,
)
from kschedx.changes.scenarios.summary import Summary
from kschedx.changes.verdicts.doubt_subject import Uncertainty
from kschedx.changes.verdicts.risk import ChangeOutcome
from kschedx.model.api.validation import ValidationFault
from kschedx.model.api.workloads.rollable import Rollable
from kschedx.model.api.workloads.workload import runs_to_completion
from kschedx.model.cluster.status.missing_facts import require_namespace_read
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.model.cluster.workloads.expendable import (
    expendable_class_names,
    with_expendable_classes,
)
from kschedx.model.cluster.workloads.ownership import Owner
from kschedx.model.snapshot.kinds import ROLLABLE_KINDS
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.output.reports.upgrade import (
    RolloutList,
    RolloutReport,
)
from kschedx.replay.apiserver.validation.refusals import invalid_settings
from kschedx.rows.row import Label, Row

Answer = RolloutReport | RolloutList
Outcomes = Mapping[ObjectName, ChangeOutcome]
_ONE_OFF_ASSUMPTION = "Jobs, hooks and bare pods are not simulated; kschedx check does that"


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
    in_base = expendable_class_names(change.base.items if change.base else ())
    snapshot = with_expendable_classes(snapshot, in_base)
    # `plan` assumes that the cluster keeps whatever may or may not be removed. If there is anything
    # of the sort, `unknown_removals.plan_if_removed` is the plan in which it is removed.
    plan, unknown_removals = plan_with_link_ends(change, snapshot, setup)
    possible_plans = (
        (plan,) if unknown_removals is None else (plan, unknown_removals.plan_if_removed)
    )
    for unrendered in UncheckedInput.of(change).unrendered_base:
        problem = f"--base: {unrendered.tool} {unrendered.folder} must be rendered first"
        raise KschedxError("template-not-rendered", problem, hint=unrendered.advice_for_base)

    unsimulated = _find_unsimulated_objects(plan)
    if unsimulated and not any(target.stored and target.rollable for target in plan.targets):
        return report_not_simulated(
            setup, unsimulated, "; ".join(dict.fromkeys(unsimulated.values()))
        )

    refusals_by_plan = [
        list(_describe_refusals(variant, selection, setup)) for variant in possible_plans
    ]
    first_refusal = next((messages[0] for messages in refusals_by_plan if messages), "")
    if all(refusals_by_plan):  # If only one plan is refused, that becomes a doubt below.
        raise KschedxError("immutable-field", first_refusal)

    chosen = _choose_workloads(possible_plans, change, selection)
    outcomes_if_removed: dict[ObjectName, ChangeOutcome] = {}
    if unknown_removals is not None:
        quick_options = replace(options, with_fixes=False, simulates_rollback=False)
        outcomes_if_removed = _outcome_by_workload(
            _simulate_plan(
                unknown_removals.plan_if_removed, chosen, selection, setup, quick_options
            )
        )

    def find_uncertain(outcomes: Outcomes) -> dict[ObjectName, Summary]:
        reasons = _find_doubts_about_completion(plan, outcomes)
        if unknown_removals is not None:
            for name, why in _find_doubts_about_removals(
                outcomes, outcomes_if_removed, first_refusal
            ):
                reasons[name] = why.with_rows(*unknown_removals.rows)
        return reasons

    custom_resources = (
        ObjectName(resource.kind, resource.namespace, resource.name)
        for resource in UncheckedInput.of(change).custom_resources
    )
    not_checked = (*_one_off_objects(plan), *custom_resources, *unsimulated)
    options = replace(options, not_checked=not_checked, find_uncertain=find_uncertain)
    return _simulate_plan(plan, chosen, selection, setup, options)


def _find_unsimulated_objects(plan: ApplyPlan) -> dict[ObjectName, str]:
    """Return the custom resources and workloads that cannot be simulated, each with the reason."""
    reasons = {
        resource.shown_name: resource.why_unchecked
        for resource in plan.resource_changes
        if resource.why_unchecked
    }
    for resource in plan.resource_changes:
        if resource.stages:  # The resource runs once, like an Argo Workflow.
            reasons[resource.shown_name] = "a run has no rollout"
    for target in plan.targets:
        if target.unread_controller:
            reasons[target.shown_name] = target.why_not_simulated
    return reasons


def _find_doubts_about_completion(plan: ApplyPlan, outcomes: Outcomes) -> dict[ObjectName, Summary]:
    """Return the workloads whose rollouts succeed in the simulation but may fail in reality.

    The value for each workload is the reason: a conflict between field managers, a part of a custom
    resource that is not simulated, or fields whose effect kschedx does not know.
    """
    succeeding = {name for name, outcome in outcomes.items() if not outcome.may_not_finish}
    doubts: dict[ObjectName, Summary] = {}
    for target in plan.targets:
        if target.conflicting_command and target.shown_name in succeeding:
            conflict = apply_conflict_origin(target).label
            why = f"{target.conflicting_command} needs --force-conflicts: {conflict}"
            doubts[target.shown_name] = Summary(
                "the upgrade may fail with a conflict",
                (Row(Label.WHY, why),),
                unknown=Uncertainty.CONFLICT.of(target.shown_name),
            )
    for resource in plan.resource_changes:
        if resource.why_unchecked and resource.shown_name in succeeding:
            doubts[resource.shown_name] = Summary(
                resource.why_unchecked,
                unknown=Uncertainty.UNCHECKED_OBJECTS.of(resource.shown_name),
            )
    for name, why in plan.unknown_field_clauses:
        if name in succeeding:
            doubts[name] = Summary(
                "the manifest has unknown fields",
                (Row(Label.WHY, why),),
                unknown=Uncertainty.EFFECT_OF_FIELDS.of(name),
            )
    return doubts


def _one_off_objects(plan: ApplyPlan) -> list[ObjectName]:
    """Return the objects that run only once when the manifests are applied.

    These are hooks (such as Helm hooks), new Jobs and new pods without a controller.
    """
    names = [ObjectName.of(hook.item) for hook in plan.manifests.hooks]
    for target in plan.targets:
        is_created = target.difference == NEW and target.shown_name == ObjectName.of(target.item)
        if is_created and runs_to_completion(target.item):
            names.append(target.shown_name)
    return list(dict.fromkeys(names))


def _changed_workloads(plan: ApplyPlan) -> list[Target]:
    """Return the workloads that the manifests create or change, in manifest order.

    Kinds without rollouts, such as Jobs, are left out.
    """
    return [
        target
        for target in plan.targets
        if target.rollable is not None and target.item is not target.stored
    ]


def _choose_workloads(
    possible_plans: Sequence[ApplyPlan], change: ManifestChange, selection: SelectedWorkload
) -> list[Owner]:
    """Return the workloads to report on: the selected one, or else those the manifests change.

    The first of `possible_plans` removes the least, and the last removes the most. Raises
    KschedxError if there is nothing to simulate, or if an edit could apply to several workloads.
    """
    targets = possible_plans[0].targets
    with_rollouts = [target for target in targets if target.rollable is not None]
    if selection.stored is not None:
        owner = Owner.of(selection.stored)
        if owner not in {target.owner for target in with_rollouts}:
            names = join_names([str(target.shown_name) for target in targets])
            name = f"{owner.kind.lower()}/{owner.namespace}/{owner.name}"
            raise KschedxError("no-such-workload", f"--to has no {name}", hint=names or None)
        return [owner]

    existing = [target.owner for target in with_rollouts if target.stored or target.replaced_object]
    is_upgrade = existing or change.base or possible_plans[-1].pruned
    if not with_rollouts or not is_upgrade:
        for target in with_rollouts:
            require_namespace_read(possible_plans[0].before, target.owner.namespace)
        raise _error_for_nothing_to_upgrade(change, has_rollouts=bool(with_rollouts))

    changed_or_new: list[Owner] = []
    for plan in possible_plans:
        changed_or_new += (target.owner for target in _changed_workloads(plan))
    changed_or_new = list(dict.fromkeys(changed_or_new))
    upgraded = [owner for owner in changed_or_new if owner in existing] or existing
    # Without --base, a single upgraded workload gets a full report, even beside new workloads.
    has_single_subject = change.base is None and len(upgraded) == 1
    chosen = upgraded if has_single_subject else (changed_or_new or existing)
    if len(chosen) > 1 and selection.edit is not None:
        raise UsageError(
            "which-workload",
            f"--to changes {len(chosen)} workloads: {join_names(list(map(str, chosen)))}",
            hint="name the one that the other options change: kschedx simulate-upgrade KIND/NAME",
        )
    return chosen


def _error_for_nothing_to_upgrade(change: ManifestChange, *, has_rollouts: bool) -> KschedxError:
    """Return the error for manifests that have no workloads with rollouts, or only new ones."""
    custom_resources = UncheckedInput.of(change).custom_resources
    names = [f"{resource.kind.lower()}/{resource.name}" for resource in custom_resources]
    if names and not has_rollouts:
        return KschedxError(
            "no-such-workload",
            f"--to: kschedx does not know the fields of {join_names(names)}",
            hint=(
                "if it has pods, name the change: "
                f"kschedx simulate-upgrade {names[0]} --requests cpu=2"
            ),
        )
    return KschedxError(
        "no-such-workload",
        f"--to: the cluster contains no {ROLLABLE_KINDS} of this manifest",
        hint="kschedx check FILE checks new workloads",
    )


def _describe_refusals(plan: ApplyPlan, selection: SelectedWorkload, setup: Setup) -> Iterator[str]:
    """Yield a message for each field that the API server would reject.

    If a workload is selected, the fields of other objects are left out.
    """
    selected_name = None if selection.stored is None else ObjectName.of(selection.stored)
    is_refused = any(target.refused_fields for target in plan.targets)
    control_plane = control_plane_of(setup, plan.before) if is_refused else None
    invalid_without_fix = ((name, refused, None) for name, refused in invalid_fields(plan))
    for name, refused, fix in (*refusals_with_fixes(plan, control_plane), *invalid_without_fix):
        if selected_name in (None, name):
            yield f"{name}: {refusal_message(refused, fix)}"


def _simulate_plan(
    plan: ApplyPlan,
    chosen: Sequence[Owner],
    selection: SelectedWorkload,
    setup: Setup,
    options: UpgradeOptions,
) -> Answer:
    """Simulate the rollouts of all workloads that the plan changes, and report on the `chosen`."""
    cluster = apply_non_workloads(plan, setup.server_release)
    applied_owners = {target.owner for target in _changed_workloads(plan)}.union(chosen)
    applied: dict[Owner, Rollable] = {}
    for target in plan.targets:
        if target.owner in applied_owners and (workload := target.rollable) is not None:
            applied[target.owner] = workload
    reported = [applied[owner] for owner in chosen]
    # The other refusals of the manifests have ended the command, or become doubts.
    invalid_resources = problems_with_fault(plan, ValidationFault.RESOURCES)
    refusals = {Owner(*name.as_tuple): problem for name, problem in reversed([*invalid_resources])}
    options = replace(options, writes=plan.writes, refusals=refusals)
    if selection.edit is not None:
        edited = selection.edit(reported[0])
        sent = send_change(reported[0], edited, cluster, setup.server_release)
        if sent.writes and not any(invalid_settings(sent.item, setup.server_release)):
            # The options mend the manifest.
            others = {owner: refusal for owner, refusal in refusals.items() if owner != chosen[0]}
            options = replace(options, refusals=others)
        options = options.with_sent_change(sent)
        reported = [sent.item]
        applied[chosen[0]] = sent.item

    # A dip is the lower number of replicas that an apply leaves, until an autoscaler raises it.
    dips: dict[Owner, int] = {}
    for target in plan.targets:
        dip = target.replicas_during_dip
        if dip is not None and target.owner in applied and dip < applied[target.owner].replicas:
            dips[target.owner] = dip
    options = replace(
        options,
        other_workloads=tuple(applied.values()),
        before=plan.before,
        autoscaled=[target for target in plan.targets if target.scaling],
        replicas_during_dips=dips,
        rows=(
            *_scaling_rows(plan, reported),
            *(Row(Label.NOTE, note) for note in plan.notes()),
            *(Row(Label.UNSURE, limit) for limit in plan.notes_on_limits()),
        ),
        assumptions=(_ONE_OFF_ASSUMPTION,) if _one_off_objects(plan) else (),
    )
    if len(reported) == 1:
        return simulate_upgrade(cluster, reported, setup, options)
    return simulate_together(cluster, reported, setup, options)


def _scaling_rows(plan: ApplyPlan, simulated: Sequence[Rollable]) -> Iterator[Row]:
    """Yield the lines of the answer on workloads whose replicas an autoscaler manages.

    They say if the apply takes replicas away, and how to prevent that. They also say if the
    simulation uses the autoscaler's number of replicas, and not that of the manifest.
    """
    simulated_replicas = {Owner.of(item): item.replicas for item in simulated}
    for target in plan.targets:
        if (scaling := target.scaling) is None:
            continue
        if scaling.lowers_replicas:  # The apply takes replicas away.
            yield Row(Label.AUTOSCALER, scaling.clause_after_drop)
        if scaling.lowers_replicas and scaling.cause:
            yield Row(Label.WHY, scaling.cause)
        if scaling.lowers_replicas and scaling.reset:
            step = step_against_replicas_reset(scaling.reset)
            yield Row(Label.FIX, Fix.of_manual_step(step).action_as_clause)
            yield from (Row(Label.FIX, row.text) for row in step.notes)
        uses_autoscaled_replicas = simulated_replicas.get(target.owner) == scaling.final_replicas
        if uses_autoscaled_replicas and scaling.final_replicas != scaling.replicas_after_apply:
            yield Row(
                Label.NOTE,
                scaling.describe_tested_replicas(str(target.shown_name)),
                is_detail=scaling.lowers_replicas,
            )


def _outcome_by_workload(answer: Answer) -> dict[ObjectName, ChangeOutcome]:
    rollouts = answer.rollouts if isinstance(answer, RolloutList) else (answer,)
    return {rollout.workload: rollout.outcome for rollout in rollouts}


def _find_doubts_about_removals(
    keeping: Outcomes, removing: Outcomes, refused: str
) -> Iterator[tuple[ObjectName, Summary]]:
    """Yield (workload, reason) for each workload whose rollout result is uncertain.

    If the manifests omit a field or an object that is in the cluster, applying them may keep it or
    remove it. `keeping` and `removing` are the simulated outcomes for these two cases. `refused` is
    the reason why the API server may reject the apply; it is empty if there is none.
    """
    for name, outcome in keeping.items():
        if refused:
            yield (
                name,
                Summary(
                    "the API server may refuse it",
                    (Row(Label.WHY, refused),),
                    unknown=Uncertainty.REFUSED_APPLY.of(name),
                ),
            )
        elif outcome.may_not_finish != removing[name].may_not_finish:
            verb = "keeps" if outcome.may_not_finish else "drops"
            cause = f"it may get stuck if the cluster {verb} what the manifests leave out"
            yield name, Summary(cause, unknown=Uncertainty.REMOVED_FIELDS.of(name))
