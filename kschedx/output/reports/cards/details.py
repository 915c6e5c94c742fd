"""Defines the details of a card: the evidence that --details, a page and an AI agent get.

The details are sections, and a section is made of blocks: paragraphs, bullets, tables and
timelines. The builder of a card chooses and words them, and a format only lays them out. A block
may also be a `Drawing`, or a part of another card.
"""

import enum
from collections.abc import Callable, Iterable, Sequence
from typing import TYPE_CHECKING

from kschedx.base.record import Record
from kschedx.base.words import Paragraph, format_count
from kschedx.model.cluster.clock import Seconds
from kschedx.model.cluster.wording.statements import Origin
from kschedx.output.reports.cards.card import Card, Tone, WhatToDo

if TYPE_CHECKING:  # each answer needs only some of them
    from kschedx.changes.scenarios.drain.report import DrainEvent, DrainRun
    from kschedx.changes.scenarios.rollout.report import RolloutRun, TimelineEntry
    from kschedx.output.reports.also_blocked import AlsoBlocked
    from kschedx.output.reports.explanation import Explanation


class Line(Record):
    """One paragraph, bullet or cell. Its text is plain text in every format."""

    text: str
    code: str | None = None
    """The code of the line as a statement for an AI agent; None if an agent does not need it."""
    proof: str = ""
    """A JSON Pointer to the part of the report that supports the line."""
    label: str = ""
    """The word before a paragraph, such as "Assumed"."""
    tone: Tone | None = None
    source: Origin | None = None
    """The object and field from which the text is quoted; None if kschedx has worked it out."""
    is_fallback: bool = False
    """Whether an AI agent does without the line if an earlier statement has its code and proof."""


class Paragraphs(Record):
    """Paragraphs, each beside its label if it has one."""

    items: Sequence[Line]


class Listing[Item](Record):
    """A block whose items may be too many to show."""

    items: Sequence[Item]
    max_items: int | None = None
    """The number of items that a terminal shows; None for all. A page has room for more."""
    describe_omitted: Callable[[int], str] = "and {} more".format

    def first(self, limit: int | None) -> tuple[Sequence[Item], str]:
        """Return the first `limit` items, and a note on the others, which is empty without any."""
        shown = self.items[:limit]
        omitted_count = len(self.items) - len(shown)
        return shown, self.describe_omitted(omitted_count) if omitted_count else ""


class Bullets(Listing[Line]):
    """A list, which may also be the cell of a table."""

    def texts(self, limit: int | None) -> list[str]:
        """Return the texts of the first `limit` bullets, and then the note on any others."""
        lines, omitted = self.first(limit)
        return [*(line.text for line in lines), *filter(None, [omitted])]


type Cell = str | Line | Bullets


class Table(Listing[Sequence[Cell]], kw_only=True):
    """A table, whose items are its rows."""

    columns: Sequence[str]
    numbers: Sequence[str] = ()
    """The columns that are right-aligned."""
    needs_header: bool = True
    """Whether the cells are unclear without the names of the columns."""
    fold_prefix: str = ""
    """If set, a narrow table has the last cell below the one before it, after these words."""
    is_last_optional: bool = False
    """Whether the last column is left out if it has no text."""
    footnotes: Sequence[str] = ()


class Timeline(Record):
    """The events of a simulated rollout or drain. A page also draws the `run` as lanes."""

    run: RolloutRun | DrainRun
    items: Sequence[TimelineEntry | DrainEvent]
    """The events that a terminal lists. Beyond `max_items`, it omits those in the middle."""
    max_items: int
    format_time: Callable[[Seconds], str]

    def rows(self, events: Iterable[TimelineEntry | DrainEvent]) -> list[tuple[str, str, str]]:
        """Return the time, the message and the detail of each event."""
        return [
            (f"t+{self.format_time(event.at_seconds)}", event.message, event.detail)
            for event in events
        ]


class Picture(enum.Enum):
    """What a drawing shows of the nodes for a Pending pod."""

    FUNNEL = enum.auto()
    """Each rejected node once, under its main reason, such as "3 are cordoned"."""
    CLOSEST_NODE = enum.auto()
    """The usage of the node that comes closest to fitting. A page has it in the matrix."""
    MATRIX = enum.auto()
    """Every cause on every node."""


class Drawing(Record):
    """A picture that each format draws in its own way."""

    picture: Picture
    result: Explanation | AlsoBlocked


class OtherCause(Record):
    """The card of a cause that the main card only lists."""

    card: Card
    pods: Sequence[str] = ()


class OtherCauses(Record):
    """The cards that follow the main card of `why`."""

    items: Sequence[OtherCause]


type Block = Paragraphs | Bullets | Table | Timeline | Drawing | WhatToDo | OtherCauses | Section


class Section(Record, kw_only=True):
    """Blocks on one subject. If it has nothing to say, no format shows it."""

    blocks: Sequence[Block]
    heading: str = ""
    """The line that opens the section; empty if its labels or columns say enough."""
    name: str = ""
    """A few words for a format that names every section; empty if the heading serves."""
    summary: str = ""
    """A remark beside the heading."""
    sentences: Sequence[Line] = ()
    """What the heading, the tables and the drawings say, as sentences for an AI agent."""
    tone: Tone | None = None
    """How good or bad the heading is, if it is a verdict."""
    max_lines: int | None = None
    """The height on a terminal, to which the rows of a table are cut; None for any."""
    is_page_only: bool = False
    """Whether a terminal skips the section, because its other lines have the gist already."""

    @property
    def is_empty(self) -> bool:
        return not (self.summary or self.sentences) and all(map(_is_empty, self.blocks))


def _is_empty(block: Block) -> bool:
    if isinstance(block, Paragraphs | Listing | Timeline | OtherCauses):
        return not block.items
    return isinstance(block, Section) and block.is_empty


def section(*blocks: Block, heading: str = "", name: str = "") -> Section:
    """Return a section of these blocks."""
    return Section(blocks=blocks, heading=heading, name=name)


def labelled(paragraphs: Iterable[Paragraph]) -> Paragraphs:
    """Return (label, text) pairs as paragraphs that an AI agent does not need."""
    return Paragraphs([Line(text, label=label) for label, text in paragraphs])


def bullets(texts: Iterable[str]) -> Bullets:
    """Return the texts that are not empty as bullets that an AI agent does not need."""
    return Bullets([Line(text) for text in texts if text])


def and_more(noun: str) -> Callable[[int], str]:
    """Return the wording for omitted items, such as "and 2 more causes"."""
    return lambda count: f"and {format_count(count, f'more {noun}')}"
