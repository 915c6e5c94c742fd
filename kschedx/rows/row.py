"""Defines `Row`, one labelled line of an answer, such as "Needs: 2 cpu".

An answer for people, called a "card", has an opening sentence and then rows in the order of their
labels. A row that is a "detail" appears only with --details.
docs/reference/answers.md describes each label.
"""

import enum
from collections.abc import Collection, Iterable
from typing import Final, Self

from kschedx.base.record import Record, replace
from kschedx.model.cluster.wording.statements import (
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
    EVIDENCE = "Evidence"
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
    """The object and field from which the cluster's own words are quoted; None for other rows."""
    is_detail: bool = False
    """Whether only --details shows the row."""
    is_from_simulation: bool = False
    """Whether the row comes from kschedx's simulation of the scheduler or another component."""
    is_said_once: bool = False
    """Whether a row that several fixes of a card have is shown only under the first of them."""
    workload_and_plural_text: tuple[str, str] | None = None
    """The workload's name and the rest of the text in the plural, for merging similar rows.

    With ("web", "each drop to 1 Ready pod"), two rows can become "web and api each drop to ...".
    """
    usage: Usage | None = None
    """The numbers for a bar that is drawn with the row, if it has one."""
    text_without_patch: str = ""
    """The text for an answer that offers no patches, if `text` says what becomes of one."""
    sort_label: Label | None = None
    """The label among whose rows it stands, if not its own, as the Cause of a Then row does."""

    @classmethod
    def of(cls, label: Label, sentence: Sentence) -> Self:
        """Return a row for a plain text, or for a `Statement`, whose source the row keeps."""
        statement = as_statement(sentence)
        return cls(
            label,
            statement.text,
            source=statement.source,
            is_from_simulation=statement.is_from_simulation,
        )

    @property
    def kind(self) -> StatementKind:
        """What the row rests on."""
        return self.statement.kind

    @property
    def statement(self) -> Statement:
        """The row as one plain line, such as "Needs: 2 cpu"."""
        text = " ".join(filter(None, (self.text, *self.lines)))
        return Statement(f"{self.label}: {text}", self.source, self.is_from_simulation)

    def as_detail(self) -> Self:
        """Return a copy of the row that only --details shows."""
        return replace(self, is_detail=True)


def result_row(text: str) -> Row:
    """Return the Result row of a simulation."""
    return Row(Label.RESULT, f"{text} (simulated)", is_from_simulation=True)


def not_simulated_row(text: str = "") -> Row:
    """Return the Result row of a change that no simulation has tested."""
    return Row(Label.RESULT, f"{text} (not simulated)" if text else "not simulated")


def assumption_row(clause: str) -> Row:
    """Return the row on what a verdict or a fix needs from outside the simulation."""
    return Row(Label.UNSURE, f"assumes that {clause}")


def in_label_order(rows: Iterable[Row]) -> tuple[Row, ...]:
    """Return the rows without repetitions, in the order of their labels."""
    labels = list(Label)
    return tuple(
        sorted(dict.fromkeys(rows), key=lambda row: labels.index(row.sort_label or row.label))
    )


_MAX_LABELS: Final = 6
_MAX_WHY_ROWS: Final = 2
_LEAST_IMPORTANT_LABELS: Final = (Label.USED_BY, Label.PREEMPTION, Label.NODES, Label.FOUND)
"""The labels whose rows become details if a card has too many labels, in that order."""


def fit_rows_to_card(rows: Iterable[Row], keep: Collection[Label] = ()) -> tuple[Row, ...]:
    """Sort the rows of a card, and turn some into details to keep the card short.

    A card should show at most six labels and two Why rows. Only the least important labels give way
    to the first limit, and none of those in `keep`.
    """
    ordered = in_label_order(rows)
    shown = [row for row in ordered if not row.is_detail]
    shown_labels = {row.label for row in shown}
    excess = max(0, len(shown_labels) - _MAX_LABELS)
    dispensable = [
        label for label in _LEAST_IMPORTANT_LABELS if label in shown_labels and label not in keep
    ]
    hidden = [row for row in shown if row.label in dispensable[:excess]]
    why_rows = [row for row in shown if row.label is Label.WHY]
    hidden += why_rows[_MAX_WHY_ROWS:]
    return tuple(row.as_detail() if row in hidden else row for row in ordered)
