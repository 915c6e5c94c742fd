"""Why a disruption budget stops a drain."""

from collections.abc import Sequence

from kschedx.base.record import replace
from kschedx.base.words import format_count, inflect, join_few_names
from kschedx.changes.scenarios.drain.evicted_pods import pending_rows, refused_rows
from kschedx.changes.scenarios.drain.kubectl import BlockReason, UnevictedPod
from kschedx.changes.scenarios.drain.maintenance import SimulatedMaintenance
from kschedx.changes.scenarios.drain.operators.reaction import OperatorHold
from kschedx.changes.scenarios.drain.report import DrainSummary
from kschedx.changes.scenarios.missing_pods import pod_name, why_no_place
from kschedx.changes.scenarios.pods import name_pods, state_on_node, why_not_removed
from kschedx.diagnosis.rows.row import Label, Row
from kschedx.model.api.policy import PodDisruptionBudget
from kschedx.model.cluster.budgets import format_budget_limit, never_allows
from kschedx.replay.simulate.controllers.disruption import covered_pods, uncountable_pods
from kschedx.replay.simulate.live_pod import LivePod


def budget_summary(simulated: SimulatedMaintenance, first: UnevictedPod) -> DrainSummary:
    """Explain why the budgets of the pod `first` keep it on its node."""
    key = first.budgets[0]
    workload = simulated.world.store.workload_of(first.pod)
    if first.why is BlockReason.SEVERAL_BUDGETS:
        summary = _several_budgets(simulated, first)
    elif obstacle := simulated.operators.obstacle(key, first.pod):
        summary = _of_operator(simulated, key, obstacle)
    else:
        summary = _of_numbers(simulated, first)
    if first.why is not BlockReason.SEVERAL_BUDGETS and simulated.operators.unknown_owner(key):
        cause = f"PodDisruptionBudget {key} blocks it, but may be lifted by its owner"
        rule = format_budget_limit(_budget(simulated, key).spec)
        pods = format_count(_budget(simulated, key).status.expected_pods, "pod")
        summary = replace(summary, cause=cause).with_rows(Row(Label.FOUND, f"{rule}, for {pods}"))
    is_short = summary.pending is None
    return replace(summary, place=str(workload or f"pod {first.pod.key}")) if is_short else summary


def _budget(simulated: SimulatedMaintenance, key: str) -> PodDisruptionBudget:
    return simulated.world.snapshot.all(PodDisruptionBudget)[key]


def _several_budgets(simulated: SimulatedMaintenance, first: UnevictedPod) -> DrainSummary:
    """Explain a pod with several budgets. One that selects it only for now comes first."""
    keys = first.budgets
    rows = (
        Row(Label.FOUND, f"PodDisruptionBudgets {join_few_names(keys)} select the pod"),
        Row(Label.WHY, "the API server evicts no pod that has more than one budget"),
    )
    for key in keys:
        if obstacle := simulated.operators.obstacle(key, first.pod):
            why = Row(Label.WHY, obstacle.reason)
            return DrainSummary(f"PodDisruptionBudget {key} {obstacle.cause}", (why, *rows))
    return DrainSummary(f"{len(keys)} PodDisruptionBudgets cover the same pod", rows)


def _of_operator(simulated: SimulatedMaintenance, key: str, obstacle: OperatorHold) -> DrainSummary:
    why = Row(Label.WHY, obstacle.reason)
    live = obstacle.waits_for
    summary = DrainSummary(f"PodDisruptionBudget {key} {obstacle.cause}", (why,))
    if live is None:
        return summary
    if live.node:
        return summary.with_rows(_not_ready(simulated, [live]))
    return replace(summary, pending=live).with_rows(*pending_rows(simulated, live))


def _of_numbers(simulated: SimulatedMaintenance, first: UnevictedPod) -> DrainSummary:
    key = first.budgets[0]
    world = simulated.world
    budget = _budget(simulated, key)
    name = f"PodDisruptionBudget {key}"
    status = budget.status
    rule = format_budget_limit(budget.spec)
    covered = covered_pods(world, key)
    if why := _why_not_counted(simulated, first, covered):
        return DrainSummary(f"{name} cannot count its pods", (Row(Label.WHY, why),))
    if never_allows(budget.spec, status.expected_pods):
        pods = format_count(status.expected_pods, "pod")
        return DrainSummary(f"{name} has {rule} for {pods}, and so never allows an eviction")
    needed = format_count(status.desired_healthy, "Ready pod")
    needs = Row(
        Label.WHY, f"the budget ({rule}) must keep {needed}, and has {status.current_healthy}"
    )
    if refused := tuple(refused_rows(simulated.refusals(key))):
        return DrainSummary(f"{name} waits for a pod that cannot be created", (needs, *refused))
    active = [live for live in covered if live.active]
    if pending := [live for live in active if not live.node]:
        live = min(pending, key=simulated.is_new)
        found = why_no_place(simulated.world, live)
        which = "an evicted pod, which stays" if simulated.is_new(live) else f"{live.key}, which is"
        cause = f"{name} waits for {which} Pending: {found.cause}"
        return DrainSummary(cause, (needs, *found.rows), pending=live)
    if unready := [live for live in active if not live.ready]:
        state = _not_ready(simulated, unready)
        return DrainSummary(f"{name} waits for a pod that is not Ready", (needs, state))
    if deleted := [live for live in covered if live.terminating and not live.terminal]:
        state = Row(Label.FOUND, f"pod {deleted[0].key} {why_not_removed(world, deleted[0])}")
        return DrainSummary(f"{name} waits for a pod that is never removed", (needs, state))
    return DrainSummary(f"{name} allows no further eviction", (needs,))


def _not_ready(simulated: SimulatedMaintenance, pods: Sequence[LivePod]) -> Row:
    """Return the row that names a pod which has a node but is not Ready, and its fault."""
    live = min(pods, key=simulated.is_new)
    more = len(pods) - 1
    text = f"{pod_name(simulated.world, live)} {state_on_node(live, simulated.world)}"
    others = f", and {more} more {inflect(more, 'is', 'are')} not Ready" if more else ""
    return Row(Label.FOUND, f"{text}{others}")


def _why_not_counted(
    simulated: SimulatedMaintenance, first: UnevictedPod, covered: list[LivePod]
) -> str:
    """Return why the disruption controller cannot count the pod's budget; empty if it can."""
    key = first.budgets[0]
    world = simulated.world
    budget = _budget(simulated, key)
    status = budget.status
    rule = format_budget_limit(budget.spec)
    if unscaled := uncountable_pods(world, key):
        selects = "also selects" if len(unscaled) < len(covered) else "selects"
        pods = name_pods(unscaled, world)
        return f"it {selects} {pods}, but {rule} needs a replica count for every pod (SyncFailed)"
    if status.sync_failed and not status.disruptions_allowed:
        return "its status is SyncFailed, for an unknown reason"
    if not status.expected_pods and all(live.owner is None for live in covered):
        return f"they have no controller, but {rule} needs a replica count"
    if first.why is BlockReason.NOT_COUNTED or not status.expected_pods:
        return "its status is out of date"
    return ""
