"""Explains why a workload lacks Ready pods at the end of a simulation.

This serves rollouts, drains and failures of nodes alike. A typical result is "the new pod stays
Pending", together with the reason why no node fits it. `World` is the simulated cluster in its
final state, `world.initial` is the cluster before the change, and a `LivePod` is a pod in either.
"""

from collections.abc import Iterable

from kschedx.base.record import replace
from kschedx.changes.scenarios.pending_pod import evidence_with_autoscaler, pending_summary
from kschedx.changes.scenarios.pods import describe_unready_pod, why_not_removed
from kschedx.changes.scenarios.summary import ENDLESS_SUMMARY, Summary
from kschedx.model.api.policy import PodDisruptionBudget
from kschedx.model.cluster.scheduling.placement import HOSTNAME, ZONE
from kschedx.model.cluster.storage.claims import (
    bound_volumes,
    satisfies_volume_affinity,
    volume_node_affinity,
)
from kschedx.model.cluster.workloads.ownership import Owner
from kschedx.replay.simulate.controllers.facts import Basis
from kschedx.replay.simulate.controllers.kinds import controller_of
from kschedx.replay.simulate.effect_reader import active_pods_of, why_workload_failed
from kschedx.replay.simulate.live_pod import LivePod
from kschedx.replay.simulate.pod_limit import capacity_if_too_small
from kschedx.replay.simulate.world import World
from kschedx.rows.refusals import refusal_reason, refusal_rows


def why_pods_are_missing(world: World, owner: Owner, new_pod: str = "") -> Summary:
    """Return why a workload lacks Ready pods. The summary is empty if nothing shows why.

    `new_pod` is what to call a pod with a generated name, such as "its new pod".
    """
    # `stopped_because` says why the control plane has stopped; it is empty while that works.
    if failure := world.stopped_because or why_workload_failed(world, owner):
        return Summary(failure)
    pods = active_pods_of(owner, world.store)
    for live in pods:
        # The pod is on a failed node, and the node controller does not evict it.
        if why := world.why_no_eviction.get(live.node):
            return Summary(why)
    if pending := _pods_without_node(world, owner):
        return why_pod_stays_pending(world, pending[0], new_pod)
    if refusal := world.refusal_of(owner):
        rows = tuple(refusal_rows(refusal))
        name = new_pod or f"a new pod of {owner}"
        return Summary(refusal_reason(refusal), rows, symptom=f"{name} is refused")

    unready = [live for live in pods if not live.ready]
    if summary := _why_not_started(world, unready, new_pod) or _why_still_terminating(world, owner):
        return summary
    if unready:
        first = unready[0]
        return Summary(f"{pod_name(world, first, new_pod)} {describe_unready_pod(first, world)}")
    return _why_too_many(world, owner)


def _why_not_started(world: World, unready: Iterable[LivePod], new_pod: str) -> Summary | None:
    """Return why one of the new pods among `unready` cannot start on its node; else None."""
    for live in unready:
        if world.initial.has_pod(live):
            continue
        if obstacle := world.cannot_start.get(live.uid):
            symptom = f"{pod_name(world, live, new_pod)} {obstacle.verb_phrase}"
            return Summary(obstacle.clause, symptom=symptom)
        if volumes := world.attachments.attached_elsewhere(live.pod, world.snapshot):
            why = volumes[0].sentence(live.pod.namespace)
            return Summary(why, symptom=f"{pod_name(world, live, new_pod)} cannot start")
    return None


def _why_still_terminating(world: World, owner: Owner) -> Summary | None:
    """Return why a deleted pod of the workload is not gone; None if it has no such pod."""
    for live in world.store.pods_of_workload(owner):
        if live.terminating and not live.terminal:
            # If no working node can reach its volume, removing the pod would not help either.
            lost_volume = describe_unreachable_volume(world, owner) if world.failed_nodes else ""
            return Summary(lost_volume or f"pod {live.key} {why_not_removed(world, live)}")
    return None


def _why_too_many(world: World, owner: Owner) -> Summary:
    """Return why a workload with too many pods to simulate cannot get nodes for all of them.

    The summary is empty unless even empty nodes would be too small for it.
    """
    room = capacity_if_too_small(world, owner)
    if room is None:
        return Summary()
    clause = too_little_room_clause(room, world.store.workloads[owner].desired_pods)
    return Summary(clause, symptom="not all of its pods get a node")


def describe_unreachable_volume(world: World, owner: Owner) -> str:
    """Return a clause on a workload's volume that no working node can reach; else ""."""
    working_node_labels = [
        node.labels for name, node in world.cluster.nodes.items() if not world.is_node_dead(name)
    ]
    for live in active_pods_of(owner, world.initial.store):
        for claim, volume in bound_volumes(live.pod, world.snapshot):
            terms = volume_node_affinity(volume)
            if not terms:
                continue
            if any(satisfies_volume_affinity(terms, labels) for labels in working_node_labels):
                continue
            # Name the zone, unless the volume is tied to a single node.
            node = world.cluster.nodes.get(live.node)
            is_local = any(rule.key == HOSTNAME for term in terms for rule in term.labels)
            zone = node.labels.get(ZONE) if node and not is_local else None
            disk = f"a disk in zone {zone}" if zone else "a disk"
            return f"claim {claim} has {disk} that no working node can reach"
    return ""


def has_unknown_roles(world: World, owner: Owner) -> bool:
    """Return whether an unknown operator runs the workload, whose pods may then differ in role."""
    return (
        owner in world.store.workloads and controller_of(world, owner).model_basis is Basis.ASSUMED
    )


def why_undecided(world: World, owner: Owner) -> str:
    """Return why it is not known whether a workload gets its missing pods; empty if it is known."""
    if not world.settled:
        return ENDLESS_SUMMARY.cause
    missing = [live for live in active_pods_of(owner, world.store) if not live.ready]
    if not missing and world.count_unsimulated_pods(owner):
        if capacity_if_too_small(world, owner) is not None:
            return ""  # it is certain that the other pods do not all fit
        return f"only some pods of {owner} were simulated"
    return next(filter(None, (world.not_checked.get(live.key) for live in missing)), "")


def too_little_room_clause(room: int, wanted: int) -> str:
    """Return the clause that says that the nodes can hold only `room` of the `wanted` pods."""
    return f"even empty nodes would hold only {room} of its {wanted} pods"


def _pods_without_node(world: World, owner: Owner) -> list[LivePod]:
    """Return the workload's pods without a node, the new ones first."""
    pods = (live for live in active_pods_of(owner, world.store) if not live.node)
    return sorted(pods, key=world.initial.has_pod)


def pod_name(world: World, live: LivePod, generated: str = "") -> str:
    """Return the words that name a pod in a sentence, such as "pod shop/db-0".

    A name that the simulation has generated would mean nothing to the user. Such a pod is called
    `generated`, or else is named by its workload.
    """
    if world.initial.has_pod(live) or live.owner is None:
        return f"pod {live.key}"
    # A new pod with a predictable name, as in a StatefulSet.
    if live.ordinal is not None or live.key in world.initial.store.pods:
        return f"the new {live.key}"
    return generated or f"a new pod of {world.store.workload_of(live)}"


def why_pod_stays_pending(world: World, live: LivePod, new_pod: str = "") -> Summary:
    """Return why a pod is Pending at the end of a simulation.

    `new_pod` is what to call the pod if its name is generated.
    """
    evidence = evidence_with_autoscaler(world, live)
    # Hide the disruption budgets. Otherwise the diagnosis would explain the simulated drain again.
    budgets = evidence.snapshot.all(PodDisruptionBudget)
    cluster = evidence.cluster.without_objects(PodDisruptionBudget, list(budgets))
    return pending_summary(
        replace(evidence, cluster=cluster, cluster_before=world.initial.cluster),
        pod_name(world, live, new_pod),
        world.initial.cluster,
    )
