"""Defines the "card": an answer as people read it, in any output format.

A card opens with a verdict, such as "Deployment shop/web has 3 Pending pods: ...". Then come its
"rows", which are labelled facts such as "Needs: 2 cpu", and numbered fixes under "What to do".
Whatever is marked `is_detail` appears only with --details. docs/reference/answers.md has examples.
"""

import enum
from collections.abc import Iterable, Iterator, Sequence
from typing import TYPE_CHECKING

from kschedx.advice.fix import Fix
from kschedx.advice.fixes import Fixes
from kschedx.base.record import Record, replace
from kschedx.base.words import as_sentence, inflect, join_all
from kschedx.output.reports.victim_table import VictimTable
from kschedx.rows.effects import EffectTable
from kschedx.rows.row import Row

if TYPE_CHECKING:  # a short answer does not load it
    from kschedx.output.reports.cards.details import Section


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
    target: str
    """The object to ask about, such as "deployment/shop/web"."""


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

    def omitted_fix_sentences(self) -> Iterator[str]:
        """Yield a sentence for each fix that the short answer omits, with the rule behind that."""
        # Imported late, because an answer without fixes does not need the rules.
        from kschedx.advice.rules import REASON_BY_RULE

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
    footer_sentences: tuple[str, ...] = ()
    """Sentences on versions and on the limits of the searches, for --details."""
    details: tuple[Section, ...] = ()
    """The evidence that follows the card. It is built only for an output that shows it."""

    def with_details(self, sections: Iterable[Section]) -> Card:
        """Return the card with those of the sections that have something to say."""
        return replace(self, details=tuple(section for section in sections if not section.is_empty))
