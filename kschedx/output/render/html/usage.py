"""Draws each node's resource usage, with one bar for each resource that a Pending pod requests.

The page of `kschedx why` shows this as "Where the room goes". A bar splits a node's cpu, say, among
DaemonSets, the pod's own workload, other pods and free room. The pod's request is drawn after the
used part, so that a reader sees by how much it overshoots. A `NodeRoom` has the numbers of one bar.
"""

from collections.abc import Sequence
from typing import Final, NamedTuple

from kschedx.base.words import format_count, join_names
from kschedx.model.api.quantity import PODS, show_amount
from kschedx.output.render.html.markup import Markup, concatenate, swatch, tag
from kschedx.output.render.html.page import name_list, render_omitted_count, section
from kschedx.output.reports.also_blocked import AlsoBlocked
from kschedx.output.reports.explanation import Explanation
from kschedx.output.reports.node_results import NodeRoom
from kschedx.replay.engine.causes.room import InsufficientResource

_VISIBLE_ROWS: Final = 12
"""The number of rows that are shown at once. Further ones are collapsed."""
_MAX_ROWS: Final = 200
BAR_HEIGHT: Final = 16
"""Height of a bar, in pixels."""


class _Row(NamedTuple):
    """What the nodes that share one row of the list have in common."""

    rooms: tuple[NodeRoom, ...]
    """The node's usage of each resource that the pod requests."""
    other_causes: tuple[str, ...]
    """The causes other than resources that block the node, such as a taint."""


_SEGMENT_CLASSES: Final = ("daemons", "own", "others", "reserved", "free")
"""The CSS classes of a bar's segments, in the order of `NodeRoom.shares`."""


def usage_section(result: Explanation | AlsoBlocked, *, level: int) -> Markup:
    """Render the bars below a heading of this `level`; nothing if there are no bars to draw.

    The nodes that come closest to fitting are first.
    """
    nodes_by_row = _group_identical_nodes(result)
    if not nodes_by_row:
        return Markup()
    rows = sorted(nodes_by_row, key=_distance_from_fitting)
    full_widths = _full_widths(rows)
    items = [_render_row(row, nodes_by_row[row], full_widths) for row in rows[:_MAX_ROWS]]
    omitted_nodes = sum(len(nodes_by_row[row]) for row in rows[_MAX_ROWS:])
    collapsed = Markup()
    if len(items) > _VISIBLE_ROWS:
        summary = tag("summary", format_count(len(items) - _VISIBLE_ROWS, "more row"))
        collapsed = tag("details", summary, tag("ul", *items[_VISIBLE_ROWS:], class_="rooms"))
    return section(
        "Where the room goes",
        _legend(rows[0].rooms[0]),  # all bars have the same segments
        tag("ul", *items[:_VISIBLE_ROWS], class_="rooms"),
        collapsed,
        render_omitted_count(omitted_nodes, "node"),
        level=level,
    )


def _group_identical_nodes(result: Explanation | AlsoBlocked) -> dict[_Row, list[str]]:
    """Return the names of the nodes for each distinct row."""
    if not result.nodes:
        return {}
    other_causes: dict[str, list[str]] = {}
    for blocker in result.blockers:
        if blocker.cause.code != InsufficientResource.code:
            for name in blocker.nodes:
                other_causes.setdefault(name, []).append(blocker.subject)
    nodes_by_row: dict[_Row, list[str]] = {}
    for node in result.nodes:
        # The node's limit on the number of pods gets no bar.
        rooms = tuple(room for room in node.room if room.resource != PODS)
        if rooms:
            row = _Row(rooms, tuple(other_causes.get(node.node, ())))
            nodes_by_row.setdefault(row, []).append(node.node)
    return nodes_by_row


def _full_widths(rows: Sequence[_Row]) -> dict[str, int]:
    """Return for each resource the amount that fills the full width, so that bars share a scale."""
    full_widths: dict[str, int] = {}
    for row in rows:
        for room in row.rooms:
            # The pod's request may stick out beyond the node's allocatable amount.
            extent = max(room.allocatable, room.used + room.reserved + room.need)
            full_widths[room.resource] = max(full_widths.get(room.resource, 1), extent)
    return full_widths


def _distance_from_fitting(row: _Row) -> tuple[int, float]:
    """Return a sort key: first the number of other causes, then the size of the shortage."""
    return len(row.other_causes), sum(room.short_by / room.need for room in row.rooms)


def _legend(room: NodeRoom) -> Markup:
    parts = zip(_SEGMENT_CLASSES, room.shares, strict=True)
    keys = [tag("li", swatch(colour), name) for colour, name in parts]
    return tag("ul", *keys, tag("li", swatch("need lacks"), "what the pod needs"), class_="legend")


def _render_row(row: _Row, nodes: Sequence[str], full_widths: dict[str, int]) -> Markup:
    """Render one row: the names of its nodes, a bar for each resource, and any other causes."""
    node_names = name_list(nodes, f"{nodes[0]} and {len(nodes) - 1} more", len(nodes))
    bars = (_bar(room, full_widths[room.resource]) for room in row.rooms)
    causes = Markup()
    if row.other_causes:
        mark = tag("b", "✕", aria_hidden="true")
        causes = tag("p", mark, f" {join_names(row.other_causes)}", class_="blocked")
    return tag("li", tag("p", node_names), *bars, causes)


def _bar(room: NodeRoom, full_width: int) -> Markup:
    """Draw a node's usage of one resource, and on top of it the pod's request.

    `full_width` is the amount of the resource that would fill the whole width.
    """
    segments = []
    start = 0
    for colour, (name, amount) in zip(_SEGMENT_CLASSES, room.shares.items(), strict=True):
        if amount > 0:
            tooltip = f"{name}: {show_amount(room.resource, amount)} {room.resource}"
            segments.append(draw_segment(start, amount, full_width, colour, tooltip))
            start += amount
    need_class = "need lacks" if room.short_by else "need"
    need = draw_segment(room.used + room.reserved, room.need, full_width, need_class, room.message)
    bar = tag("svg", *segments, need, width="100%", height=BAR_HEIGHT, aria_hidden="true")
    # Screen readers skip the drawing, and get its numbers from a span that is not displayed.
    shares = ", ".join(
        f"{show_amount(room.resource, amount)} {name}"
        for name, amount in room.shares.items()
        if amount
    )
    text = tag("p", room.message, tag("span", f" ({shares})", class_="unseen"))
    return concatenate((bar, text))


def draw_segment(start: int, amount: int, full_width: int, css_class: str, tooltip: str) -> Markup:
    """Draw one rectangle of a bar. The three numbers are amounts of the resource."""
    total = max(full_width, 1)
    # The pod's request is an outline, which is drawn a little inside the bar.
    inset = 2 if css_class.startswith("need") else 0
    box = tag(
        "rect",
        x=f"{100 * start / total:.4g}%",
        width=f"{100 * amount / total:.4g}%",
        y=inset,
        height=BAR_HEIGHT - 2 * inset,
        class_=css_class,
    )
    return tag("g", tag("title", tooltip), box)
