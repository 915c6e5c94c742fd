"""The node groups of a cluster, and whether Cluster Autoscaler may grow each of them.

Upstream: clusterstate/clusterstate.go NodeGroupScaleUpSafety, GetUpcomingNodes;
core/scaleup/orchestrator filterValidScaleUpNodeGroups (1.37).
Differences: groups whose nodes cannot be told apart count as one.
"""

from collections import Counter
from collections.abc import Hashable
from typing import Final

from kschedx.base.record import Record, cached_property, replace
from kschedx.model.api.cluster_autoscaler import BackoffInfo, NodeGroupStatus
from kschedx.model.api.node import JUST_FAILED
from kschedx.model.api.optional import RESOURCE_SLICE
from kschedx.model.cluster.clock import age_of
from kschedx.model.cluster.needs import GIVE_UP_SECONDS
from kschedx.model.cluster.node_view import NodeView
from kschedx.model.cluster.placement import ZONE
from kschedx.model.cluster.pools import autoscaler_status
from kschedx.model.cluster.views import ClusterView
from kschedx.model.ecosystem.node_groups import has_too_many_unready, zonal_name
from kschedx.model.ecosystem.node_kinds import GPU_MODEL_LABELS
from kschedx.model.snapshot.group_members import (
    group_members,
    membership_key,
    target_of,
    total_maximum,
)
from kschedx.replay.autoscalers.reasons import Reason, Why
from kschedx.replay.autoscalers.scale_up import Obstacle, obstacle_in

_UNREADY: Final = frozenset({("Ready", "False"), ("NetworkUnavailable", "True")})
_GPU_VENDORS: Final = ("nvidia.com/", "amd.com/")
_TIMEOUT: Final = "timeout"
"""The error code of a scale-up whose nodes have not joined within --max-node-provision-time."""
_BACKOFFS: Final = {
    Obstacle.QUOTA: Why.BACKOFF_FOR_QUOTA,
    Obstacle.NO_MACHINE: Why.BACKOFF_FOR_STOCK,
    Obstacle.FAULT: Why.BACKOFF_FOR_FAULT,
}


class NodeGroup(Record, eq=False, dict=True):
    """A group of similar nodes, with the status that the autoscaler reports for it."""

    name: str
    """The name of its pool, with the zone if that has several groups: "web in us-east-1a"."""
    pool: str
    zone: str
    """The zone that the group's name in the status shows; usually empty."""
    nodes: frozenset[str]
    """The names of its nodes, without those that are still starting."""
    cluster: ClusterView
    statuses: tuple[NodeGroupStatus, ...] = ()
    unmanaged: bool = False
    """Whether the autoscaler's status shows that it does not manage this group."""
    total: int | None = None
    """The maximum that it shares with its pool's other zones; None if it has its own."""
    in_other_zones: int = 0
    """The `size` of the groups with which it shares that."""
    starting: tuple[str, ...] = ()
    """The names of its nodes that have registered, and are still starting."""

    @cached_property
    def status(self) -> NodeGroupStatus | None:
        """The status that speaks for the group: that of a part which can grow, or has failed."""
        return min(
            self.statuses, key=lambda part: (not _room_in(part), _is_well(part)), default=None
        )

    @property
    def size(self) -> int:
        """The number of nodes that the group has or is about to have."""
        return max(target_of(self.statuses), len(self.nodes))

    @property
    def maximum(self) -> int:
        return sum(part.health.max_size for part in self.statuses)

    @cached_property
    def headroom(self) -> int:
        """The number of nodes that the autoscaler may still order."""
        beyond_target = self.size - target_of(self.statuses)
        room = sum(map(_room_in, self.statuses)) - beyond_target
        if self.total is not None:
            room = min(room, self.total - self.size - self.in_other_zones)
        return max(room, 0)

    @property
    def limit(self) -> dict[str, int | str]:
        """The values of a reason about its maximum. The pool is named if its zones share that."""
        if self.total is None:
            return {"maximum": self.maximum, "pool": ""}
        return {"maximum": self.total, "pool": self.pool}

    @cached_property
    def zones(self) -> Counter[str]:
        """The number of its nodes in each zone."""
        groups = self.cluster.grouped(_zone).items()
        return +Counter({zone: len(self.nodes & names) for zone, names in groups})

    def shares_room_with(self, other: "NodeGroup") -> bool:
        return other is self or (self.total is not None and other.pool == self.pool)

    @property
    def missing(self) -> int:
        """The number of nodes that the cloud is to provide, and that have not joined yet."""
        if not all(map(_is_well, self.statuses)):
            return 0
        lost = sum(part.health.node_counts.long_unregistered for part in self.statuses)
        return max(self.size - len(self.nodes) - lost, 0)

    @property
    def in_progress(self) -> bool:
        return any(map(_grows, self.statuses))

    @property
    def upcoming(self) -> int:
        """The number of nodes that a scale-up in progress has ordered."""
        return self.missing if self.in_progress else 0

    @property
    def in_backoff(self) -> bool:
        """Whether the autoscaler is waiting before it tries to grow this node group again."""
        return self.status is not None and self.status.scale_up.status == "Backoff"

    @property
    def skip_reason(self) -> Reason | None:
        """The reason why the autoscaler skips the group; None if it considers the group."""
        if self.unmanaged:
            return Reason(Why.UNMANAGED)
        if self.status is None or self.headroom:
            return None
        if self.status.health.status == "Unhealthy":
            return Reason(Why.UNHEALTHY)
        if self.in_backoff:
            return _backoff(self.status.scale_up.backoff_info)
        return Reason(Why.AT_MAXIMUM, self.limit)

    @property
    def obstacle(self) -> Obstacle | None:
        """The limit or failure for which the autoscaler skips the group; None if there is none."""
        if self.status is None or self.headroom:
            return None
        if self.status.health.status == "Unhealthy":
            return Obstacle.FAULT
        return _obstacle(self.status.scale_up.backoff_info) if self.in_backoff else Obstacle.LIMIT


def _grows(status: NodeGroupStatus) -> bool:
    return status.scale_up.status == "InProgress"


def _is_well(status: NodeGroupStatus) -> bool:
    return status.health.status != "Unhealthy" and status.scale_up.status != "Backoff"


def _room_in(status: NodeGroupStatus) -> int:
    health = status.health
    return max(health.max_size - health.cloud_provider_target, 0) if _is_well(status) else 0


def _obstacle(info: BackoffInfo) -> Obstacle:
    return obstacle_in(f"{info.error_code} {info.error_message}")


def _backoff(info: BackoffInfo) -> Reason:
    if info.error_code == _TIMEOUT:
        return Reason(Why.BACKOFF_FOR_TIMEOUT)
    return _BACKOFFS[_obstacle(info)].of(error=info.error_code)


def node_groups(cluster: ClusterView) -> list[NodeGroup]:
    """Return the node groups in the labels of nodes and in the autoscaler's status, by name."""
    status = autoscaler_status(cluster.snapshot)
    listed = status.node_groups if status else ()
    kinds = cluster.grouped(_membership, tuple(each.name for each in listed)).values()
    alike = {min(names): names for names in kinds}  # one node stands for all its like
    examples = (cluster.nodes[name].node for name in alike)
    all_members = group_members(examples, listed, lambda node: len(alike[node.name]))
    all_members.sort(key=lambda members: (members.name, members.zone, not members.nodes))
    suspects = cluster.grouped(_may_be_starting).get(True, frozenset())
    failed = cluster.grouped(_has_just_failed).get(True, frozenset())
    all_known = status is not None and all(
        members.nodes or not target_of(members.statuses) for members in all_members
    )
    names = Counter(members.name for members in all_members)
    groups = []
    for members in all_members:
        pool = members.name
        zone = members.zone
        statuses = members.statuses
        name = zonal_name(pool, zone) if zone and names[pool] > 1 else pool
        nodes = frozenset[str]().union(*(alike[node.name] for node in members.nodes))
        views = map(cluster.nodes.__getitem__, sorted(nodes & suspects))
        if not nodes.isdisjoint(failed):
            statuses = _after_failure(statuses, [cluster.nodes[name] for name in nodes])
        grows = any(map(_grows, statuses))
        starting = tuple(view.name for view in views if _is_starting(view, cluster, grows=grows))
        nodes = nodes.difference(starting)
        unmanaged = all_known and not statuses
        groups.append(
            NodeGroup(name, pool, zone, nodes, cluster, statuses, unmanaged, starting=starting)
        )
    totals = {
        pool: total_maximum([m for m in all_members if m.name == pool and (m.nodes or m.zone)])
        for pool in {members.name for members in all_members if members.nodes}
    }
    return [_with_total(group, totals.get(group.pool), groups) for group in groups]


def _membership(groups: tuple[str, ...], view: NodeView) -> tuple[Hashable]:
    return (membership_key(view.node, groups),)


def _zone(view: NodeView) -> tuple[str]:
    return (view.labels.get(ZONE, ""),)


def _with_total(group: NodeGroup, total: int | None, groups: list[NodeGroup]) -> NodeGroup:
    if not total:
        return group
    others = sum(each.size for each in groups if each.pool == group.pool and each is not group)
    return replace(group, total=total, in_other_zones=others)


def _has_just_failed(view: NodeView) -> tuple[bool]:
    return (any(each is JUST_FAILED for each in view.node.status.conditions),)


def _after_failure(
    statuses: tuple[NodeGroupStatus, ...], nodes: list[NodeView]
) -> tuple[NodeGroupStatus, ...]:
    """Return a group's next status. If it has several parts, their nodes cannot be told apart."""
    unready = sum(view.node.is_unready for view in nodes)
    if len(statuses) != 1 or not has_too_many_unready(unready, len(nodes)):
        return statuses
    return (replace(statuses[0], health=replace(statuses[0].health, status="Unhealthy")),)


def _may_be_starting(view: NodeView) -> tuple[bool]:
    return (_is_unready(view) or _lacks_gpus(view),)


def _is_unready(view: NodeView) -> bool:
    """Upstream: utils/kubernetes GetNodeReadiness, for which a node also needs its network."""
    conditions = ((each.type, each.status) for each in view.node.status.conditions)
    return not _UNREADY.isdisjoint(conditions)


def _lacks_gpus(view: NodeView) -> bool:
    """Return whether a node has the label of a GPU, and no device plugin offers one."""
    if view.labels.keys().isdisjoint(GPU_MODEL_LABELS):
        return False
    return not any(has for name, has in view.allocatable.items() if name.startswith(_GPU_VENDORS))


def _is_starting(view: NodeView, cluster: ClusterView, *, grows: bool) -> bool:
    """Return whether a node has registered lately, and is not Ready or offers no GPU yet.

    Upstream: NotStarted; processors/customresources FilterOutNodesWithUnreadyResources.
    """
    awaits_driver = _lacks_gpus(view) and not cluster.snapshot.all(RESOURCE_SLICE.if_loaded)
    if not _is_unready(view) and not (grows and awaits_driver):
        return False
    age = age_of(view.node.metadata.creation_timestamp, cluster.calendar)
    return age is not None and age < GIVE_UP_SECONDS
