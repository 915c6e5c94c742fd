"""Renders a WhyReport as text: the short answer, and on request its details."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Final

from kschedx.base.words import format_count, join_few_names
from kschedx.diagnosis.explain.rejections.funnel_rows import ClosestNode, FunnelRow
from kschedx.output.render.text.card import render_card, write_card, write_what_to_do
from kschedx.output.render.text.page import (
    PIPE_WIDTH,
    Page,
    Style,
    write_rows,
)
from kschedx.output.reports.admission import AdmissionExplanation
from kschedx.output.reports.cards.why import (
    MAX_REPORTS,
    Explained,
    other_cards,
    why_card,
    workload_fixes,
)
from kschedx.output.reports.explanation import ExplainedWorkload, Explanation
from kschedx.output.reports.why import WhyReport, workload_details

_MAX_FUNNEL_ROWS: Final = 5
_FIRST_NAMES: Final = 3
_BAR_WIDTH: Final = 40
_MIN_BAR_WIDTH: Final = 10


def render_why(report: WhyReport, style: Style) -> str:
    """Render the report of `kschedx why` as text. Only commands and long names exceed the width."""
    report = report.for_people
    write_more = _write_details if style.details else _write_asked_nodes
    return render_card(why_card(report), style, lambda page: write_more(page, report))


def _write_asked_nodes(page: Page, report: WhyReport) -> None:
    """Write what --node or --nodes asks for."""
    featured = report.featured_explanation
    later = featured.also_blocked if featured else None
    if featured is None or not (report.node or featured.nodes or (later and later.nodes)):
        return
    from kschedx.output.render.text.why_details import write_node, write_nodes

    if report.node is not None:
        page.block(featured.place())
        write_node(page, report.node)
    elif featured.nodes:
        page.gap()
        write_nodes(page, featured)
    elif later is not None:
        page.heading(f"Node by node, {later.condition}:")
        write_nodes(page, later)


def _write_details(page: Page, report: WhyReport) -> None:
    if report.node is not None:
        _write_asked_nodes(page, report)
        return
    if to_do := workload_fixes(report):
        write_what_to_do(page, to_do)
    also = report.also_reported
    if rest := (*also.items[MAX_REPORTS:], *also.earlier):
        page.heading("Other reports")
    for statement in rest:
        page.prose(statement.text, indent=2, prefix="- ")
    main: list[Explained | None] = [
        report.admission,
        report.featured_explanation,
        report.shown_workload,
    ]
    for about in (each for each in main if each is not None):
        _write_details_of(page, about)
    for card, about in other_cards(report):
        page.gap()
        write_card(page, card)
        _write_details_of(page, about)


def _write_details_of(page: Page, about: Explained) -> None:
    from kschedx.output.render.text.why_details import write_details

    if isinstance(about, AdmissionExplanation):
        page.block(about.details)
    elif isinstance(about, ExplainedWorkload):
        page.block(workload_details(about))
    else:
        if _hides_nodes(about):
            _write_funnel(page, about)
        if about.closest is not None:
            _write_closest(page, about.closest)
        write_details(page, about)


def _hides_nodes(explanation: Explanation) -> bool:
    """Return whether the table of causes omits node names that the table of rejected nodes has.

    This happens when one row sums up several nodes, and names only the one that comes closest to
    fitting the pod.
    """
    summed = any(not blocker.details and len(blocker.nodes) > 1 for blocker in explanation.blockers)
    return summed and not explanation.winners and bool(explanation.funnel)


def _write_funnel(page: Page, explanation: Explanation) -> None:
    page.gap()
    page.prose(format_count(explanation.node_count, "node"), indent=2)
    digits = len(str(explanation.node_count))
    rows = _merge_rare_rows(explanation.funnel)
    counts = [f"{len(row.nodes):>{digits}}" for row in rows]
    room = PIPE_WIDTH - digits - max(len(row.message) for row in rows) - 6
    if any(row.where for row in rows):
        places = (_place_within(row, page, room) for row in rows)
        write_rows(page, list(zip(counts, places, (row.message for row in rows), strict=True)))
        return
    names = [
        _names_within([*map(page.short, row.nodes[:_FIRST_NAMES]), *row.nodes[_FIRST_NAMES:]], room)
        for row in rows
    ]
    write_rows(page, list(zip(counts, (row.message for row in rows), names, strict=True)))


def _merge_rare_rows(rows: Sequence[FunnelRow]) -> Sequence[FunnelRow]:
    """Return at most _MAX_FUNNEL_ROWS rows. The smallest of the permanent ones are summed up."""
    excess = len(rows) - _MAX_FUNNEL_ROWS + 1
    if excess <= 1:
        return rows
    early = max(excess, sum(row.permanent and not row.is_foreign for row in rows[:-1]))
    smallest = sorted(range(early), key=lambda number: len(rows[number].nodes))[:excess]
    nodes = tuple(node for number in sorted(smallest) for node in rows[number].nodes)
    where = "other nodes" if rows[0].where else ""
    merged = FunnelRow("", f"are ruled out for {excess} other reasons", True, nodes, where=where)  # noqa: FBT003
    return [*(rows[n] for n in range(early) if n not in smallest), merged, *rows[early:]]


def _place_within(row: FunnelRow, page: Page, width: int) -> str:
    """Return where a row's nodes are. Their pool stands in for names that are too long."""
    if len(page.short(row.where)) <= width or row.is_foreign or not row.pools:
        return row.where
    return f"in {format_count(len(row.pools), 'pool')}" if row.pools[1:] else f"pool {row.pools[0]}"


def _names_within(nodes: Sequence[str], width: int) -> str:
    """Return as many names of the nodes as fit the width; possibly none."""
    choices = join_few_names(nodes), f"{nodes[0]} and {len(nodes) - 1} more"
    return next((text for text in choices[: len(nodes)] if len(text) <= width), "")


def _write_closest(page: Page, closest: ClosestNode) -> None:
    unit = closest.unit
    name = f"Closest: {page.short(closest.node)}  "
    free = f"  {unit.number(closest.free)} of {unit.amount(closest.allocatable)} free"
    page.gap()
    if page.width - 2 - len(name) - len(free) < _MIN_BAR_WIDTH:
        page.prose(name, indent=2)
        name = ""
    width = max(_MIN_BAR_WIDTH, min(_BAR_WIDTH, page.width - 2 - len(name) - len(free)))
    empty = width * closest.free // max(1, closest.allocatable)
    page.write_unwrapped(f"{name}{'█' * (width - empty)}{'░' * empty}{free}", indent=2)
    amounts = [unit.amount(holder.amount) for holder in closest.holders]
    for amount, holder in zip(amounts, closest.holders, strict=True):
        page.prose(holder.name, indent=4, prefix=f"{amount:>{max(map(len, amounts))}}  ")
