"""CheckNodeLabelPresence: a node must have certain labels, or must not have them.

Upstream: pkg/scheduler/algorithm/predicates/predicates.go (v1.11.10), CheckNodeLabelPresence.
Differences: all labels that are wrong are reported.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any, ClassVar

from kschedx.api.record import Record
from kschedx.cluster.node_view import NodeView
from kschedx.engine.causes.cause import Cause
from kschedx.engine.causes.legacy import LabelNotAsInPolicy
from kschedx.engine.plugin import NodeFilter


class NodeLabelPresence(Record, NodeFilter):
    """The predicate that requires or forbids node labels. It runs only if a policy enables it."""

    name: ClassVar[str] = "CheckNodeLabelPresence"
    labels: tuple[str, ...] = ()
    presence: bool = True

    def filter(self, state: Any, node: NodeView) -> Iterator[Cause]:
        for label in self.labels:
            if (label in node.labels) is not self.presence:
                yield LabelNotAsInPolicy(label, self.presence)
