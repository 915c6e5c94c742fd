"""How many new nodes the waiting pods need. Each number is replayed with the scheduler.

The pods are scheduled on new nodes, with the DaemonSet pods that these get, until one node fewer
would leave a pod Pending. Pods that need a zone get their nodes there.

Among many empty nodes, the scheduler spreads small pods, and large ones then find no room. If it
takes fewer nodes to add them one at a time, the fix has both numbers.
"""

from collections.abc import Mapping, Sequence
from typing import Final

from kschedx.advice.edits.added_nodes import AddNode, needs_zone
from kschedx.advice.remedies.moves.removals import spare_amount
from kschedx.base.record import Record, replace
from kschedx.base.work import MAX_EXTRA_WORK
from kschedx.model.api.node import Node
from kschedx.model.api.quantity import PODS
from kschedx.model.cluster.dead_nodes import dead_zones
from kschedx.model.cluster.node_view import NodeView
from kschedx.model.cluster.placement import ZONE
from kschedx.model.cluster.pod_view import PodView
from kschedx.model.cluster.pools import pools_of
from kschedx.model.cluster.target_pools import TargetPools
from kschedx.model.cluster.views import ClusterView
from kschedx.replay.engine.scheduler import Ability, Scheduler
from kschedx.replay.simulate.placing import (
    bind_to_best,
    in_queue_order,
    may_use,
    work_to_place,
)

_MAX_CHECKED_KINDS: Final = 300
"""The number of kinds of other waiting pods that are checked against a new node."""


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
    """Return the other waiting pods that fit no node now, and would compete for the new one.

    Nobody buys larger nodes than the pool's for pods that one more of the usual ones would take.
    """
    if Ability.FILTER_NODE not in scheduler.abilities:
        return []
    known = {pod.key for pod in pods}
    empty = node.empty_node(cluster)
    usual = replace(node, room=()).empty_node(cluster) if node.room else None
    kinds: dict[str, list[PodView]] = {}
    for key, pod in cluster.waiting.items():
        if key not in known and may_use(pod, empty) and not (usual and may_use(pod, usual)):
            kinds.setdefault(scheduler.equivalence_key(pod), []).append(pod)
    if not kinds:
        return []
    larger = replace(node, count=1).apply_to_cluster(cluster)

    largest = sorted(kinds.values(), key=len, reverse=True)[:_MAX_CHECKED_KINDS]
    new = larger.nodes[node.name]
    competing = (
        alike for alike in largest if takes_node(alike[0], new, larger, cluster, scheduler)
    )
    return [pod for alike in competing for pod in alike]


def takes_node(
    pod: PodView, node: NodeView, cluster: ClusterView, before: ClusterView, scheduler: Scheduler
) -> bool:
    """Return whether a waiting pod that has fit no node `before` a change now fits this one."""
    if not may_use(pod, node) or scheduler.hold_verdict(pod, cluster) is not None:
        return False
    rules = scheduler.rules_if_tried(pod, cluster)
    return rules is not None and rules.fits(node) and not fits_now(pod, before, scheduler)


def fits_now(pod: PodView, cluster: ClusterView, scheduler: Scheduler) -> bool:
    """Return whether the pod fits a node. Most waiting pods need no replay to tell."""
    names = TargetPools(pod.pod, cluster).open_nodes
    most = cluster.cached_for_pods(_most_free, names)
    if any(need > most.get(name, 0) for name, need in pod.requests.items()):
        return False
    roomy = [node for name in names if (node := cluster.nodes[name]).has_room_for(pod)]
    if not roomy or Ability.FILTER_NODE not in scheduler.abilities:
        return bool(roomy)
    rules = scheduler.rules_if_tried(pod, cluster)
    return rules is not None and any(map(rules.fits, roomy))


def _most_free(cluster: ClusterView, nodes: frozenset[str]) -> Mapping[str, int]:
    most: dict[str, int] = {}
    for node in map(cluster.nodes.__getitem__, nodes):
        for name, size in node.allocatable.items():
            most[name] = max(most.get(name, 0), size - node.requested.get(name, 0))
    return most


def plan_nodes(
    node: AddNode, pods: Sequence[PodView], cluster: ClusterView, scheduler: Scheduler
) -> NodePlan:
    """Return the fewest copies of a new node with which the scheduler places these waiting pods.

    Pods that need another zone of the node's pool get their nodes there.
    """
    placer = _Placer(node, pods, cluster, scheduler)
    least = _least_count(node.empty_node(cluster), pods)
    if placer.is_too_slow(least):
        keys = frozenset(pod.key for pod in pods)
        return NodePlan((replace(node, count=least),), keys, is_estimate=True)
    counts = {placer.models[0]: 1 if placer.models[1:] else least}
    before: Mapping[AddNode, int] = {}
    # The scheduler spreads pods over all nodes that exist, so more nodes change the whole result.
    while counts != before:
        before = dict(counts)
        placed = placer.place(counts, grow=True)
    for model in reversed(list(counts)):
        while counts[model] and sum(counts.values()) > 1:
            fewer = {**counts, model: counts[model] - 1}
            if not placed <= placer.place(fewer, grow=False):
                break
            counts = fewer
    edits = tuple(replace(model, count=count) for model, count in counts.items() if count)
    if len(edits) == 1 and edits[0].count > least + 1:
        count = placer.count_one_by_one(edits[0], placed)
        if count < edits[0].count:
            edits = (replace(edits[0], count=count, count_at_once=edits[0].count),)
    return NodePlan(edits, placed)


def _least_count(node: NodeView, pods: Sequence[PodView]) -> int:
    """Return a number of such nodes below which the pods' requests cannot fit."""
    fitting = [pod for pod in pods if node.has_room_for(pod)]
    counts = [1]
    for name in node.allocatable:
        free = spare_amount(node, name)
        requests = (1 if name == PODS else pod.requests.get(name, 0) for pod in fitting)
        if needs := [amount for amount in requests if amount > 0]:
            counts += -(-sum(needs) // free), -(-len(needs) // (free // min(needs)))
    return max(counts)


class _Placer:
    """Schedules waiting pods on new nodes, in the order of the scheduler's queue."""

    def __init__(
        self, node: AddNode, pods: Sequence[PodView], cluster: ClusterView, scheduler: Scheduler
    ) -> None:
        self._cluster = cluster
        self._scheduler = scheduler
        self._pods = in_queue_order(pods)
        kinds = {scheduler.equivalence_key(pod): pod for pod in pods}.values()
        # A pod that no old node takes can only get there through rules that span nodes.
        uses_old_nodes = any(
            scheduler.reads_beyond_node(pod, cluster) or fits_now(pod, cluster, scheduler)
            for pod in kinds
        )
        self._start = cluster if uses_old_nodes else cluster.with_only([])
        self.models = [node]
        """The kinds of new nodes: the given one, and its copies in the other zones of its pool."""
        if any(needs_zone(pod.pod, cluster) for pod in kinds):
            zone = dict(node.labels).get(ZONE) or cluster.nodes[node.like].labels.get(ZONE)
            left_out = {zone, *dead_zones(cluster.snapshot.all(Node))}
            others = (z for z in pools_of(cluster).by_node[node.like].zones if z not in left_out)
            self.models = [replace(node, in_zone=True), *map(node.for_zone, others)]

    def is_too_slow(self, new_nodes: int) -> bool:
        """Return whether one replay of all pods is more work than a number is worth."""
        nodes = len(self._start.nodes) + new_nodes
        return work_to_place(len(self._pods), nodes) > MAX_EXTRA_WORK

    def place(self, counts: dict[AddNode, int], *, grow: bool) -> frozenset[str]:
        """Return the pods that get a node. With `grow`, add to `counts` what the others need."""
        cluster = self._start
        for model, count in counts.items():
            names = replace(model, count=count).names
            cluster = cluster.with_objects(model.objects(names, self._cluster))
        waiting = self._pods
        placed = set[str]()
        while waiting:
            for pod in waiting:
                after = bind_to_best(pod, cluster, self._scheduler)
                if after is None and grow:
                    after = self._bind_to_new_node(pod, cluster, counts)
                if after is not None:
                    cluster = after
                    placed.add(pod.key)
            left = [pod for pod in waiting if pod.key not in placed]
            # A pod that has got a node can even out a spread, and so make room for an earlier one.
            waiting = left if len(left) < len(waiting) and self._start.nodes else []
        return frozenset(placed)

    def count_one_by_one(self, node: AddNode, keys: frozenset[str]) -> int:
        """Return how many of these nodes the pods need if each fills up before the next comes.

        Among many empty nodes, the scheduler spreads small pods, and large ones then find no room.
        """
        cluster = self._start
        waiting = [pod for pod in self._pods if pod.key in keys]
        for count, name in enumerate(node.names, start=1):
            cluster = cluster.with_objects(node.objects([name], self._cluster))
            left: list[PodView] = []
            for pod in waiting:
                has_room = cluster.nodes[name].has_room_for(pod)
                after = bind_to_best(pod, cluster, self._scheduler) if has_room else None
                cluster = after or cluster
                left = left if after else [*left, pod]
            if not (waiting := left):
                return count
        return node.count

    def _bind_to_new_node(
        self, pod: PodView, cluster: ClusterView, counts: dict[AddNode, int]
    ) -> ClusterView | None:
        for model in self.models:
            more = replace(model, count=counts.get(model, 0) + 1)
            larger = cluster.with_objects(model.objects(more.names[-1:], self._cluster))
            if (after := bind_to_best(pod, larger, self._scheduler)) is not None:
                counts[model] = more.count
                return after
        return None
