"""Quick ways to ask where a pod would be scheduled, for searches that ask many times."""

from collections import Counter
from collections.abc import Iterator, Sequence
from itertools import islice
from typing import Final

from kschedx.base.work import MAX_EXTRA_WORK, Units
from kschedx.model.cluster.new_nodes import permanent_taints
from kschedx.model.cluster.node_view import NodeView
from kschedx.model.cluster.placement import HOSTNAME, RequiredNodeAffinity, untolerated_taints
from kschedx.model.cluster.pod_view import PodView
from kschedx.model.cluster.target_pools import TargetPools
from kschedx.model.cluster.views import ClusterView
from kschedx.replay.engine.attempt import Attempt
from kschedx.replay.engine.scheduler import Ability, Scheduler

_SAMPLED_FROM_NODES: Final = 500
_SAMPLE: Final = 100
"""In a large cluster, the real scheduler also scores only some of the nodes that fit."""


def quick_attempt(pod: PodView, cluster: ClusterView, scheduler: Scheduler) -> Attempt:
    """Schedule a pod without preemption.

    In a large cluster, only some nodes with room are tried.
    """
    if len(cluster.nodes) >= _SAMPLED_FROM_NODES and not scheduler.reads_beyond_node(pod, cluster):
        sample = list(islice(_open_with_room(pod, cluster), _SAMPLE))
        attempt = scheduler.place(pod, cluster.with_only(sample))
        if attempt.winners or len(sample) < _SAMPLE:
            return attempt
    return scheduler.place(pod, cluster)


def _open_with_room(pod: PodView, cluster: ClusterView) -> Iterator[NodeView]:
    names = cluster.in_order(TargetPools(pod.pod, cluster).open_nodes)
    return (node for node in map(cluster.nodes.__getitem__, names) if node.has_room_for(pod))


def find_fitting_node(pod: PodView, cluster: ClusterView, scheduler: Scheduler) -> str:
    """Return a node that the pod may get without preemption; "" if there is none.

    If many nodes of a large cluster fit, none is scored.
    """
    can_sample = len(cluster.nodes) >= _SAMPLED_FROM_NODES
    if can_sample and (node := find_ample_node(pod, cluster, scheduler, _SAMPLE)):
        return node
    return next(iter(quick_attempt(pod, cluster, scheduler).winners), "")


def find_ample_node(pod: PodView, cluster: ClusterView, scheduler: Scheduler, others: int) -> str:
    """Return a node that the pod fits, without scores, if it fits so many others too; else ""."""
    can_filter = len(cluster.nodes) > others and Ability.FILTER_NODE in scheduler.abilities
    if can_filter and (rules := scheduler.rules_if_tried(pod, cluster)):
        for node in islice(filter(rules.fits, _open_with_room(pod, cluster)), others, None):
            return node.name
    return ""


def best_node(pod: PodView, cluster: ClusterView, scheduler: Scheduler) -> str:
    """Return a node that the scheduler would choose without preemption; "" if there is none.

    If a large cluster has room only on one node, or on equal empty ones, none is scored.
    """
    can_skip = (
        len(cluster.nodes) >= _SAMPLED_FROM_NODES
        and Ability.FILTER_NODE in scheduler.abilities
        and scheduler.reads_beyond_node(pod, cluster)  # otherwise, `quick_attempt` samples
        and scheduler.hold_verdict(pod, cluster) is None
    )
    if can_skip and (rules := scheduler.rules_if_tried(pod, cluster)):
        fitting = filter(rules.fits, cluster.nodes_with_free(pod.requests))
        if (first := next(fitting, None)) is None:
            return ""
        if all(_are_equal_and_empty(first, node) for node in fitting):
            return first.name
    return next(iter(quick_attempt(pod, cluster, scheduler).winners), "")


def _are_equal_and_empty(one: NodeView, other: NodeView) -> bool:
    return (
        all(len(node.pods) == len(node.daemon_pods) for node in (one, other))
        and (one.allocatable, one.requested) == (other.allocatable, other.requested)
        and one.node.spec.taints == other.node.spec.taints
        and {**one.labels, HOSTNAME: ""} == {**other.labels, HOSTNAME: ""}
    )


def work_to_place(pods: int, nodes: int) -> int:
    """Return the work that it takes to schedule this many pods, one after the other."""
    per_node = Units.NODE_FILTERED + Units.NODE_SCORED
    return pods * (Units.RULES_PREPARED + Units.CLUSTER_CHANGED + per_node * nodes)


def has_room_for_all(cluster: ClusterView, names: tuple[str, ...]) -> bool:
    """Return whether these nodes' free capacity adds up to all waiting pods that may use them."""
    nodes = [cluster.nodes[name] for name in names]
    needed = Counter[str]()
    for pod in cluster.waiting.values():
        if any(may_use(pod, node) for node in nodes):
            needed.update(pod.requests)
    return all(need <= sum(node.free(name) for node in nodes) for name, need in needed.items())


def may_use(pod: PodView, node: NodeView) -> bool:
    """Return whether a waiting pod passes the cheapest checks on the node."""
    return (
        not (pod.terminating or pod.is_nominated)
        and node.has_room_for(pod)
        and RequiredNodeAffinity.of(pod.pod).matches(node)
        and not untolerated_taints(permanent_taints(node.node), pod.pod.spec.tolerations)
    )


def count_placed(pods: Sequence[PodView], cluster: ClusterView, scheduler: Scheduler) -> int | None:
    """Return how many of these waiting pods get a node together; None if they are too many."""
    if work_to_place(len(pods), len(cluster.nodes)) > MAX_EXTRA_WORK:
        return None
    count = 0
    for pod in in_queue_order(pods):
        if (after := bind_to_best(pod, cluster, scheduler)) is not None:
            cluster = after
            count = count + 1
    return count


def in_queue_order(pods: Sequence[PodView]) -> list[PodView]:
    """Return the pods in the order in which the scheduler tries them."""
    return sorted(pods, key=lambda p: (-p.priority, p.pod.metadata.creation_timestamp or "", p.key))


def bind_to_best(pod: PodView, cluster: ClusterView, scheduler: Scheduler) -> ClusterView | None:
    """Return the cluster with the pod on its best node; None if it fits none."""
    node = best_node(pod, cluster, scheduler)
    return scheduler.bind(pod, cluster, node) if node else None
