"""Describes how a node upgrade replaces the nodes that it drains.

Managed services and scripts differ in this. One adds surge nodes first and then deletes the old
nodes, while another upgrades each node in place and uncordons it. A `NodeReplacement` is such a
strategy, which the simulation in `maintenance.py` carries out.
"""

import enum

from kschedx.base.record import Record
from kschedx.model.api.node import Node
from kschedx.model.api.quantity import format_exact, scheduler_amount


class NodeReturn(enum.Enum):
    """The kind of node that takes the place of a drained node."""

    UNCORDONED = "uncordoned"
    """The drained node itself is uncordoned, and keeps its name and disks."""
    SAME_NAME = "same-name"
    """A new, empty node with the name of the drained node."""
    NEW_NAME = "new-name"
    """A new, empty node with a new name."""


class NodeReplacement(Record):
    """The strategy with which an upgrade replaces nodes."""

    surge: int = 0
    """Number of new nodes that are added before the first old node is drained."""
    parallel_drain_count: int = 1
    """Number of nodes that are drained at the same time."""
    cordon_first: bool = False
    """Whether all old nodes are cordoned before the first one is drained."""
    node_return: NodeReturn = NodeReturn.UNCORDONED
    """What takes the place of each node after its drain."""
    replaces_by_force: bool = False
    """Whether a node is replaced even if its drain does not finish in time."""
    allocatable_changes: tuple[tuple[str, int], ...] = ()
    """The amount by which an upgrade changes each allocatable resource of a node."""
    surges_evenly_by_zone: bool = False
    """Whether every zone gets one new node before any zone gets a second."""
    has_random_order: bool = False
    """Whether the managed service that does the upgrade takes the nodes in random order."""
    surges_in_any_zone: bool = False
    """Whether the surge nodes may come in any zone of the pool."""
    nodes_to_copy: tuple[Node, ...] = ()
    """The nodes that the new nodes are copies of, in order. Further ones copy the old nodes."""

    def upgrade_node(self, node: Node) -> Node:
        """Return the node with the allocatable resources that it has after the upgrade."""
        for resource, delta in self.allocatable_changes:
            before = scheduler_amount(resource, node.status.allocatable.get(resource, "0"))
            node = node.with_allocatable(resource, format_exact(resource, max(before + delta, 0)))
        return node
