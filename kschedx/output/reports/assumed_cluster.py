"""Says that an answer is about a changed copy of the cluster, and not about the real one.

`--with`, `--without` and `--add-nodes` change the cluster before a question is asked. A card names
them in its footer. The formats that programs read get the `AssumedCluster` of this module.
"""

from collections.abc import Sequence
from typing import Self

from kschedx.base.record import Record
from kschedx.base.words import format_count, join_all, join_few_names
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.output.markers import NodeNames, published


class AssumedCluster(Record):
    """The changes of the cluster that an answer assumes. The real cluster does not have them."""

    added_objects: tuple[ObjectName, ...]
    """The objects that `--with` adds, or puts in place of those with the same names."""
    removed_objects: tuple[ObjectName, ...]
    """The objects that `--without` removes."""
    added_nodes: NodeNames
    """The nodes that `--add-nodes` adds."""

    @classmethod
    def of(cls, snapshot: Snapshot) -> Self:
        return cls(
            added_objects=tuple(ObjectName(*parts) for parts in snapshot.what_if_added),
            removed_objects=tuple(ObjectName(*parts) for parts in snapshot.what_if_removed),
            added_nodes=tuple(sorted(snapshot.what_if_nodes)),
        )

    @published
    def message(self) -> str:
        """A sentence that says that the answer is not about the real cluster."""
        changes = []
        if self.added_nodes:
            changes.append(f"with {format_count(len(self.added_nodes), 'assumed node')}")
        if self.added_objects:
            changes.append(f"with your {_names(self.added_objects)}")
        if self.removed_objects:
            changes.append(f"without {_names(self.removed_objects)}")
        how = join_all(changes) if changes else "with your changes"
        return f"This answer is not about the real cluster, but about a copy {how}."


def _names(objects: Sequence[ObjectName]) -> str:
    return join_few_names(list(map(str, objects)))
