"""Renders the report of `kschedx why` for the terminal.

The short answer is the "card": the verdict, the facts that decide it, and the fixes. This module
adds what --details, --node and --nodes ask for. That includes the "funnel", a table that counts
each rejected node once under its main reason, such as "3  are cordoned".

`why_details` has the long tables. It is imported late, because it loads the library rich, which a
short answer does not need.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import Final

from kschedx.base.words import format_count, join_few_names
from kschedx.output.render.text.card import render_card, write_card, write_what_to_do
from kschedx.output.render.text.page import (
    PIPE_WIDTH,
    Page,
    Style,
    write_rows,
)
from kschedx.output.reports.admission import AdmissionExplanation
from kschedx.output.reports.cards.why import (
    MAX_ALSO_REPORTED,
    AnyExplanation,
    other_cards,
    why_card,
    workload_fixes,
)
from kschedx.output.reports.explanation import ExplainedWorkload, Explanation
from kschedx.output.reports.funnel import FunnelRow
from kschedx.output.reports.scarce_room import ClosestNode
from kschedx.output.reports.why import WhyReport, workload_details

_MAX_FUNNEL_ROWS: Final = 5
_MAX_NAMES_IN_ROW: Final = 3
"""The number of nodes of a funnel row whose names may be shown, and so need shortening."""
_MAX_BAR_WIDTH: Final = 40
_MIN_BAR_WIDTH: Final = 10


def render_why(report: WhyReport, style: Style) -> str:
    """Render the report of `kschedx why` as text. Only commands and long names exceed the width."""
    report = report.report_to_show
    write_more = _write_details if style.details else _write_asked_nodes
    return render_card(why_card(report), style, lambda page: write_more(page, report))


def _write_asked_nodes(page: Page, report: WhyReport) -> None:
    """Write the results on one node for --node, or on every node for --nodes, if asked for."""
    featured = report.featured_explanation
    if featured is None:
        return
    # A pod can be rejected before any node is checked, such as for an unbound claim. The results on
    # the nodes are then those that are expected once that cause is gone.
    after_fix = featured.also_blocked
    has_node_results = report.node or featured.nodes or (after_fix and after_fix.nodes)
    if not has_node_results:
        return
    from kschedx.output.render.text.why_details import write_node, write_nodes

    if report.node is not None:
        page.paragraphs_after_gap(featured.placement_paragraphs())
        write_node(page, report.node)
    elif featured.nodes:
        page.blank_line()
        write_nodes(page, featured)
    elif after_fix is not None:
        page.heading(f"Node by node, {after_fix.condition}:")
        write_nodes(page, after_fix)


def _write_details(page: Page, report: WhyReport) -> None:
    """Write what --details adds: the details of the main cause, and a card for each other cause."""
    if report.node is not None:
        _write_asked_nodes(page, report)
        return
    if to_do := workload_fixes(report):
        write_what_to_do(page, to_do)
    # The card has shown the first `MAX_ALSO_REPORTED` statements of nearby objects.
    also_reported = report.also_reported
    other_statements = (*also_reported.items[MAX_ALSO_REPORTED:], *also_reported.earlier)
    if other_statements:
        page.heading("Other reports")
    for statement in other_statements:
        page.write_prose(statement.text, indent=2, prefix="- ")
    main_explanations: list[AnyExplanation | None] = [
        report.admission,
        report.featured_explanation,
        report.shown_workload,
    ]
    for explanation in main_explanations:
        if explanation is not None:
            _write_details_of(page, explanation)
    for card, other_explanation in other_cards(report):
        page.blank_line()
        write_card(page, card)
        _write_details_of(page, other_explanation)


def _write_details_of(page: Page, explanation: AnyExplanation) -> None:
    """Write the details of one explanation, which is about Kueue, a workload, or a pod."""
    from kschedx.output.render.text.why_details import write_details

    if isinstance(explanation, AdmissionExplanation):
        page.paragraphs_after_gap(explanation.detail_paragraphs)
    elif isinstance(explanation, ExplainedWorkload):
        page.paragraphs_after_gap(workload_details(explanation))
    else:
        if _funnel_adds_names(explanation):
            _write_funnel(page, explanation)
        if explanation.closest is not None:
            _write_closest_node(page, explanation.closest)
        write_details(page, explanation)


def _funnel_adds_names(explanation: Explanation) -> bool:
    """Return whether the funnel would show node names that the table of causes omits.

    This happens when a row of that table sums up several nodes, and names only the node that comes
    closest to fitting the pod.
    """
    # A cause without `details` has no line for each node. With `winners`, the pod fits a node.
    has_summary_row = any(
        not blocker.details and len(blocker.nodes) > 1 for blocker in explanation.blockers
    )
    return has_summary_row and not explanation.winners and bool(explanation.funnel)


def _write_funnel(page: Page, explanation: Explanation) -> None:
    """Write the number of nodes, and below it how many and which are rejected for each reason."""
    page.blank_line()
    page.write_prose(format_count(explanation.node_count, "node"), indent=2)
    count_width = len(str(explanation.node_count))
    rows = _merge_rare_rows(explanation.funnel)
    counts = [f"{len(row.nodes):>{count_width}}" for row in rows]
    messages = [row.message for row in rows]
    # Two spaces come before each of the three columns.
    names_width = PIPE_WIDTH - count_width - max(map(len, messages)) - 6
    if any(row.nodes_text for row in rows):
        # In a large cluster, a row says where its nodes are, such as "pool general".
        locations = [_describe_location(row, page, names_width) for row in rows]
        write_rows(page, list(zip(counts, locations, messages, strict=True)))
        return
    names = []
    for row in rows:
        nodes = [
            *map(page.shorten_node_names, row.nodes[:_MAX_NAMES_IN_ROW]),
            *row.nodes[_MAX_NAMES_IN_ROW:],
        ]
        names.append(_join_names_that_fit(nodes, names_width))
    write_rows(page, list(zip(counts, messages, names, strict=True)))


def _merge_rare_rows(rows: Sequence[FunnelRow]) -> Sequence[FunnelRow]:
    """Return at most _MAX_FUNNEL_ROWS rows, by merging some that have few nodes into one.

    The funnel begins with the permanent reasons, such as taints. The rows to merge are chosen among
    those. If there are too few of them, the next rows are merged too.
    """
    if len(rows) <= _MAX_FUNNEL_ROWS:
        return rows
    merge_count = len(rows) - _MAX_FUNNEL_ROWS + 1  # the merged row needs a line too
    # The last row does not count, nor does the "foreign" one, which sums up the pools that the pod
    # is not meant for.
    permanent_count = sum(row.permanent and not row.is_foreign for row in rows[:-1])
    mergeable_count = max(merge_count, permanent_count)
    smallest_first = sorted(range(mergeable_count), key=lambda index: len(rows[index].nodes))
    merged_indexes = sorted(smallest_first[:merge_count])
    merged_row = FunnelRow(
        code="",
        message=f"are ruled out for {merge_count} other reasons",
        permanent=True,
        nodes=tuple(node for index in merged_indexes for node in rows[index].nodes),
        nodes_text="other nodes" if rows[0].nodes_text else "",
    )
    kept_rows = [rows[index] for index in range(mergeable_count) if index not in merged_indexes]
    return [*kept_rows, merged_row, *rows[mergeable_count:]]


def _describe_location(row: FunnelRow, page: Page, width: int) -> str:
    """Return where a row's nodes are. If that text exceeds `width`, name only their node pools."""
    # A "foreign" row is a summary already, of the pools that the pod is not meant for.
    if len(page.shorten_node_names(row.nodes_text)) <= width or row.is_foreign or not row.pools:
        return row.nodes_text
    if len(row.pools) > 1:
        return f"in {format_count(len(row.pools), 'pool')}"
    return f"pool {row.pools[0]}"


def _join_names_that_fit(nodes: Sequence[str], width: int) -> str:
    """Return as many names of the nodes as fit the width; empty if not even the first does."""
    choices = [join_few_names(nodes)]
    if len(nodes) > 1:
        choices.append(f"{nodes[0]} and {len(nodes) - 1} more")
    return next((text for text in choices if len(text) <= width), "")


def _write_closest_node(page: Page, closest: ClosestNode) -> None:
    """Write a usage bar for the node that is closest to fitting, and who uses its resource."""
    unit = closest.unit
    title = f"Closest: {page.shorten_node_names(closest.node)}  "
    free_text = (
        f"  {unit.format_number(closest.free)} of {unit.format_with_noun(closest.allocatable)} free"
    )
    page.blank_line()
    room = page.width - 2 - len(free_text)  # for the title and the bar, after the indentation
    if room - len(title) < _MIN_BAR_WIDTH:
        page.write_prose(title, indent=2)
        title = ""
    bar_width = max(_MIN_BAR_WIDTH, min(_MAX_BAR_WIDTH, room - len(title)))
    free_width = bar_width * closest.free // max(1, closest.allocatable)
    bar = "█" * (bar_width - free_width) + "░" * free_width
    page.write_unwrapped(f"{title}{bar}{free_text}", indent=2)
    amounts = [unit.format_with_noun(holder.amount) for holder in closest.holders]
    amount_width = max(map(len, amounts), default=0)
    for amount, holder in zip(amounts, closest.holders, strict=True):
        page.write_prose(holder.name, indent=4, prefix=f"{amount:>{amount_width}}  ")
