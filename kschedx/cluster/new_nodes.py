"""Creation of a new node from an existing one as its template."""

from __future__ import annotations

from kschedx.api.node import Node, Taint
from kschedx.api.record import replace
from kschedx.ecosystem.taints import STARTING, TEMPORARY


def lasting_taints(node: Node) -> tuple[Taint, ...]:
    """Return the node's taints, without the temporary ones that a new, healthy node lacks."""
    return tuple(
        [
            own
            for own in node.spec.taints
            if not own.key.startswith(TEMPORARY) and not own.key.endswith(STARTING)
        ]
    )


def clone_node(node: Node, name: str) -> Node:
    """Return a new, healthy copy of the node with this name and without temporary taints."""
    return replace(
        node,
        metadata=replace(node.metadata, name=name, uid="", labels=node.labels_with_hostname(name)),
        spec=replace(node.spec, unschedulable=False, taints=lasting_taints(node)),
        status=replace(node.status, conditions=()),
    )
