"""`Delivery`: the steps with which a user makes the edits of a fix.

A step is a kubectl or Helm command, an edit of a manifest, new nodes, or something that a person
does. `deliver.py` works out the delivery, before the fix is assessed and ranked.
"""

from collections.abc import Sequence
from typing import Self

from kschedx.advice.commands.run_rows import commands
from kschedx.advice.edits.added_nodes import AddedNodes
from kschedx.advice.edits.edit import Step
from kschedx.advice.kubectl.diffs import Diff
from kschedx.base.record import Record, replace
from kschedx.model.cluster.wording.command_line import (
    NO_COMMAND,
    CommandLine,
)
from kschedx.rows.row import Label, Row


class Delivery(Record):
    """How the user makes a fix. It is empty for a fix that does harm."""

    steps: tuple[Step, ...] = ()
    diffs: tuple[Diff, ...] = ()
    """The changes of manifests, one for each object."""
    added_nodes: tuple[AddedNodes, ...] = ()
    """The nodes that the steps add, by pool and zone."""
    helm_arguments: tuple[str, ...] = ()
    """The arguments that make the fix if they are added to the user's helm command."""
    is_undone_by_helm: bool = False
    """Whether Helm would undo the steps, and no value of the chart is known to make them."""
    rows: tuple[Row, ...] = ()
    """What the user has to know about the steps, such as where in git to make them."""
    other_workload_names: tuple[str, ...] = ()
    """The names of the further workloads in which the steps make the same edits."""

    @property
    def commands(self) -> tuple[CommandLine, ...]:
        return commands(self.steps)

    @property
    def has_placeholder(self) -> bool:
        """Whether the user has to fill in a value before a command can be run."""
        return any(command.has_placeholder for command in self.commands)

    def for_manifests(self) -> Self:
        """Return the delivery with diffs instead of patches, for a user who edits manifests."""
        steps = (
            replace(step, command=NO_COMMAND) if step.patch or step.owner else step
            for step in self.steps
        )
        rows = (
            replace(
                row,
                text=row.text_without_patch or row.text,
                is_detail=row.is_detail and not (row.label is Label.IN_GIT and row.lines),
            )
            for row in self.rows
        )
        return replace(self, steps=tuple(steps), rows=tuple(rows))

    def joined_with(self, others: Sequence[tuple[str, Self]]) -> Self:
        """Return the delivery followed by those of the same edits for other, named workloads."""
        deliveries = self, *(delivery for _, delivery in others)
        return replace(
            self,
            steps=tuple(step for each in deliveries for step in each.steps),
            diffs=tuple(diff for each in deliveries for diff in each.diffs),
            rows=tuple(dict.fromkeys(row for each in deliveries for row in each.rows)),
            other_workload_names=tuple(name for name, _ in others),
        )
