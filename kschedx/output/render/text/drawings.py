"""Draws for the terminal why the nodes reject a Pending pod.

The "funnel" counts each rejected node once under its main reason, such as "3  are cordoned". The
tables of causes and of nodes stand for the matrix of a page. A "blocker" is one cause, such as a
taint, together with all nodes that it rules out.
"""

from collections.abc import Sequence
from typing import Final

from rich.table import Table
from rich.text import Text

from kschedx.base.words import format_count, inflect, join_few_names, join_names
from kschedx.diagnosis.rejections.blockers import Blocker, Combination
from kschedx.output.render.text.page import (
    PIPE_WIDTH,
    Page,
    new_table,
    write_omitted_count,
    write_rows,
)
from kschedx.output.reports.also_blocked import AlsoBlocked
from kschedx.output.reports.cards.card import Drawing, Picture
from kschedx.output.reports.explanation import Explanation
from kschedx.output.reports.funnel import FunnelRow
from kschedx.output.reports.scarce_room import ClosestNode

_MAX_FUNNEL_ROWS: Final = 5
_MAX_NAMES_IN_ROW: Final = 3
"""The number of nodes of a funnel row whose names may be shown, and so need shortening."""
_MAX_BAR_WIDTH: Final = 40
_MIN_BAR_WIDTH: Final = 10
_MAX_COMBINATIONS: Final = 5
_MAX_CAUSES: Final = 50
"""A pod can have thousands of causes, one for each host port. Only JSON lists them all."""


def draw(page: Page, drawing: Drawing) -> None:
    """Write a drawing of a card's details."""
    match drawing.picture, drawing.result:
        case Picture.FUNNEL, Explanation() as explanation:
            _write_funnel(page, explanation)
        case Picture.CLOSEST_NODE, Explanation(closest=ClosestNode() as closest):
            _write_closest_node(page, closest)
        case Picture.MATRIX, result if result.nodes:
            _write_nodes(page, result)
        case Picture.MATRIX, result:
            _write_blockers(page, result)


def _write_funnel(page: Page, explanation: Explanation) -> None:
    """Write the number of nodes, and below it how many and which are rejected for each reason."""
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


def _write_blockers(page: Page, result: Explanation | AlsoBlocked) -> None:
    """Write the table of causes, and then which nodes have more than one cause.

    Of three layouts, the widest that fits the page is used.
    """
    if isinstance(result, Explanation) and result.feasible:
        other_count = result.node_count - len(result.feasible)
        other_nodes = inflect(other_count, "the other node", f"the {other_count} other nodes")
        page.write(Text(f"It fits {join_names(result.feasible)}, but not {other_nodes}:"))
    # If some node has several causes, a second column counts the nodes that have only this cause.
    causes_overlap = bool(result.combinations)
    blockers = result.blockers[:_MAX_CAUSES]
    count_columns = ["nodes", "only this"] if causes_overlap else ["nodes"]
    wide = new_table([*count_columns, "blocked by", "detail"], right=count_columns)
    for blocker in blockers:
        counts = _count_cells(blocker, causes_overlap=causes_overlap)
        wide.add_row(*counts, blocker.subject, "\n".join(blocker.lines()))
    medium = _table_with_details_below(blockers, count_columns, causes_overlap=causes_overlap)
    if page.fits(wide, indent=2):
        page.write(wide, indent=2)
    elif not page.is_narrow and page.fits_if_wrapped(medium, indent=2):
        page.write(medium, indent=2)
    else:
        for blocker in blockers:
            _write_blocker_as_lines(page, blocker, causes_overlap=causes_overlap)
    write_omitted_count(page, len(result.blockers) - len(blockers), "cause")
    if causes_overlap:
        _write_combinations(page, result.combinations)


def _count_cells(blocker: Blocker, *, causes_overlap: bool) -> list[str]:
    """Return a blocker's cell for the column "nodes" and, if causes overlap, for "only this"."""
    counts = [str(len(blocker.nodes))]
    if causes_overlap:
        counts.append(str(len(blocker.alone)))
    return counts


def _table_with_details_below(
    blockers: Sequence[Blocker], count_columns: Sequence[str], *, causes_overlap: bool
) -> Table:
    """Return a table of causes with the details below each cause instead of beside it."""
    causes = new_table([*count_columns, "blocked by"], right=count_columns)
    for blocker in blockers:
        lines = [Text(blocker.subject, style="heading"), *map(Text, blocker.lines())]
        causes.add_row(
            *_count_cells(blocker, causes_overlap=causes_overlap), Text("\n").join(lines)
        )
    # Keep the header "only this" on one line.
    for header, column in zip(count_columns, causes.columns, strict=False):
        column.min_width = len(header)
    return causes


def _write_blocker_as_lines(page: Page, blocker: Blocker, *, causes_overlap: bool) -> None:
    """Write one cause as a heading with lines below it, for a page too narrow for a table."""
    counts = format_count(len(blocker.nodes), "node")
    if causes_overlap:
        counts += f", {len(blocker.alone) or 'none'} by this alone"
    page.write(Text(f"{blocker.subject} ({counts})", style="heading"), indent=2)
    for line in blocker.lines():
        page.write(Text(line), indent=4)


def _write_combinations(page: Page, combinations: Sequence[Combination]) -> None:
    """Write the table of the nodes that several causes block at once."""
    page.blank_line()
    combination_table = new_table(
        ["nodes", "blocked by several causes at once", "which"], right=["nodes"]
    )
    for combination in combinations[:_MAX_COMBINATIONS]:
        combination_table.add_row(
            str(len(combination.nodes)),
            " + ".join(combination.subjects),
            join_names(combination.nodes),
        )
    page.write(combination_table, indent=2)
    omitted = combinations[_MAX_COMBINATIONS:]
    if omitted:
        nodes = format_count(sum(len(combination.nodes) for combination in omitted), "node")
        note = f"and {format_count(len(omitted), 'other combination')} on {nodes}"
        page.write(Text(note, style="quiet"), indent=2)


def _write_nodes(page: Page, result: Explanation | AlsoBlocked) -> None:
    """Write a table with the result for each node."""
    has_scores = any(node.score is not None for node in result.nodes)
    rows = new_table(
        ["node", "score", "result"] if has_scores else ["node", "result"], right=["score"]
    )
    rows.columns[0].no_wrap = not page.is_narrow
    for node in result.nodes:
        cells = [node.node]
        if has_scores:
            cells.append("-" if node.score is None else str(node.score))
        verdict = Text("\n".join(cause.message for cause in node.causes))
        if node.fits:
            is_chosen = isinstance(result, Explanation) and node.node in result.winners
            verdict = Text("fits, would be chosen" if is_chosen else "fits", style="right")
        rows.add_row(*cells, verdict)
    page.write(rows, indent=2)
