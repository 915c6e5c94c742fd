"""The rows on what else a drain does, and on what its simulation cannot know."""

from collections.abc import Iterator

from kschedx.base.words import format_count, inflect, join_few_names
from kschedx.changes.scenarios.drain.kubectl import BlockReason
from kschedx.changes.scenarios.drain.local_data import zonal_pods
from kschedx.changes.scenarios.drain.maintenance import SimulatedMaintenance, ailing_workloads
from kschedx.changes.scenarios.drain.report import DrainRun
from kschedx.changes.scenarios.pods import name_pods
from kschedx.changes.scenarios.summary import ailing_rows, assumption_row
from kschedx.diagnosis.rows.row import Label, Row
from kschedx.model.api.node import UNSCHEDULABLE
from kschedx.model.cluster.ownership import KRUISE_DAEMON_SET, is_one_per_node
from kschedx.model.cluster.placement import ZONE, is_tolerated
from kschedx.model.snapshot.kinds import WORKLOADS_BY_NAME
from kschedx.replay.simulate.eviction import is_in_phase_pending
from kschedx.replay.simulate.live_pod import LivePod


def left_behind(simulated: SimulatedMaintenance) -> Iterator[Row]:
    """Yield the harm of pods that are still on a drained node, or on it again."""
    world = simulated.world
    if returning := _returning_pods(simulated):
        verb = inflect(
            len(returning), "tolerates the cordon and lands", "tolerate the cordon and land"
        )
        yield Row(Label.HARM, f"{name_pods(returning, world)} {verb} on a cordoned node")
    if abandoned := [live for node in simulated.drained for live in node.abandoned]:
        yield Row(Label.HARM, f"{name_pods(abandoned, world)} may still run after the drain")


def _returning_pods(simulated: SimulatedMaintenance) -> list[LivePod]:
    """Return the new pods that get a cordoned node, unless that is what stops the drain."""
    if any(each.why is BlockReason.COMES_BACK for each in simulated.blocked):
        return []
    cordoned: set[str] = set()
    steps = list(simulated.steps)
    pods = []
    for number, event in enumerate(simulated.world.events):
        while steps and steps[0].events <= number:
            step = steps.pop(0)
            if step.action == "cordoned":
                cordoned.add(step.node)
            elif step.action in ("uncordoned", "removed"):
                cordoned.discard(step.node)
        if event.code == "bound" and event.node in cordoned and not is_one_per_node(event.pod.pod):
            pods.append(event.pod)
    # A script may have uncordoned the node meanwhile.
    return [live for live in pods if is_tolerated(UNSCHEDULABLE, live.pod.spec.tolerations)]


def operator_rows(simulated: SimulatedMaintenance) -> Iterator[Row]:
    """Yield what operators do or may do, and what is assumed of those that are not known."""
    world = simulated.world
    operators = simulated.operators
    if doubt := describe_who_may_unblock(simulated):
        yield Row(Label.UNSURE, doubt)
    acts = dict.fromkeys(e.facts["sentence"] for e in world.events if e.code == "operator")
    for act in list(acts)[:1]:
        more = f", and {format_count(len(acts) - 1, 'more such step')}" if len(acts) > 1 else ""
        even = "even this attempt has an effect: " if simulated.stopped_at else ""
        yield Row(Label.NOTE, f"{even}{act}{more}")
    deleted = {event.workload: event.pod for event in world.events if event.code == "deleted"}
    if unknown := sorted(str(o) for o, live in deleted.items() if operators.is_unknown(live)):
        same = "recreates pods with the same names and claims"
        yield assumption_row(f"the operator of {join_few_names(unknown)} {same}")


def describe_who_may_unblock(simulated: SimulatedMaintenance) -> str:
    """Return a clause on who may still let the blocked pods go; empty if nobody may."""
    operators = simulated.operators
    for first in simulated.blocked[:1]:
        for clause in filter(None, (operators.may_lift(key, first.pod) for key in first.budgets)):
            return clause
    pods = (each.pod for each in simulated.blocked if each.budgets)
    unknown = (live for live in pods if operators.managed_of(live) is None)
    owners = filter(None, map(simulated.world.store.workload_of, unknown))
    names = join_few_names(sorted({str(o) for o in owners if o.kind not in WORKLOADS_BY_NAME}))
    may_act = "is not simulated, and may move its pods or change its budget"
    return f"the operator of {names} {may_act}" if names else ""


def doubts_of_any_drain(simulated: SimulatedMaintenance, run: DrainRun) -> Iterator[Row]:
    """Yield how a real kubectl or service may fail although the simulated one does not."""
    world = simulated.world
    plan = simulated.maintenance
    if world.server.minor < 34 and any(each.kind == KRUISE_DAEMON_SET for each in run.unknown):
        old = "a kubectl older than 1.34 may need --force for the pods of OpenKruise's DaemonSet"
        yield Row(Label.UNSURE, old)
    if any(each.why is BlockReason.COMES_BACK for each in simulated.blocked):
        return
    tolerant = [
        event.pod
        for event in (world.events if plan.options.until_empty else ())
        if event.code == "deleted" and event.pod.owner is not None
        if is_tolerated(UNSCHEDULABLE, event.pod.pod.spec.tolerations)
        if not is_one_per_node(event.pod.pod) and not event.pod.terminal
    ]
    if plan.replacement is not None and (pods := _returning_pods(simulated) or tolerant):
        returns = f"{name_pods(pods, world)}, which the cordon does not keep out"
        yield Row(Label.UNSURE, f"a real upgrade may fail because of {returns}")


def doubts_of_complete_drain(simulated: SimulatedMaintenance, run: DrainRun) -> Iterator[Row]:
    """Yield what a drain that completes rests on."""
    losing = {each.workload for each in run.losing}
    yield from ailing_rows(set(map(str, ailing_workloads(simulated.world))) - losing)
    if budget := next(_bypassed_budgets(simulated), ""):
        blocks = f"PodDisruptionBudget {budget} would block it"
        yield Row(Label.UNSURE, f"{blocks} if its pod were running, and not in phase Pending")
    if pods := _pods_needing_their_zone(simulated):
        tied = (
            f"{name_pods(pods, simulated.world)} cannot take {inflect(len(pods), 'its', 'their')}"
        )
        yield Row(Label.UNSURE, f"a surge node may come in another zone, where {tied} volume")


def _bypassed_budgets(simulated: SimulatedMaintenance) -> Iterator[str]:
    """Yield the budgets that allow no eviction, and that a pod leaves as it never starts."""
    world = simulated.world
    evicted = (event.pod for event in world.events if event.facts.get("why") == "evicted")
    for live in (live for live in evicted if is_in_phase_pending(world, live)):
        yield from (key for key in world.budgets.of(live.pod) if simulated.never_allows(key, live))


def _pods_needing_their_zone(simulated: SimulatedMaintenance) -> list[LivePod]:
    """Return the evicted pods with zonal volumes, if a surge node may come in any zone."""
    plan = simulated.maintenance
    nodes = simulated.world.initial.cluster.nodes
    how = plan.replacement
    by_hand = not plan.options.timeout_seconds
    if how is None or not how.surge or not (how.any_zone or by_hand):
        return []
    zones = {nodes[name].labels.get(ZONE) for name in plan.nodes}
    return zonal_pods(simulated) if len(zones) > 1 else []
