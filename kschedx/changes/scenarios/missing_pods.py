"""Why workloads lack Ready pods at the end of any change."""

from functools import partial

from kschedx.base.record import replace
from kschedx.changes.scenarios.pending_pod import evidence_with_autoscaler, pending_summary
from kschedx.changes.scenarios.pods import state_on_node, why_not_removed
from kschedx.changes.scenarios.summary import ENDLESS, Summary
from kschedx.diagnosis.rows.refusals import refusal_reason, refusal_rows
from kschedx.model.api.policy import PodDisruptionBudget
from kschedx.model.cluster.claims import (
    bound_volumes,
    satisfies_volume_affinity,
    volume_node_affinity,
)
from kschedx.model.cluster.ownership import Owner
from kschedx.model.cluster.placement import HOSTNAME, ZONE
from kschedx.replay.simulate.controllers.facts import Basis
from kschedx.replay.simulate.controllers.kinds import controller_of
from kschedx.replay.simulate.effect_reader import active_pods_of
from kschedx.replay.simulate.live_pod import LivePod
from kschedx.replay.simulate.pod_limit import room_if_too_small
from kschedx.replay.simulate.world import World


def why_missing(world: World, owner: Owner, new_pod: str = "") -> Summary:
    """Return why a workload lacks Ready pods. The summary is empty if nothing shows why.

    `new_pod` is what to call a pod with a generated name, such as "its new pod".
    """
    name = partial(pod_name, world, generated=new_pod)
    if failure := world.stopped_because or failure_of(world, owner):
        return Summary(failure)
    pods = active_pods_of(owner, world.store)
    for why in filter(None, (world.never_tainted.get(live.node) for live in pods)):
        return Summary(why)
    if waiting := _waiting(world, owner):
        return why_no_place(world, waiting[0], new_pod)
    if refusal := world.refusal_of(owner):
        rows = tuple(refusal_rows(refusal))
        return Summary(
            refusal_reason(refusal),
            rows,
            symptom=f"{new_pod or f'a new pod of {owner}'} is refused",
        )
    for live in (live for live in pods if not live.ready and not world.initial.has(live)):
        if obstacle := world.cannot_start.get(live.uid):
            return Summary(obstacle.clause, symptom=f"{name(live)} {obstacle.predicate}")
        if held := world.attachments.attached_elsewhere(live.pod, world.snapshot):
            why = held[0].sentence(live.pod.namespace)
            return Summary(why, symptom=f"{name(live)} cannot start")
    for live in world.store.pods_of_workload(owner):
        if live.terminating and not live.terminal:
            disk = unreachable_volume(world, owner) if world.failed_nodes else ""
            return Summary(disk or f"pod {live.key} {why_not_removed(world, live)}")
    unready = (live for live in pods if not live.ready)
    return next(
        (Summary(f"{name(p)} {state_on_node(p, world)}") for p in unready),
        _why_too_many(world, owner),
    )


def _why_too_many(world: World, owner: Owner) -> Summary:
    """Return why the pods that were only counted get no node; empty if that is not known."""
    room = room_if_too_small(world, owner)
    if room is None:
        return Summary()
    clause = too_little_room_clause(room, world.store.workloads[owner].desired_pods)
    return Summary(clause, symptom="not all of its pods get a node")


def unreachable_volume(world: World, owner: Owner) -> str:
    """Return a clause on a workload's volume that no working node can reach; else ""."""
    alive = [node.labels for name, node in world.cluster.nodes.items() if not world.is_dead(name)]
    for live in active_pods_of(owner, world.initial.store):
        for claim, volume in bound_volumes(live.pod, world.snapshot):
            terms = volume_node_affinity(volume)
            if terms and not any(satisfies_volume_affinity(terms, labels) for labels in alive):
                node = world.cluster.nodes.get(live.node)
                is_local = any(rule.key == HOSTNAME for term in terms for rule in term.labels)
                zone = node.labels.get(ZONE) if node and not is_local else None
                place = f"a disk in zone {zone}" if zone else "a disk"
                return f"claim {claim} has {place} that no working node can reach"
    return ""


def failure_of(world: World, owner: Owner) -> str:
    """Return why a workload has failed for good, as a Job can; empty if it has not."""
    return controller_of(world, owner).failure if owner in world.store.workloads else ""


def has_unknown_roles(world: World, owner: Owner) -> bool:
    """Return whether an unknown operator runs the workload's pods, which may then not be peers."""
    return owner in world.store.workloads and controller_of(world, owner).basis is Basis.ASSUMED


def why_undecided(world: World, owner: Owner) -> str:
    """Return why it is not known whether a workload gets its missing pods; empty if it is known."""
    if not world.settled:
        return ENDLESS.cause
    missing = [live for live in active_pods_of(owner, world.store) if not live.ready]
    if not missing and world.count_unsimulated_pods(owner):
        if room_if_too_small(world, owner) is not None:
            return ""
        return f"only some pods of {owner} were simulated"
    return next(filter(None, (world.not_checked.get(live.key) for live in missing)), "")


def too_little_room_clause(room: int, wanted: int) -> str:
    """Return why a workload gets stuck although all of its simulated pods have nodes."""
    return f"even empty nodes would hold only {room} of its {wanted} pods"


def _waiting(world: World, owner: Owner) -> list[LivePod]:
    """Return the workload's pods without a node, the new ones first."""
    return sorted(
        (p for p in active_pods_of(owner, world.store) if not p.node), key=world.initial.has
    )


def pod_name(world: World, live: LivePod, generated: str = "") -> str:
    """Name a pod. A generated name is in no cluster, so its workload stands for it."""
    if world.initial.has(live) or live.owner is None:
        return f"pod {live.key}"
    if live.ordinal is not None or live.key in world.initial.store.pods:
        return f"the new {live.key}"
    return generated or f"a new pod of {world.store.workload_of(live)}"


def why_no_place(world: World, live: LivePod, new_pod: str = "") -> Summary:
    """Return the diagnosis of a pod that is Pending at the end of a simulation."""
    evidence = evidence_with_autoscaler(world, live)
    # With the budgets, the diagnosis would explain a simulated drain again.
    budgets = evidence.snapshot.all(PodDisruptionBudget)
    cluster = evidence.cluster.without_objects(PodDisruptionBudget, list(budgets))
    return pending_summary(
        replace(evidence, cluster=cluster, before=world.initial.cluster),
        pod_name(world, live, new_pod),
        world.initial.cluster,
    )
