"""Lays out a card for the terminal.

A card is an answer as people read it: a verdict, labelled rows such as "Needs  2 cpu", and numbered
fixes, each with rows of its own. A part with `is_detail` is shown only with --details. Without that
option, a card should fit one screen, so the later fixes of a long card are shortened.

The `write_` functions add to a `Page`, which wraps and colours the text. A style such as "quiet" is
the name of a colour in the page's theme.
"""

import shlex
import string
from collections.abc import Callable, Iterable, Sequence
from typing import Final

from kschedx.advice.commands.run_rows import is_one_line
from kschedx.advice.fix import Fix
from kschedx.base.record import replace
from kschedx.model.cluster.wording.command_line import (
    CommandLine,
)
from kschedx.model.cluster.wording.printed_commands import with_source_options
from kschedx.output.render.text.changes import write_changes
from kschedx.output.render.text.page import PIPE_WIDTH, Page, Style, wrap
from kschedx.output.reports.cards.card import Card, CardEntry, NextQuestion, TimelineEvent, WhatToDo
from kschedx.output.reports.settled import Settled
from kschedx.output.reports.victim_table import VICTIM_HEADINGS, VictimTable
from kschedx.rows.effects import HEADINGS, EffectLine, EffectTable
from kschedx.rows.row import Label, Row, Usage

_MAX_LINES: Final = 36
"""The height that a card should not exceed. The later fixes of a taller card are shortened."""
_SCREEN_LINES: Final = 40
"""A card that is still taller than this also loses the notes of those fixes, then its timeline."""
_MAX_LINES_WITH_DIFF: Final = 44
"""If a card is taller even then, its first fix loses the diff that its commands repeat."""
_SHORTENED_FIX_LABELS: Final = (Label.RESULT, Label.LASTS, Label.HARM, Label.UNSURE)
"""The labels of the rows that a shortened fix always keeps."""
_BAR_WIDTH: Final = 20
_MIN_WRAPPED_WIDTH: Final = 16
"""The narrowest that the last column of a table may be if its text has to wrap."""
_DIFF_STYLES: Final = frozendict() | {"+": "added", "-": "removed"}
_LABEL_STYLES: Final = frozendict() | {Label.HARM: "waits", Label.UNSURE: "waits"}
"""The labels that are highlighted. "waits" is the style of warnings."""
_SELECTOR_OPTIONS: Final = ("-n", "--namespace", "-l", "--selector")
"""The options with a value that select several objects. A command for one object omits them."""
_SELECT_ALL_FLAGS: Final = ("-A", "--all-namespaces", "--all")
"""The flags that select all objects. A command for one object omits them too."""


def render_card(card: Card, style: Style, write_more: Callable[[Page], None] | None = None) -> str:
    """Render a card as text. Only commands, diffs and long names exceed the width.

    `write_more` writes what options such as --details add between the card and its footer.
    """
    page = Page(style)
    write_card(page, card if style.details else shorten_to_one_screen(card, style))
    if write_more is not None:
        write_more(page)
    _write_footer(page, card)
    return page.text()


def render_beginning(card: Card, settled: Settled, style: Style) -> str:
    """Render the first lines of `render_card`, to show them while the search for fixes goes on.

    `settled` is the last part of the card that will no longer change. The parts are ordered as on
    the screen: VERDICT < ROWS < OUTLOOK.
    """
    rows = card.rows if settled >= Settled.ROWS else ()
    outlook = card.outlook if settled >= Settled.OUTLOOK else ""
    table = card.effect_table if settled >= Settled.ROWS else EffectTable()
    page = Page(style)
    beginning = Card(verdict=card.verdict, tone=card.tone, victims=card.victims)
    write_card(page, replace(beginning, rows=rows, effect_table=table, outlook=outlook))
    return page.text()


def shorten_to_one_screen(card: Card, style: Style) -> Card:
    """Return the card, shortened step by step until it fits one screen or nothing more can go.

    The height is measured at a fixed width, so that the content does not depend on the window.
    """
    to_do = card.what_to_do
    if to_do is None or to_do.fixes.shows_all:  # --all-fixes asks for every fix in full
        return card
    if to_do.fixes.items and _height(card, style) > _SCREEN_LINES:  # the fixes matter more
        card = replace(card, change_table=card.change_table.with_fewer_lines())
    # Shorten the fixes one by one, beginning with the last. The first is always shown in full.
    fix_count = len(list(to_do.shown_fixes(details=False)))
    for full_fix_count in range(fix_count - 1, 0, -1):
        if _height(card, style) <= _MAX_LINES:
            return card
        to_do = replace(to_do, in_full=full_fix_count)
        card = replace(card, what_to_do=to_do)
    if to_do.in_full and _height(card, style) > _SCREEN_LINES:  # 0 means that none is shortened
        card = replace(card, what_to_do=replace(to_do, keeps_notes=False))
    if card.timeline and _height(card, style) > _SCREEN_LINES:
        card = replace(card, timeline=())
    if card.what_to_do and _height(card, style) > _MAX_LINES_WITH_DIFF:
        card = replace(card, what_to_do=replace(card.what_to_do, keeps_diffs=False))
    return card


def _height(card: Card, style: Style) -> int:
    page = Page(replace(style, width=PIPE_WIDTH, colour=False))
    write_card(page, card)
    _write_footer(page, card)
    return page.text().count("\n")


def write_card(page: Page, card: Card) -> None:
    """Write a card without its footer."""
    page.write_prose(card.verdict, style=card.tone)
    write_below_verdict(page, card)


def write_below_verdict(page: Page, card: Card) -> None:
    """Write all that stands between the verdict of a card and its footer."""
    _write_victims(page, card.victims)
    if rows := _visible_rows(card.rows, page):
        page.blank_line()
        write_card_rows(page, rows, indent=2)
    _write_table(page, card.effect_table)
    # Entries with a heading are a side matter, and follow the fixes instead.
    if card.entries and not card.entries_heading:
        page.blank_line()
        _write_entries(page, card.entries, card.omitted_entries_text)
    if card.timeline:
        _write_timeline(page, card.timeline)
    if card.outlook:
        page.blank_line()
        page.write_prose(card.outlook)
    if card.change_table.is_shown(details=page.style.details):
        page.blank_line()
        write_changes(page, card.change_table)
    if card.also_reported:
        page.heading("Also reported")
    for text in card.also_reported:
        page.write_prose(text, indent=2, prefix="- ")
    if card.what_to_do is not None:
        write_what_to_do(page, card.what_to_do)
    if card.entries and card.entries_heading:
        page.heading(card.entries_heading)
        _write_entries(page, card.entries, card.omitted_entries_text)


def _visible_rows(rows: Iterable[Row], page: Page) -> list[Row]:
    return [row for row in rows if page.style.details or not row.is_detail]


def write_card_rows(page: Page, rows: Sequence[Row], *, indent: int, width: int = 0) -> None:
    """Write rows with their labels in one column. Consecutive rows with one label share it.

    `width` is the minimum width of a label, with which several lists of rows can be aligned.
    """
    rows = _visible_rows(rows, page)
    label_width = max([width, *(len(row.label) for row in rows)]) + 2
    previous_label = None
    for row in rows:
        label = "" if row.label is previous_label else row.label.value
        previous_label = row.label
        label_style = _LABEL_STYLES.get(row.label, "name")
        text = f"{_usage_bar(row.usage)} {row.text}" if row.usage else row.text
        styled_lines = [(line, "") for line in page.wrapped(text, indent=indent + label_width)]
        styled_lines += [_styled_verbatim_line(line, row, page) for line in row.lines]
        for styled_line in styled_lines:
            page.write_parts((f"{label:<{label_width}}", label_style), styled_line, indent=indent)
            label = ""  # only the first line of a row has the label


def _styled_verbatim_line(line: str, row: Row, page: Page) -> tuple[str, str]:
    """Return a line of a row's diff or commands, which is never wrapped, and its style.

    A suggested kschedx command gets this run's options for the cluster, such as -f or --context.
    """
    if row.label is Label.IN_GIT:
        return line, _DIFF_STYLES.get(line[:1], "")
    if isinstance(line, CommandLine):
        return with_source_options(line, page.style.source_options), ""
    return line, ""


def _usage_bar(usage: Usage) -> str:
    """Draw a bar that shows how much of a node's resource is requested."""
    free = _BAR_WIDTH * max(0, usage.total - usage.used) // max(1, usage.total)
    return draw_bar(_BAR_WIDTH, _BAR_WIDTH - free)


def draw_bar(width: int, filled: int, shaded: int = 0) -> str:
    """Draw a bar with `filled` of its characters taken, of which the last `shaded` are shaded."""
    return f"{'█' * (filled - shaded)}{'▒' * shaded}{'░' * (width - filled)}"


def _write_table(page: Page, table: EffectTable) -> None:
    """Write the table of each workload's Ready pods: now, at their lowest, and at the end."""
    lines = [line for line in table.lines if page.style.details or not line.is_detail]
    if not lines:
        return
    columns = zip(HEADINGS, *(line.cells for line in lines), strict=True)
    widths = [max(map(len, column)) for column in columns]
    # The indent and each gap between two columns take 2 characters.
    if sum(widths) + 2 * len(widths) > page.style.width:
        widths[0] = len(HEADINGS[0])  # a longer name then gets a line of its own

    page.blank_line()
    page.write_parts((_join_cells(HEADINGS, widths).rstrip(), "quiet"), indent=2)
    # The notes follow the last column, and may begin below its long heading.
    widths[-1] = max(len(line.cells[-1]) for line in lines) + 2
    for line in lines:
        _write_table_line(page, line, widths)
    if not page.style.details:
        for sentence in table.hidden_line_summaries:  # on the workloads that --details lists
            page.write_prose(sentence, indent=2)


def _write_table_line(page: Page, line: EffectLine, widths: Sequence[int]) -> None:
    """Write one workload's numbers. A name or a note that does not fit gets a line of its own."""
    name, *numbers = line.cells
    style = "waits" if line.is_serious else ""
    if len(name) > widths[0]:
        page.write_parts((name, style), indent=2)
        name = ""
    text = _join_cells((name, *numbers), widths)
    note_fits = 2 + len(text) + 2 + len(line.note) <= page.style.width
    if line.note and note_fits:
        page.write_parts((text, style), (f"  {line.note}", ""), indent=2)
    else:
        page.write_parts((text.rstrip(), style), indent=2)
        page.write_prose(line.note, indent=4)


def _write_victims(page: Page, table: VictimTable) -> None:
    """Write the table of evicted pods. If it is too wide, the last column goes below each pod."""
    lines = [line for line in table.pods if page.style.details or not line.is_detail]
    if not lines:
        return
    rows = [VICTIM_HEADINGS, *([*map(page.shorten_node_names, line.cells)] for line in lines)]
    *widths, last_width = (max(map(len, column)) for column in zip(*rows, strict=True))
    # The indent and each gap between two columns take 2 characters.
    last_column = sum(widths) + 2 * len(VICTIM_HEADINGS)
    has_room = last_column + min(last_width, _MIN_WRAPPED_WIDTH) <= page.style.width
    styles = ["quiet", *("waits" if line.is_serious else "" for line in lines)]
    page.blank_line()
    for (*cells, then), style in zip(rows, styles, strict=True):
        text = _join_cells(cells, widths)
        if has_room:
            for part in wrap(then, page.style.width - last_column):
                page.write_parts((f"{text}  {part}", style), indent=2)
                text = " " * len(text)
        else:
            page.write_prose("  ".join(cells), indent=2, style=style)
            page.write_prose(then, indent=4, style=style)
    if not page.style.details:
        page.write_prose(table.hidden_line_summary, indent=2)
    page.write_prose(table.chance, indent=2)


def _join_cells(cells: Sequence[str], widths: Sequence[int]) -> str:
    return "  ".join(cell.ljust(width) for cell, width in zip(cells, widths, strict=True))


def _write_entries(page: Page, entries: Sequence[CardEntry], more: str) -> None:
    """Write a card's list of causes, workloads or queues.

    `more` is a text such as "and 3 more reasons", or is empty.
    """
    shown = [entry for entry in entries if page.style.details or not entry.is_detail]
    keys = _align_keys([entry.key for entry in shown])
    # An entry is "tall" if it has more than its title. Empty lines set it off from its neighbours.
    previous_is_tall = False
    for index, (key, entry) in enumerate(zip(keys, shown, strict=True)):
        is_tall = bool(entry.text or _visible_rows(entry.rows, page))
        if index > 0 and (previous_is_tall or is_tall):
            page.blank_line()
        previous_is_tall = is_tall
        page.write_prose(entry.title, indent=2, prefix=f"{key}  ")
        page.write_prose(entry.text, indent=len(key) + 4)
        write_card_rows(page, entry.rows, indent=len(key) + 4)
    details_replace_more = page.style.details and any(entry.is_detail for entry in entries)
    if more and not details_replace_more:
        if previous_is_tall:
            page.blank_line()
        page.write_prose(more, indent=2)


def _align_keys(keys: Sequence[str]) -> list[str]:
    """Pad keys such as "30 pods" and "4 pods" to one width, with their numbers right-aligned."""
    digit_counts = [len(key) - len(key.lstrip(string.digits)) for key in keys]
    max_digits = max(digit_counts, default=0)
    padded_keys = []
    for key, digit_count in zip(keys, digit_counts, strict=True):
        padding = max_digits - digit_count if digit_count else 0
        padded_keys.append(" " * padding + key)
    width = max(map(len, padded_keys), default=0)
    return [key.ljust(width) for key in padded_keys]


def _write_timeline(page: Page, timeline: Sequence[TimelineEvent]) -> None:
    width = max(len(moment.time) for moment in timeline)
    page.blank_line()
    for moment in timeline:
        page.write_prose(moment.text, indent=2, prefix=f"{moment.time:>{width}}  ")


def write_what_to_do(page: Page, to_do: WhatToDo) -> None:
    """Write the numbered fixes, and what not to do."""
    fixes = to_do.fixes
    details = page.style.details
    shown = list(to_do.shown_fixes(details=details))
    rows_by_fix = _rows_by_fix(shown, to_do, page)
    label_width = max((len(row.label) for rows in rows_by_fix for row in rows), default=0)
    if shown:
        page.heading(to_do.heading)
    elif to_do.is_fix_needed:  # no fix is known, and the problem does not end by itself
        page.blank_line()
        page.write_prose(fixes.no_fix_sentence)
        write_card_rows(page, fixes.check, indent=2)
    for index, (number, fix) in enumerate(shown):
        if index:
            page.blank_line()
        prefix = f"{number}. "
        page.write_prose(fix.action_after_others if index else fix.action, indent=2, prefix=prefix)
        write_card_rows(page, rows_by_fix[index], indent=2 + len(prefix), width=label_width)
    warnings = fixes.all_warnings if details else fixes.warnings[:1]
    if fixes.why_no_way_back:  # undoing the change that caused the problem no longer helps
        warnings = [fixes.why_no_way_back, *warnings]
    if warnings:
        page.blank_line()
    for warning in warnings:
        page.write_prose(warning, indent=2 if shown else 0)
    if details:
        _write_left_out(page, to_do)


def _write_left_out(page: Page, to_do: WhatToDo) -> None:
    """Write for --details why some fixes are not in the short answer, or were not found."""
    if sentences := list(to_do.omitted_fix_sentences()):
        page.heading(to_do.omitted_heading)
    for sentence in sentences:
        page.write_prose(sentence, indent=2, prefix="- ")
    if to_do.fixes.why_no_moves:
        page.blank_line()
        page.write_prose(to_do.fixes.why_no_moves, style="quiet")


def _rows_by_fix(shown: Sequence[tuple[int, Fix]], to_do: WhatToDo, page: Page) -> list[list[Row]]:
    """Return the rows to write for each of the numbered fixes in `shown`.

    A shortened fix keeps its command only if that has a single line.
    """
    rows_by_fix: list[list[Row]] = []
    for index, (number, fix) in enumerate(shown):
        is_shortened = 0 < to_do.in_full <= index  # if `in_full` is 0, no fix is shortened
        rows_above = [row for rows in rows_by_fix for row in rows]
        short_rows = _shortened_rows_with_command(fix, rows_above)
        note_count = sum(row.label in (Label.NOTE, Label.IN_GIT) for row in short_rows)
        # A command is never shown without its notes. If there is no room for them, it goes too.
        has_room_for_notes = to_do.keeps_notes or note_count <= 1
        if is_shortened and is_one_line(fix.rows) and has_room_for_notes:
            rows_by_fix.append(short_rows)
        else:
            # `has_fix_option` says whether this subcommand has the option --fix.
            option = f"--fix {number}" if to_do.has_fix_option else "--details"
            rows = _fix_rows(fix, option, page, is_shortened=is_shortened)
            is_diff_repeated = all(step.command for step in fix.steps)
            if is_diff_repeated and not to_do.keeps_diffs:
                rows = list(map(_without_diff, rows))
            rows_by_fix.append(rows)
    return rows_by_fix


def _without_diff(row: Row) -> Row:
    """Return a row that says how to get its diff, in place of the diff. Other rows stay."""
    if row.label is not Label.IN_GIT or not row.lines:
        return row
    return Row(Label.IN_GIT, "for the change, add --details")


def _shortened_rows_with_command(fix: Fix, rows_above: Sequence[Row]) -> list[Row]:
    """Return the rows of a shortened fix that keeps its command.

    A note is left out if an earlier fix has it too, that is, if it is among `rows_above`.
    """
    has_harm_row = any(row.label is Label.HARM for row in fix.rows)
    has_only_commands = all(step.command for step in fix.steps)
    repeatable_labels = (*_SHORTENED_FIX_LABELS, Label.RUN, Label.WAIT, Label.CHECK)
    rows = []
    for row in fix.rows:
        is_diff = row.label is Label.IN_GIT and row.lines
        # The Harm row already shows whom the fix concerns.
        is_needless_ask = row.label is Label.ASK and has_harm_row
        # Without a manual step, nothing is left to do after the wait.
        is_needless_wait = row.label is Label.WAIT and has_only_commands
        if row.is_detail or is_diff or is_needless_ask or is_needless_wait:
            continue
        if row.label in repeatable_labels or row not in rows_above:
            rows.append(row)
    return rows


def _fix_rows(fix: Fix, option: str, page: Page, *, is_shortened: bool) -> list[Row]:
    """Return the rows of a fix in full, or shortened and without any command or diff.

    If commands or a diff are left out, a last row says how to get them. `option` is the option that
    prints the commands, such as "--fix 2".
    """
    rows = _visible_rows(fix.rows, page)
    if is_shortened:
        rows = [row for row in rows if row.label in _SHORTENED_FIX_LABELS]
    if fix.commands and all(row.label is not Label.RUN for row in rows):
        rows.append(Row(Label.RUN, f"for the commands, add {option}"))
    elif is_shortened and _has_diff(fix):
        rows.append(Row(Label.IN_GIT, "for the change, add --details"))
    elif is_shortened and fix.confirm_commands:
        rows.append(Row(Label.CHECK, "for the command, add --details"))
    return rows


def _has_diff(fix: Fix) -> bool:
    return bool(fix.delivery.diffs) or any(
        row.lines for row in fix.rows if row.label is Label.IN_GIT
    )


def _write_footer(page: Page, card: Card) -> None:
    page.blank_line()
    for question in (card.next_question, card.further_question):
        if question is not None and not page.style.details:
            _write_next_question(page, question)
    write_footer(page, card.footer_sentences)


def write_footer(page: Page, basis: Sequence[str] = ()) -> None:
    """Write the dim last line, which names the input and points to --details.

    With --details, the `basis` replaces that pointer. It has sentences on versions and on limits.
    """
    sentences = basis if page.style.details else ("More: --details",)
    page.write_prose(" ".join(filter(None, (source_sentence(page), *sentences))), style="quiet")


def write_source_footer(page: Page) -> None:
    """Write the footer of an answer that has no card. It only names the input."""
    if page.style.source:
        page.blank_line()
        page.write_prose(source_sentence(page), style="quiet")


def source_sentence(page: Page) -> str:
    """Return a sentence such as "Read from cluster.json."; empty if the input has no name."""
    return f"Read from {page.style.source}." if page.style.source else ""


def _write_next_question(page: Page, question: NextQuestion) -> None:
    """Suggest the command for the full answer on one object, or else only name the object."""
    if not question.target:
        options = (*question.options, *page.style.source_options)
    else:
        options = _follow_up_arguments(question, page.style)
    if options or not question.target:
        command = shlex.join(("kschedx", question.command, *options))
        page.write_unwrapped(f"{question.introduction}: {command}", indent=0)
    else:
        page.write_prose(f"{question.introduction}: ask about {question.target}.")


def _follow_up_arguments(question: NextQuestion, style: Style) -> tuple[str, ...]:
    """Return the arguments for a follow-up command: its target, and the options of this run.

    The old target and the options that select objects are dropped. The result is empty if this
    run's arguments cannot be repeated, for example because they contain a token.
    """
    # A target that begins with "-" would have to follow a "--", and no option can come after that.
    if not style.arguments or question.target.startswith("-"):
        return ()
    arguments = list(style.arguments[1:])  # the first is the subcommand
    # As in kubectl, the target "deploy/web" may have been typed as the two words "deploy web".
    kind_and_name = style.target.split("/", 1)
    if len(kind_and_name) > 1:
        for index in range(len(arguments)):
            if arguments[index : index + 2] == kind_and_name:
                del arguments[index : index + 2]
    words = iter(arguments)
    options = []
    for word in words:
        if word in _SELECTOR_OPTIONS:
            next(words, None)  # skip the option's value too
            continue
        # The value may also be attached, as in --namespace=prod or -nprod.
        selects_objects = word in _SELECT_ALL_FLAGS or word.startswith(_SELECTOR_OPTIONS)
        if not selects_objects and word != style.target:
            options.append(word)
    return question.target, *options
