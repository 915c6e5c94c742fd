"""Finds room for the Pending pods that keep a drain from finishing.

A PodDisruptionBudget allows the next eviction only once enough of its pods are Ready. If the
replacement of an evicted pod fits no node, the drain is stuck. These functions search for new
nodes, moves of other pods, or looser placement rules with which such a pod gets a node. A pod is
"awaited" if it was Pending even before the drain, and a blocking budget waits for it.
"""

from collections.abc import Callable, Iterator
from functools import cache, partial
from typing import Final

from kschedx.advice.edits.edit import Edits, PodEdit, remedy_kind_of
from kschedx.advice.edits.placement import HonorTaints
from kschedx.advice.remedies.new_nodes.more_room import RoomSearch, SimulationEnding
from kschedx.advice.remedies.node_search.edit_sets import is_fixable
from kschedx.advice.remedies.node_search.search import Hints, solve_pod
from kschedx.advice.remedies.relax_pod_affinity import with_preferred_anti_affinity
from kschedx.advice.remedy_kinds import RemedyKind
from kschedx.advice.trials.culprit import DROPS_NODE_RULE
from kschedx.advice.trials.review import Review
from kschedx.base.record import replace
from kschedx.changes.scenarios.drain.maintenance import Maintenance, SimulatedMaintenance
from kschedx.changes.scenarios.pending_pod import evidence_of
from kschedx.model.api.workloads.rollable import Rollable
from kschedx.model.cluster.scheduling.placement import RequiredNodeAffinity
from kschedx.model.cluster.workloads.operators import operator_of_pod
from kschedx.replay.engine.causes.neighbours import PodAntiAffinityConflict
from kschedx.replay.simulate.live_pod import LivePod
from kschedx.replay.simulate.world import World

_MAX_NEW_NODES: Final = 200
PendingPodSelector = Callable[[SimulatedMaintenance], list[LivePod]]
"""A function that selects the Pending pods of a simulated drain which should get a node."""


def find_looser_rules(world: World, live: LivePod, workload: Rollable) -> Iterator[Edits]:
    """Yield the changes of a workload's placement rules with which its Pending pod gets a node.

    `live` is that pod, and `world` is the cluster at the end of the simulated drain. A pod whose
    spec names its nodes keeps that rule, as it needs something that only those machines have.
    """
    is_pinned = RequiredNodeAffinity.of(live.pod).names_nodes

    def only_relaxes_rules(edits: Edits) -> bool:
        if is_pinned and any(isinstance(edit, DROPS_NODE_RULE) for edit in edits):
            return False
        # `HonorTaints` is left out, because drains have a remedy of their own for it.
        is_rule = remedy_kind_of(edits) is RemedyKind.RELAX_RULE and HonorTaints not in map(
            type, edits
        )
        return is_rule and all(isinstance(edit, PodEdit) for edit in edits)

    evidence = evidence_of(world, live)
    if operator_of_pod(live.pod, world.snapshot) or not is_fixable(evidence.attempt):
        return
    hints = Hints(allows=only_relaxes_rules)
    fixes = solve_pod(evidence.attempt, evidence.cluster, world.scheduler, hints, Review())
    yield from (fix.edits for fix in fixes if not fix.reason_to_avoid)
    is_kept_apart = any(
        isinstance(group.cause, PodAntiAffinityConflict) for group in evidence.remaining_groups
    )
    if is_kept_apart:  # by its own anti-affinity
        # Reversed, so that the edits which also stop the old pods first (maxSurge 0) come first.
        yield from reversed(list(with_preferred_anti_affinity(workload)))


def prepare_room_search(
    simulated: SimulatedMaintenance, plan: Maintenance
) -> Callable[[PendingPodSelector], RoomSearch]:
    """Return a function that sets up the search for new nodes or moves for a stuck drain.

    Its argument selects the pods that must not stay Pending. The searches for different pods share
    their simulations. `simulated` is the result of `plan` without any added room.
    """
    cluster = plan.cluster
    control_plane = plan.control_plane
    # One new node for each pod is always enough. Pods that were Pending already count too, as they
    # are scheduled first.
    pod_count = sum(len(cluster.nodes[name].pods) for name in plan.nodes) + len(cluster.waiting)

    @cache
    def run_with(edits: Edits) -> SimulatedMaintenance:
        choices = simulated.choices.repeat()  # the same order of events
        return with_node_edits(plan, edits).simulate(choices) if edits else simulated

    def simulate(wanted: PendingPodSelector, edits: Edits) -> SimulationEnding:
        """Run the drain with `edits`, and tell whether a selected pod surely stays Pending."""
        after = run_with(edits)
        pending = [live for live in wanted(after) if live.key not in after.world.not_checked]
        return SimulationEnding(
            is_solved=not pending, explain_pending_pod=lambda: evidence_of(after.world, pending[0])
        )

    def room_for(wanted: PendingPodSelector) -> RoomSearch:
        """Set up the search for room for the pods that `wanted` selects."""
        stay_cordoned = plan.nodes  # the search must not propose to uncordon these
        is_upgrade = plan.replacement is not None
        if is_upgrade and not all(map(simulated.is_new, wanted(simulated))):
            # A pod that is Pending already can use a node whose turn in the upgrade comes later.
            # So only the node whose drain got stuck has to stay cordoned.
            stay_cordoned = (simulated.stuck_node_name,)
        return RoomSearch(
            cluster,
            control_plane.scheduler,
            simulate=cache(partial(simulate, wanted)),
            max_nodes=min(pod_count, _MAX_NEW_NODES),
            nodes_to_copy=plan.nodes,
            stay_cordoned=stay_cordoned,
            autoscaling=control_plane.autoscaling,
            drained=plan.selector,
        )

    return room_for


def competitors_for_new_node(
    stuck: SimulatedMaintenance, after: SimulatedMaintenance
) -> Iterator[LivePod]:
    """Yield the Pending pods that could take a new node before a pod which a budget awaits.

    `stuck` is the drain without new nodes, and `after` is the drain with them. The real scheduler
    orders its queue by each pod's last attempt, which no snapshot shows. So a pod that loses in the
    simulation may win in the cluster.
    """
    world = after.world
    awaited_keys = {live.key for live in stuck.awaited_pods}
    bindings = [e for e in world.events if e.code == "bound" and e.pod.key in awaited_keys]
    new_nodes = {e.node for e in bindings if e.node not in stuck.world.initial.cluster.nodes}
    if not new_nodes:
        return
    lowest_priority = min(event.pod.view.priority for event in bindings)

    one_pod_per_owner: dict[object, LivePod] = {}
    for live in world.store.pods.unready_or_terminating():
        is_pending = live.active and not live.node
        if is_pending and not after.is_new(live) and live.view.priority >= lowest_priority:
            one_pod_per_owner[live.owner or live.key] = live
    for live in one_pod_per_owner.values():
        attempt = world.scheduler.attempt(live.view, world.initial.cluster, dry_runs=False)
        if new_nodes.intersection(attempt.feasible_nodes):
            yield live


def with_node_edits(plan: Maintenance, edits: Edits) -> Maintenance:
    """Return the plan for the same drain, in a cluster to which the edits have been applied."""
    cluster = plan.cluster
    for edit in edits:
        cluster = edit.apply_to_cluster(cluster)
    return replace(plan, snapshot=cluster.snapshot)
