"""An HTML table with a row for each node and a column for each cause that blocks the pod."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import Final

from kschedx.base.record import Record
from kschedx.base.words import format_count
from kschedx.diagnosis.explain.rejections.also_blocked import AlsoBlocked
from kschedx.diagnosis.explain.rejections.blockers import Blocker, NodeResult
from kschedx.output.render.html.markup import Markup, concatenate, tag
from kschedx.output.render.html.page import names, render_remainder, scrollable
from kschedx.output.reports.explanation import Explanation

_MAX_CAUSES: Final = 8
"""Maximum number of causes in the HTML table of nodes. The text and JSON output list more."""
_MAX_GROUPS: Final = 40
"""The number of groups of nodes with the same causes, if the table's rows are merged."""
_MAX_ROWS: Final = 200
"""With more rows, nodes with the same causes share one, even if their details differ."""
_MAX_UNMERGED_ROWS: Final = 5
"""In each merged group, this many nodes that come closest to fitting keep their rows."""


class _Row(Record):
    nodes: tuple[str, ...]
    cells: tuple[str | None, ...]
    """The detail for each cause, or None if that cause does not block these nodes."""


def matrix(result: Explanation | AlsoBlocked, *, max_names: int) -> Markup:
    """Render the table, with at most `max_names` in a row; nothing if no node rejects the pod."""
    causes = result.blockers[:_MAX_CAUSES]
    if not causes:
        return Markup()
    rows = list(_rows(result, causes))
    groups = {row.cells for row in rows}
    left = len(result.blockers) - len(causes)
    count = f"{format_count(result.node_count, 'node')}, {len(result.feasible)} of them fit"
    head = tag("tr", tag("th", "node", scope="col"), *map(_column, causes))
    body = tag("tbody", *(_line(row, result, causes, max_names) for row in rows[:_MAX_ROWS]))
    more = sum(len(row.nodes) for row in rows[_MAX_ROWS:])
    return concatenate(
        (
            _filter() if len(groups) > 1 and len(rows) > _FEW else "",
            scrollable(count, tag("table", tag("thead", head), body, class_="matrix sorts")),
            render_remainder(more, "node"),
            render_remainder(left, "cause"),
        )
    )


_FEW: Final = 5


def _filter() -> Markup:
    """Render the search field for the table. It stays hidden without JavaScript."""
    field = tag("input", type="search", placeholder="Name or cause", autocomplete="off")
    return tag("p", tag("label", "Show only ", field), class_="filter", hidden=True)


def _column(blocker: Blocker) -> Markup:
    nodes = tag("small", format_count(len(blocker.nodes), "node"))
    return tag("th", blocker.subject, nodes, scope="col")


def _line(
    row: _Row, result: Explanation | AlsoBlocked, causes: Sequence[Blocker], max_names: int
) -> Markup:
    free = all(cell is None for cell in row.cells) and set(row.nodes) <= set(result.feasible)
    verdict = ""
    if free:
        chosen = isinstance(result, Explanation) and set(row.nodes) <= set(result.winners)
        verdict = tag("small", "fits, would be chosen" if chosen else "fits", class_="right")
    name = names(row.nodes, f"{row.nodes[0]} and {len(row.nodes) - 1} more", max_names)
    cells = (
        tag("td") if cell is None else _blocked_cell(blocker, cell)
        for blocker, cell in zip(causes, row.cells, strict=True)
    )
    return tag("tr", tag("th", name, verdict, scope="row"), *cells)


def _blocked_cell(blocker: Blocker, missing: str) -> Markup:
    mark = tag("b", "✕", aria_hidden="true")
    words = tag("span", missing or blocker.subject, class_="" if missing else "unseen")
    return tag("td", mark, " ", words, class_="blocked")


def _rows(result: Explanation | AlsoBlocked, causes: Sequence[Blocker]) -> Iterator[_Row]:
    """Yield the rows in the order of the report. Nodes with identical cells share one."""
    details = [
        {node: detail.text for detail in blocker.details for node in detail.nodes}
        for blocker in causes
    ]
    blocked = [frozenset(blocker.nodes) for blocker in causes]
    each = {node.node: node for node in result.nodes}
    rejecting = dict.fromkeys(node for blocker in result.blockers for node in blocker.nodes)
    all_names = list(each) or [*result.feasible, *rejecting]

    def cells(name: str) -> tuple[str | None, ...]:
        return tuple(
            _missing(blocker, name, each.get(name), texts) if name in there else None
            for blocker, texts, there in zip(causes, details, blocked, strict=True)
        )

    rows: dict[tuple[str | None, ...], list[str]] = {}
    for name in all_names:
        rows.setdefault(cells(name), []).append(name)
    if not each:
        yield from (_with_closest(_Row(tuple(n), key), causes) for key, n in rows.items())
        return
    if len(rows) <= _MAX_ROWS:
        yield from (_Row(tuple(nodes), key) for key, nodes in rows.items())
        return
    groups: dict[tuple[bool, ...], list[_Row]] = {}
    for key, nodes in rows.items():
        kind = tuple(cell is not None for cell in key)
        groups.setdefault(kind, []).append(_Row(tuple(nodes), key))
    for kind, alike in list(groups.items())[:_MAX_GROUPS]:
        alike.sort(key=lambda row: _distance(each.get(row.nodes[0])))
        yield from alike[:_MAX_UNMERGED_ROWS]
        rest = tuple(node for row in alike[_MAX_UNMERGED_ROWS:] for node in row.nodes)
        if rest:
            yield _Row(rest, tuple("" if is_blocked else None for is_blocked in kind))


def _with_closest(row: _Row, causes: Sequence[Blocker]) -> _Row:
    """Fill in the cells of causes that have details only for their closest node, in its row."""
    cells = (
        blocker.lines()[0]
        if cell == "" and not blocker.details and blocker.nearest in row.nodes
        else cell
        for blocker, cell in zip(causes, row.cells, strict=True)
    )
    return _Row(row.nodes, tuple(cells))


def _missing(blocker: Blocker, name: str, node: NodeResult | None, details: dict[str, str]) -> str:
    """Return how one cause keeps the pod off one node; empty if the report has no details."""
    if name in details or node is None:
        return details.get(name, "")
    same = (cause.message for cause in node.causes if cause.subject == blocker.subject)
    return next(same, "")


def _distance(node: NodeResult | None) -> float:
    """Return the sum of the missing fractions of the pod's requests: 1 of 4 cpu adds 0.25."""
    rooms = node.room if node is not None else ()
    return sum(room.short_by / room.need for room in rooms if room.need)
