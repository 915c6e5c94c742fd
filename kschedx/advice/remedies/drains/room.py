"""The room and the looser rules with which the pods that a budget awaits get nodes."""

from collections.abc import Callable, Iterator
from functools import cache, partial
from typing import Final

from kschedx.advice.edits.edit import Edits, PodEdit, kind_of
from kschedx.advice.edits.placement import HonorTaints
from kschedx.advice.remedies.new_nodes.more_room import Ending, MoreRoom
from kschedx.advice.remedies.node_search.edit_sets import is_fixable
from kschedx.advice.remedies.node_search.search import Hints, solve_pod
from kschedx.advice.remedies.relax_pod_affinity import with_preferred_anti_affinity
from kschedx.advice.remedy_kinds import RemedyKind
from kschedx.advice.trials.review import Review
from kschedx.base.record import replace
from kschedx.changes.scenarios.drain.maintenance import Maintenance, SimulatedMaintenance
from kschedx.changes.scenarios.pending_pod import evidence_of
from kschedx.model.api.workloads.rollable import Rollable
from kschedx.model.cluster.operators import operator_of_pod
from kschedx.replay.engine.causes.neighbours import PodToBeApartFrom
from kschedx.replay.simulate.live_pod import LivePod
from kschedx.replay.simulate.world import World

_MAX_NEW_NODES: Final = 200
Wanted = Callable[[SimulatedMaintenance], list[LivePod]]
"""Returns the pods of a simulation that are still Pending, and should not be."""


def looser_rules(world: World, live: LivePod, item: Rollable) -> Iterator[Edits]:
    """Yield the changes of a workload's placement rules with which its Pending pod gets a node."""

    def allows(edits: Edits) -> bool:
        is_rule = kind_of(edits) is RemedyKind.RELAX_RULE and HonorTaints not in map(type, edits)
        return is_rule and all(isinstance(edit, PodEdit) for edit in edits)

    evidence = evidence_of(world, live)
    if operator_of_pod(live.pod, world.snapshot) or not is_fixable(evidence.attempt):
        return
    problem = evidence.attempt, evidence.cluster, world.scheduler
    found = solve_pod(*problem, Hints(allows=allows), Review())
    yield from (each.edits for each in found if not each.harm)
    if any(isinstance(group.cause, PodToBeApartFrom) for group in evidence.left):
        yield from reversed([*with_preferred_anti_affinity(item)])


def room_for_drain(
    simulated: SimulatedMaintenance, plan: Maintenance
) -> Callable[[Wanted], MoreRoom]:
    """Return the search for the nodes or moves with which no wanted pod stays Pending.

    Other pods that were Pending already are scheduled first, so they need room too. The searches
    for different pods share their simulations.
    """
    cluster = plan.cluster
    plane = plan.control_plane
    pods = sum(len(cluster.nodes[name].pods) for name in plan.nodes) + len(cluster.waiting)

    @cache
    def run_with(edits: Edits) -> SimulatedMaintenance:
        choices = simulated.choices.repeat()
        return with_node_edits(plan, edits).simulate(choices) if edits else simulated

    def simulate(wanted: Wanted, edits: Edits) -> Ending:
        after = run_with(edits)
        pending = [live for live in wanted(after) if live.key not in after.world.not_checked]
        return Ending(not pending, lambda: evidence_of(after.world, pending[0]))

    def room_for(wanted: Wanted) -> MoreRoom:
        closed = plan.nodes
        if plan.replacement and not all(map(simulated.is_new, wanted(simulated))):
            closed = (simulated.stopped_at,)  # a node whose turn comes later can be used until then
        most = min(pods, _MAX_NEW_NODES)
        ending = cache(partial(simulate, wanted))
        return MoreRoom(
            cluster, plane.scheduler, ending, most, plan.nodes, closed, plane.autoscaling
        )

    return room_for


def competitors_for_new_node(
    stuck: SimulatedMaintenance, after: SimulatedMaintenance
) -> Iterator[LivePod]:
    """Yield the Pending pods that could take a new node before a pod which a budget awaits.

    The real queue is ordered by each pod's last attempt, which no snapshot shows.
    """
    world = after.world
    awaited = {live.key for live in stuck.awaited}
    bound = [e for e in world.events if e.code == "bound" and e.pod.key in awaited]
    new = {e.node for e in bound if e.node not in stuck.world.initial.cluster.nodes}
    lowest = min((event.pod.view.priority for event in bound), default=0)
    waiting = (p for p in world.store.pods.unsettled() if new and p.active and not p.node)
    old = (live for live in waiting if not after.is_new(live) and live.view.priority >= lowest)
    for live in {live.owner or live.key: live for live in old}.values():
        attempt = world.scheduler.attempt(live.view, world.initial.cluster, dry_runs=False)
        if new.intersection(attempt.feasible):
            yield live


def with_node_edits(plan: Maintenance, edits: Edits) -> Maintenance:
    """Return the drain in a cluster to which the edits have been applied."""
    cluster = plan.cluster
    for edit in edits:
        cluster = edit.apply_to_cluster(cluster)
    return replace(plan, snapshot=cluster.snapshot)
