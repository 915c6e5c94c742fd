"""Works out the price of a fix: its side effects, such as a restart or downtime.

For example, lowering a request changes the pod template, which starts a rollout. During that
rollout, the number of Ready pods may drop for a time, which is called a dip.
"""

from collections.abc import Sequence

from kschedx.advice.commands.edit_steps import steps_for_edits
from kschedx.advice.commands.node_commands import refine_kind_by_pools
from kschedx.advice.commands.operator_jobs import RecreateJob
from kschedx.advice.delivery import Delivery
from kschedx.advice.edits.cloud_pools import remedy_kind_in_cluster
from kschedx.advice.edits.edit import Edit, FixScope, PodEdit, apply_to_workload
from kschedx.advice.edits.manual import ManualStep
from kschedx.advice.fix import Fix
from kschedx.advice.harm import may_stop_serving, prices_of
from kschedx.advice.trial import Losses
from kschedx.base.record import Record, replace
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.model.cluster.workloads.ownership import ordinal_of, pods_of, rollable_owner
from kschedx.replay.simulate.effect import Effect, Range
from kschedx.rows.dips import dip_to, own_dip


class RestartPrice(Record):
    """What a fix does to the running pods of the pending pod's own workload."""

    starts_rollout: bool = False
    """Whether the fix changes the template, so that pods which have a node are replaced."""
    dip: Effect | None = None
    """The drop in Ready pods that the workload's strategy allows; None if it allows none."""


def estimate_restart(edits: Sequence[Edit], scope: FixScope) -> RestartPrice:
    """Return whether the edits restart running pods of the workload, and how many at a time.

    This reads the workload's strategy, and simulates nothing. `scope` has the pending pod and its
    cluster.
    """
    snapshot = scope.cluster.snapshot
    before = rollable_owner(scope.pod, snapshot)
    if before is None or not before.replaces_pods:
        return RestartPrice()
    after = apply_to_workload(edits, before)
    is_edited_by_hand = any(
        isinstance(edit, ManualStep) and edit.changes_template for edit in edits
    )
    changes_template = is_edited_by_hand or after.template != before.template
    if not changes_template and not any(edit.changes_strategy for edit in edits):
        return RestartPrice()
    placed = [pod for pod in pods_of(snapshot, before) if pod.spec.node_name and not pod.terminal]
    ready = sum(pod.ready and not pod.terminating for pod in placed)
    lowest = max(0, min(ready, after.ready_pods_kept(ready, ordinal_of(scope.pod))))
    dip = dip_to(
        Range.of(lowest),
        ObjectName.of(before),
        before=ready,
        wanted=before.desired_pods,
        in_rollout=True,
    )
    return RestartPrice(changes_template and bool(placed), dip if lowest < ready else None)


def with_price(candidate: Fix, scope: FixScope) -> Fix:
    """Return the candidate with its steps, its kind, and the costs that its outcome lacks.

    `scope` has the pending pod, its cluster, and the outcome without any fix
    (`outcome_without_fix`).
    """
    pod = scope.pod
    cluster = scope.cluster
    if manual_step := candidate.manual_step:
        if not manual_step.changes_template:
            return candidate
        if not manual_step.edits:
            restart = estimate_restart((manual_step,), scope)
            return candidate.with_price(dips=(restart.dip,) if restart.dip else ())
        # The step's change is known as edits, which are priced like any others.
        candidate = replace(
            candidate, edits=manual_step.edits, delivery=Delivery(), source_step=manual_step
        )

    edits = candidate.edits
    dip = None
    if candidate.outcome:
        dip = own_dip(candidate.outcome, scope.outcome_without_fix)
    elif not scope.is_new_pod or any(edit.changes_strategy for edit in edits):
        # A new template is rolled out anyway, so its dip is the fix's only if the strategy changes.
        dip = estimate_restart(edits, scope).dip
    if scope.outcome_without_fix:
        candidate = replace(
            candidate,
            trial=candidate.trial.with_baseline_effects(scope.outcome_without_fix.effects),
        )
    price = candidate.trial.price
    edit_drawbacks = (text for edit in edits for text in edit.drawbacks(pod))
    drawbacks = *price.drawbacks, *prices_of(edits, pod, cluster), *edit_drawbacks
    leaves_data = any(any(edit.lost_data(pod)) for edit in edits)
    risks_claims = not leaves_data and _deletes_used_claims(edits, scope)
    candidate = candidate.with_price(
        dips=price.dips or ((dip,) if dip else ()),
        drawbacks=tuple(dict.fromkeys(drawbacks)),
        own_losses=Losses(
            int(leaves_data or risks_claims), int(may_stop_serving(edits, pod, cluster))
        ),
        risks_claims_of_job=risks_claims,
    )
    kind = candidate.remedy_kind_override or remedy_kind_in_cluster(edits, cluster)
    return replace(
        candidate.with_steps(candidate.steps or steps_for_edits(edits, pod, cluster)),
        remedy_kind_override=refine_kind_by_pools(kind, edits, scope),
    )


def _deletes_used_claims(edits: Sequence[Edit], scope: FixScope) -> bool:
    """Return whether the edits need a new Job of an operator, whose claims may hold data."""
    if scope.is_new_pod or not any(isinstance(edit, PodEdit) for edit in edits):
        return False
    job = RecreateJob.of(scope.pod, scope.cluster.snapshot)
    return job is not None and bool(job.used_claims(scope.pod, scope.cluster))
