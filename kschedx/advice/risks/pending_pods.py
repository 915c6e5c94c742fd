"""Proposes what `why` has for a pod that finds no place, and the room that all such pods need."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from functools import partial
from typing import Final

from kschedx.advice.cut import would_be_shown
from kschedx.advice.edits.added_nodes import AddNode
from kschedx.advice.edits.edit import Edit, Edits, PodEdit
from kschedx.advice.edits.nodes import NodeEdit
from kschedx.advice.edits.placement import HonorTaints
from kschedx.advice.edits.priority import RaisePriority
from kschedx.advice.edits.resources import CapRequest
from kschedx.advice.pods.search import Hints, solve_pod
from kschedx.advice.pods.strategies import with_preferred_anti_affinity
from kschedx.advice.proposers.proposals import Proposals
from kschedx.advice.remedy_kinds import RemedyKind
from kschedx.advice.review import Review
from kschedx.advice.risks.goal import ChangeTrial, Goal, Tried
from kschedx.advice.risks.more_room import Ending, MoreRoom
from kschedx.base.record import replace
from kschedx.changes.risks.risk import RiskCode
from kschedx.changes.safety.detectors.availability import preemptors_of
from kschedx.changes.safety.runs import drain_in
from kschedx.changes.scenarios.pending_pod import evidence_of, pending_summary, with_autoscaler
from kschedx.diagnosis.explain.evidence import Evidence
from kschedx.diagnosis.explain.investigation import investigate
from kschedx.diagnosis.rows.row import Label, Row
from kschedx.model.api.node import Node
from kschedx.model.api.workloads.workload import Rollable
from kschedx.model.cluster.ownership import Owner, workload_kind
from kschedx.replay.engine.scheduler import Ability
from kschedx.replay.simulate.effect import harmed_in
from kschedx.replay.simulate.effect_reader import pods_under
from kschedx.replay.simulate.live_pod import LivePod
from kschedx.replay.simulate.pod_limit import has_endless_queue

_MAX_NEW_NODES: Final = 200


def pod_without_node(goal: Goal) -> Evidence | None:
    """Replay a pod of the workload at risk that the change leaves without a node."""
    if _pending(goal.without_edits, [goal.owner]) or goal.risk.code is RiskCode.NO_RESTART:
        return _waiting_pod(goal.without_edits, [goal.owner])
    return None


def as_for_pending_pod(goal: Goal, *, only_corrections: bool = False) -> Iterator[ChangeTrial]:
    """Yield the edits of the template or the nodes with which `why` gets that pod a node."""
    if goal.rollout is not None:
        found = goal.rollout.pending
    else:
        first = pod_without_node(goal)
        found = investigate(with_autoscaler(first, goal.run.world)) if first else None
    if found is None:
        return
    evidence, cluster, proposals = found.evidence, goal.cluster, Proposals(found)
    scheduler = goal.run.scenario.control_plane.scheduler_for(evidence.pod)
    can_change = isinstance(goal.item(), Rollable) or goal.owner in goal.run.world.subjects

    def is_usable(edit: Edit) -> bool:
        if isinstance(edit, CapRequest):
            return edit.stored_in(cluster) is not None
        if isinstance(edit, NodeEdit):
            return edit.node in cluster.nodes and edit.node not in changed_nodes(goal)
        return can_change and isinstance(edit, PodEdit) and not isinstance(edit, RaisePriority)

    def allows(edits: Edits) -> bool:
        wanted = not only_corrections or edits in proposals.edits
        return wanted and all(map(is_usable, edits)) and proposals.proposer.allows(edits)

    if Ability.BATCH in scheduler.abilities or (only_corrections and not proposals.edits):
        return
    hints = Hints(proposals.edits, allows, never_met=evidence.never_met)
    solved = solve_pod(evidence.attempt, evidence.cluster, scheduler, hints, Review())
    yield from (ChangeTrial(each.edits, model=each) for each in solved if not each.harm)


def for_missing_pod(goal: Goal) -> Iterator[ChangeTrial | Edits]:
    """Yield the fixes for a workload that lacks a pod, and has no stuck rollout."""
    if goal.rollout is not None or goal.drain is not None:
        return
    if isinstance(item := goal.item(), Rollable) and _pending(goal.without_edits, [goal.owner]):
        yield from filter(None, [HonorTaints.for_all(item.template.spec)])
        yield from with_preferred_anti_affinity(item)
    yield from as_for_pending_pod(goal)
    yield from more_room(goal)


def more_room(goal: Goal) -> Iterator[ChangeTrial]:
    """Yield the moves or the nodes with which all workloads get their pods, or else this one."""
    if has_endless_queue(goal.run.world):
        return
    owners = [goal.owner]
    if goal.rollout is None:
        owners += (each.owner for each in harmed_in(goal.run.effects) if each.owner != goal.owner)
    room = _room_for(goal, owners)
    if would_be_shown(RemedyKind.MOVE_POD, goal.working):
        yield ChangeTrial(room.find_moves(at_any_price=False), is_exact=True)
    if not workload_kind(goal.owner.kind).one_per_node and would_be_shown(
        RemedyKind.GROW_POOL, goal.working
    ):
        edits = room.find() or (_room_for(goal, owners[:1]).find() if owners[1:] else ())
        if goal.run.world.lost_zones:  # a new node must not be in the zone that fails
            edits = tuple(replace(e, in_zone=True) if isinstance(e, AddNode) else e for e in edits)
        yield ChangeTrial(edits, is_exact=True)
    if not goal.working and goal.rollout is not None:
        yield ChangeTrial(room.find_moves(at_any_price=True), is_exact=True)


def _room_for(goal: Goal, owners: Sequence[Owner]) -> MoreRoom:
    world, plane = goal.run.world, goal.run.scenario.control_plane

    def simulate(edits: Edits) -> Ending:
        tried = goal.simulate(ChangeTrial(edits))
        thieves = tried.rollout.run.thieves if tried.rollout else ()
        competitors = filter(None, (tried.run.world.store.pods.get(each.pod) for each in thieves))
        is_solved = tried.reaches_goal and not _pending(tried, owners[1:])
        return Ending(
            is_solved,
            partial(_waiting_pod, tried, owners),
            next((live.pod for live in competitors), None),
        )

    stopped = (
        e.node for e in reversed(world.events) if e.code in ("stopped", "gone", "node-failed")
    )
    models = [name for name in stopped if name in goal.cluster.nodes]
    item = goal.item()
    pods = (
        len(world.cluster.waiting) + len(goal.cluster.waiting) + 2 * (item.replicas if item else 1)
    )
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


def changed_nodes(goal: Goal) -> set[str]:
    """Return the nodes that the change closes or removes. A fix must not count on them."""
    drain, now = drain_in(goal.run), goal.run.world.snapshot
    before = goal.cluster.snapshot
    changed = set(drain.maintenance.nodes if drain else ())
    for name in before.changed_keys(Node, now):
        old, new = before.get(Node, name), now.get(Node, name)
        if (
            old is None
            or new is None
            or old.spec != new.spec
            or old.labels.items() - new.labels.items()
        ):
            changed.add(name)
    return changed


def _pending(tried: Tried, owners: Sequence[Owner]) -> list[LivePod]:
    world = tried.run.world
    pods = (live for owner in owners for live in pods_under(owner, world.store))
    return [
        live
        for live in pods
        if not (live.node or world.initial.has(live) or live.key in world.not_checked)
    ]


def _waiting_pod(tried: Tried, owners: Sequence[Owner]) -> Evidence | None:
    """Replay the pod that needs a place next, and note it if it meets a new kind of obstacle."""
    goal, world = tried.goal, tried.run.world
    if goal.risk.code is RiskCode.NO_RESTART:
        restart = tried.failing_restart
        return restart.evidence() if restart and restart.gets_node is False else None
    if tried.rollout is None:
        # A victim may fit nowhere else, or never come back. Room for the newcomer spares it too.
        pods = _pending(tried, [*owners, *sorted(world.subjects)]) or preemptors_of(
            goal.owner, world
        )
        return evidence_of(world, pods[0]) if pods else None
    live = tried.rollout.worst.stuck_pod
    if live is None or live.node:
        return None
    evidence = evidence_of(tried.rollout.worst.world, live)
    stages = frozenset(group.stage for group in evidence.left)
    if len(stages) == 1 or not goal.obstacles:  # mixed causes come from the added nodes
        goal.obstacles.setdefault(stages, evidence)
    return evidence


def later_obstacle(goal: Goal) -> Row | None:
    """Return what would stop a rollout once its first obstacle is gone."""
    for evidence in list(goal.obstacles.values())[1:]:
        left = evidence.funnel.left_nodes
        if not left or not goal.cluster.nodes.keys().isdisjoint(left):  # not only a fix's nodes
            pod = (
                evidence.pod.name if workload_kind(goal.owner.kind).has_ordinals else "a later pod"
            )
            return Row(Label.THEN, pending_summary(evidence, pod).reason, is_replayed=True)
    return None
