"""Lays out the details of a card as HTML, whichever report they are about.

The parameter `level` is the HTML level of a section's heading, such as 2 for <h2>.
"""

from collections.abc import Iterable
from typing import Final, assert_never

from kschedx.base.record import Record, replace
from kschedx.base.words import format_count, join_few_names
from kschedx.changes.scenarios.drain.report import DrainRun
from kschedx.output.render.html.card import render_card, render_what_to_do
from kschedx.output.render.html.markup import Markup, concatenate, paragraph, tag
from kschedx.output.render.html.matrix import render_node_matrix
from kschedx.output.render.html.page import (
    name_list,
    paragraphs,
    render_omitted_count,
    section,
    table,
)
from kschedx.output.render.html.runs import draw_drain, draw_rollout
from kschedx.output.render.html.usage import usage_section
from kschedx.output.reports.cards.card import (
    Block,
    Bullets,
    Cell,
    Drawing,
    Line,
    OtherCause,
    OtherCauses,
    Paragraphs,
    Picture,
    Section,
    Table,
    Timeline,
    Tone,
    WhatToDo,
)
from kschedx.output.reports.explanation import Explanation

MAX_CARDS: Final = 60
"""Maximum number of causes that get a card of their own below the main one."""
_MAX_ITEMS: Final = 400
"""Maximum number of events, and of rows or bullets in a block of which a terminal omits some."""
_MAX_ITEMS_IN_CELL: Final = 50
_MAX_POD_NAMES: Final = 50


class Layout(Record):
    """Where on a page some sections stand."""

    level: int = 2
    max_names: int = 0
    """Maximum number of node names in one row of a matrix."""
    has_legend: bool = False
    """Whether the lanes of an earlier section have explained their colours."""


def render_sections(sections: Iterable[Section], layout: Layout) -> Markup:
    """Render the sections in their order."""
    parts = []
    for item in sections:
        parts.append(_section(item, layout))
        if any(isinstance(block, Timeline) for block in item.blocks):
            layout = replace(layout, has_legend=True)
    return concatenate(parts)


def _section(item: Section, layout: Layout) -> Markup:
    name = item.name or item.heading
    inner = replace(layout, level=layout.level + 1) if name else layout
    content = concatenate(_block(block, name, inner) for block in item.blocks)
    if not name:
        return content
    # The bars of usage belong to the matrix, and follow it as a section of their own.
    usage = (
        usage_section(block.result, level=layout.level)
        for block in item.blocks
        if isinstance(block, Drawing) and block.picture is Picture.MATRIX
    )
    summary = paragraph(item.summary, "quiet")
    return concatenate((section(name, summary, content, level=layout.level), *usage))


def _block(block: Block, name: str, layout: Layout) -> str:
    """Render a block of the section `name`."""
    match block:
        case Paragraphs(lines) if any(line.label not in ("", name) for line in lines):
            return paragraphs((line.label, line.text) for line in lines)
        case Paragraphs(lines):
            return concatenate(tag("p", line.text, class_=line.tone or "") for line in lines)
        case Bullets():
            return _bullets(block, _MAX_ITEMS)
        case Table():
            rows, omitted = block.first(block.max_items and _MAX_ITEMS)
            cells = [[*map(_cell, row)] for row in rows]
            element = table(name or block.columns[0], block.columns, cells, numbers=block.numbers)
            notes = (paragraph(note, "quiet") for note in (omitted, *block.footnotes))
            return concatenate((element, *notes))
        case Timeline():
            return _timeline(block, legend=not layout.has_legend)
        case Drawing():
            return _drawing(block, name, layout)
        case WhatToDo():
            return tag("section", render_what_to_do(block, level=layout.level))
        case OtherCauses(causes):
            cards = (_other_cause(cause, layout) for cause in causes[:MAX_CARDS])
            return concatenate((*cards, render_omitted_count(len(causes[MAX_CARDS:]), "cause")))
        case Section():
            return _section(block, layout)
        case _:
            assert_never(block)


def _bullets(bullets: Bullets, limit: int, css_class: str = "") -> str:
    texts = bullets.texts(bullets.max_items and limit)
    return tag("ul", *(tag("li", text) for text in texts), class_=css_class) if texts else ""


def _cell(cell: Cell) -> str:
    match cell:
        case Bullets():
            return _bullets(cell, _MAX_ITEMS_IN_CELL, "plain")
        case Line(text, tone=Tone.NEUTRAL):
            return tag("strong", text)
        case Line(text, tone=tone):
            return tag("span", text, class_=tone) if tone else text
    return cell


def _timeline(timeline: Timeline, *, legend: bool) -> str:
    """Draw the lanes of the whole run, and render its events as a collapsed table."""
    run = timeline.run
    if not run.timeline:
        return ""
    lanes = draw_drain(run) if isinstance(run, DrainRun) else draw_rollout(run, legend=legend)
    events = table("Events", ["time", "event", "detail"], timeline.rows(run.timeline[:_MAX_ITEMS]))
    omitted = len(run.timeline[_MAX_ITEMS:])
    more = paragraph(f"... {omitted} more events, all in -o json", "quiet") if omitted else ""
    summary = tag("summary", format_count(len(run.timeline), "event"))
    return concatenate((lanes, tag("details", summary, events, more)))


def _drawing(drawing: Drawing, name: str, layout: Layout) -> str:
    match drawing.picture, drawing.result:
        case Picture.MATRIX, result:
            return render_node_matrix(result, max_names=layout.max_names)
        case Picture.FUNNEL, Explanation(funnel=funnel) if len(funnel) > 1:
            rows = [
                (f"{len(row.nodes)} {row.message}", row.nodes_text or join_few_names(row.nodes))
                for row in funnel
            ]
            return table(name, ["nodes", "names"], rows)
    return ""  # the matrix and its bars show a single reason, and the closest node


def _other_cause(cause: OtherCause, layout: Layout) -> Markup:
    """Render the card of a further cause, with the pods that share it and collapsed evidence."""
    pod_list = Markup()
    if len(cause.pods) > 1:
        pod_names = name_list(cause.pods, f"{len(cause.pods)} pods", _MAX_POD_NAMES)
        pod_list = tag("div", "This holds for ", pod_names, class_="pods")
    details = render_sections(cause.card.details, replace(layout, level=layout.level + 1))
    collapsed = tag("details", tag("summary", "Nodes and messages"), details) if details else ""
    card = render_card(cause.card, level=layout.level)
    return tag("div", card, pod_list, collapsed, class_="cause")
