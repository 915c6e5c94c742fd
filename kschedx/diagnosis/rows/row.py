"""The labelled rows of which an answer consists. docs/reference/answers.md describes each label."""

import enum
from collections.abc import Collection, Iterable
from typing import Final, Self

from kschedx.base.published import Hidden, published
from kschedx.base.record import Record, replace
from kschedx.model.cluster.statements import (
    Origin,
    Sentence,
    Statement,
    StatementKind,
    as_statement,
)


class Label(enum.StrEnum):
    """What a row holds. A card shows its rows in this order."""

    NEEDS = "Needs"
    FREE = "Free"
    FOUND = "Found"
    USED_BY = "Used by"
    IN_USE = "In use"
    NODES = "Nodes"
    ROOM = "Room"
    QUOTA = "Quota"
    LIMIT = "Limit"
    STRATEGY = "Strategy"
    AUTOSCALER = "Autoscaler"
    PREEMPTION = "Preemption"
    CHANGED = "Changed"
    REPORTED = "Reported"
    WHY = "Why"
    WHERE = "Where"
    CAUSE = "Cause"
    THEN = "Then"
    FIX = "Fix"
    RESULT = "Result"
    LASTS = "Lasts"
    HARM = "Harm"
    UNSURE = "Unsure"
    ASSUMES = "Assumes"
    ASK = "Ask"
    NOTE = "Note"
    VALUES = "Values"
    IN_GIT = "In git"
    RUN = "Run"
    WAIT = "Wait"
    CHECK = "Check"


class Usage(Record):
    """How much of one node's resource is requested, for a bar."""

    used: int
    total: int


class Row(Record):
    """One fact of an answer. It can be read without the rows around it."""

    label: Label
    text: str
    lines: tuple[str, ...] = ()
    """Commands or a diff below the text. They are never wrapped."""
    source: Origin | None = None
    """The field that says it; null unless it is reported."""
    is_detail: bool = False
    """Whether only --details shows the row."""
    is_replayed: Hidden[bool] = False
    is_said_once: Hidden[bool] = False
    """Whether only the first of a card's fixes with this row shows it, for all of them."""
    of_workload: Hidden[tuple[str, str] | None] = None
    """The workload that the row is about, and the words that would follow the names of several."""
    usage: Hidden[Usage | None] = None
    without_patch: Hidden[str] = ""
    """The text for an answer that offers no patches, if `text` says what becomes of one."""

    @classmethod
    def of(cls, label: Label, sentence: Sentence) -> Self:
        """Return a row for a text, which keeps what a `Statement` rests on."""
        said = as_statement(sentence)
        return cls(label, said.text, source=said.source, is_replayed=said.is_replayed)

    @published
    def kind(self) -> StatementKind:
        """What the row rests on."""
        return self.statement.kind

    @property
    def statement(self) -> Statement:
        """The row as one plain line, such as "Needs: 2 cpu"."""
        text = " ".join(filter(None, (self.text, *self.lines)))
        return Statement(f"{self.label}: {text}", self.source, self.is_replayed)

    def as_detail(self) -> Self:
        return replace(self, is_detail=True)


def result_row(text: str) -> Row:
    """Return the Result row of a simulation."""
    return Row(Label.RESULT, f"{text} (simulated)", is_replayed=True)


def not_simulated(text: str = "") -> Row:
    """Return the Result row of a change that no simulation has tested."""
    return Row(Label.RESULT, f"{text} (not simulated)" if text else "not simulated")


def in_label_order(rows: Iterable[Row]) -> tuple[Row, ...]:
    """Return the rows without repetitions, in the order of their labels."""
    labels = list(Label)
    return tuple(sorted(dict.fromkeys(rows), key=lambda row: labels.index(row.label)))


_MAX_LABELS: Final = 6
_MAX_WHY_ROWS: Final = 2
_LEAST_DECIDING: Final = (Label.USED_BY, Label.PREEMPTION, Label.NODES, Label.FOUND)


def fit_rows_to_card(rows: Iterable[Row], keep: Collection[Label] = ()) -> tuple[Row, ...]:
    """Order the rows of a card, and make details of those beyond six labels and two Why rows."""
    ordered = in_label_order(rows)
    shown = [row for row in ordered if not row.is_detail]
    excess = max(0, len({row.label for row in shown}) - _MAX_LABELS)
    spare = [row for row in shown if row.label not in keep]
    labels = [label for label in _LEAST_DECIDING if any(row.label is label for row in spare)]
    hidden = [row for row in shown if row.label in labels[:excess]]
    hidden += [row for row in shown if row.label is Label.WHY][_MAX_WHY_ROWS:]
    return tuple(row.as_detail() if row in hidden else row for row in ordered)
