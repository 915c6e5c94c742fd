"""Functions that create a simulated node by copying an existing node."""

from __future__ import annotations

from kschedx.api.node import Node, Taint
from kschedx.api.record import replace
from kschedx.ecosystem.taints import STARTING, TEMPORARY


def lasting_taints(node: Node) -> tuple[Taint, ...]:
    """Return the node's permanent taints.

    Temporary taints, such as "not-ready", are left out because a new, healthy node does not have
    them.
    """
    return tuple(
        [
            own
            for own in node.spec.taints
            if not own.key.startswith(TEMPORARY) and not own.key.endswith(STARTING)
        ]
    )


def clone_node(node: Node, name: str) -> Node:
    """Return a healthy copy of the node, renamed to `name`. Temporary taints are removed."""
    return replace(
        node,
        metadata=replace(node.metadata, name=name, uid="", labels=node.labels_with_hostname(name)),
        spec=replace(node.spec, unschedulable=False, taints=lasting_taints(node)),
        status=replace(node.status, conditions=()),
    )
