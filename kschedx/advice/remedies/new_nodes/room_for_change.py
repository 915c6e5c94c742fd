"""Sets up the search for the room that a change needs, and notes the obstacles that it meets."""

from collections.abc import Sequence
from functools import partial
from typing import Final

from kschedx.advice.edits.edit import Edits
from kschedx.advice.remedies.new_nodes.more_room import Ending, MoreRoom
from kschedx.advice.trials.goal import Goal, Tried
from kschedx.advice.trials.risk_of_change import changed_nodes
from kschedx.advice.trials.search import Trial
from kschedx.changes.scenarios.pending_pod import pending_summary
from kschedx.diagnosis.explain.evidence import Evidence
from kschedx.diagnosis.rows.row import Label, Row
from kschedx.model.cluster.ownership import Owner, workload_kind
from kschedx.replay.simulate.effect import harmed_effects
from kschedx.replay.simulate.pod_limit import has_endless_queue

_MAX_NEW_NODES: Final = 200


def room_for(goal: Goal, *, for_others_too: bool = True) -> MoreRoom | None:
    """Return the search for room; None if the risk is not that a pod lacks a node.

    With `for_others_too`, the other workloads that the change leaves short get room as well.
    """
    if goal.drain is not None or has_endless_queue(goal.run.world):
        return None
    if goal.rollout is not None and goal.rollout.worst.doubted_pods:
        return None
    owners = [goal.owner]
    if goal.rollout is None and for_others_too:
        owners += (
            each.owner for each in harmed_effects(goal.run.effects) if each.owner != goal.owner
        )
    return _room_for(goal, owners)


def _room_for(goal: Goal, owners: Sequence[Owner]) -> MoreRoom:
    world = goal.run.world
    plane = goal.run.scenario.control_plane

    def simulate(edits: Edits) -> Ending:
        tried = goal.simulate(Trial(edits))
        stuck = tried.first_failing.rollout
        room_takers = stuck.run.thieves if stuck else ()
        competitors = filter(
            None, (tried.run.world.store.pods.get(each.pod) for each in room_takers)
        )
        is_solved = tried.reaches_goal and not tried.pending_pods(owners[1:])
        return Ending(
            is_solved,
            partial(_next_obstacle, tried, owners),
            next((live.pod for live in competitors), None),
        )

    stopped = (
        e.node for e in reversed(world.events) if e.code in ("stopped", "gone", "node-failed")
    )
    models = [name for name in stopped if name in goal.cluster.nodes]
    items = [each.item() for each in (goal, *goal.alike)]
    replicas = sum(item.replicas if item else 1 for item in items)
    pods = len(world.cluster.waiting) + len(goal.cluster.waiting) + 2 * replicas
    scheduler = plane.scheduler_for(goal.pod())
    return MoreRoom(
        goal.cluster,
        scheduler,
        simulate,
        min(pods, _MAX_NEW_NODES),
        models,
        changed_nodes(goal),
        plane.autoscaling,
        world.lost_zones,
    )


def _next_obstacle(tried: Tried, owners: Sequence[Owner]) -> Evidence | None:
    """Replay the pod that needs a node next, and note it if it meets a new kind of obstacle."""
    goal = tried.goal
    evidence = tried.first_failing.waiting_pod(owners)
    if evidence is not None and tried.rollout is not None:
        stages = frozenset(group.stage for group in evidence.left)
        if len(stages) == 1 or not goal.obstacles:  # mixed causes come from the added nodes
            goal.obstacles.setdefault(stages, evidence)
    return evidence


def later_obstacle(goal: Goal) -> Row | None:
    """Return what would stop a rollout once its first obstacle is gone."""
    for evidence in list(goal.obstacles.values())[1:]:
        left = evidence.funnel.remaining_nodes
        if not left or not goal.cluster.nodes.keys().isdisjoint(left):  # not only a fix's nodes
            pod = (
                evidence.pod.name if workload_kind(goal.owner.kind).has_ordinals else "a later pod"
            )
            return Row(Label.THEN, pending_summary(evidence, pod).reason, is_replayed=True)
    return None
