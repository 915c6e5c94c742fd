"""Computes when the node lifecycle controller taints failed nodes, which evicts their pods.

The controller taints one node per zone every 10 seconds. If most of a zone is down, it slows down,
or in a small zone stops. This decides how long an outage lasts after many nodes fail.

Upstream: pkg/controller/nodelifecycle/node_lifecycle_controller.go handleDisruption,
ComputeZoneState, doNoExecuteTaintingPass (v1.34.12), with the default flags.

Differences: all failed nodes are noticed at the same moment. A real controller
taints one or two before it notices the others, and stops. A zone's state does not change later.
Many nodes are tainted in groups, up to a minute early or late, which is much faster to simulate.
"""

from collections.abc import Iterable, Iterator, Sequence
from typing import Final

from kschedx.base.record import Record
from kschedx.model.api.node import Node
from kschedx.model.cluster.scheduling.placement import BETA_REGION, BETA_ZONE, REGION, ZONE

# These follow from the defaults of kube-controller-manager.
_SECONDS_PER_NODE: Final = 10  # --node-eviction-rate=0.1
_SECONDS_PER_NODE_IF_UNHEALTHY: Final = 100  # --secondary-node-eviction-rate=0.01
_UNHEALTHY_PERCENT: Final = 55  # --unhealthy-zone-threshold=0.55
_MIN_UNREADY_IF_UNHEALTHY: Final = 3  # fixed in ComputeZoneState
_MAX_NODES_OF_SMALL_ZONE: Final = 50  # --large-cluster-size-threshold=50

_SECONDS_PER_GROUP: Final = 120
"""The span of time whose taints the simulation sets together, if many nodes have failed."""
_EXCLUDE_LABEL: Final = "node.kubernetes.io/exclude-disruption"
"""The label of nodes that do not count when the controller judges the health of a zone."""


def grace_seconds(minor: int) -> int:
    """Return how long a kubelet may be silent before its node counts as unreachable.

    This is the default of --node-monitor-grace-period in Kubernetes 1.`minor`.
    """
    return 50 if minor >= 32 else 40


class Zone(Record):
    """The health of one zone. All nodes without a zone label form a zone with an empty name."""

    name: str
    size: int
    """The number of the zone's nodes, without those that have the exclude-disruption label."""
    unready: int
    """How many of the nodes counted in `size` are not Ready."""
    failed: Sequence[str]
    """The names of the zone's nodes that fail in this simulation, and await their taint."""

    @property
    def is_down(self) -> bool:
        return self.unready == self.size

    @property
    def is_partly_down(self) -> bool:
        """Whether most nodes, but not all, are not Ready. Upstream: statePartialDisruption."""
        is_most = 100 * self.unready >= _UNHEALTHY_PERCENT * self.size
        return is_most and self.unready >= _MIN_UNREADY_IF_UNHEALTHY and not self.is_down

    @property
    def seconds_per_node(self) -> int | None:
        """The time between the taints of two nodes; None if the controller taints no node."""
        if not self.is_partly_down:
            return _SECONDS_PER_NODE
        return _SECONDS_PER_NODE_IF_UNHEALTHY if self.size > _MAX_NODES_OF_SMALL_ZONE else None


def zones_of(nodes: Iterable[Node], failed: Sequence[str]) -> list[Zone]:
    """Return the health of each zone. The nodes named in `failed` must already be not Ready."""
    groups: dict[tuple[str, str], list[Node]] = {}
    for node in nodes:
        region = node.labels.get(BETA_REGION, node.labels.get(REGION, ""))
        zone = node.labels.get(BETA_ZONE, node.labels.get(ZONE, ""))
        groups.setdefault((region, zone), []).append(node)
    zones = []
    for (_, name), members in sorted(groups.items()):
        names = {node.name for node in members}
        counted = [node for node in members if _EXCLUDE_LABEL not in node.labels]
        unready = sum(node.is_unready for node in counted)
        failed_in_zone = [node_name for node_name in failed if node_name in names]
        zones.append(Zone(name, len(counted), unready, failed_in_zone))
    return zones


def taint_times(failed: Sequence[str], interval: int) -> Iterator[tuple[int, Sequence[str]]]:
    """Yield (seconds since the controller's first taint, names of the nodes tainted then).

    The real controller taints one node every `interval` seconds. If that takes long, the nodes are
    tainted in groups, each at the time of its middle node.
    """
    takes_long = len(failed) * interval > _SECONDS_PER_GROUP
    group_size = _SECONDS_PER_GROUP // interval if takes_long else 1
    for first in range(0, len(failed), group_size):
        names = failed[first : first + group_size]
        yield (first + len(names) // 2) * interval, names
