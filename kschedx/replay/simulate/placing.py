"""Quick ways to ask where a pod would be scheduled, for searches that ask many times.

A search for a fix, such as "how many more nodes does it take?", places pods again and again. A full
scheduling attempt filters and scores every node, which is too slow for that in a large cluster.
These functions take shortcuts there, and none of them considers preemption. "Work" is computing
effort, in the units of `base/work.py`.
"""

from collections import Counter
from collections.abc import Iterator, Sequence
from itertools import islice
from typing import Final

from kschedx.base.work import MAX_EXTRA_WORK, Units
from kschedx.model.api.pod import Pod
from kschedx.model.cluster.nodes.new_nodes import permanent_taints
from kschedx.model.cluster.nodes.target_pools import TargetPools
from kschedx.model.cluster.scheduling.placement import (
    HOSTNAME,
    RequiredNodeAffinity,
    untolerated_taints,
)
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.model.cluster.views.node_view import NodeView
from kschedx.model.cluster.views.pod_view import PodView
from kschedx.replay.engine.attempt import Attempt
from kschedx.replay.engine.scheduler import Ability, Scheduler

_LARGE_CLUSTER_NODES: Final = 500
"""The number of nodes from which a cluster counts as large, and shortcuts are taken."""
_SAMPLE_SIZE: Final = 100
"""The number of nodes to try in a large cluster. The real scheduler also scores only some."""


def quick_attempt(pod: PodView, cluster: ClusterView, scheduler: Scheduler) -> Attempt:
    """Schedule a pod without preemption. The attempt's `best_nodes` are its best nodes.

    In a large cluster, only some nodes with room are tried.
    """
    is_large = len(cluster.nodes) >= _LARGE_CLUSTER_NODES
    # A rule that looks at other nodes, such as topology spread, needs the whole cluster.
    if is_large and not scheduler.depends_on_other_nodes(pod, cluster):
        sample = list(islice(_allowed_nodes_with_room(pod, cluster), _SAMPLE_SIZE))
        attempt = scheduler.place(pod, cluster.with_only_nodes(sample))
        has_tried_all = len(sample) < _SAMPLE_SIZE
        if attempt.best_nodes or has_tried_all:
            return attempt
    return scheduler.place(pod, cluster)


def _allowed_nodes_with_room(pod: PodView, cluster: ClusterView) -> Iterator[NodeView]:
    """Return the nodes that the pod selects and tolerates, and that have room for its requests."""
    names = cluster.sort_node_names(TargetPools(pod.pod, cluster).allowed_nodes)
    return (node for node in map(cluster.nodes.__getitem__, names) if node.has_room_for(pod))


def find_fitting_node(pod: PodView, cluster: ClusterView, scheduler: Scheduler) -> str:
    """Return a node that the pod may get without preemption; "" if there is none.

    If many nodes of a large cluster fit, none is scored.
    """
    can_sample = len(cluster.nodes) >= _LARGE_CLUSTER_NODES
    if can_sample and (node := find_node_with_alternatives(pod, cluster, scheduler, _SAMPLE_SIZE)):
        return node
    return next(iter(quick_attempt(pod, cluster, scheduler).best_nodes), "")


def find_node_with_alternatives(
    pod: PodView, cluster: ClusterView, scheduler: Scheduler, others: int
) -> str:
    """Return a node that the pod fits, provided that it also fits at least `others` more nodes.

    No node is scored. Return "" if too few nodes fit, or if the scheduler cannot check single
    nodes.
    """
    can_filter = len(cluster.nodes) > others and Ability.FILTER_NODE in scheduler.abilities
    if can_filter and (rules := scheduler.rules_if_tried(pod, cluster)):
        fitting = filter(rules.fits, _allowed_nodes_with_room(pod, cluster))
        node = next(islice(fitting, others, None), None)
        return "" if node is None else node.name
    return ""


def has_ample_room(pod: Pod, cluster: ClusterView, scheduler: Scheduler, rivals: int) -> bool:
    """Return whether the replacement of a pod fits more nodes than `rivals` other pods can fill.

    In the worst case, each pod that looks for a node at the same time fills a different one.
    """
    new_pod, cluster = cluster.with_replacement(pod)
    return bool(find_node_with_alternatives(new_pod, cluster, scheduler, rivals))


def best_node(pod: PodView, cluster: ClusterView, scheduler: Scheduler) -> str:
    """Return a node that the scheduler would choose without preemption; "" if there is none.

    If a large cluster has room only on one node, or on equal empty ones, none is scored.
    """
    may_skip_scoring = (
        len(cluster.nodes) >= _LARGE_CLUSTER_NODES
        and Ability.FILTER_NODE in scheduler.abilities
        and scheduler.depends_on_other_nodes(pod, cluster)  # otherwise, `quick_attempt` samples
        and scheduler.pre_enqueue_rejection(pod, cluster) is None
    )
    if may_skip_scoring and (rules := scheduler.rules_if_tried(pod, cluster)):
        fitting = filter(rules.fits, cluster.nodes_with_free(pod.requests))
        if (first := next(fitting, None)) is None:
            return ""
        if all(_are_equal_and_empty(first, node) for node in fitting):
            return first.name
    return next(iter(quick_attempt(pod, cluster, scheduler).best_nodes), "")


def _are_equal_and_empty(one: NodeView, other: NodeView) -> bool:
    """Return whether two nodes run only daemon pods, and differ only in their hostname."""
    return (
        all(len(node.pods) == len(node.daemon_pods) for node in (one, other))
        and one.node.spec.taints == other.node.spec.taints
        and have_same_room_and_labels(one, other)
    )


def have_same_room_and_labels(one: NodeView, other: NodeView) -> bool:
    """Return whether two nodes have equal resources, requests and labels, but for the hostname."""
    has_same_room = (one.allocatable, one.requested) == (other.allocatable, other.requested)
    return has_same_room and {**one.labels, HOSTNAME: ""} == {**other.labels, HOSTNAME: ""}


def work_to_place(pods: int, nodes: int) -> int:
    """Return the computing effort of scheduling this many pods, one by one, on this many nodes."""
    per_node = Units.NODE_FILTERED + Units.NODE_SCORED
    return pods * (Units.RULES_PREPARED + Units.CLUSTER_CHANGED + per_node * nodes)


def has_room_for_all(cluster: ClusterView, names: tuple[str, ...]) -> bool:
    """Return whether the named nodes together have room for all waiting pods that may use them.

    This only compares the sums of each resource, so the pods may still not fit.
    """
    nodes = [cluster.nodes[name] for name in names]
    needed = Counter[str]()
    for pod in cluster.waiting.values():
        if any(may_take_node(pod, node) for node in nodes):
            needed.update(pod.requests)
    return all(need <= sum(node.free(name) for node in nodes) for name, need in needed.items())


def may_take_node(pod: PodView, node: NodeView) -> bool:
    """Return whether a waiting pod could take the node, going by room, labels and taints alone.

    A pod that is being deleted, or has a nominated node already, takes none.
    """
    return (
        not (pod.terminating or pod.is_nominated)
        and node.has_room_for(pod)
        and RequiredNodeAffinity.of(pod.pod).matches(node)
        and not untolerated_taints(permanent_taints(node.node), pod.pod.spec.tolerations)
    )


def count_placed(pods: Sequence[PodView], cluster: ClusterView, scheduler: Scheduler) -> int | None:
    """Return how many of these waiting pods get a node together; None if that is too much work."""
    if work_to_place(len(pods), len(cluster.nodes)) > MAX_EXTRA_WORK:
        return None
    count = 0
    for pod in in_queue_order(pods):
        cluster_with_pod = bind_to_best(pod, cluster, scheduler)
        if cluster_with_pod is not None:
            cluster = cluster_with_pod
            count += 1
    return count


def in_queue_order(pods: Sequence[PodView]) -> list[PodView]:
    """Return the pods in the order in which the scheduler tries them."""
    return sorted(
        pods, key=lambda pod: (-pod.priority, pod.pod.metadata.creation_timestamp or "", pod.key)
    )


def bind_to_best(pod: PodView, cluster: ClusterView, scheduler: Scheduler) -> ClusterView | None:
    """Return the cluster with the pod on its best node; None if it fits none."""
    node = best_node(pod, cluster, scheduler)
    return scheduler.bind(pod, cluster, node) if node else None
