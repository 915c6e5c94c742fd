"""The card: an answer as people read it, in any format. See docs/reference/answers.md."""

import enum
from collections.abc import Iterator, Sequence

from kschedx.advice.fix import Fix, Fixes
from kschedx.base.record import Record, replace
from kschedx.base.words import as_sentence, inflect, join_all
from kschedx.diagnosis.rows.effects import EffectTable
from kschedx.diagnosis.rows.row import Row


class Tone(enum.StrEnum):
    """How good or bad a verdict is. That gives its colour."""

    WRONG = "wrong"
    WAITS = "waits"
    RIGHT = "right"
    NEUTRAL = "headline"


class CardEntry(Record):
    """One item of a list of causes, workloads or queues."""

    key: str
    """What the list is scanned by, such as "30 pods" or "deadlock"."""
    title: str
    text: str = ""
    rows: tuple[Row, ...] = ()
    is_detail: bool = False
    """Whether only --details shows the entry. `Card.more_entries` then stands for it."""


class Moment(Record):
    """One event of a short timeline."""

    time: str
    text: str


class NextQuestion(Record):
    """The question that has the full answer about a part of this one."""

    introduction: str
    """The words before the command, such as "More on the first"."""
    command: str
    """The subcommand, such as "why"."""
    target: str


class WhatToDo(Record):
    """The fixes of a card."""

    fixes: Fixes
    heading: str = "What to do"
    numbers: tuple[int, ...] = ()
    """The number that --fix takes for each fix; empty if they count from 1."""
    is_needed: bool = True
    """Whether the card says so if there is no fix. It does not if the problem ends by itself."""
    has_scripts: bool = True
    """Whether the command has the option --fix."""
    in_full: int = 0
    """The number of fixes that have all their rows, if the card is too long for all to."""
    keeps_notes: bool = True
    """Whether a shortened fix keeps a command that needs several notes."""

    def left_out(self) -> Iterator[str]:
        """Yield a sentence for each fix that is not on the card, with the rule that it breaks."""
        from kschedx.advice.rules import REASONS  # an answer without fixes does not need them

        for number, fix in self.shown(details=True):
            if fix.rule:
                yield f"Fix {number}. {REASONS[fix.rule]} [{fix.rule}]"
        for each in self.fixes.rejected:
            yield f"{as_sentence(each.message)} {each.reason} [{each.rule}]"

    def shown(self, *, details: bool) -> Iterator[tuple[int, Fix]]:
        """Return the fixes to show, each with its number."""
        items = self.fixes.items
        numbered = zip(self.numbers or range(1, len(items) + 1), items, strict=True)
        if details or self.fixes.shows_all:
            return numbered
        return _without_repetition([(n, fix) for n, fix in numbered if not fix.is_detail])


def _without_repetition(numbered: Sequence[tuple[int, Fix]]) -> Iterator[tuple[int, Fix]]:
    """Leave a row that is said once to the first fix that has it, where it names the others."""
    for number, fix in numbered:
        notes = []
        for row in fix.notes:
            sharing = [n for n, other in numbered if row.is_said_once and row in other.notes]
            if len(sharing) <= 1:
                notes.append(row)
            elif number == sharing[0]:
                later = join_all([str(n) for n in sharing[1:]])
                fixes = inflect(len(sharing) - 1, "fix", "fixes")
                notes.append(replace(row, text=f"{row.text} (also for {fixes} {later})"))
            else:
                notes.append(row.as_detail())
        yield number, replace(fix, notes=tuple(notes))


class Card(Record, kw_only=True):
    """A verdict, the rows that decide it, and the changes that help."""

    verdict: str
    """One or two sentences that name the workload and the deepest cause."""
    tone: Tone = Tone.WRONG
    rows: tuple[Row, ...] = ()
    table: EffectTable = EffectTable()
    entries: tuple[CardEntry, ...] = ()
    more_entries: str = ""
    """Words such as "and 3 more reasons", if `entries` leaves some out."""
    timeline: tuple[Moment, ...] = ()
    outlook: str = ""
    """What happens if nobody acts, as a sentence; empty if that is not known."""
    also_reported: tuple[str, ...] = ()
    """What nearby objects report. The card does not claim that it is the cause."""
    what_to_do: WhatToDo | None = None
    entries_heading: str = ""
    """The heading of `entries` if they are a side matter, which follows the fixes."""
    next_question: NextQuestion | None = None
    basis: tuple[str, ...] = ()
    """Sentences on versions and on the limits of the searches, for --details."""
