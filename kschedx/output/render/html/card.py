"""Lays out a card as HTML.

A card is an answer as people read it: a verdict, labelled rows such as "Needs: 2 cpu", and numbered
fixes. A part with `is_detail` is one that a terminal shows only with --details. Here it is always
in the page, and page.css hides it until the reader ticks the checkbox "Show details".
"""

from collections.abc import Iterator, Sequence
from itertools import groupby
from typing import Final

from kschedx.advice.fix import Fix
from kschedx.advice.fixes import Fixes
from kschedx.changes.verdicts.change_list import HEADINGS as CHANGE_HEADINGS
from kschedx.changes.verdicts.change_list import ChangeTable
from kschedx.output.render.html.markup import Markup, concatenate, paragraph, tag
from kschedx.output.reports.cards.card import Card, CardEntry, NextQuestion, TimelineEvent, WhatToDo
from kschedx.output.reports.victim_table import VICTIM_HEADINGS, VictimLine, VictimTable
from kschedx.rows.effects import HEADINGS, EffectLine, EffectTable
from kschedx.rows.row import Label, Row, Usage

_DETAIL_CLASS: Final = "detail"
"""The CSS class of elements that are shown only if "Show details" is ticked."""
_SHORT_CLASS: Final = "short"
"""The CSS class of summaries that are shown only if "Show details" is not ticked."""
_DIFF_CLASSES: Final = frozendict() | {"+": "added", "-": "removed"}
_LABEL_CLASSES: Final = frozendict() | {Label.HARM: "waits", Label.UNSURE: "waits"}
"""The labels that are highlighted. "waits" is the CSS class of the warning colour."""


def render_card(card: Card, *, level: int = 1, excerpt: str = "", source: str = "") -> Markup:
    """Render a card, with its verdict as a heading of this `level`, such as 2 for <h2>.

    `excerpt` is content to insert between the verdict and the rows. `source` names the input for
    the footer, such as "context prod".
    """
    entries = _entries(card.entries, card.omitted_entries_text)
    also_reported = tag("ul", *(tag("li", text) for text in card.also_reported))
    return tag(
        "article",
        tag(f"h{level}", card.verdict, class_=f"verdict {card.tone}"),
        excerpt,
        _victims(card.victims),
        render_rows(card.rows),
        _table(card.effect_table),
        # Entries with a heading are a side matter, and follow the fixes instead.
        "" if card.entries_heading else entries,
        _timeline(card.timeline),
        paragraph(card.outlook),
        _changes(card.change_table),
        _with_heading("Also reported", also_reported, level + 1) if card.also_reported else "",
        render_what_to_do(card.what_to_do, level=level + 1) if card.what_to_do else "",
        _with_heading(card.entries_heading, entries, level + 1) if card.entries_heading else "",
        _next_question(card.next_question) if card.next_question else "",
        _next_question(card.further_question) if card.further_question else "",
        _footer(card, source),
        class_="card",
    )


def _with_heading(heading: str, content: str, level: int) -> Markup:
    """Put a heading above the content. Return empty markup if there is no content."""
    return concatenate((tag(f"h{level}", heading), content)) if content else Markup()


def _classes(name: str = "", *, is_detail: bool) -> str:
    """Return the value of a `class` attribute: `name`, and for a detail also `_DETAIL_CLASS`."""
    return f"{name} {_DETAIL_CLASS}".strip() if is_detail else name


def render_rows(rows: Sequence[Row]) -> Markup:
    """Render labelled rows as a description list. Consecutive rows with one label share it."""
    groups = []
    for label, consecutive_rows in groupby(rows, key=lambda row: row.label):
        group = list(consecutive_rows)
        term = tag("dt", label, class_=_LABEL_CLASSES.get(label, ""))
        classes = _classes(is_detail=all(row.is_detail for row in group))
        groups.append(tag("div", term, *map(_row, group), class_=classes))
    classes = _classes("rows", is_detail=all(row.is_detail for row in rows))
    return tag("dl", *groups, class_=classes) if groups else Markup()


def _row(row: Row) -> Markup:
    return tag(
        "dd",
        _usage_bar(row.usage) if row.usage else "",
        row.text,
        _diff(row.lines) if row.label is Label.IN_GIT else _commands(row.lines),
        class_=_classes(is_detail=row.is_detail),
    )


def _usage_bar(usage: Usage) -> Markup:
    """Draw a bar that shows how much of a node's resource is requested."""
    used_percent = min(100, 100 * usage.used // max(1, usage.total))
    background = tag("rect", width="100%", height="100%", class_="free")
    used_part = tag("rect", width=f"{used_percent}%", height="100%", class_="own")
    return tag("svg", background, used_part, class_="bar", aria_hidden="true")


def _diff(lines: Sequence[str]) -> Markup:
    spans = [tag("span", f"{line}\n", class_=_DIFF_CLASSES.get(line[:1], "")) for line in lines]
    return tag("div", tag("pre", tag("code", *spans)), class_="diff") if lines else Markup()


def _commands(lines: Sequence[str]) -> Markup:
    """Render shell commands, one per line, with a Copy button that needs JavaScript."""
    if not lines:
        return Markup()
    button = tag("button", "Copy", type="button", class_="copy", hidden=True)
    # An item of `lines` may itself have several lines. The last line gets no line feed, with which
    # a terminal would run the command as soon as it is pasted.
    *earlier_lines, last_line = "\n".join(lines).split("\n")
    spans = [tag("span", f"{line}\n") for line in earlier_lines]
    spans.append(tag("span", last_line))
    return tag("div", button, tag("pre", tag("code", *spans)), class_="commands")


def _table(table: EffectTable) -> Markup:
    """Render the table of each workload's Ready pods: now, at their lowest, and at the end."""
    if not table.lines:
        return Markup()
    rows = [_table_row(line, *line.cells, line.note) for line in table.lines]
    # `hidden_line_summaries` sum up the workloads that only the details list.
    content = _summed_up_table((*HEADINGS, "why"), rows, " ".join(table.hidden_line_summaries))
    return tag("div", content, class_=_classes("effects wide", is_detail=table.is_detail))


def _changes(table: ChangeTable) -> Markup:
    """Render the table of the objects that a change alters."""
    if not table.lines:
        return Markup()
    rows = [
        tag(
            "tr",
            *(tag("td", text) for text in line.cells(details=True)),
            class_=_classes(is_detail=line.is_detail),
        )
        for line in table.lines
    ]
    content = _summed_up_table(CHANGE_HEADINGS, rows, table.hidden_line_summary)
    return tag("div", content, class_=_classes("effects wide", is_detail=table.is_detail))


def _victims(table: VictimTable) -> Markup:
    """Render the table of evicted pods, and of what becomes of each."""
    if not table.pods:
        return Markup()
    rows = [_table_row(line, *line.cells) for line in table.pods]
    content = _summed_up_table(VICTIM_HEADINGS, rows, table.hidden_line_summary)
    return tag("div", content, paragraph(table.chance), class_="effects wide")


def _table_row(line: EffectLine | VictimLine, *cells: str) -> Markup:
    classes = _classes("waits" if line.is_serious else "", is_detail=line.is_detail)
    return tag("tr", *(tag("td", text) for text in cells), class_=classes)


def _summed_up_table(headings: Sequence[str], rows: Sequence[Markup], summary: str) -> Markup:
    head = tag("tr", *(tag("th", text.capitalize(), scope="col") for text in headings))
    element = tag("table", tag("thead", head), tag("tbody", *rows))
    return concatenate((element, paragraph(summary, _SHORT_CLASS)))


def _entries(entries: Sequence[CardEntry], more: str) -> Markup:
    """Render a card's list of causes, workloads or queues.

    `more` is a text such as "and 3 more reasons", or is empty.
    """
    if not entries:
        return Markup()
    listing = tag("ul", *map(_entry, entries), class_="entries")
    # If the details show further entries, they replace the text that counts them.
    has_details = any(entry.is_detail for entry in entries)
    return concatenate((listing, paragraph(more, _SHORT_CLASS if has_details else "")))


def _entry(entry: CardEntry) -> Markup:
    body = tag(
        "div",
        tag("p", entry.title, class_="title" if entry.text else ""),
        paragraph(entry.text),
        render_rows(entry.rows),
    )
    return tag("li", tag("b", entry.key), body, class_=_classes(is_detail=entry.is_detail))


def _timeline(timeline: Sequence[TimelineEvent]) -> Markup:
    moments = [tag("li", tag("span", moment.time), tag("span", moment.text)) for moment in timeline]
    return tag("ol", *moments, class_="moments") if moments else Markup()


def render_what_to_do(to_do: WhatToDo, *, level: int) -> Markup:
    """Render the numbered fixes below a heading of this `level`, and what not to do."""
    short_count = len(list(to_do.shown_fixes(details=False)))
    items = [
        _fix(number, fix, is_first=index == 0, is_detail=index >= short_count)
        for index, (number, fix) in enumerate(to_do.shown_fixes(details=True))
    ]
    if items:
        body = _with_heading(to_do.heading, tag("ol", *items, class_="fixes"), level)
    elif to_do.is_fix_needed:  # no fix is known, and the problem does not end by itself
        body = concatenate((tag("p", to_do.fixes.no_fix_sentence), render_rows(to_do.fixes.check)))
    else:
        body = Markup()
    reasons = [tag("li", sentence) for sentence in to_do.omitted_fix_sentences()]
    listing = _with_heading(to_do.omitted_heading, tag("ul", *reasons, class_="quiet"), level)
    left_out = tag("div", listing, class_=_DETAIL_CLASS) if reasons else ""
    return concatenate((body, *_warnings(to_do.fixes), left_out))


def _fix(number: int, fix: Fix, *, is_first: bool, is_detail: bool) -> Markup:
    action = tag("p", fix.action if is_first else fix.action_after_others, class_="do")
    classes = _classes(is_detail=is_detail)
    return tag("li", action, render_rows(fix.rows), value=number, class_=classes)


def _warnings(fixes: Fixes) -> Iterator[Markup]:
    """Yield the warnings against harmful fixes: only the first, or all of them with the details.

    The sentences on why an undo or a move of pods does not help follow them.
    """
    if warnings := fixes.warnings:
        yield tag("p", warnings[0], class_=f"avoid {_SHORT_CLASS}")
    yield from (tag("p", text, class_=f"avoid {_DETAIL_CLASS}") for text in fixes.all_warnings)
    yield paragraph(fixes.why_no_way_back, "avoid")
    yield paragraph(fixes.why_no_moves, f"quiet {_DETAIL_CLASS}")


def _next_question(question: NextQuestion) -> Markup:
    """Render the object to ask about next.

    Unlike the text output, this names no input, because a page is passed on to other people.
    """
    if not question.target:
        command = " ".join(("kschedx", question.command, *question.options))
        return tag("p", f"{question.introduction}: ", tag("code", command))
    return tag("p", f"{question.introduction}: ask about ", tag("code", question.target), ".")


def _footer(card: Card, source: str) -> Markup:
    """Render the input's name, and the checkbox, which page.css hides if there is no detail."""
    return tag(
        "footer",
        tag("span", f"Read from {source}.") if source else "",
        tag("label", tag("input", type="checkbox"), " Show details"),
        paragraph(" ".join(card.footer_sentences), _DETAIL_CLASS),
        class_="quiet",
    )
