"""An HTML table with a row for each node and a column for each cause that blocks a Pending pod.

The page of `kschedx why` shows it under "Node by node". A cell says how its cause, such as a lack
of cpu, keeps the pod off that node. A `Blocker` is one cause with the nodes that it blocks. The
input is the `Explanation` of the pod as it is, or an `AlsoBlocked`, which is the expected result
once an earlier problem, such as an unbound claim, is fixed.
"""

from collections.abc import Iterator, Sequence
from typing import Final

from kschedx.base.record import Record
from kschedx.base.words import format_count
from kschedx.diagnosis.rejections.blockers import Blocker
from kschedx.output.render.html.markup import Markup, concatenate, tag
from kschedx.output.render.html.page import name_list, render_omitted_count, scrollable
from kschedx.output.reports.also_blocked import AlsoBlocked
from kschedx.output.reports.explanation import Explanation
from kschedx.output.reports.node_results import NodeResult

_MAX_CAUSES: Final = 8
"""Maximum number of causes in the HTML table of nodes. The text and JSON output list more."""
_MAX_GROUPS: Final = 40
"""Maximum number of groups of nodes with the same causes, if the table's rows are merged."""
_MAX_ROWS: Final = 200
"""Maximum number of rows. Beyond it, nodes with the same causes but other details are merged."""
_MAX_UNMERGED_ROWS: Final = 5
"""In each merged group, this many nodes that come closest to fitting keep their rows."""
_MAX_ROWS_WITHOUT_SEARCH: Final = 5
"""A table with more rows gets a search field."""


class _Row(Record):
    """The nodes that share one row of the table."""

    nodes: tuple[str, ...]
    cells: tuple[str | None, ...]
    """One item for each cause: its detail, "" without one, or None if it does not block the row."""


def render_node_matrix(result: Explanation | AlsoBlocked, *, max_names: int) -> Markup:
    """Render the table; nothing if no node rejects the pod.

    A row lists at most `max_names` node names.
    """
    causes = result.blockers[:_MAX_CAUSES]
    if not causes:
        return Markup()
    rows = list(_rows(result, causes))
    distinct_cells = {row.cells for row in rows}
    needs_search = len(distinct_cells) > 1 and len(rows) > _MAX_ROWS_WITHOUT_SEARCH
    caption = f"{format_count(result.node_count, 'node')}, {len(result.feasible)} of them fit"
    head = tag("tr", tag("th", "node", scope="col"), *map(_column_header, causes))
    body = tag("tbody", *(_render_row(row, result, causes, max_names) for row in rows[:_MAX_ROWS]))
    omitted_nodes = sum(len(row.nodes) for row in rows[_MAX_ROWS:])
    omitted_causes = len(result.blockers) - len(causes)
    return concatenate(
        (
            _search_field() if needs_search else "",
            scrollable(caption, tag("table", tag("thead", head), body, class_="matrix sorts")),
            render_omitted_count(omitted_nodes, "node"),
            render_omitted_count(omitted_causes, "cause"),
        )
    )


def _search_field() -> Markup:
    """Render the search field for the table. It stays hidden without JavaScript."""
    field = tag("input", type="search", placeholder="Name or cause", autocomplete="off")
    return tag("p", tag("label", "Show only ", field), class_="filter", hidden=True)


def _column_header(blocker: Blocker) -> Markup:
    nodes = tag("small", format_count(len(blocker.nodes), "node"))
    return tag("th", blocker.subject, nodes, scope="col")


def _render_row(
    row: _Row, result: Explanation | AlsoBlocked, causes: Sequence[Blocker], max_names: int
) -> Markup:
    # A row without a blocked cell may still be blocked by a cause that has no column.
    fits = all(cell is None for cell in row.cells) and set(row.nodes) <= set(result.feasible)
    verdict = ""
    if fits:
        # `winners` are the nodes that the scheduler may choose. There are several if they tie.
        is_chosen = isinstance(result, Explanation) and set(row.nodes) <= set(result.winners)
        verdict = tag("small", "fits, would be chosen" if is_chosen else "fits", class_="right")
    node_names = name_list(row.nodes, f"{row.nodes[0]} and {len(row.nodes) - 1} more", max_names)
    cells = (
        tag("td") if cell is None else _blocked_cell(blocker, cell)
        for blocker, cell in zip(causes, row.cells, strict=True)
    )
    return tag("tr", tag("th", node_names, verdict, scope="row"), *cells)


def _blocked_cell(blocker: Blocker, detail: str) -> Markup:
    """Render a cross and the detail. Without a detail, only screen readers get the cause's name."""
    mark = tag("b", "✕", aria_hidden="true")
    text = tag("span", detail or blocker.subject, class_="" if detail else "unseen")
    return tag("td", mark, " ", text, class_="blocked")


def _rows(result: Explanation | AlsoBlocked, causes: Sequence[Blocker]) -> Iterator[_Row]:
    """Yield the table's rows, in the order of the report."""
    # This is empty unless the report was asked to include the result for each node.
    node_results = {node.node: node for node in result.nodes}
    rows = _group_identical_nodes(result, causes, node_results)
    if not node_results:
        yield from (_add_closest_node_details(row, causes) for row in rows)
    elif len(rows) <= _MAX_ROWS:
        yield from rows
    else:
        yield from _merge_rows_with_same_causes(rows, node_results)


def _group_identical_nodes(
    result: Explanation | AlsoBlocked,
    causes: Sequence[Blocker],
    node_results: dict[str, NodeResult],
) -> list[_Row]:
    """Compute the cells of each node, and return one row for all nodes with the same cells."""
    details_by_cause = [
        {node: detail.text for detail in blocker.details for node in detail.nodes}
        for blocker in causes
    ]
    nodes_by_cause = [frozenset(blocker.nodes) for blocker in causes]
    blocked_names = dict.fromkeys(node for blocker in result.blockers for node in blocker.nodes)
    all_names = list(node_results) or [*result.feasible, *blocked_names]

    names_by_cells: dict[tuple[str | None, ...], list[str]] = {}
    for name in all_names:
        cells = tuple(
            _cell_text(blocker, name, node_results.get(name), details) if name in blocked else None
            for blocker, details, blocked in zip(
                causes, details_by_cause, nodes_by_cause, strict=True
            )
        )
        names_by_cells.setdefault(cells, []).append(name)
    return [_Row(tuple(nodes), cells) for cells, nodes in names_by_cells.items()]


def _merge_rows_with_same_causes(
    rows: Sequence[_Row], node_results: dict[str, NodeResult]
) -> Iterator[_Row]:
    """Shorten a long table by merging the rows that differ only in their details.

    In each group, the rows that come closest to fitting are kept. The others become one row.
    """
    groups: dict[tuple[bool, ...], list[_Row]] = {}
    for row in rows:
        blocked_columns = tuple(cell is not None for cell in row.cells)
        groups.setdefault(blocked_columns, []).append(row)
    for blocked_columns, group in list(groups.items())[:_MAX_GROUPS]:
        group.sort(key=lambda row: _shortage(node_results.get(row.nodes[0])))
        yield from group[:_MAX_UNMERGED_ROWS]
        other_nodes = tuple(node for row in group[_MAX_UNMERGED_ROWS:] for node in row.nodes)
        if other_nodes:
            cells = tuple("" if is_blocked else None for is_blocked in blocked_columns)
            yield _Row(other_nodes, cells)


def _add_closest_node_details(row: _Row, causes: Sequence[Blocker]) -> _Row:
    """Fill the empty cells of a row that has the node that comes closest to fitting.

    For a cause with an amount, such as a lack of cpu, a report without the result for each node
    describes only that one node, `blocker.nearest`.
    """
    cells: list[str | None] = []
    for blocker, cell in zip(causes, row.cells, strict=True):
        is_blocked_without_detail = cell == "" and not blocker.details
        if is_blocked_without_detail and blocker.nearest in row.nodes:
            cells.append(blocker.lines()[0])
        else:
            cells.append(cell)
    return _Row(row.nodes, tuple(cells))


def _cell_text(
    blocker: Blocker, name: str, node: NodeResult | None, details: dict[str, str]
) -> str:
    """Return how a cause keeps the pod off the node `name`; empty if the report does not say.

    `details` has the blocker's own text for each node. `node` is the node's result, if known.
    """
    if name in details or node is None:
        return details.get(name, "")
    messages = (cause.message for cause in node.causes if cause.subject == blocker.subject)
    return next(messages, "")


def _shortage(node: NodeResult | None) -> float:
    """Return the sum of the missing fractions of the pod's requests: 1 of 4 cpu adds 0.25."""
    rooms = node.room if node is not None else ()
    return sum(room.short_by / room.need for room in rooms if room.need)
