"""Turns "add 2 nodes to this pool" into the numbers that a cloud's resize command needs.

A pool is a group of like nodes, which consists of one or more of Cluster Autoscaler's node groups.
The numbers depend on the cloud. On GKE the size counts for each zone, so a pool with 3 nodes in
each of 3 zones needs size 4 to get 2 more nodes, and then gets 3.
"""

from collections import Counter
from collections.abc import Mapping
from typing import Self

from kschedx.base.record import Record
from kschedx.model.cluster.nodes.pools import Pool
from kschedx.model.cluster.scheduling.placement import ZONE
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.model.ecosystem.node_groups import GKE_POOL
from kschedx.model.snapshot.group_members import total_target_size


class PoolResize(Record):
    """What to set so that a pool, or one of its several node groups, grows."""

    group: str
    """The node group's name in Cluster Autoscaler's status; empty if it is not listed there."""
    current_nodes: int
    """The number of nodes that the pool or group has now, including those that are on order."""
    size: int
    """The new size. On GKE, each zone gets it."""
    zones: int = 1
    """The number of zones that each get `size`."""
    minimum: int = 0
    """The autoscaler's present minimum; 0 without an autoscaler."""
    maximum: int = 0
    """The autoscaler's present maximum; 0 without an autoscaler."""
    has_total_limits: bool = False
    """Whether the limits are for all zones together, although `size` is for each."""
    is_one_of_several_groups: bool = False
    """Whether the pool has other node groups, which stay as they are."""

    @property
    def added(self) -> int:
        """The number of nodes that the resize adds."""
        return self.size * self.zones - self.current_nodes

    @property
    def size_as_limit(self) -> int:
        """The new size in the unit of `minimum` and `maximum`: for all zones, or for each."""
        return self.size * self.zones if self.has_total_limits else self.size

    def only_raises_maximum(self, *, needs_higher_minimum: bool) -> bool:
        """Return whether the fix sets no size, but leaves it to the autoscaler to add the nodes.

        `needs_higher_minimum` says that the autoscaler adds no node for the pods in question.
        """
        return bool(self.group) and self.size_as_limit > self.maximum and not needs_higher_minimum

    @classmethod
    def of(cls, pool: Pool, more: Mapping[str, int], cluster: ClusterView) -> Self:
        """Compute the resize that adds nodes to a pool.

        `more` has the number of new nodes for each zone, and under "" those for any zone.
        """
        count = sum(more.values())
        statuses = [status for group in pool.groups for status in group.statuses]
        if GKE_POOL in cluster.nodes[pool.nodes[0]].labels:
            return cls._of_gke_pool(pool, more, cluster)
        if not statuses:
            return cls(group="", current_nodes=pool.target_size, size=pool.target_size + count)

        # Grow a group that has the wanted zone in its name, and of those the one with most room.
        zone = max(more)  # any named zone sorts after ""
        status = max(
            statuses,
            key=lambda s: (zone in s.name, s.health.max_size - s.health.cloud_provider_target),
        )
        health = status.health
        is_part = len(statuses) > 1
        now = health.cloud_provider_target if is_part else pool.target_size
        return cls(
            group=status.name,
            current_nodes=now,
            size=now + count,
            minimum=health.min_size,
            maximum=health.max_size,
            is_one_of_several_groups=is_part,
        )

    @classmethod
    def _of_gke_pool(cls, pool: Pool, more: Mapping[str, int], cluster: ClusterView) -> Self:
        """Compute the resize of a GKE pool, whose zones all get the same size."""
        zone_sizes = gke_zone_sizes(pool, cluster)
        groups = [group for group in (*pool.groups, *pool.empty_zones) if group.statuses]
        now = zone_sizes.total()

        size = -(-(now + sum(more.values())) // len(zone_sizes))  # the average, rounded up
        # No zone may need more than the new size. GKE would shrink a zone that has more now.
        for zone, zone_size in zone_sizes.items():
            new_in_zone = more.get(zone, 0) if zone else 0
            size = max(size, zone_size + new_in_zone)
        if not groups:
            return cls(group="", current_nodes=now, size=size, zones=len(zone_sizes))

        statuses = [status for group in groups for status in group.statuses]
        total_maximum = pool.total_maximum
        if total_maximum:
            # With limits for the whole pool, each zone reports them minus the other zones' nodes.
            minima = (
                status.health.min_size + now - status.health.cloud_provider_target
                for status in statuses
                if status.health.min_size
            )
            minimum = max(minima, default=0)
            maximum = total_maximum
        else:
            minimum = statuses[0].health.min_size
            maximum = max(status.health.max_size for status in statuses)
        return cls(
            group=statuses[0].name,
            current_nodes=now,
            size=size,
            zones=len(zone_sizes),
            minimum=minimum,
            maximum=maximum,
            has_total_limits=bool(total_maximum),
        )


def gke_zone_sizes(pool: Pool, cluster: ClusterView) -> Counter[str]:
    """Count the nodes in each zone of a GKE pool, including those that are on order."""
    sizes = Counter(cluster.nodes[name].labels.get(ZONE, "") for name in pool.nodes)
    for group in (*pool.groups, *pool.empty_zones):
        if group.statuses and group.zone:
            sizes[group.zone] = max(sizes[group.zone], total_target_size(group.statuses))
    return sizes
