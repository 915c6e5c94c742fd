"""The sizes and limits with which a pool gets more nodes, in the terms of its own settings."""

from collections import Counter
from collections.abc import Mapping
from typing import Self

from kschedx.base.record import Record
from kschedx.model.cluster.placement import ZONE
from kschedx.model.cluster.pools import Pool
from kschedx.model.cluster.views import ClusterView
from kschedx.model.ecosystem.node_groups import GKE_POOL
from kschedx.model.snapshot.group_members import target_of


class PoolResize(Record):
    """What to set so that a pool, or one of its several node groups, grows."""

    group: str
    """Its name in Cluster Autoscaler's status; empty if it is not there."""
    now: int
    """The number of nodes that it has or has ordered."""
    size: int
    """The new size. On GKE, each zone gets it."""
    zones: int = 1
    """The number of zones that each get `size`."""
    minimum: int = 0
    maximum: int = 0
    """The present limits; 0 without an autoscaler."""
    has_total: bool = False
    """Whether the limits are for all zones together, although `size` is for each."""
    is_part: bool = False
    """Whether the pool has other node groups, which stay as they are."""

    @property
    def added(self) -> int:
        return self.size * self.zones - self.now

    @property
    def limit(self) -> int:
        """The new size as the minimum and the maximum count it."""
        return self.size * self.zones if self.has_total else self.size

    @classmethod
    def of(cls, pool: Pool, more: Mapping[str, int], cluster: ClusterView) -> Self:
        """`more` has the number of new nodes for each zone, and under "" those for any zone."""
        count = sum(more.values())
        statuses = [status for group in pool.groups for status in group.statuses]
        if GKE_POOL in cluster.nodes[pool.nodes[0]].labels:
            return cls._for_each_zone(pool, more, cluster)
        if not statuses:
            return cls("", pool.target_size, pool.target_size + count)
        zone = max(more)
        status = max(
            statuses,
            key=lambda s: (zone in s.name, s.health.max_size - s.health.cloud_provider_target),
        )
        health = status.health
        is_part = bool(statuses[1:])
        now = health.cloud_provider_target if is_part else pool.target_size
        limits = health.min_size, health.max_size
        return cls(status.name, now, now + count, 1, *limits, is_part=is_part)

    @classmethod
    def _for_each_zone(cls, pool: Pool, more: Mapping[str, int], cluster: ClusterView) -> Self:
        """Return a size that no zone exceeds now, because GKE would shrink that zone."""
        sizes = Counter(cluster.nodes[name].labels.get(ZONE, "") for name in pool.nodes)
        groups = [group for group in (*pool.groups, *pool.empty_zones) if group.statuses]
        for group in (group for group in groups if group.zone):
            sizes[group.zone] = max(sizes[group.zone], target_of(group.statuses))
        even = -(-(sizes.total() + sum(more.values())) // len(sizes))
        size = max(even, *(now + (more.get(zone, 0) if zone else 0) for zone, now in sizes.items()))
        if not groups:
            return cls("", sizes.total(), size, len(sizes))
        status = groups[0].statuses[0]
        total = pool.total_maximum
        minimum = status.health.min_size
        maximum = total or max(part.health.max_size for group in groups for part in group.statuses)
        if total:  # like the maximum, it is reported without the nodes of the other zones
            parts = (part.health for group in groups for part in group.statuses)
            minima = (
                h.min_size + sizes.total() - h.cloud_provider_target for h in parts if h.min_size
            )
            minimum = max(minima, default=0)
        return cls(status.name, sizes.total(), size, len(sizes), minimum, maximum, bool(total))
