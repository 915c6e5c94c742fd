"""The sentences that explain why a disruption budget stops a drain."""

from collections.abc import Sequence

from kschedx.api.policy import PodDisruptionBudget
from kschedx.api.record import replace
from kschedx.api.words import agree, few_names, format_count
from kschedx.cluster.budgets import format_budget_limit, never_allows
from kschedx.scenarios.drain.kubectl import BlockReason, UnevictedPod
from kschedx.scenarios.drain.maintenance import SimulatedMaintenance
from kschedx.scenarios.drain.pending_story import stays_pending, why_pending
from kschedx.scenarios.story import (
    Story,
    name_pods,
    refusal_sentences,
    state_on_node,
    why_not_removed,
)
from kschedx.simulate.controllers.disruption import covered_pods, uncountable_pods
from kschedx.simulate.live_pod import LivePod


def budget_story(simulated: SimulatedMaintenance, first: UnevictedPod, staying: str) -> Story:
    """Explain why the budget of the pod `first` keeps it on its node.

    `staying` names all pods that the budget keeps there.
    """
    told, key = _explain(simulated, first, staying), first.budgets[0]
    if simulated.operators.unknown_owner(key) is None:
        return told
    return replace(
        told, cause=f"PodDisruptionBudget {key} blocks it, but may be lifted by its owner"
    )


def several_budgets_story(
    simulated: SimulatedMaintenance, first: UnevictedPod, staying: str
) -> Story:
    """Explain why a pod with several budgets stays.

    One that selects it only for now comes first.
    """
    keys, rule = first.budgets, "API server evicts no pod that has more than one budget."
    for key in keys:
        if obstacle := simulated.operators.obstacle(key, first.pod):
            others = [other for other in keys if other != key]
            also = (
                f"{agree(len(others), 'Budget', 'Budgets')} {few_names(others)} also "
                f"{agree(len(others), 'selects', 'select')}"
            )
            sentences = obstacle.sentence, f"{also} the pod, and the {rule}"
            return Story(f"PodDisruptionBudget {key} {obstacle.cause}", sentences)
    return Story(
        f"{len(keys)} PodDisruptionBudgets cover the same pod",
        (
            f"Budgets {few_names(keys)} {'both' if len(keys) == 2 else 'all'} select {staying}.",
            f"The {rule}",
        ),
    )


def _explain(simulated: SimulatedMaintenance, first: UnevictedPod, staying: str) -> Story:
    key, world = first.budgets[0], simulated.world
    budget, name = world.snapshot.all(PodDisruptionBudget)[key], f"PodDisruptionBudget {key}"
    status, rule = budget.status, format_budget_limit(budget.spec)
    keeps = f"it keeps {staying} on {first.pod.node}"
    covered = covered_pods(world, key)
    if obstacle := simulated.operators.obstacle(key, first.pod):
        live, sentences = obstacle.waits_for, [obstacle.sentence]
        if live is not None:
            sentences += (
                [_not_ready(simulated, [live])] if live.node else why_pending(simulated, live)
            )
        stays = stays_pending(simulated, live) if live and not live.node else ""
        cause = f"{name} {obstacle.cause}"
        return Story(cause, tuple(sentences[:2]), tuple(sentences[2:]), pending=stays)
    if why := _why_not_counted(simulated, first, covered):
        failed = "it is in SyncFailed, and " if uncountable_pods(world, key) else ""
        return Story(f"{name} cannot count its pods", (why, f"So {failed}{keeps}."))
    if never_allows(budget.spec, status.expected_pods):
        pods = format_count(status.expected_pods, "pod")
        return Story(f"{name} never allows an eviction", (f"With {rule} and {pods}, {keeps}.",))
    needs = (
        f"It needs {format_count(status.desired_healthy, 'Ready pod')} and "
        f"has {status.current_healthy}, so {keeps}."
    )
    if refused := list(refusal_sentences(simulated.refusals(key))):
        return Story(f"{name} waits for a pod that cannot be created", (needs, *refused))
    active = [live for live in covered if live.active]
    if pending := [live for live in active if not live.node]:
        live = min(pending, key=simulated.is_new)
        why, *more = why_pending(simulated, live)
        cause = f"{name} waits for a pod that stays Pending"
        return Story(cause, (needs, why), tuple(more), pending=stays_pending(simulated, live))
    if unready := [live for live in active if not live.ready]:
        why_not = _not_ready(simulated, unready)
        return Story(f"{name} waits for a pod that is not Ready", (needs, why_not))
    if deleted := [live for live in covered if live.terminating and not live.terminal]:
        why_not = f"Pod {deleted[0].key} {why_not_removed(world, deleted[0])}."
        return Story(f"{name} waits for a pod that is never removed", (needs, why_not))
    return Story(f"{name} allows no further eviction", (needs,))


def _not_ready(simulated: SimulatedMaintenance, pods: Sequence[LivePod]) -> str:
    """Return the sentences that name a pod which has a node but is not Ready, and its fault."""
    live, world = min(pods, key=simulated.is_new), simulated.world
    name = f"Pod {live.key}"
    if simulated.is_new(live):  # a generated name is in no cluster
        owner = world.store.workload_of(live)
        name = f"A new pod of {owner}" if live.ordinal is None else f"The new {live.key}"
    more = len(pods) - 1
    others = f" {format_count(more, 'more pod')} {agree(more, 'is', 'are')} not Ready either."
    return f"{name} {state_on_node(live, world)}.{others if more else ''}"


def _why_not_counted(
    simulated: SimulatedMaintenance, first: UnevictedPod, covered: list[LivePod]
) -> str:
    """Return why the disruption controller cannot count the pod's budget; empty if it can."""
    key, world = first.budgets[0], simulated.world
    budget = world.snapshot.all(PodDisruptionBudget)[key]
    status, rule = budget.status, format_budget_limit(budget.spec)
    if unscaled := uncountable_pods(world, key):
        selects = "also selects" if len(unscaled) < len(covered) else "selects"
        pods = name_pods(unscaled, world)
        return f"It {selects} {pods}, but {rule} needs a replica count for every pod."
    if status.sync_failed and not status.disruptions_allowed:
        return "Its status is SyncFailed, for a reason that the snapshot does not show."
    if not status.expected_pods and all(live.owner is None for live in covered):
        return f"They have no controller, but {rule} needs a replica count."
    if first.why is BlockReason.NOT_COUNTED or not status.expected_pods:
        return "Its status is out of date."
    return ""
