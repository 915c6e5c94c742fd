"""Lays out a card for the terminal."""

import shlex
import string
from collections.abc import Callable, Iterable, Sequence
from typing import Final

from kschedx.advice.commands.run_rows import is_one_line
from kschedx.advice.fix import Fix
from kschedx.base.record import replace
from kschedx.diagnosis.rows.effects import HEADINGS, EffectTable
from kschedx.diagnosis.rows.row import Label, Row, Usage
from kschedx.model.cluster.printed_commands import with_source
from kschedx.output.render.text.page import PIPE_WIDTH, Page, Style
from kschedx.output.reports.cards.card import Card, CardEntry, Moment, NextQuestion, WhatToDo
from kschedx.output.reports.settled import Settled

_MAX_LINES: Final = 36
"""The height of a short answer at PIPE_WIDTH. Later fixes give up their long commands for it."""
_SCREEN_LINES: Final = 40
"""A card that is still taller leaves notes and its timeline to --details. Harms matter more."""
_BRIEF: Final = (Label.RESULT, Label.LASTS, Label.HARM, Label.UNSURE)
"""The rows that a shortened fix keeps."""
_BAR_WIDTH: Final = 20
_DIFF_STYLES: Final = {"+": "added", "-": "removed"}
_LABEL_STYLES: Final = {Label.HARM: "waits", Label.UNSURE: "waits"}
_SELECTING: Final = ("-n", "--namespace", "-l", "--selector")
"""The options that select several objects. A question about one of them omits these."""
_ALL: Final = ("-A", "--all-namespaces", "--all")


def render_card(card: Card, style: Style, write_more: Callable[[Page], None] | None = None) -> str:
    """Render a card as text. Only commands, diffs and long names exceed the width.

    `write_more` writes what options such as --details add between the card and its footer.
    """
    page = Page(style)
    write_card(page, card if style.details else within_one_screen(card, style))
    if write_more is not None:
        write_more(page)
    _write_footer(page, card)
    return page.text()


def render_beginning(card: Card, settled: Settled, style: Style) -> str:
    """Render the first lines of `render_card`, up to the part that is settled."""
    rows = card.rows if settled >= Settled.ROWS else ()
    outlook = card.outlook if settled >= Settled.OUTLOOK else ""
    table = card.table if settled >= Settled.ROWS else EffectTable()
    page = Page(style)
    write_card(
        page, Card(verdict=card.verdict, tone=card.tone, rows=rows, table=table, outlook=outlook)
    )
    return page.text()


def within_one_screen(card: Card, style: Style) -> Card:
    """Shorten the last fixes of a long card, then drop its timeline. The width plays no part."""
    if (to_do := card.what_to_do) is None or to_do.fixes.shows_all:
        return card
    for in_full in range(len(list(to_do.shown(details=False))) - 1, 0, -1):
        if _height(card, style) <= _MAX_LINES:
            return card
        to_do = replace(to_do, in_full=in_full)
        card = replace(card, what_to_do=to_do)
    if to_do.in_full and _height(card, style) > _SCREEN_LINES:
        card = replace(card, what_to_do=replace(to_do, keeps_notes=False))
    if card.timeline and _height(card, style) > _SCREEN_LINES:
        return replace(card, timeline=())
    return card


def _height(card: Card, style: Style) -> int:
    page = Page(replace(style, width=PIPE_WIDTH, colour=False))
    write_card(page, card)
    _write_footer(page, card)
    return page.text().count("\n")


def write_card(page: Page, card: Card) -> None:
    """Write a card without its footer."""
    page.prose(card.verdict, style=card.tone)
    write_below_verdict(page, card)


def write_below_verdict(page: Page, card: Card) -> None:
    """Write all that stands between the verdict of a card and its footer."""
    if rows := _visible(card.rows, page):
        page.gap()
        write_card_rows(page, rows, indent=2)
    _write_table(page, card.table)
    if card.entries and not card.entries_heading:
        page.gap()
        _write_entries(page, card.entries, card.more_entries)
    if card.timeline:
        _write_timeline(page, card.timeline)
    if card.outlook:
        page.gap()
        page.prose(card.outlook)
    if card.also_reported:
        page.heading("Also reported")
    for text in card.also_reported:
        page.prose(text, indent=2, prefix="- ")
    if card.what_to_do is not None:
        write_what_to_do(page, card.what_to_do)
    if card.entries and card.entries_heading:
        page.heading(card.entries_heading)
        _write_entries(page, card.entries, card.more_entries)


def _visible(rows: Iterable[Row], page: Page) -> list[Row]:
    return [row for row in rows if page.style.details or not row.is_detail]


def write_card_rows(page: Page, rows: Sequence[Row], *, indent: int, width: int = 0) -> None:
    """Write aligned rows. Neighbours with the same label share it. `width` is that of a label."""
    rows = _visible(rows, page)
    width = max([width, *(len(row.label) for row in rows)]) + 2
    previous = None
    for row in rows:
        label = "" if row.label is previous else row.label.value
        previous = row.label
        text = f"{_bar(row.usage)} {row.text}" if row.usage else row.text
        wrapped = [(line, "") for line in page.wrapped(text, indent=indent + width)]
        for line, style in (*wrapped, *(_verbatim(line, row, page) for line in row.lines)):
            label_style = _LABEL_STYLES.get(row.label, "name")
            page.write_parts((f"{label:<{width}}", label_style), (line, style), indent=indent)
            label = ""


def _verbatim(line: str, row: Row, page: Page) -> tuple[str, str]:
    """Return a line of a command or a diff, and its style."""
    if row.label is Label.IN_GIT:
        return line, _DIFF_STYLES.get(line[:1], "")
    return with_source(line, page.style.arguments), ""


def _bar(usage: Usage) -> str:
    free = _BAR_WIDTH * max(0, usage.total - usage.used) // max(1, usage.total)
    return f"{'█' * (_BAR_WIDTH - free)}{'░' * free}"


def _write_table(page: Page, table: EffectTable) -> None:
    """Write the effects in columns. A name or a note that does not fit gets a line of its own."""
    lines = [line for line in table.lines if page.style.details or not line.is_detail]
    if not lines:
        return
    widths = [
        max(map(len, column)) for column in zip(HEADINGS, *(e.cells for e in lines), strict=True)
    ]

    if 2 + sum(widths) + 2 * len(widths[1:]) > page.style.width:
        widths[0] = len(HEADINGS[0])

    def aligned(cells: Sequence[str]) -> str:
        return "  ".join(cell.ljust(width) for cell, width in zip(cells, widths, strict=True))

    page.gap()
    page.write_parts((aligned(HEADINGS).rstrip(), "quiet"), indent=2)
    widths[-1] = max(len(line.cells[-1]) for line in lines) + 2
    for line in lines:
        name, *numbers = line.cells
        style = "waits" if line.is_serious else ""
        if len(name) > widths[0]:
            page.write_parts((name, style), indent=2)
        figures = aligned((name if len(name) <= widths[0] else "", *numbers))
        fits = 2 + len(figures) + 2 + len(line.note) <= page.style.width
        if line.note and fits:
            page.write_parts((figures, style), (f"  {line.note}", ""), indent=2)
        else:
            page.write_parts((figures.rstrip(), style), indent=2)
            page.prose(line.note, indent=4)
    for sentence in () if page.style.details else table.rest:
        page.prose(sentence, indent=2)


def _write_entries(page: Page, entries: Sequence[CardEntry], more: str) -> None:
    shown = [entry for entry in entries if page.style.details or not entry.is_detail]
    keys = _aligned([entry.key for entry in shown])
    was_tall = False
    for place, (key, entry) in enumerate(zip(keys, shown, strict=True)):
        is_tall = bool(entry.text or _visible(entry.rows, page))
        if place and (was_tall or is_tall):
            page.gap()
        was_tall = is_tall
        page.prose(entry.title, indent=2, prefix=f"{key}  ")
        page.prose(entry.text, indent=len(key) + 4)
        write_card_rows(page, entry.rows, indent=len(key) + 4)
    if more and not (page.style.details and any(entry.is_detail for entry in entries)):
        if was_tall:
            page.gap()
        page.prose(more, indent=2)


def _aligned(keys: Sequence[str]) -> list[str]:
    """Pad keys to one width. The numbers that begin them end in one column."""
    digits = [len(key) - len(key.lstrip(string.digits)) for key in keys]
    padded = [
        " " * (max(digits) - n) + key if n else key for key, n in zip(keys, digits, strict=True)
    ]
    return [key.ljust(max(map(len, padded))) for key in padded]


def _write_timeline(page: Page, timeline: Sequence[Moment]) -> None:
    width = max(len(moment.time) for moment in timeline)
    page.gap()
    for moment in timeline:
        page.prose(moment.text, indent=2, prefix=f"{moment.time:>{width}}  ")


def write_what_to_do(page: Page, to_do: WhatToDo) -> None:
    """Write the numbered fixes, and what not to do."""
    fixes = to_do.fixes
    details = page.style.details
    shown = list(to_do.shown(details=details))
    rows = _rows_of_each(shown, to_do, page)
    width = max((len(row.label) for each in rows for row in each), default=0)
    if shown:
        page.heading(to_do.heading)
    elif to_do.is_needed:
        page.gap()
        page.prose(fixes.why_none)
        write_card_rows(page, fixes.check, indent=2)
    for place, (number, fix) in enumerate(shown):
        if place:
            page.gap()
        prefix = f"{number}. "
        page.prose(fix.action_after_others if place else fix.action, indent=2, prefix=prefix)
        write_card_rows(page, rows[place], indent=2 + len(prefix), width=width)
    warnings = fixes.all_warnings if details else fixes.warnings[:1]
    if fixes.why_no_way_back:
        warnings = [fixes.why_no_way_back, *warnings]
    if warnings:
        page.gap()
    for warning in warnings:
        page.prose(warning, indent=2 if shown else 0)
    if details:
        _write_left_out(page, to_do)


def _write_left_out(page: Page, to_do: WhatToDo) -> None:
    if sentences := list(to_do.left_out()):
        page.heading("Not on the card")
    for sentence in sentences:
        page.prose(sentence, indent=2, prefix="- ")
    if to_do.fixes.why_no_moves:
        page.gap()
        page.prose(to_do.fixes.why_no_moves, style="quiet")


def _rows_of_each(shown: Sequence[tuple[int, Fix]], to_do: WhatToDo, page: Page) -> list[list[Row]]:
    rows: list[list[Row]] = []
    for place, (number, fix) in enumerate(shown):
        is_brief = 0 < to_do.in_full <= place
        brief = _with_command(fix, [row for each in rows for row in each])
        note_count = sum(row.label in (Label.NOTE, Label.IN_GIT) for row in brief)
        # A command is never shown without its notes.
        if is_brief and is_one_line(fix.rows) and (to_do.keeps_notes or note_count <= 1):
            rows.append(brief)
        else:
            option = f"--fix {number}" if to_do.has_scripts else "--details"
            rows.append(_rows_of(fix, option, page, is_brief=is_brief))
    return rows


def _with_command(fix: Fix, above: Sequence[Row]) -> list[Row]:
    """Return a shortened fix with its command, and the caveats that no fix above it has."""
    always = *_BRIEF, Label.RUN, Label.WAIT, Label.CHECK
    spare = [row for row in fix.rows if row.label is Label.IN_GIT and row.lines]
    if any(row.label is Label.HARM for row in fix.rows):  # that shows whom it concerns
        spare += (row for row in fix.rows if row.label is Label.ASK)
    if all(step.command for step in fix.steps):  # nothing is left to do after the wait
        spare += (row for row in fix.rows if row.label is Label.WAIT)
    rows = (row for row in fix.rows if not (row.is_detail or row in spare))
    return [row for row in rows if row.label in always or row not in above]


def _rows_of(fix: Fix, option: str, page: Page, *, is_brief: bool) -> list[Row]:
    """Return the rows to show of a fix, and the `option` for its commands if they are left out."""
    rows = [row for row in _visible(fix.rows, page) if row.label in _BRIEF or not is_brief]
    if fix.commands and all(row.label is not Label.RUN for row in rows):
        rows.append(Row(Label.RUN, f"for the commands, add {option}"))
    elif is_brief and (fix.diffs or any(r.lines for r in fix.rows if r.label is Label.IN_GIT)):
        rows.append(Row(Label.IN_GIT, "for the change, add --details"))
    elif is_brief and fix.confirm_commands:
        rows.append(Row(Label.CHECK, "for the command, add --details"))
    return rows


def _write_footer(page: Page, card: Card) -> None:
    page.gap()
    if card.next_question is not None and not page.style.details:
        _write_next_question(page, card.next_question)
    write_footer(page, card.basis)


def write_footer(page: Page, basis: Sequence[str] = ()) -> None:
    """Write the dim last line: what was read, and --details or else the `basis` of the answer."""
    more = basis if page.style.details else ("More: --details",)
    page.prose(" ".join(filter(None, (source_sentence(page), *more))), style="quiet")


def write_source(page: Page) -> None:
    """Write the footer of an answer that is no card: what was read."""
    if page.style.source:
        page.gap()
        page.prose(source_sentence(page), style="quiet")


def source_sentence(page: Page) -> str:
    """Return the sentence that says what was read; empty if nothing was."""
    return f"Read from {page.style.source}." if page.style.source else ""


def _write_next_question(page: Page, question: NextQuestion) -> None:
    if options := _options_for(question, page.style):
        command = shlex.join(("kschedx", question.command, *options))
        page.write_unwrapped(f"{question.introduction}: {command}", indent=0)
    else:
        page.prose(f"{question.introduction}: ask about {question.target}.")


def _options_for(question: NextQuestion, style: Style) -> tuple[str, ...]:
    """Return this run's arguments with the question's target; empty if they cannot be repeated."""
    if not style.arguments or question.target.startswith("-"):  # no option can follow a "--"
        return ()
    arguments = list(style.arguments[1:])
    kind_and_name = style.target.split("/", 1)  # as kubectl takes them
    for place in range(len(arguments)):
        if kind_and_name[1:] and arguments[place : place + 2] == kind_and_name:
            del arguments[place : place + 2]
    words = iter(arguments)
    options = []
    for word in words:
        if word in _SELECTING:
            next(words, None)
        elif word not in (*_ALL, style.target) and not word.startswith(_SELECTING):
            options.append(word)
    return question.target, *options
