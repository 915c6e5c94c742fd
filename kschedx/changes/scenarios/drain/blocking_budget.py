"""Explains to the user why a PodDisruptionBudget stops a simulated drain.

The budget may never allow an eviction, or may wait for a replacement pod that stays Pending. An
operator may also use its own budget to hold evictions back, for example until a database has
switched over. Throughout, `key` is a budget's "namespace/name".
"""

from collections.abc import Sequence

from kschedx.base.record import replace
from kschedx.base.words import format_count, inflect, join_few_names
from kschedx.changes.scenarios.drain.evicted_pods import pending_rows, refused_rows
from kschedx.changes.scenarios.drain.kubectl import BlockReason, UnevictedPod
from kschedx.changes.scenarios.drain.maintenance import SimulatedMaintenance
from kschedx.changes.scenarios.drain.operators.reaction import OperatorHold
from kschedx.changes.scenarios.drain.report import DrainSummary
from kschedx.changes.scenarios.missing_pods import pod_name, why_pod_stays_pending
from kschedx.changes.scenarios.pods import describe_unready_pod, name_pods, why_not_removed
from kschedx.model.api.policy import PodDisruptionBudget
from kschedx.model.cluster.workloads.budgets import (
    forbids_every_eviction,
    format_budget_limit,
    never_allows_eviction,
)
from kschedx.replay.simulate.controllers.disruption import covered_pods, uncountable_pods
from kschedx.replay.simulate.live_pod import LivePod
from kschedx.rows.row import Label, Row


def budget_summary(simulated: SimulatedMaintenance, blocked: UnevictedPod) -> DrainSummary:
    """Explain why the budgets of the pod `blocked` keep it on its node."""
    key = blocked.budgets[0]
    workload = simulated.world.store.workload_of(blocked.pod)
    if blocked.block_reason is BlockReason.SEVERAL_BUDGETS:
        summary = _explain_several_budgets(simulated, blocked)
    elif hold := simulated.operators.eviction_hold(key, blocked.pod):
        summary = _explain_operator_hold(simulated, key, hold)
    else:
        summary = _explain_by_pod_counts(simulated, blocked)
    # An operator whose rules are not known owns the budget, and may change it during the drain.
    if (
        blocked.block_reason is not BlockReason.SEVERAL_BUDGETS
        and simulated.operators.unknown_owner(key)
    ):
        cause = f"PodDisruptionBudget {key} blocks it, but may be lifted by its owner"
        budget = _budget(simulated, key)
        rule = format_budget_limit(budget.spec)
        pods = format_count(budget.status.expected_pods, "pod")
        summary = replace(summary, cause=cause).with_rows(Row(Label.FOUND, f"{rule}, for {pods}"))
    # A summary with `pending` also explains why that pod stays Pending.
    if summary.pending is not None:
        return summary  # the verdict is long already, and so does not name the workload
    return replace(summary, stuck_workload=str(workload or f"pod {blocked.pod.key}"))


def _budget(simulated: SimulatedMaintenance, key: str) -> PodDisruptionBudget:
    return simulated.world.snapshot.all(PodDisruptionBudget)[key]


def _explain_several_budgets(
    simulated: SimulatedMaintenance, blocked: UnevictedPod
) -> DrainSummary:
    """Explain a pod that more than one budget selects."""
    keys = blocked.budgets
    rows = (
        Row(Label.FOUND, f"PodDisruptionBudgets {join_few_names(keys)} select the pod"),
        Row(Label.WHY, "the API server evicts no pod that has more than one budget"),
    )
    # An operator's budget may select the pod only for now. What it waits for is then the cause.
    for key in keys:
        if hold := simulated.operators.eviction_hold(key, blocked.pod):
            why = Row(Label.WHY, hold.reason)
            return DrainSummary(f"PodDisruptionBudget {key} {hold.cause}", (why, *rows))
    return DrainSummary(f"{len(keys)} PodDisruptionBudgets cover the same pod", rows)


def _explain_operator_hold(
    simulated: SimulatedMaintenance, key: str, hold: OperatorHold
) -> DrainSummary:
    """Explain why an operator holds the eviction back, and what is wrong with the awaited pod."""
    why = Row(Label.WHY, hold.reason)
    awaited = hold.awaited_pod
    summary = DrainSummary(f"PodDisruptionBudget {key} {hold.cause}", (why,))
    if awaited is None:
        return summary
    # The awaited pod either runs without being Ready, or is Pending.
    if awaited.node:
        return summary.with_rows(_not_ready_row(simulated, [awaited]))
    return replace(summary, pending=awaited).with_rows(*pending_rows(simulated, awaited))


def _explain_by_pod_counts(simulated: SimulatedMaintenance, blocked: UnevictedPod) -> DrainSummary:
    """Explain why the pod's budget counts too few Ready pods to allow an eviction."""
    key = blocked.budgets[0]
    world = simulated.world
    budget = _budget(simulated, key)
    name = f"PodDisruptionBudget {key}"
    status = budget.status
    rule = format_budget_limit(budget.spec)
    covered = covered_pods(world, key)
    if why := _why_not_counted(simulated, blocked, covered):
        if not forbids_every_eviction(budget.spec):
            return DrainSummary(f"{name} cannot count its pods", (Row(Label.WHY, why),))
        # A count would not help. But a higher limit of the same form would not help either.
        then = Row(Label.THEN, f"it also cannot count its pods: {why}")
        return DrainSummary(f"{name} has {rule}, and so never allows an eviction", (then,))
    if never_allows_eviction(budget.spec, status.expected_pods):
        pods = format_count(status.expected_pods, "pod")
        return DrainSummary(f"{name} has {rule} for {pods}, and so never allows an eviction")

    # The budget would allow an eviction if all its pods were Ready. Find the one that is not.
    needed = format_count(status.desired_healthy, "Ready pod")
    counts_row = Row(
        Label.WHY, f"the budget ({rule}) must keep {needed}, and has {status.current_healthy}"
    )
    if refused := tuple(refused_rows(simulated.refusals(key))):
        cause = f"{name} waits for a pod that cannot be created"
        return DrainSummary(cause, (counts_row, *refused))
    active = [live for live in covered if live.active]
    if pending := [live for live in active if not live.node]:
        live = min(pending, key=simulated.is_new)  # prefer a pod that existed before the drain
        diagnosis = why_pod_stays_pending(simulated.world, live)
        if simulated.is_new(live):
            cause = f"{name} waits for an evicted pod, which stays Pending: {diagnosis.cause}"
        else:
            cause = f"{name} waits for {live.key}, which is Pending: {diagnosis.cause}"
        return DrainSummary(cause, (counts_row, *diagnosis.rows), pending=live)
    if unready := [live for live in active if not live.ready]:
        state = _not_ready_row(simulated, unready)
        return DrainSummary(f"{name} waits for a pod that is not Ready", (counts_row, state))
    if deleted := [live for live in covered if live.terminating and not live.terminal]:
        state = Row(Label.FOUND, f"pod {deleted[0].key} {why_not_removed(world, deleted[0])}")
        return DrainSummary(f"{name} waits for a pod that is never removed", (counts_row, state))
    return DrainSummary(f"{name} allows no further eviction", (counts_row,))


def _not_ready_row(simulated: SimulatedMaintenance, pods: Sequence[LivePod]) -> Row:
    """Return a row that says why one of these pods is not Ready, and counts the others."""
    live = min(pods, key=simulated.is_new)  # prefer a pod that existed before the drain
    more = len(pods) - 1
    text = f"{pod_name(simulated.world, live)} {describe_unready_pod(live, simulated.world)}"
    others = f", and {more} more {inflect(more, 'is', 'are')} not Ready" if more else ""
    return Row(Label.FOUND, f"{text}{others}")


def _why_not_counted(
    simulated: SimulatedMaintenance, blocked: UnevictedPod, covered: list[LivePod]
) -> str:
    """Return why the disruption controller cannot count the pods of a budget; empty if it can.

    The budget is that of the pod `blocked`, and `covered` are all pods that it selects.
    """
    key = blocked.budgets[0]
    world = simulated.world
    budget = _budget(simulated, key)
    status = budget.status
    rule = format_budget_limit(budget.spec)
    # maxUnavailable or a percentage needs the replicas of each pod's controller. The controller of
    # these pods, such as a DaemonSet, has none.
    if uncountable := uncountable_pods(world, key):
        selects = "also selects" if len(uncountable) < len(covered) else "selects"
        pods = name_pods(uncountable, world)
        return f"it {selects} {pods}, but {rule} needs a replica count for every pod (SyncFailed)"
    if status.sync_failed and not status.disruptions_allowed:
        return "its status is SyncFailed, for an unknown reason"
    if not status.expected_pods and all(live.owner is None for live in covered):
        return f"they have no controller, but {rule} needs a replica count"
    if blocked.block_reason is BlockReason.NOT_COUNTED or not status.expected_pods:
        return "its status is out of date"
    return ""
