"""Lays out a card as HTML. What --details adds in a terminal, a checkbox reveals here."""

from collections.abc import Iterator, Sequence
from itertools import groupby
from typing import Final

from kschedx.advice.fix import Fix, Fixes
from kschedx.diagnosis.rows.effects import HEADINGS, EffectTable
from kschedx.diagnosis.rows.row import Label, Row, Usage
from kschedx.output.render.html.markup import Markup, concatenate, tag
from kschedx.output.reports.cards.card import Card, CardEntry, Moment, NextQuestion, WhatToDo

_DETAIL: Final = "detail"
"""The class of what is shown only with the details."""
_SHORT: Final = "short"
"""The class of what the details replace."""
_DIFF_CLASSES: Final = {"+": "added", "-": "removed"}
_LABEL_CLASSES: Final = {Label.HARM: "waits", Label.UNSURE: "waits"}


def render_card(card: Card, *, level: int = 1, excerpt: str = "", source: str = "") -> Markup:
    """Render a card, with its verdict as a heading of this `level`.

    `excerpt` stands between the verdict and the rows. `source` says what was read.
    """
    entries = _entries(card.entries, card.more_entries)
    reports = tag("ul", *(tag("li", text) for text in card.also_reported))
    return tag(
        "article",
        tag(f"h{level}", card.verdict, class_=f"verdict {card.tone}"),
        excerpt,
        render_rows(card.rows),
        _table(card.table),
        "" if card.entries_heading else entries,
        _timeline(card.timeline),
        tag("p", card.outlook) if card.outlook else "",
        _headed("Also reported", reports, level + 1) if card.also_reported else "",
        render_what_to_do(card.what_to_do, level=level + 1) if card.what_to_do else "",
        _headed(card.entries_heading, entries, level + 1) if card.entries_heading else "",
        _next_question(card.next_question) if card.next_question else "",
        _footer(card, source),
        class_="card",
    )


def _headed(heading: str, content: str, level: int) -> Markup:
    return concatenate((tag(f"h{level}", heading), content)) if content else Markup()


def _classes(name: str = "", *, is_detail: bool) -> str:
    return f"{name} {_DETAIL}".strip() if is_detail else name


def render_rows(rows: Sequence[Row]) -> Markup:
    """Render aligned rows. Neighbours with the same label share it."""
    groups = []
    for label, neighbours in groupby(rows, key=lambda row: row.label):
        same = list(neighbours)
        name = tag("dt", label, class_=_LABEL_CLASSES.get(label, ""))
        classes = _classes(is_detail=all(row.is_detail for row in same))
        groups.append(tag("div", name, *map(_row, same), class_=classes))
    classes = _classes("rows", is_detail=all(row.is_detail for row in rows))
    return tag("dl", *groups, class_=classes) if groups else Markup()


def _row(row: Row) -> Markup:
    return tag(
        "dd",
        _bar(row.usage) if row.usage else "",
        row.text,
        _diff(row.lines) if row.label is Label.IN_GIT else _commands(row.lines),
        class_=_classes(is_detail=row.is_detail),
    )


def _bar(usage: Usage) -> Markup:
    used = min(100, 100 * usage.used // max(1, usage.total))
    whole = tag("rect", width="100%", height="100%", class_="free")
    part = tag("rect", width=f"{used}%", height="100%", class_="own")
    return tag("svg", whole, part, class_="bar", aria_hidden="true")


def _diff(lines: Sequence[str]) -> Markup:
    spans = [tag("span", f"{line}\n", class_=_DIFF_CLASSES.get(line[:1], "")) for line in lines]
    return tag("div", tag("pre", tag("code", *spans)), class_="diff") if lines else Markup()


def _commands(lines: Sequence[str]) -> Markup:
    """Render shell commands, one per line, with a Copy button that needs JavaScript."""
    if not lines:
        return Markup()
    button = tag("button", "Copy", type="button", class_="copy", hidden=True)
    *first, last = "\n".join(lines).split("\n")  # a last line feed would run a pasted command
    spans = (tag("span", line) for line in (*(f"{line}\n" for line in first), last))
    return tag("div", button, tag("pre", tag("code", *spans)), class_="commands")


def _table(table: EffectTable) -> Markup:
    if not table.lines:
        return Markup()
    head = tag("tr", *(tag("th", text.capitalize(), scope="col") for text in (*HEADINGS, "why")))
    lines = (
        tag(
            "tr",
            *(tag("td", text) for text in (*line.cells, line.note)),
            class_=_classes("waits" if line.is_serious else "", is_detail=line.is_detail),
        )
        for line in table.lines
    )
    rest = tag("p", " ".join(table.rest), class_=_SHORT) if table.rest else ""
    whole = tag("table", tag("thead", head), tag("tbody", *lines))
    return tag("div", whole, rest, class_=_classes("effects wide", is_detail=table.is_detail))


def _entries(entries: Sequence[CardEntry], more: str) -> Markup:
    if not entries:
        return Markup()
    items = (
        tag(
            "li",
            tag("b", entry.key),
            tag(
                "div",
                tag("p", entry.title, class_="title" if entry.text else ""),
                tag("p", entry.text) if entry.text else "",
                render_rows(entry.rows),
            ),
            class_=_classes(is_detail=entry.is_detail),
        )
        for entry in entries
    )
    has_details = any(entry.is_detail for entry in entries)
    rest = tag("p", more, class_=_SHORT if has_details else "") if more else ""
    return concatenate((tag("ul", *items, class_="entries"), rest))


def _timeline(timeline: Sequence[Moment]) -> Markup:
    moments = [tag("li", tag("span", each.time), tag("span", each.text)) for each in timeline]
    return tag("ol", *moments, class_="moments") if moments else Markup()


def render_what_to_do(to_do: WhatToDo, *, level: int) -> Markup:
    """Render the numbered fixes below a heading of this `level`, and what not to do."""
    shown = len(list(to_do.shown(details=False)))
    items = [
        _fix(number, fix, is_first=not place, is_detail=place >= shown)
        for place, (number, fix) in enumerate(to_do.shown(details=True))
    ]
    if items:
        body = _headed(to_do.heading, tag("ol", *items, class_="fixes"), level)
    elif to_do.is_needed:
        body = concatenate((tag("p", to_do.fixes.why_none), render_rows(to_do.fixes.check)))
    else:
        body = Markup()
    left_out = (
        tag("p", f"Not on the card: {e}", class_=f"quiet {_DETAIL}") for e in to_do.left_out()
    )
    return concatenate((body, *_warnings(to_do.fixes), *left_out))


def _fix(number: int, fix: Fix, *, is_first: bool, is_detail: bool) -> Markup:
    action = tag("p", fix.action if is_first else fix.action_after_others, class_="do")
    classes = _classes(is_detail=is_detail)
    return tag("li", action, render_rows(fix.rows), value=number, class_=classes)


def _warnings(fixes: Fixes) -> Iterator[Markup]:
    yield from (tag("p", text, class_=f"avoid {_SHORT}") for text in fixes.warnings[:1])
    yield from (tag("p", text, class_=f"avoid {_DETAIL}") for text in fixes.all_warnings)
    if fixes.why_no_way_back:
        yield tag("p", fixes.why_no_way_back, class_="avoid")
    if fixes.why_no_moves:
        yield tag("p", fixes.why_no_moves, class_=f"quiet {_DETAIL}")


def _next_question(question: NextQuestion) -> Markup:
    """Render the target, but no command line: a page is passed on to other people."""
    return tag("p", f"{question.introduction}: ask about ", tag("code", question.target), ".")


def _footer(card: Card, source: str) -> Markup:
    """Render what was read, and the checkbox. The style sheet hides it if there is no detail."""
    return tag(
        "footer",
        tag("span", f"Read from {source}.") if source else "",
        tag("label", tag("input", type="checkbox"), " Show details"),
        tag("p", " ".join(card.basis), class_=_DETAIL) if card.basis else "",
        class_="quiet",
    )
