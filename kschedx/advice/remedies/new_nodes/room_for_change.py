"""Sets up the search for the new nodes, or moves of pods, that the user's change needs.

The goal is to remove one risk of the change, such as a stuck rollout. `RoomSearch` searches by
simulating the change again and again, and this module connects the two. It also records why pods
stay Pending on the way, so that the answer can say what would stop the rollout next.
"""

from collections.abc import Sequence
from functools import partial
from typing import Final

from kschedx.advice.edits.edit import Edits
from kschedx.advice.remedies.new_nodes.more_room import RoomSearch, SimulationEnding
from kschedx.advice.trials.goal import GoalSearch, SimulatedEdits
from kschedx.advice.trials.risk_of_change import changed_nodes
from kschedx.advice.trials.search import ProposedEdits
from kschedx.changes.detection.runs import drain_in
from kschedx.changes.scenarios.pending_pod import pending_summary
from kschedx.diagnosis.evidence import Evidence
from kschedx.model.cluster.workloads.ownership import Owner, workload_kind
from kschedx.replay.simulate.effect import harmed_effects
from kschedx.replay.simulate.pod_limit import has_huge_pending_workload
from kschedx.rows.row import Label, Row

_MAX_NEW_NODES: Final = 200


def room_search_for(goal: GoalSearch, *, for_others_too: bool = True) -> RoomSearch | None:
    """Return the search for the room that removes the goal's risk; None if it does not apply.

    With `for_others_too`, the other workloads that the change leaves short must get room as well.
    """
    # A stuck drain has a search of its own. An endless queue of pods would fill any new node.
    if goal.drain is not None or has_huge_pending_workload(goal.run.world):
        return None
    # Such a rollout is stuck only because pods that fail now are assumed never to recover.
    if goal.rollout is not None and goal.rollout.worst_run.pods_assumed_not_to_recover:
        return None
    owners = [goal.owner]
    if goal.rollout is None and for_others_too:
        for effect in harmed_effects(goal.run.effects):
            if effect.owner != goal.owner:
                owners.append(effect.owner)
    return _build_search(goal, owners)


def _build_search(goal: GoalSearch, owners: Sequence[Owner]) -> RoomSearch:
    """Return the search for room for these workloads, the first of which is the goal's."""
    world = goal.run.world
    control_plane = goal.run.scenario.control_plane
    other_owners = owners[1:]

    def simulate(edits: Edits) -> SimulationEnding:
        tried = goal.simulate(ProposedEdits(edits))
        analysis = tried.for_first_failing_workload.rollout
        # The thieves are the pods that took the room which the rollout's old pods had freed.
        thieves = analysis.run_report.thieves if analysis else ()
        is_solved = tried.reaches_goal and not tried.pending_pods(other_owners)
        live_thieves = (tried.run.world.store.pods.get(thief.pod) for thief in thieves)
        competitor = next((live.pod for live in live_thieves if live), None)
        explain = partial(_explain_pending_pod, tried, owners)
        missing_pods = _count_missing_pods(tried, owners)
        spare_places = _count_spare_places(tried) if is_solved else 0
        return SimulationEnding(is_solved, explain, competitor, missing_pods, spare_places)

    # The nodes that pods have left in the change are copied by preference, the latest first.
    vacated_nodes = [
        event.node
        for event in reversed(world.events)
        if event.code in ("stopped", "gone", "node-failed") and event.node in goal.cluster.nodes
    ]
    # A generous count of the pods that can need a node. More nodes than that cannot help.
    workloads = [member.workload_after() for member in (goal, *goal.same_cause_goals)]
    replicas = sum(workload.replicas if workload else 1 for workload in workloads)
    pod_count = len(world.cluster.waiting) + len(goal.cluster.waiting) + 2 * replicas
    scheduler = control_plane.scheduler_for(goal.typical_pod())
    drain = drain_in(goal.run)
    return RoomSearch(
        goal.cluster,
        scheduler,
        simulate,
        min(pod_count, _MAX_NEW_NODES),
        vacated_nodes,
        changed_nodes(goal),
        control_plane.autoscaling,
        world.lost_zones,
        drain.maintenance.selector if drain else None,
    )


def _count_missing_pods(tried: SimulatedEdits, owners: Sequence[Owner]) -> int:
    """Return how many pods have yet to get a node. A stuck rollout has not created them all."""
    if tried.rollout is None:
        return len(tried.pending_pods(owners))
    run = tried.rollout.worst_run
    return run.desired_count - sum(bool(live.node) for live in run.new_pods)


def _count_spare_places(tried: SimulatedEdits) -> int:
    """Return how many more of the workload's pods would fit their nodes, by requests alone."""
    world = tried.world
    places = 0
    pod_by_node = {live.node: live.view for live in world.store.pods_of_workload(tried.owner)}
    for name, pod in pod_by_node.items():
        if node := world.cache.node(name):
            places += max(node.free_places_for(pod), 0)
    return places


def _explain_pending_pod(tried: SimulatedEdits, owners: Sequence[Owner]) -> Evidence | None:
    """Return the evidence on the pod that needs a node next; None if no pod does.

    For a rollout, also record it in `goal.obstacles` if its kind of cause is a new one.
    """
    goal = tried.goal
    evidence = tried.for_first_failing_workload.waiting_pod(owners)
    if evidence is not None and tried.rollout is not None:
        # A stage is a category of causes, such as taints or capacity. Later on, a mix of stages
        # comes from the nodes that the search has added, and is no new obstacle.
        stages = frozenset(group.stage for group in evidence.remaining_groups)
        if len(stages) == 1 or not goal.obstacles:
            goal.obstacles.setdefault(stages, evidence)
    return evidence


def later_obstacle(goal: GoalSearch) -> Row | None:
    """Return a row on what would stop a later pod of the rollout, or None.

    The risk's own `obstacles` are those of the pod at which the rollout stops.
    """
    if len(goal.risk.obstacles) > 1:
        return None
    for evidence in list(goal.obstacles.values())[1:]:
        nodes = evidence.funnel.remaining_nodes
        is_only_on_added_nodes = bool(nodes) and goal.cluster.nodes.keys().isdisjoint(nodes)
        if not is_only_on_added_nodes:
            # Only a pod with an ordinal, as in a StatefulSet, has a name that can be predicted.
            has_known_name = workload_kind(goal.owner.kind).has_ordinals
            pod_name = evidence.pod.name if has_known_name else "a later pod"
            return Row(
                Label.THEN, pending_summary(evidence, pod_name).reason, is_from_simulation=True
            )
    return None
