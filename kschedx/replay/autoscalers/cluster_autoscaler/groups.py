"""The node groups of a cluster, and whether Cluster Autoscaler may grow each of them.

A pending pod gets no new node if its group is at its maximum size, is unhealthy, or is in backoff
after a failed scale-up. `node_groups` finds that out by combining the cluster's nodes with the
autoscaler's status ConfigMap. A *pool* is what users call a node pool; some clouds split one pool
into a node group for each zone.

Upstream: clusterstate/clusterstate.go NodeGroupScaleUpSafety, GetUpcomingNodes;
core/scaleup/orchestrator filterValidScaleUpNodeGroups (1.37).
Differences: groups whose nodes cannot be told apart count as one.
"""

from collections import Counter
from collections.abc import Hashable
from functools import cached_property
from typing import Final

from kschedx.base.record import Record, replace
from kschedx.model.api.cluster_autoscaler import BackoffInfo, NodeGroupStatus
from kschedx.model.api.node import SIMULATED_FAILURE_CONDITION
from kschedx.model.api.optional import RESOURCE_SLICE
from kschedx.model.cluster.clock import age_of
from kschedx.model.cluster.nodes.pools import autoscaler_status
from kschedx.model.cluster.scheduling.placement import ZONE
from kschedx.model.cluster.status.needs import GIVE_UP_SECONDS
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.model.cluster.views.node_view import NodeView
from kschedx.model.ecosystem.node_groups import has_too_many_unready, zonal_name
from kschedx.model.ecosystem.node_kinds import GPU_MODEL_LABELS
from kschedx.model.snapshot.group_members import (
    GroupMembers,
    group_members,
    membership_key,
    total_maximum,
    total_target_size,
)
from kschedx.replay.autoscalers.reasons import Reason, Why
from kschedx.replay.autoscalers.scale_up import Obstacle, obstacle_in

_UNREADY_CONDITIONS: Final = frozenset({("Ready", "False"), ("NetworkUnavailable", "True")})
"""The node conditions, as (type, status), for which a node counts as unready."""
_GPU_RESOURCE_PREFIXES: Final = ("nvidia.com/", "amd.com/")
_TIMEOUT_ERROR_CODE: Final = "timeout"
"""The error code of a scale-up whose nodes have not joined within --max-node-provision-time."""
_BACKOFF_REASONS: Final = frozendict() | {
    Obstacle.QUOTA: Why.BACKOFF_FOR_QUOTA,
    Obstacle.NO_MACHINE: Why.BACKOFF_FOR_STOCK,
    Obstacle.FAULT: Why.BACKOFF_FOR_FAULT,
}


class NodeGroup(Record, eq=False, dict=True):
    """A group of similar nodes, with the status that the autoscaler reports for it."""

    name: str
    """The pool's name, with the zone if the pool has several groups: "web in us-east-1a"."""
    pool: str
    zone: str
    """The zone that the group's name in the status shows; usually empty."""
    nodes: frozenset[str]
    """The names of the group's nodes, without those that are still starting."""
    cluster: ClusterView
    statuses: tuple[NodeGroupStatus, ...] = ()
    """The group's entries in the autoscaler's status; empty if the group is not listed.

    There are several entries if kschedx cannot tell their nodes apart and treats them as one group.
    """
    unmanaged: bool = False
    """Whether the autoscaler's status shows that it does not manage this group."""
    shared_maximum: int | None = None
    """The maximum size that all zones of the pool share; None if each has its own maximum."""
    size_in_other_zones: int = 0
    """The summed `size` of the pool's other groups. Set only together with `shared_maximum`."""
    starting: tuple[str, ...] = ()
    """The names of the group's nodes that have registered, but are still starting."""

    @cached_property
    def status(self) -> NodeGroupStatus | None:
        """The entry of `statuses` that represents the group; None if there is no entry.

        An entry with room to grow is preferred, and then one that is unhealthy or in backoff.
        """
        return min(
            self.statuses,
            key=lambda status: (not _room_in(status), _is_safe_to_scale_up(status)),
            default=None,
        )

    @property
    def size(self) -> int:
        """The number of nodes that the group has or is about to have."""
        return max(total_target_size(self.statuses), len(self.nodes))

    @property
    def maximum(self) -> int:
        return sum(status.health.max_size for status in self.statuses)

    @cached_property
    def headroom(self) -> int:
        """The number of nodes that the autoscaler may still order."""
        beyond_target = self.size - total_target_size(self.statuses)
        room = sum(map(_room_in, self.statuses)) - beyond_target
        if self.shared_maximum is not None:
            room = min(room, self.shared_maximum - self.size - self.size_in_other_zones)
        return max(room, 0)

    @property
    def limit_values(self) -> dict[str, int | str]:
        """The maximum size, as values for a `Reason`. "pool" is set if zones share the maximum."""
        if self.shared_maximum is None:
            return {"maximum": self.maximum, "pool": ""}
        return {"maximum": self.shared_maximum, "pool": self.pool}

    @cached_property
    def node_count_by_zone(self) -> Counter[str]:
        """The number of the group's nodes in each zone in which it has any."""
        nodes_by_zone = self.cluster.group_nodes(_zone_keys)
        counts = Counter({zone: len(self.nodes & names) for zone, names in nodes_by_zone.items()})
        return +counts  # drops the zones with a count of 0

    def shares_maximum_with(self, other: NodeGroup) -> bool:
        """Return whether new nodes of `other` count against this group's maximum size."""
        return other is self or (self.shared_maximum is not None and other.pool == self.pool)

    @property
    def missing_nodes(self) -> int:
        """The number of nodes that the cloud is to provide, and that have not joined yet."""
        if not all(map(_is_safe_to_scale_up, self.statuses)):
            return 0
        long_unregistered = sum(
            status.health.node_counts.long_unregistered for status in self.statuses
        )
        return max(self.size - len(self.nodes) - long_unregistered, 0)

    @property
    def is_scaling_up(self) -> bool:
        """Whether the autoscaler reports a scale-up of this group as in progress."""
        return any(map(_is_scaling_up, self.statuses))

    @property
    def upcoming_node_count(self) -> int:
        """The number of nodes that a scale-up in progress has ordered."""
        return self.missing_nodes if self.is_scaling_up else 0

    @property
    def in_backoff(self) -> bool:
        """Whether the autoscaler is waiting before it tries to grow this node group again."""
        return self.status is not None and self.status.scale_up.status == "Backoff"

    @property
    def skip_reason(self) -> Reason | None:
        """The reason why the autoscaler skips the group; None if it considers the group."""
        if self.unmanaged:
            return Reason(Why.UNMANAGED)
        # A group that is unhealthy or in backoff has no headroom, just like one at its maximum.
        if self.status is None or self.headroom:
            return None
        if self.status.health.status == "Unhealthy":
            return Reason(Why.UNHEALTHY)
        if self.in_backoff:
            return _backoff_reason(self.status.scale_up.backoff_info)
        return Reason(Why.AT_MAXIMUM, self.limit_values)

    @property
    def obstacle(self) -> Obstacle | None:
        """The limit or failure for which the autoscaler skips the group; None if there is none."""
        if self.status is None or self.headroom:
            return None
        if self.status.health.status == "Unhealthy":
            return Obstacle.FAULT
        return (
            _backoff_obstacle(self.status.scale_up.backoff_info)
            if self.in_backoff
            else Obstacle.LIMIT
        )


def _is_scaling_up(status: NodeGroupStatus) -> bool:
    return status.scale_up.status == "InProgress"


def _is_safe_to_scale_up(status: NodeGroupStatus) -> bool:
    return status.health.status != "Unhealthy" and status.scale_up.status != "Backoff"


def _room_in(status: NodeGroupStatus) -> int:
    """Return how far a group's target size may still grow; 0 if it is unhealthy or in backoff."""
    health = status.health
    if not _is_safe_to_scale_up(status):
        return 0
    return max(health.max_size - health.cloud_provider_target, 0)


def _backoff_obstacle(info: BackoffInfo) -> Obstacle:
    return obstacle_in(f"{info.error_code} {info.error_message}")


def _backoff_reason(info: BackoffInfo) -> Reason:
    if info.error_code == _TIMEOUT_ERROR_CODE:
        return Reason(Why.BACKOFF_FOR_TIMEOUT)
    return _BACKOFF_REASONS[_backoff_obstacle(info)].of(error=info.error_code)


def node_groups(cluster: ClusterView) -> list[NodeGroup]:
    """Return the node groups that node labels or the autoscaler's status show, sorted by name."""
    status = autoscaler_status(cluster.snapshot)
    listed_groups = status.node_groups if status else ()

    # Many nodes are alike in all that decides their group. One example of each set is matched.
    listed_names = tuple(listed.name for listed in listed_groups)
    alike_sets = cluster.group_nodes(_membership_keys, listed_names).values()
    nodes_by_example = {min(names): names for names in alike_sets}
    examples = (cluster.nodes[name].node for name in nodes_by_example)
    all_members = group_members(
        examples, listed_groups, lambda node: len(nodes_by_example[node.name])
    )
    all_members.sort(key=lambda members: (members.name, members.zone, not members.nodes))

    maybe_starting = cluster.group_nodes(_may_be_starting).get(True, frozenset())
    just_failed = cluster.group_nodes(_has_just_failed).get(True, frozenset())
    # If the nodes of a listed group were not found, they may be those of a group that seems to be
    # unlisted. No group can be called unmanaged then.
    all_listed_are_matched = status is not None and all(
        members.nodes or not total_target_size(members.statuses) for members in all_members
    )
    group_count_by_pool = Counter(members.name for members in all_members)
    groups = []
    for members in all_members:
        pool = members.name
        zone = members.zone
        statuses = members.statuses
        name = zonal_name(pool, zone) if zone and group_count_by_pool[pool] > 1 else pool
        nodes = frozenset[str]().union(*(nodes_by_example[node.name] for node in members.nodes))
        if not nodes.isdisjoint(just_failed):
            statuses = _statuses_after_failure(statuses, [cluster.nodes[node] for node in nodes])
        is_scaling_up = any(map(_is_scaling_up, statuses))
        starting = tuple(
            node
            for node in sorted(nodes & maybe_starting)
            if _is_starting(cluster.nodes[node], cluster, is_scaling_up=is_scaling_up)
        )
        nodes = nodes.difference(starting)
        unmanaged = all_listed_are_matched and not statuses
        groups.append(
            NodeGroup(name, pool, zone, nodes, cluster, statuses, unmanaged, starting=starting)
        )

    shared_maxima = _shared_maxima_by_pool(all_members)
    return [_with_shared_maximum(group, shared_maxima.get(group.pool), groups) for group in groups]


def _shared_maxima_by_pool(all_members: list[GroupMembers]) -> dict[str, int | None]:
    """Return for each pool with nodes the maximum size that its zones share, or else None."""
    maxima = {}
    for pool in {members.name for members in all_members if members.nodes}:
        of_pool = (members for members in all_members if members.name == pool)
        zonal_groups = [members for members in of_pool if members.nodes or members.zone]
        maxima[pool] = total_maximum(zonal_groups)
    return maxima


# `ClusterView.group_nodes` indexes the nodes by a function that returns a node's keys. That is why
# this function and several below return a tuple of one element.
def _membership_keys(groups: tuple[str, ...], view: NodeView) -> tuple[Hashable]:
    return (membership_key(view.node, groups),)


def _zone_keys(view: NodeView) -> tuple[str]:
    return (view.labels.get(ZONE, ""),)


def _with_shared_maximum(
    group: NodeGroup, maximum: int | None, groups: list[NodeGroup]
) -> NodeGroup:
    """Return the group with the `maximum` that the zones of its pool share, if there is one."""
    if not maximum:
        return group
    siblings = (other for other in groups if other.pool == group.pool and other is not group)
    return replace(
        group, shared_maximum=maximum, size_in_other_zones=sum(other.size for other in siblings)
    )


def _has_just_failed(view: NodeView) -> tuple[bool]:
    """Return whether a simulation has failed the node, so that no status shows it yet."""
    return (
        any(condition is SIMULATED_FAILURE_CONDITION for condition in view.node.status.conditions),
    )


def _statuses_after_failure(
    statuses: tuple[NodeGroupStatus, ...], nodes: list[NodeView]
) -> tuple[NodeGroupStatus, ...]:
    """Return a group's statuses, marked as unhealthy if too many of its `nodes` are now unready.

    Several statuses are returned unchanged, because it is not known which nodes belong to which.
    """
    unready = sum(view.node.is_unready for view in nodes)
    if len(statuses) != 1 or not has_too_many_unready(unready, len(nodes)):
        return statuses
    return (replace(statuses[0], health=replace(statuses[0].health, status="Unhealthy")),)


def _may_be_starting(view: NodeView) -> tuple[bool]:
    return (_is_unready(view) or _lacks_gpus(view),)


def _is_unready(view: NodeView) -> bool:
    """Return whether the node is not Ready or has no network. Upstream: GetNodeReadiness."""
    conditions = ((condition.type, condition.status) for condition in view.node.status.conditions)
    return not _UNREADY_CONDITIONS.isdisjoint(conditions)


def _lacks_gpus(view: NodeView) -> bool:
    """Return whether a node is labelled as having a GPU, but no device plugin offers one."""
    if view.labels.keys().isdisjoint(GPU_MODEL_LABELS):
        return False
    return not any(
        count for name, count in view.allocatable.items() if name.startswith(_GPU_RESOURCE_PREFIXES)
    )


def _is_starting(view: NodeView, cluster: ClusterView, *, is_scaling_up: bool) -> bool:
    """Return whether a node has registered lately, and is not Ready or offers no GPU yet.

    A missing GPU counts only while the node's group `is_scaling_up`.

    Upstream: NotStarted; processors/customresources FilterOutNodesWithUnreadyResources.
    """
    # With Dynamic Resource Allocation, GPUs are offered in ResourceSlices and not as allocatable.
    awaits_driver = _lacks_gpus(view) and not cluster.snapshot.all(RESOURCE_SLICE.if_loaded)
    if not _is_unready(view) and not (is_scaling_up and awaits_driver):
        return False
    age = age_of(view.node.metadata.creation_timestamp, cluster.calendar)
    return age is not None and age < GIVE_UP_SECONDS
