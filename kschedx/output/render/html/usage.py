"""Draws each node's resource usage, with one bar for each resource that the pod requests."""

from collections.abc import Sequence
from typing import Final

from kschedx.base.words import format_count, join_names
from kschedx.diagnosis.explain.rejections.also_blocked import AlsoBlocked
from kschedx.diagnosis.explain.resources.room import NodeRoom
from kschedx.model.api.quantity import PODS, show
from kschedx.output.render.html.markup import Markup, concatenate, swatch, tag
from kschedx.output.render.html.page import names, render_remainder, section
from kschedx.output.reports.explanation import Explanation
from kschedx.replay.engine.causes.room import InsufficientResource

_VISIBLE_ROWS: Final = 12
_MAX_ROWS: Final = 200
_HEIGHT: Final = 16
_Row = tuple[tuple[NodeRoom, ...], tuple[str, ...]]
"""A node's usage of each resource, and its other causes, such as a taint."""
_COLOURS: Final = ("daemons", "own", "others", "reserved", "free")
"""The CSS classes of a bar's segments, in the order of `NodeRoom.shares`."""


def usage_section(result: Explanation | AlsoBlocked, *, level: int) -> Markup:
    """Render the bars, first for the nodes that come closest. Identical nodes share a row."""
    causes: dict[str, list[str]] = {}
    for blocker in result.blockers if result.nodes else ():
        for name in blocker.nodes if blocker.cause.code != InsufficientResource.code else ():
            causes.setdefault(name, []).append(blocker.subject)
    rows: dict[_Row, list[str]] = {}
    for node in result.nodes:
        needed = tuple(room for room in node.room if room.resource != PODS)
        if needed:
            row = needed, tuple(causes.get(node.node, ()))
            rows.setdefault(row, []).append(node.node)
    if not rows:
        return Markup()
    closest = sorted(rows, key=_distance)
    widest: dict[str, int] = {}
    for room in (room for rooms, _ in closest for room in rooms):
        whole = max(room.allocatable, room.used + room.reserved + room.need)
        widest[room.resource] = max(widest.get(room.resource, 1), whole)
    items = [_item(row, rows[row], widest) for row in closest[:_MAX_ROWS]]
    left = sum(len(rows[row]) for row in closest[_MAX_ROWS:])
    hidden = format_count(len(items) - _VISIBLE_ROWS, "more row")
    return section(
        "Where the room goes",
        _legend(closest[0][0][0]),
        tag("ul", *items[:_VISIBLE_ROWS], class_="rooms"),
        tag("details", tag("summary", hidden), tag("ul", *items[_VISIBLE_ROWS:], class_="rooms"))
        if len(items) > _VISIBLE_ROWS
        else "",
        render_remainder(left, "node"),
        level=level,
    )


def _distance(row: _Row) -> tuple[int, float]:
    """Return a sort key: first the number of other causes, then the size of the shortage."""
    rooms, others = row
    return len(others), sum(room.short_by / room.need for room in rooms)


def _legend(room: NodeRoom) -> Markup:
    parts = zip(_COLOURS, room.shares, strict=True)
    keys = [tag("li", swatch(colour), name) for colour, name in parts]
    return tag("ul", *keys, tag("li", swatch("need lacks"), "what the pod needs"), class_="legend")


def _item(row: _Row, nodes: Sequence[str], widest: dict[str, int]) -> Markup:
    rooms, others = row
    shown = names(nodes, f"{nodes[0]} and {len(nodes) - 1} more", len(nodes))
    bars = (_bar(room, widest[room.resource]) for room in rooms)
    why = tag("p", tag("b", "✕", aria_hidden="true"), f" {join_names(others)}", class_="blocked")
    return tag("li", tag("p", shown), *bars, why if others else "")


def _bar(room: NodeRoom, widest: int) -> Markup:
    """Draw the usage of one resource, and then the pod's request. `widest` is the full width."""
    parts = []
    at = 0
    for colour, (name, amount) in zip(_COLOURS, room.shares.items(), strict=True):
        if amount > 0:
            text = f"{name}: {show(room.resource, amount)} {room.resource}"
            parts.append(_part(at, amount, widest, colour, text))
            at += amount
    lacks = "need lacks" if room.short_by else "need"
    need = _part(room.used + room.reserved, room.need, widest, lacks, room.message)
    bar = tag("svg", *parts, need, width="100%", height=_HEIGHT, aria_hidden="true")
    shares = ", ".join(
        f"{show(room.resource, amount)} {name}" for name, amount in room.shares.items() if amount
    )
    text = tag("p", room.message, tag("span", f" ({shares})", class_="unseen"))
    return concatenate((bar, text))


def _part(start: int, amount: int, widest: int, colour: str, text: str) -> Markup:
    whole = max(widest, 1)
    inside = 2 if colour.startswith("need") else 0
    box = tag(
        "rect",
        x=f"{100 * start / whole:.4g}%",
        width=f"{100 * amount / whole:.4g}%",
        y=inside,
        height=_HEIGHT - 2 * inside,
        class_=colour,
    )
    return tag("g", tag("title", text), box)
