"""The published form of the rows and tables of a card."""

from typing import Self

from kschedx.base.record import Record
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.model.cluster.wording.statements import Origin, StatementKind
from kschedx.output.published.forms import published_form_of
from kschedx.replay.simulate.victim import Aftermath
from kschedx.rows.row import Label, Row
from kschedx.rows.victim_table import VictimLine, VictimTable


@published_form_of(Row)
class RowJson(Record):
    """One fact of an answer. It can be read without the rows around it."""

    label: Label
    text: str
    lines: tuple[str, ...]
    """Commands or a diff below the text. They are never wrapped."""
    source: Origin | None
    """The object and field from which the cluster's own words are quoted; null for other rows."""
    is_detail: bool
    """Whether only --details shows the row."""
    kind: StatementKind
    """What the row rests on."""

    @classmethod
    def convert(cls, row: Row) -> Self:
        return cls(
            label=row.label,
            text=row.text,
            lines=row.lines,
            source=row.source,
            is_detail=row.is_detail,
            kind=row.kind,
        )


@published_form_of(VictimLine)
class VictimLineJson(Record):
    """An evicted pod, and what becomes of it."""

    pod: str
    """The pod, as "namespace/name"."""
    workload: ObjectName
    priority: int | None
    """The pod's priority; null if the input does not show it."""
    node: str
    """The node from which the pod is evicted; empty if it is Pending now."""
    aftermath: Aftermath
    new_node: str
    """The node of its replacement; empty if it gets none, or if chance decides which."""
    then: str
    """What becomes of the pod, in words."""

    @classmethod
    def convert(cls, line: VictimLine) -> Self:
        return cls(
            pod=line.pod,
            workload=line.workload,
            priority=line.priority,
            node=line.node,
            aftermath=line.aftermath,
            new_node=line.new_node,
            then=line.then,
        )


@published_form_of(VictimTable)
class VictimTableJson(Record):
    """The pods that are evicted for all waiting pods of a workload."""

    pods: tuple[VictimLine, ...]
    """The victims in one simulated order of events, the worst off first."""
    chance: str
    """A sentence on who else may be hit; empty if chance does not pick the victims."""

    @classmethod
    def convert(cls, table: VictimTable) -> Self:
        return cls(pods=table.pods, chance=table.chance)
