"""Puts the names and states of simulated pods into words, for the explanation of a simulation.

For example, a drain may wait for "2 pods of Deployment web", or for a pod that "is on n1, but is
not Ready". A `LivePod` is a pod in the simulated cluster, and `World` is that cluster.
"""

from collections.abc import Iterable
from typing import Final

from kschedx.base.words import inflect, join_few_names
from kschedx.model.cluster.nodes.assumed_nodes import shown_node
from kschedx.model.cluster.status.health import fault_of
from kschedx.model.cluster.wording.names import name_owner, relative_name
from kschedx.model.ecosystem.kubelet import IMAGE_ERRORS, IN_PROGRESS
from kschedx.replay.simulate.live_pod import LivePod
from kschedx.replay.simulate.world import World

_MAX_WORKLOADS: Final = 2
"""With more workloads than this, only the first is named, and the others are counted."""


def name_pods(pods: Iterable[LivePod], world: World, namespace: str = "") -> str:
    """Name pods by their workloads, such as "2 pods of Deployment web and pod low".

    The names of objects in `namespace` leave their namespace out.
    """
    # A pod without a workload is a group of its own.
    keys_by_group: dict[str, set[str]] = {}
    bare_pod_groups: set[str] = set()
    for live in pods:
        owner = world.store.workload_of(live)
        if owner is None:
            group = f"pod {relative_name(live.key, namespace)}"
            bare_pod_groups.add(group)
        else:
            group = name_owner(owner, namespace)
        keys_by_group.setdefault(group, set()).add(live.key)

    if len(keys_by_group) > _MAX_WORKLOADS:
        count = sum(map(len, keys_by_group.values()))
        first = next(iter(keys_by_group))
        if first in bare_pod_groups:
            return f"{first} and {count - 1} other pods"
        return f"{count} pods of {first} and {len(keys_by_group) - 1} other workloads"
    phrases = []
    for group, keys in keys_by_group.items():
        if group in bare_pod_groups:
            phrases.append(group)
        else:
            amount = inflect(len(keys), "a pod", f"{len(keys)} pods")
            phrases.append(f"{amount} of {group}")
    return " and ".join(phrases)


def why_not_removed(world: World, live: LivePod) -> str:
    """Explain why a deleted pod still exists, for example because a finalizer holds it.

    The caller puts the pod's name in front, to get a sentence such as "db-0 is deleted, but the
    kubelet of n1 does not respond".
    """
    if _is_on_dead_node(world, live):
        return f"is deleted, but {world.initial.why_node_is_dead(live.node)}"
    if finalizers := live.pod.blocking_finalizers:
        return f"is deleted, but held by the finalizer {join_few_names(finalizers)}"
    return "is deleted, but has not stopped long after its grace period"


def is_held_by_finalizer(world: World, live: LivePod) -> bool:
    """Return whether a finalizer is what `why_not_removed` blames for this pod."""
    is_held = live.terminating and bool(live.pod.blocking_finalizers)
    return is_held and not _is_on_dead_node(world, live)


def _is_on_dead_node(world: World, live: LivePod) -> bool:
    return live.node in world.initial.dead_nodes or live.node in world.failed_nodes


def describe_unready_pod(live: LivePod, world: World) -> str:
    """Return the end of a sentence on a pod that has a node, but is not Ready.

    The caller puts the pod's name in front, to get "web-0 is on n1, but does not start".
    """
    status = live.pod.status
    on_node = f"is on {shown_node(live.node, world.snapshot)}"
    if world.is_node_dead(live.node):
        return f"is not Ready, and {world.initial.why_node_is_dead(live.node)}"
    if not world.initial.has_pod(live) and (obstacle := world.cannot_start.get(live.uid)):
        return f"{on_node}, but {obstacle.verb_phrase}: {obstacle.clause}"
    fault = fault_of(live.pod, world.initial.cluster)
    has_restarted = any(container.restart_count for container in status.container_statuses)
    if fault is not None and has_restarted:
        return fault.detail
    for container in (*status.init_container_statuses, *status.container_statuses):
        reason = container.state.waiting.reason if container.state.waiting else ""
        if reason not in IN_PROGRESS:  # those are normal during a start, as ContainerCreating is
            fails = "cannot get its image" if reason in IMAGE_ERRORS else "does not run"
            return f"{on_node}, but its container {container.name} {fails} ({reason})"
    return f"{on_node}, but {'does not start' if live.pod.pending else 'is not Ready'}"
