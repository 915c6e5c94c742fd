"""Computes how many new nodes the Pending pods need, for a fix such as "add 3 nodes like n1".

The scheduler is replayed on copies of a node, with the DaemonSet pods that these would get, until
one node fewer would leave a pod Pending. Pods that need a certain zone get their nodes there.

Among many empty nodes, the scheduler spreads small pods, and large ones then find no room. If it
takes fewer nodes to add them one at a time, the fix has both numbers.
"""

from collections.abc import Mapping, Sequence
from typing import Final

from kschedx.advice.edits.added_nodes import AddNode
from kschedx.advice.edits.required_labels import needs_zone
from kschedx.advice.remedies.moves.removals import spare_amount
from kschedx.base.record import Record, replace
from kschedx.base.work import MAX_EXTRA_WORK
from kschedx.model.api.node import Node
from kschedx.model.api.quantity import PODS
from kschedx.model.cluster.nodes.dead_nodes import dead_zones
from kschedx.model.cluster.nodes.pools import pools_of
from kschedx.model.cluster.nodes.target_pools import TargetPools
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.model.cluster.views.node_view import NodeView
from kschedx.model.cluster.views.pod_view import PodView
from kschedx.replay.engine.scheduler import Ability, Scheduler
from kschedx.replay.simulate.placing import (
    bind_to_best,
    in_queue_order,
    may_take_node,
    work_to_place,
)

_MAX_CHECKED_KINDS: Final = 300
"""How many groups of identical waiting pods are checked against a new node, the largest first."""


class NodePlan(Record):
    """New nodes for waiting pods."""

    edits: tuple[AddNode, ...]
    """The nodes, with one edit for each zone."""
    placed: frozenset[str]
    """The keys of the pods that then get a node. No node of the plan can be left out for them."""
    is_estimate: bool = False
    """Whether the pods are too many to replay, so that only their requests were added up."""


def find_competitors(
    node: AddNode, pods: Sequence[PodView], cluster: ClusterView, scheduler: Scheduler
) -> list[PodView]:
    """Return the waiting pods besides `pods` that fit no node now, and would fit the new `node`.

    If the new node is larger than the one that it copies, pods that would also fit a plain copy are
    left out. Nobody would buy more of the larger nodes for them. So are pods of a lower priority
    than all of `pods`, because the scheduler's queue serves them later.
    """
    if Ability.FILTER_NODE not in scheduler.abilities:
        return []  # This scheduler cannot test a pod on a single node.
    own_keys = {pod.key for pod in pods}
    lowest_priority = min(pod.pod.priority for pod in pods)
    empty_node = node.empty_node(cluster)
    plain_copy = (
        replace(node, larger_resources=()).empty_node(cluster) if node.larger_resources else None
    )
    groups: dict[str, list[PodView]] = {}
    for key, pod in cluster.waiting.items():
        comes_later = pod.pod.priority < lowest_priority
        if key in own_keys or comes_later or not may_take_node(pod, empty_node):
            continue
        if not (plain_copy and may_take_node(pod, plain_copy)):
            groups.setdefault(scheduler.equivalence_key(pod), []).append(pod)
    if not groups:
        return []

    grown_cluster = replace(node, count=1).apply_to_cluster(cluster)
    largest_groups = sorted(groups.values(), key=len, reverse=True)[:_MAX_CHECKED_KINDS]
    new_node = grown_cluster.nodes[node.first_node_name]
    competitors = []
    for group in largest_groups:
        # The scheduler treats the pods of a group identically, so one of them stands for all.
        if takes_node(group[0], new_node, grown_cluster, cluster, scheduler):
            competitors.extend(group)
    return competitors


def takes_node(
    pod: PodView, node: NodeView, cluster: ClusterView, before: ClusterView, scheduler: Scheduler
) -> bool:
    """Return whether a waiting pod fits `node` in `cluster`, and fitted no node in `before`."""
    if not may_take_node(pod, node) or scheduler.pre_enqueue_rejection(pod, cluster) is not None:
        return False
    rules = scheduler.rules_if_tried(pod, cluster)  # None if no node is even tried for the pod
    return rules is not None and rules.fits(node) and not fits_now(pod, before, scheduler)


def fits_now(pod: PodView, cluster: ClusterView, scheduler: Scheduler) -> bool:
    """Return whether the pod fits any node of the cluster."""
    names = TargetPools(pod.pod, cluster).allowed_nodes
    # Most waiting pods ask for more than any node has free, which needs no run of the filters.
    most_free = cluster.cached_for_pods(_largest_free_amounts, names)
    if any(need > most_free.get(resource, 0) for resource, need in pod.requests.items()):
        return False
    nodes_with_room = [node for name in names if (node := cluster.nodes[name]).has_room_for(pod)]
    if not nodes_with_room or Ability.FILTER_NODE not in scheduler.abilities:
        return bool(nodes_with_room)
    rules = scheduler.rules_if_tried(pod, cluster)
    return rules is not None and any(map(rules.fits, nodes_with_room))


def _largest_free_amounts(cluster: ClusterView, names: frozenset[str]) -> Mapping[str, int]:
    """Return for each resource the largest amount that is free on any one of these nodes."""
    largest: dict[str, int] = {}
    for name in names:
        node = cluster.nodes[name]
        for resource, allocatable in node.allocatable.items():
            free = allocatable - node.requested.get(resource, 0)
            largest[resource] = max(largest.get(resource, 0), free)
    return largest


def plan_nodes(
    node: AddNode, pods: Sequence[PodView], cluster: ClusterView, scheduler: Scheduler
) -> NodePlan:
    """Return the fewest copies of a new node with which the scheduler places these waiting pods.

    Pods that need another zone of the node's pool get their nodes there.
    """
    placer = _Placer(node, pods, cluster, scheduler)
    lower_bound = _lower_bound_on_nodes(node.empty_node(cluster), pods)
    if placer.is_too_slow(lower_bound):
        keys = frozenset(pod.key for pod in pods)
        return NodePlan((replace(node, count=lower_bound),), keys, is_estimate=True)

    # First add nodes until no further one helps. The scheduler spreads pods over all nodes that
    # exist, so more nodes change the whole result, and all pods are placed again.
    has_several_zones = len(placer.models) > 1
    counts = {placer.models[0]: 1 if has_several_zones else lower_bound}
    earlier_counts: Mapping[AddNode, int] = {}
    while counts != earlier_counts:
        earlier_counts = dict(counts)
        placed = placer.place(counts, grow=True)

    # Then take nodes away for as long as the same pods are placed.
    for model in reversed(list(counts)):
        while counts[model] and sum(counts.values()) > 1:
            fewer = {**counts, model: counts[model] - 1}
            if not placed.issubset(placer.place(fewer, grow=False)):
                break
            counts = fewer

    edits = tuple(replace(model, count=count) for model, count in counts.items() if count)
    # A number well above the bound suggests that the spreading of pods has wasted room.
    if len(edits) == 1 and edits[0].count > lower_bound + 1:
        edit = edits[0]
        count_one_by_one = placer.count_one_by_one(edit, placed)
        if count_one_by_one < edit.count:
            edits = (replace(edit, count=count_one_by_one, count_at_once=edit.count),)
    return NodePlan(edits, placed)


def _lower_bound_on_nodes(node: NodeView, pods: Sequence[PodView]) -> int:
    """Return how many copies of an empty node the pods need at least, by their requests alone.

    Pods that are too large for the node are ignored.
    """
    fitting_pods = [pod for pod in pods if node.has_room_for(pod)]
    bounds = [1]
    for resource in node.allocatable:
        free = spare_amount(node, resource)
        requests = (
            1 if resource == PODS else pod.requests.get(resource, 0) for pod in fitting_pods
        )
        if needs := [amount for amount in requests if amount > 0]:
            bounds.append(_divide_rounding_up(sum(needs), free))
            max_pods_per_node = free // min(needs)
            bounds.append(_divide_rounding_up(len(needs), max_pods_per_node))
    return max(bounds)


def _divide_rounding_up(dividend: int, divisor: int) -> int:
    return -(-dividend // divisor)


class _Placer:
    """Schedules waiting pods on new nodes, in the order of the scheduler's queue."""

    def __init__(
        self, node: AddNode, pods: Sequence[PodView], cluster: ClusterView, scheduler: Scheduler
    ) -> None:
        self._cluster = cluster
        self._scheduler = scheduler
        self._pods = in_queue_order(pods)
        distinct_pods = {scheduler.equivalence_key(pod): pod for pod in pods}.values()
        # The existing nodes matter only if a pod fits one, or has a rule that spans nodes, such as
        # a topology spread. Otherwise the replays leave them out, which is faster.
        uses_old_nodes = any(
            scheduler.depends_on_other_nodes(pod, cluster) or fits_now(pod, cluster, scheduler)
            for pod in distinct_pods
        )
        self._start = cluster if uses_old_nodes else cluster.with_only_nodes([])
        self.models = [node]
        """The kinds of nodes to add: just `node`, or one for each zone if the pods need zones."""
        if any(needs_zone(pod.pod, cluster) for pod in distinct_pods):
            skipped_zones = {node.zone_in(cluster), *dead_zones(cluster.snapshot.all(Node))}
            pool = pools_of(cluster).by_node[node.copied_node]
            other_zones = (zone for zone in pool.zones if zone not in skipped_zones)
            self.models = [replace(node, is_zone_required=True), *map(node.for_zone, other_zones)]

    def is_too_slow(self, new_nodes: int) -> bool:
        """Return whether scheduling all pods once, with this many new nodes, is too much work."""
        nodes = len(self._start.nodes) + new_nodes
        return work_to_place(len(self._pods), nodes) > MAX_EXTRA_WORK

    def place(self, counts: dict[AddNode, int], *, grow: bool) -> frozenset[str]:
        """Return the keys of the pods that get a node, if `counts` nodes of each kind are added.

        With `grow`, a pod that fits nowhere gets a further node, which is added to `counts`.
        """
        cluster = self._start
        for model, count in counts.items():
            names = replace(model, count=count).node_names
            cluster = cluster.with_objects(model.new_node_objects(names, self._cluster))
        waiting = self._pods
        placed: set[str] = set()
        while waiting:
            for pod in waiting:
                with_pod = bind_to_best(pod, cluster, self._scheduler)
                if with_pod is None and grow:
                    with_pod = self._bind_to_new_node(pod, cluster, counts)
                if with_pod is not None:
                    cluster = with_pod
                    placed.add(pod.key)
            still_waiting = [pod for pod in waiting if pod.key not in placed]
            # A placed pod can even out a topology spread, and so open a node for a pod that was
            # tried before it. If the existing nodes were left out, no pod has such a rule.
            is_worth_retrying = len(still_waiting) < len(waiting) and self._start.nodes
            waiting = still_waiting if is_worth_retrying else []
        return frozenset(placed)

    def count_one_by_one(self, node: AddNode, keys: frozenset[str]) -> int:
        """Return how many nodes the pods with these keys need, if each fills before the next joins.

        The result is at most `node.count`.
        """
        cluster = self._start
        waiting = [pod for pod in self._pods if pod.key in keys]
        for count, name in enumerate(node.node_names, start=1):
            cluster = cluster.with_objects(node.new_node_objects([name], self._cluster))
            still_waiting = []
            for pod in waiting:
                has_room = cluster.nodes[name].has_room_for(pod)
                with_pod = bind_to_best(pod, cluster, self._scheduler) if has_room else None
                if with_pod:
                    cluster = with_pod
                else:
                    still_waiting.append(pod)
            if not still_waiting:
                return count
            waiting = still_waiting
        return node.count

    def _bind_to_new_node(
        self, pod: PodView, cluster: ClusterView, counts: dict[AddNode, int]
    ) -> ClusterView | None:
        """Return the cluster with one more node and the pod placed; None if no new node helps.

        The new node is added to `counts`.
        """
        for model in self.models:
            one_more = replace(model, count=counts.get(model, 0) + 1)
            grown_cluster = cluster.with_objects(
                model.new_node_objects(one_more.node_names[-1:], self._cluster)
            )
            if (with_pod := bind_to_best(pod, grown_cluster, self._scheduler)) is not None:
                counts[model] = one_more.count
                return with_pod
        return None
