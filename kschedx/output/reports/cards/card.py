"""Defines the "card": an answer as people read it, in any output format.

A card opens with a verdict, such as "Deployment shop/web has 3 Pending pods: ...". Then come its
"rows", which are labelled facts such as "Needs: 2 cpu", and numbered fixes under "What to do".
Whatever is marked `is_detail` appears only with --details. docs/reference/answers.md has examples.

The "details" follow the card with --details, on a page and for an AI agent. They are sections of
blocks, such as paragraphs, bullets, tables and timelines. A format only lays them out.
"""

from __future__ import annotations

import enum
from collections.abc import Callable, Iterable, Iterator, Sequence
from typing import ClassVar

from kschedx.advice.fix import Fix
from kschedx.advice.fixes import Fixes
from kschedx.base.record import Record, replace
from kschedx.base.words import Paragraph, as_sentence, format_count, inflect, join_all
from kschedx.changes.verdicts.change_list import ChangeTable
from kschedx.model.cluster.clock import Seconds
from kschedx.model.cluster.wording.statements import Origin
from kschedx.output.reports.victim_table import VictimTable
from kschedx.rows.effects import EffectTable
from kschedx.rows.row import Row
lazy from kschedx.advice.rules import REASON_BY_RULE
lazy from kschedx.changes.scenarios.drain.report import DrainEvent, DrainRun
lazy from kschedx.changes.scenarios.rollout.report import RolloutRun, TimelineEntry
lazy from kschedx.output.reports.also_blocked import AlsoBlocked
lazy from kschedx.output.reports.explanation import Explanation


class Tone(enum.StrEnum):
    """How good or bad a verdict is. Each value names the style that colours the verdict."""

    WRONG = "wrong"
    WAITS = "waits"
    RIGHT = "right"
    NEUTRAL = "headline"
    QUIET = "quiet"


class CardEntry(Record):
    """One item of a list of causes, workloads or queues."""

    key: str
    """The short text in the list's first column, such as "30 pods" or "deadlock"."""
    title: str
    text: str = ""
    """Further text below the title."""
    rows: tuple[Row, ...] = ()
    is_detail: bool = False
    """Whether only --details shows the entry. `Card.omitted_entries_text` counts such entries."""


class TimelineEvent(Record):
    """One event of a short timeline."""

    time: str
    text: str


class NextQuestion(Record):
    """A kschedx command that the card suggests, to get the full answer about one of its entries."""

    introduction: str
    """The words before the command, such as "More on the first"."""
    command: str
    """The subcommand, such as "why"."""
    target: str = ""
    """The object to ask about, such as "deployment/shop/web"; empty if `options` say all."""
    options: tuple[str, ...] = ()


class WhatToDo(Record):
    """The section of a card that lists the fixes."""

    fixes: Fixes
    heading: str = "What to do"
    numbers: tuple[int, ...] = ()
    """The number that --fix takes for each fix; empty if they count from 1."""
    is_fix_needed: bool = True
    """Whether to say so if there is no fix. False if the problem ends by itself, for example."""
    has_fix_option: bool = True
    """Whether the command has the option --fix, which prints a fix as a shell script."""
    in_full: int = 0
    """On a long card, the number of fixes that keep all their rows; 0 if no fix is shortened."""
    keeps_notes: bool = True
    """Whether a shortened fix keeps its command even if that needs several rows of notes."""
    keeps_diffs: bool = True
    """Whether a fix that is shown in full has its diff, although its commands make that change."""

    omitted_heading: ClassVar = "Left out of the short answer"

    def omitted_fix_sentences(self) -> Iterator[str]:
        """Yield a sentence for each fix that the short answer omits, with the rule behind that."""
        for number, fix in self.shown_fixes(details=True):
            if fix.rule:  # the rule by which only --details shows the fix; empty for the others
                yield f"Fix {number}. {REASON_BY_RULE[fix.rule]} [{fix.rule}]"
        for rejected in self.fixes.rejected:
            yield f"{as_sentence(rejected.message)} {rejected.reason} [{rejected.rule}]"

    def shown_fixes(self, *, details: bool) -> Iterator[tuple[int, Fix]]:
        """Return the fixes to show, each with its number. `details` stands for --details."""
        items = self.fixes.items
        numbers = self.numbers or range(1, len(items) + 1)
        numbered = zip(numbers, items, strict=True)
        if details or self.fixes.shows_all:  # `shows_all` stands for --all-fixes
            return numbered
        return _merge_shared_notes([(number, fix) for number, fix in numbered if not fix.is_detail])


def _merge_shared_notes(numbered: Sequence[tuple[int, Fix]]) -> Iterator[tuple[int, Fix]]:
    """Yield the numbered fixes, so that a note that several of them share is shown only once.

    This applies to the notes with `is_said_once`. The first fix keeps such a note, with an addition
    such as "(also for fixes 2 and 3)". In the later fixes, it becomes a detail.
    """
    for number, fix in numbered:
        notes = []
        for row in fix.notes:
            sharing_numbers = [
                other_number
                for other_number, other_fix in numbered
                if row.is_said_once and row in other_fix.notes
            ]
            if len(sharing_numbers) <= 1:
                notes.append(row)
            elif number == sharing_numbers[0]:
                later_numbers = list(map(str, sharing_numbers[1:]))
                noun = inflect(len(later_numbers), "fix", "fixes")
                text = f"{row.text} (also for {noun} {join_all(later_numbers)})"
                notes.append(replace(row, text=text))
            else:
                notes.append(row.as_detail())
        yield number, replace(fix, notes=tuple(notes))


class Card(Record, kw_only=True):
    """A verdict, the rows that decide it, and the changes that help."""

    verdict: str
    """One or two sentences that name the workload and the deepest cause."""
    tone: Tone = Tone.WRONG
    victims: VictimTable = VictimTable()
    """The table of the pods that a preemption evicts."""
    rows: tuple[Row, ...] = ()
    effect_table: EffectTable = EffectTable()
    """The table of what a change does to the Ready pods of each workload."""
    change_table: ChangeTable = ChangeTable()
    """The table of the objects that a change alters."""
    entries: tuple[CardEntry, ...] = ()
    omitted_entries_text: str = ""
    """Words such as "and 3 more reasons", if `entries` leaves some out."""
    timeline: tuple[TimelineEvent, ...] = ()
    outlook: str = ""
    """What happens if nobody acts, as a sentence; empty if that is not known."""
    also_reported: tuple[str, ...] = ()
    """Problems that nearby objects report. The card does not claim that they are the cause."""
    what_to_do: WhatToDo | None = None
    entries_heading: str = ""
    """A heading for `entries`. With one they follow the fixes, and without one they come before."""
    next_question: NextQuestion | None = None
    further_question: NextQuestion | None = None
    """A second command to suggest, after `next_question`."""
    footer_sentences: tuple[str, ...] = ()
    """Sentences on versions and on the limits of the searches, for --details."""
    details: tuple[Section, ...] = ()
    """The evidence that follows the card. It is built only for an output that shows it."""

    def with_details(self, sections: Iterable[Section]) -> Card:
        """Return the card with those of the sections that have something to say."""
        return replace(self, details=tuple(section for section in sections if not section.is_empty))


# The details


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

    prefix: str = ""
    """What a terminal writes in place of each bullet, such as "note: "; usually empty."""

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
    """Whether a terminal skips this drawing, because another of its drawings says the same."""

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
