"""The names and states of simulated pods, in words."""

from collections.abc import Iterable
from typing import Final

from kschedx.base.words import inflect, join_few_names
from kschedx.model.cluster.health import fault_of
from kschedx.model.cluster.names import name_owner, relative_name
from kschedx.model.ecosystem.kubelet import IMAGE_ERRORS, IN_PROGRESS
from kschedx.replay.simulate.live_pod import LivePod
from kschedx.replay.simulate.world import World

_MAX_WORKLOADS: Final = 2


def name_pods(pods: Iterable[LivePod], world: World, namespace: str = "") -> str:
    """Name pods by their workloads, such as "2 pods of Deployment web and pod low"."""
    by_workload: dict[str, set[str]] = {}
    for live in pods:
        owner = world.store.workload_of(live)
        name = f"pod {relative_name(live.key, namespace)}"
        if owner is not None:
            name = name_owner(owner, namespace)
        by_workload.setdefault(name, set()).add(live.key if owner is not None else "")
    if len(by_workload) > _MAX_WORKLOADS:
        count = sum(map(len, by_workload.values()))
        first, keys = next(iter(by_workload.items()))
        if keys == {""}:
            return f"{first} and {count - 1} other pods"
        return f"{count} pods of {first} and {len(by_workload) - 1} other workloads"
    return " and ".join(
        name if keys == {""} else f"{inflect(len(keys), 'a pod', f'{len(keys)} pods')} of {name}"
        for name, keys in by_workload.items()
    )


def why_not_removed(world: World, live: LivePod) -> str:
    """Explain why a deleted pod still exists, for example because a finalizer holds it.

    The caller puts the pod's name in front, to get a sentence such as "db-0 is deleted, but the
    kubelet of n1 does not respond".
    """
    if live.node in world.initial.dead_nodes or live.node in world.failed_nodes:
        return f"is deleted, but {world.initial.why_dead(live.node)}"
    if finalizers := live.pod.holding_finalizers:
        return f"is deleted, but held by the finalizer {join_few_names(finalizers)}"
    return "is deleted, but has not stopped long after its grace period"


def state_on_node(live: LivePod, world: World) -> str:
    """Return the end of a sentence on a pod that has a node, but is not Ready."""
    status = live.pod.status
    on_node = f"is on {live.node}"
    if world.is_dead(live.node):
        return f"is not Ready, and {world.initial.why_dead(live.node)}"
    fault = fault_of(live.pod, world.initial.cluster)
    if fault is not None and any(
        container_status.restart_count for container_status in status.container_statuses
    ):
        return fault.detail
    for container in (*status.init_container_statuses, *status.container_statuses):
        reason = container.state.waiting.reason if container.state.waiting else ""
        if reason not in IN_PROGRESS:
            fails = "cannot get its image" if reason in IMAGE_ERRORS else "does not run"
            return f"{on_node}, but its container {container.name} {fails} ({reason})"
    return f"{on_node}, but {'does not start' if live.pod.pending else 'is not Ready'}"
