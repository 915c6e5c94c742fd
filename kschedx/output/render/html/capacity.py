"""Renders the page of `kschedx capacity`: its tables, and each node as a bar of its pods."""

from collections.abc import Iterator, Sequence
from typing import Final

from kschedx.base.words import capitalized, format_count
from kschedx.model.api.quantity import CPU, MEMORY, PODS, show_amount
from kschedx.model.cluster.wording.units import format_at_most
from kschedx.output.render.html.markup import Markup, concatenate, paragraph, swatch, tag
from kschedx.output.render.html.page import page, section, table
from kschedx.output.render.html.usage import BAR_HEIGHT, draw_segment
from kschedx.output.reports.capacity import (
    GROUPINGS,
    NODE,
    CapacityGroup,
    CapacityReport,
    DrawnNode,
    DrawnPod,
)
from kschedx.output.reports.cards.capacity import (
    NO_NAME,
    capacity_card,
    describe_preemptor,
    describe_quota_amount,
    group_remark,
    largest_pod_cells,
    namespace_table,
    other_resource_cell,
    other_resource_names,
    pod_slots_cell,
    use_cell,
)

_MAX_OPEN_NODES: Final = 60
"""With more nodes, each group is collapsed, so that a browser lays out only the opened ones."""
_MAX_SEGMENTS: Final = 20_000
"""The number of pods' segments on a page. Beyond it, a bar sums up its smallest pods."""
_MIN_SEGMENTS_OF_BAR: Final = 3


def render_capacity_page(report: CapacityReport, source: str) -> str:
    """Render the report as one HTML document. `source` names the input for the footer."""
    headings, namespace_rows = namespace_table(report)
    namespaces = table("Namespaces", headings, namespace_rows, numbers=headings[1:])
    quota_rows = [
        (f"{quota.namespace}/{quota.name}", describe_quota_amount(amount))
        for quota in report.quotas
        for amount in quota.amounts
    ]
    return page(
        capacity_card(report),
        section("Room", _group_table(report)),
        section("Requests by namespace", namespaces),
        section("Nodes", _nodes(report)),
        section("Quotas", table("Quotas", ("quota", "used"), quota_rows)),
        source=source,
    )


def _group_table(report: CapacityReport) -> Markup:
    if not report.groups:
        return Markup()
    others = other_resource_names(report.groups)
    shares = [CPU, MEMORY, "pods", "in use", *others]
    columns = [report.by, "zone", "nodes", *shares, "largest pod", "with preemption", "remarks"]
    rows = []
    for group in report.groups:
        name = group.name or NO_NAME
        if len(group.zones) == 1:
            rows.append([name, group.zones[0].name, *_cells(group, others, report)])
            continue
        rows.append([name, "all" if group.zones else "", *_cells(group, others, report)])
        rows += (
            [name, zone.name or NO_NAME, *_cells(zone, others, report)] for zone in group.zones
        )
    legend = "The shares are those of requests."
    if any(map(use_cell, report.groups)):
        legend += " In use: cpu, memory."
    if preemptor := describe_preemptor(report):
        legend += f" Preemption is by {preemptor}."
    room = table("Room", columns, rows, numbers=["nodes", *shares])
    return tag("div", room, paragraph(legend, "quiet"), class_="capacity")


def _cells(group: CapacityGroup, others: Sequence[str], report: CapacityReport) -> list[str]:
    return [
        str(group.node_count),
        f"{group.resources[CPU].percent} %",
        f"{group.resources[MEMORY].percent} %",
        pod_slots_cell(group),
        use_cell(group),
        *(other_resource_cell(group, name) for name in others),
        *largest_pod_cells(group, report),
        group_remark(group),
    ]


def _nodes(report: CapacityReport) -> Markup:
    """Draw the legend, and the nodes of each group."""
    if not report.drawn_nodes:
        return Markup()
    keys = {"daemons": "DaemonSets", "own": "other pods", "free": "free"}
    if report.lowest_priority is not None:
        keys["others"] = f"other pods of the lowest priority, {report.lowest_priority}"
    items = (tag("li", swatch(colour), name) for colour, name in keys.items())
    parts = [tag("ul", *items, class_="legend")]
    nodes_by_group: dict[str, list[DrawnNode]] = {}
    for node in report.drawn_nodes:
        name = "all nodes" if report.by == NODE else node.group or NO_NAME
        if report.by not in GROUPINGS:
            name = f"{report.by}: {name}"
        nodes_by_group.setdefault(name, []).append(node)
    node_count = len(report.drawn_nodes)
    max_segments = max(_MIN_SEGMENTS_OF_BAR, _MAX_SEGMENTS // (2 * node_count))
    for name, nodes in nodes_by_group.items():
        summary = tag("summary", f"{name}: {format_count(len(nodes), 'node')}")
        bars = tag("ul", *(_node(node, max_segments) for node in nodes), class_="rooms")
        parts.append(tag("details", summary, bars, open=node_count <= _MAX_OPEN_NODES))
    return tag("div", *parts, class_="capacity")


def _node(node: DrawnNode, max_segments: int) -> Markup:
    room = node.room
    slots = room.resources[PODS]
    facts = [f"{slots.requested} of {slots.allocatable} pods", group_remark(room)]
    if room.largest_pod:
        facts.insert(1, f"room for {room.largest_pod.words}")
    elif not room.closed_nodes:
        facts.insert(1, "no room")
    bars = (_bar(node, resource, max_segments) for resource in (CPU, MEMORY))
    remark = paragraph(capitalized("; ".join(filter(None, facts))), "quiet")
    return tag("li", tag("p", room.name, class_="name"), *bars, remark)


def _bar(node: DrawnNode, resource: str, max_segments: int) -> Markup:
    total = node.room.resources[resource]
    full_width = max(total.allocatable, total.requested)
    segments = []
    start = 0
    for colour, name, amount in _shares(node.pods, resource, max_segments):
        tooltip = f"{name}: {show_amount(resource, amount)} {resource}"
        segments.append(draw_segment(start, amount, full_width, colour, tooltip))
        start += amount
    if start < full_width:
        segments.append(
            draw_segment(start, full_width - start, full_width, "free", "not requested")
        )
    bar = tag("svg", *segments, width="100%", height=BAR_HEIGHT, aria_hidden="true")
    amounts = (format_at_most(resource, amount) for amount in (total.requested, total.allocatable))
    return concatenate((bar, tag("p", f"{' of '.join(amounts)} {resource} requested")))


def _shares(
    pods: Sequence[DrawnPod], resource: str, max_segments: int
) -> Iterator[tuple[str, str, int]]:
    """Yield the colour, the name and the amount of each segment of a bar."""

    def request(pod: DrawnPod) -> int:
        return pod.cpu_milli if resource == CPU else pod.memory_bytes

    requesting = sorted((pod for pod in pods if request(pod) > 0), key=request, reverse=True)
    largest = {pod.key for pod in requesting[:max_segments]}
    for colour in ("daemons", "own", "others"):
        members = [pod for pod in requesting if _colour_of(pod) == colour]
        yield from ((colour, pod.key, request(pod)) for pod in members if pod.key in largest)
        if small := [pod for pod in members if pod.key not in largest]:
            yield colour, format_count(len(small), "more pod"), sum(map(request, small))


def _colour_of(pod: DrawnPod) -> str:
    if pod.is_daemon:
        return "daemons"
    return "others" if pod.has_lowest_priority else "own"
