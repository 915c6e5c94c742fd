"""When the node lifecycle controller taints failed nodes, so that their pods are evicted.

Upstream: pkg/controller/nodelifecycle/node_lifecycle_controller.go handleDisruption,
ComputeZoneState, doNoExecuteTaintingPass (v1.34.12), with the default flags.

Differences: all failed nodes are noticed at the same moment. A real controller
taints one or two before it notices the others, and stops. A zone's state does not change later.
Many nodes are tainted in groups, up to a minute early or late, which is much faster to simulate.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from typing import Final

from kschedx.base.record import Record
from kschedx.model.api.node import Node
from kschedx.model.cluster.placement import BETA_REGION, BETA_ZONE, REGION, ZONE

_SECONDS_PER_NODE: Final = 10
_SECONDS_PER_NODE_IF_UNHEALTHY: Final = 100
_UNHEALTHY_PERCENT: Final = 55
_MIN_UNREADY_IF_UNHEALTHY: Final = 3
_MAX_NODES_OF_SMALL_ZONE: Final = 50
_SECONDS_PER_GROUP: Final = 120
_EXCLUDED: Final = "node.kubernetes.io/exclude-disruption"


def grace_seconds(minor: int) -> int:
    """Return how long a kubelet may be silent before its node counts as unreachable."""
    return 50 if minor >= 32 else 40


class Zone(Record):
    """The nodes that the controller judges together. Those without a zone are one such group."""

    name: str
    size: int
    unready: int
    failed: Sequence[str]

    @property
    def is_down(self) -> bool:
        return self.unready == self.size

    @property
    def is_partly_down(self) -> bool:
        is_most = 100 * self.unready >= _UNHEALTHY_PERCENT * self.size
        return is_most and self.unready >= _MIN_UNREADY_IF_UNHEALTHY and not self.is_down

    @property
    def seconds_per_node(self) -> int | None:
        """The time from the taint of one node to that of the next; None if none is tainted."""
        if not self.is_partly_down:
            return _SECONDS_PER_NODE
        return _SECONDS_PER_NODE_IF_UNHEALTHY if self.size > _MAX_NODES_OF_SMALL_ZONE else None


def zones_of(nodes: Iterable[Node], failed: Sequence[str]) -> list[Zone]:
    """Return the state of each zone, once the failed nodes are no longer Ready."""
    groups: dict[tuple[str, str], list[Node]] = {}
    for node in nodes:
        region = node.labels.get(BETA_REGION, node.labels.get(REGION, ""))
        zone = node.labels.get(BETA_ZONE, node.labels.get(ZONE, ""))
        groups.setdefault((region, zone), []).append(node)
    zones = []
    for (_, name), members in sorted(groups.items()):
        names = {node.name for node in members}
        counted = [node for node in members if _EXCLUDED not in node.labels]
        unready = sum(node.is_unready for node in counted)
        zones.append(Zone(name, len(counted), unready, [each for each in failed if each in names]))
    return zones


def taint_times(failed: Sequence[str], interval: int) -> Iterator[tuple[int, Sequence[str]]]:
    """Yield the seconds after which nodes are tainted, counted from the first."""
    size = _SECONDS_PER_GROUP // interval if len(failed) * interval > _SECONDS_PER_GROUP else 1
    for first in range(0, len(failed), size):
        names = failed[first : first + size]
        yield (first + len(names) // 2) * interval, names
