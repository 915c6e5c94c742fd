"""The published form of the rows and tables of a card."""

from typing import Self

from kschedx.base.record import Record
from kschedx.model.cluster.wording.statements import Origin, StatementKind
from kschedx.output.published.forms import published_form_of
from kschedx.rows.row import Label, Row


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
