"""Predicts whether Cluster Autoscaler adds a node for a pod.

The model also covers other autoscalers that resize node groups.

Upstream: cluster-autoscaler core/scaleup/orchestrator, which runs kube-scheduler's filters on one
empty node of each group.
Differences: a group that spans several zones is checked in each zone, because its next node may
start in any of them.
"""

from collections import Counter
from collections.abc import Callable, Iterator, Sequence
from contextlib import suppress
from itertools import chain
from typing import Final

from kschedx.api.cluster_autoscaler import NodeGroupStatus
from kschedx.api.node import Node
from kschedx.api.pod import Pod
from kschedx.api.quantity import CPU
from kschedx.api.record import Record, cached_property, replace
from kschedx.api.words import agree, format_count, join_names
from kschedx.autoscalers.autoscaler import AddedNode, new_names
from kschedx.autoscalers.scale_up import (
    IGNORES_DAEMON_PODS,
    OTHERS,
    GroupAnswer,
    NewNode,
    Obstacle,
    ScaleUp,
    obstacle_in,
)
from kschedx.autoscalers.shortfalls import AtMaximum
from kschedx.cluster.daemon_pods import first_pods
from kschedx.cluster.new_nodes import clone_node, drivers_objects, lasting_taints, per_node_labels
from kschedx.cluster.node_view import NodeView
from kschedx.cluster.ownership import is_one_per_node
from kschedx.cluster.placement import ZONE
from kschedx.cluster.pools import pools_of
from kschedx.cluster.views import ClusterView
from kschedx.ecosystem.karpenter import INSTANCE_TYPE
from kschedx.ecosystem.node_groups import CLUSTER_AUTOSCALER
from kschedx.engine.causes.placement import NodeAffinityMismatch, UntoleratedTaint
from kschedx.engine.plugin import CycleError
from kschedx.engine.scheduler import Scheduler
from kschedx.snapshot.group_members import (
    Members,
    group_creator,
    target_of,
    with_group_label,
)

_STOPPED: Final = "it does nothing while so many nodes of the cluster are not ready"
_EXPENDABLE_PRIORITY_CUTOFF: Final = -10
"""Priority below which the autoscaler ignores pods (--expendable-pods-priority-cutoff)."""


class NodeGroup(Record, dict=True):
    """A group of similar nodes, with the status that the autoscaler reports for it."""

    name: str
    """The name of the node pool, such as "web".

    If the pool has one group per zone, the zone is added: "web in us-east-1a".
    """
    pool: str
    nodes: tuple[NodeView, ...]
    size: int
    """Number of nodes that the group has or is about to have."""
    status: NodeGroupStatus | None = None
    unmanaged: bool = False
    """Whether the autoscaler's status shows that it does not manage this group."""

    @property
    def starting(self) -> int:
        """Number of nodes that the autoscaler has requested but that have not joined yet.

        It is 0 if the group is unhealthy, is in backoff or has no status.
        """
        well = self.status is not None and self.status.health.status != "Unhealthy"
        return max(self.size - len(self.nodes), 0) if well and not self.in_backoff else 0

    @property
    def full(self) -> bool:
        return self.status is not None and self.size >= self.status.health.max_size

    @property
    def in_backoff(self) -> bool:
        """Whether the autoscaler is waiting before it tries to grow this node group again."""
        return self.status is not None and self.status.scale_up.status == "Backoff"

    @property
    def skip_reason(self) -> str:
        """The reason why the autoscaler skips the group; empty if it considers the group."""
        if self.unmanaged:
            return "Cluster Autoscaler does not manage it"
        if self.status is None:
            return ""
        if self.status.health.status == "Unhealthy":
            return "too many of its nodes are unhealthy"
        if self.in_backoff:
            code = self.status.scale_up.backoff_info.error_code
            return (
                f"it is in backoff, since the cloud refused it a node{f' ({code})' if code else ''}"
            )
        maximum = format_count(self.status.health.max_size, "node")
        return f"it is at its maximum of {maximum}" if self.full else ""

    @property
    def obstacle(self) -> Obstacle | None:
        """The limit or failure for which the autoscaler skips the group; None if there is none."""
        if self.status is None or self.unmanaged or not self.skip_reason:
            return None
        if self.full and not self.in_backoff:
            return Obstacle.LIMIT
        if self.status.health.status == "Unhealthy":
            return Obstacle.FAULT
        return obstacle_in(self.status.scale_up.backoff_info.error_code)

    @cached_property
    def templates(self) -> dict[str, list[NodeView]]:
        """Example nodes that show what the group's next node may look like, keyed by zone.

        Each zone has one Ready node for each distinct combination of size and taints.
        """
        kinds: dict[str, dict[object, NodeView]] = {}
        for node in filter(_ready, self.nodes):
            size = node.allocatable.get(CPU), node.labels.get(INSTANCE_TYPE)
            taints = frozenset((t.key, t.value, t.effect) for t in lasting_taints(node.node))
            kinds.setdefault(node.labels.get(ZONE, ""), {}).setdefault((size, taints), node)
        return {zone: list(nodes_by_kind.values()) for zone, nodes_by_kind in kinds.items()}


def node_groups(cluster: ClusterView) -> list[NodeGroup]:
    """Return all node groups, sorted by name.

    They are found in the labels of nodes and in the autoscaler's status.
    """
    pools = pools_of(cluster)
    all_members = [*(group for pool in pools.items for group in pool.groups), *pools.empty_groups]
    all_members.sort(key=lambda members: (members.name, members.zone))
    all_known = pools.status is not None and all(
        members.nodes or not target_of(members.statuses) for members in all_members
    )
    names = Counter(members.name for members in all_members)
    groups = []
    for members in all_members:
        name = (
            f"{members.name} in {members.zone}"
            if members.zone and names[members.name] > 1
            else members.name
        )
        views = tuple(cluster.nodes[node.name] for node in members.nodes)
        unreported = NodeGroup(name, members.name, views, len(views), unmanaged=all_known)
        parts = [_with_status(unreported, members, each) for each in members.statuses]
        # If the nodes of several parts look alike, the part that can grow speaks for them.
        groups.append(min(parts, key=lambda part: bool(part.skip_reason), default=unreported))
    return groups


def _with_status(group: NodeGroup, members: Members, status: NodeGroupStatus) -> NodeGroup:
    """Return a copy of the node group with the status that Cluster Autoscaler reports for it.

    The group's size is the target size in `status` or the group's node count, whichever is larger.
    If the nodes in `members` span several cloud groups, such as one per zone, the node count is
    their total minus the target sizes of the other groups.
    """
    target = status.health.cloud_provider_target
    of_others = target_of(members.statuses) - target
    size = max(target, len(members.nodes) - of_others)
    return replace(group, size=size, status=status, unmanaged=False)


def _ready(node: NodeView) -> bool:
    return node.node.readiness in ("", "True") and not node.node.spec.unschedulable


class NodeGroupAnswers:
    """Predictions of what Cluster Autoscaler does for the pods of one cluster."""

    def __init__(self, cluster: ClusterView, scheduler: Scheduler) -> None:
        status = pools_of(cluster).status
        self._cluster = cluster
        self._scheduler = scheduler
        self._reports = status is not None
        self._stopped = status is not None and status.cluster_wide.health.status == "Unhealthy"
        self._groups = node_groups(cluster)
        self._with_copy: dict[str, ClusterView] = {}
        """The cluster with one more node, by the name of the node that is copied."""

    def answer(self, pod: Pod) -> ScaleUp:
        base = ScaleUp(CLUSTER_AUTOSCALER, "node group")
        reason = _STOPPED if self._stopped else _why_ignored(pod)
        if reason:
            return replace(base, reason=reason)
        answers = [(group, self._ask(group, pod)) for group in self._groups]
        willing = list(dict.fromkeys(group.pool for group, answer in answers if not answer.reason))
        if willing:
            node = NewNode(f"node group {join_names(willing, 'or')}")
            return replace(base, node=node, reported=self._reports)
        # The same fix for another zone of a pool is not another fix.
        first = {group.pool: answer for group, answer in reversed(answers) if answer.shortfalls}
        kept = (
            answer if answer is first.get(group.pool) else replace(answer, shortfalls=())
            for group, answer in answers
        )
        unsuitable = (group for group, answer in answers if not answer.closeness and answer.decided)
        return replace(
            base,
            reported=self._reports,
            answers=(*self._other_groups(), *kept),
            other_obstacles=frozenset(filter(None, (group.obstacle for group in unsuitable))),
            retries=any(group.in_backoff and answer.closeness for group, answer in answers),
        )

    def _other_groups(self) -> Iterator[GroupAnswer]:
        """Yield an "unknown" answer if the snapshot may not show all node groups.

        For example, groups without nodes are not visible if the autoscaler's status was not read.
        """
        creator = group_creator([view.node for view in self._cluster.nodes.values()])
        if creator:
            why = (
                f"{creator} creates node groups as pods need them, within limits that are not known"
            )
            yield GroupAnswer(OTHERS, why, decided=False)
        elif not self._reports:
            why = "its status was not read, so groups without nodes are not known"
            yield GroupAnswer(OTHERS, why, decided=False)

    def plan(self, pods: Sequence[Pod]) -> Sequence[AddedNode]:
        """Return the nodes that the autoscaler would add for these pods.

        Each pod is first tried on the nodes added so far. Another node is added only if it fits
        none of them.
        """
        cluster, groups = self._cluster, list(self._groups)
        ordered: list[AddedNode] = []
        names = new_names(cluster)
        waiting = [pod for pod in pods if not self._stopped and not _why_ignored(pod)]
        for pod in sorted(waiting, key=lambda queued: (-(queued.spec.priority or 0), queued.key)):
            for place, added in enumerate(ordered):
                if self._fits(pod, added.node.name, cluster):
                    ordered[place] = replace(added, pods=(*added.pods, pod.key))
                    cluster = cluster.with_objects([pod.with_spec(node_name=added.node.name)])
                    break
            else:
                name = next(names)
                may_take = self._may_take(pod)
                for number, group in enumerate(groups):
                    likes = next(iter(group.templates.values()), [])
                    if not likes or group.status is None or group.skip_reason:
                        continue
                    nodes = [_new_node(like, name, group) for like in likes]
                    if not all(map(may_take, nodes)):
                        continue
                    larger = [
                        cluster.with_objects([node, *first_pods(node, like, cluster)])
                        for node, like in zip(nodes, likes, strict=True)
                    ]
                    if all(self._fits(pod, name, each) for each in larger):
                        cluster = larger[0].with_objects([pod.with_spec(node_name=name)])
                        groups[number] = replace(group, size=group.size + 1)
                        ordered.append(AddedNode(nodes[0], likes[0].node, (pod.key,)))
                        break
        return ordered

    def may_add_for(self, pod: Pod) -> bool:
        return any(map(self._may_take(pod), self._next_nodes))

    @cached_property
    def _next_nodes(self) -> list[Node]:
        """Each kind of node that a group could get."""
        name = next(new_names(self._cluster))
        return [
            _new_node(like, name, group)
            for group in self._groups
            if not group.skip_reason
            for like in chain.from_iterable(group.templates.values())
        ]

    def _may_take(self, pod: Pod) -> Callable[[Node], bool]:
        """Return a quick test that fails for a node that rejects the pod even when it is empty."""
        try:
            rules = self._scheduler.rules(self._cluster.view(pod), self._cluster)
        except CycleError:
            return lambda node: True
        return lambda node: not rules.rejected_by_node_alone(NodeView(node))

    def _fits(self, pod: Pod, node: str, cluster: ClusterView) -> bool:
        try:
            return self._scheduler.rules(cluster.view(pod), cluster).fits(cluster.nodes[node])
        except CycleError:
            return False

    def _ask(self, group: NodeGroup, pod: Pod) -> GroupAnswer:
        templates = group.templates
        if not templates:
            return _without_template(group)
        reasons = {
            zone: [self._rejection(like, pod) for like in likes]
            for zone, likes in templates.items()
        }
        rejected = {
            zone: zone_reasons[0] for zone, zone_reasons in reasons.items() if all(zone_reasons)
        }
        if len(rejected) == len(reasons):
            why = next(iter(rejected.values()))
            return GroupAnswer(group.name, f"a new node would not take the pod: {why}")
        if group.skip_reason:
            if group.full and group.starting:
                start = agree(group.starting, "node starts", "nodes start")
                why = f"{group.skip_reason}, but {group.starting} {start} now and may take the pod"
                return GroupAnswer(group.name, why, decided=False)
            why = f"{group.skip_reason}, although one more would take the pod"
            obstacle = group.obstacle
            if not group.full:
                return GroupAnswer(group.name, why, closeness=1, obstacle=obstacle)
            like = next(likes[0] for zone, likes in templates.items() if zone not in rejected)
            full = AtMaximum(group.size, like.name, self._ignored)
            return GroupAnswer(group.name, why, shortfalls=(full,), closeness=2, obstacle=obstacle)
        if self._reports and group.status is None:
            why = (
                "one more would take the pod, but it is not known whether the autoscaler manages it"
            )
            return GroupAnswer(group.name, why, decided=False)
        mixed = (
            why
            for zone, zone_reasons in reasons.items()
            if zone not in rejected
            for why in zone_reasons
            if why
        )
        if why := next(mixed, ""):
            why = f"its nodes differ, and a new one like some of them would not take the pod: {why}"
            return GroupAnswer(group.name, why, decided=False)
        if rejected:
            good = join_names([zone for zone in reasons if zone not in rejected], "or")
            return GroupAnswer(
                group.name,
                f"its next node may come in any of {format_count(len(reasons), 'zone')}, "
                f"and the pod needs {good}",
                decided=False,
                remedy="one node group for each zone",
            )
        return GroupAnswer(group.name, "")

    @cached_property
    def _ignored(self) -> frozenset[str]:
        return frozenset(key for key, pod in self._cluster.waiting.items() if _why_ignored(pod.pod))

    def _rejection(self, like: NodeView, pod: Pod) -> str:
        """Return why a new copy of the node `like` would reject the pod; empty if the pod fits."""
        cluster, name = self._cluster, f"new-like-{like.name}"
        node = clone_node(like.node, name, per_node_labels(like.node, cluster.snapshot))
        # Most groups are for other pods, which shows without the new node's first pods.
        with suppress(CycleError):
            rules = self._scheduler.rules(self._cluster.view(pod), self._cluster)
            first = rules.verdicts_on(NodeView(node))[:1]
            if first and isinstance(first[0].causes[0], UntoleratedTaint | NodeAffinityMismatch):
                return "; ".join(first[0].causes[0].clauses())
        if like.name not in self._with_copy:
            drivers = drivers_objects(name, like.name, cluster.snapshot)
            objects = [node, *first_pods(node, like, cluster), *drivers]
            self._with_copy[like.name] = cluster.with_objects(objects)
        return rejection(pod, name, self._with_copy[like.name], self._scheduler)


def _new_node(like: NodeView, name: str, group: NodeGroup) -> Node:
    node = clone_node(like.node, name)
    return node if group.status is None else with_group_label(node, group.status)


def _without_template(group: NodeGroup) -> GroupAnswer:
    """Return the autoscaling prediction for a node group that has no Ready node.

    Without a node to copy, the labels, taints and size of a new node are unknown.
    """
    lost = group.size > 0 and not group.nodes
    in_progress = group.status is not None and group.status.scale_up.status == "InProgress"
    if group.skip_reason and not in_progress:
        return GroupAnswer(group.name, group.skip_reason)
    state, remedy = "none of its nodes is ready", ""
    if lost:
        state = "nothing shows which nodes are its own"
    elif not group.nodes:
        state, remedy = "it has no nodes", "describe a node of it: --with node.yaml"
    reason = f"{state}, so the labels, taints and size of a new one are not known"
    return GroupAnswer(group.name, reason, decided=False, remedy=remedy)


def rejection(pod: Pod, node: str, cluster: ClusterView, scheduler: Scheduler) -> str:
    """Return why the scheduler rejects a node for the pod; empty if the pod fits."""
    try:
        rules = scheduler.rules(cluster.view(pod), cluster)
        verdicts = rules.verdicts_on(cluster.nodes[node])
    except CycleError as error:
        return str(error)
    return next(("; ".join(cause.clauses()) for each in verdicts for cause in each.causes), "")


def _why_ignored(pod: Pod) -> str:
    """Return why the autoscaler ignores the pod; empty if it considers the pod."""
    if is_one_per_node(pod):
        return IGNORES_DAEMON_PODS
    if pod.status.nominated_node_name:
        return "the pod waits for a preemption"
    if (pod.spec.priority or 0) < _EXPENDABLE_PRIORITY_CUTOFF:
        return f"it ignores pods with a priority below {_EXPENDABLE_PRIORITY_CUTOFF}"
    return ""
