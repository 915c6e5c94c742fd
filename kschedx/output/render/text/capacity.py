"""Renders the report of `kschedx capacity` for the terminal.

The answer should fit one screen. A table that is too wide gets shorter bars, and then moves columns
into the remarks below its rows. One that is too long sums up the zones of each pool, and then
leaves out its last rows. With --details, it has all rows.
"""

from collections.abc import Iterator, Sequence
from typing import Final

from kschedx.base.record import Record, replace
from kschedx.model.api.quantity import CPU, MEMORY
from kschedx.output.render.text.card import draw_bar, render_card, write_card_rows
from kschedx.output.render.text.page import (
    PIPE_WIDTH,
    Page,
    Style,
    display_width,
    write_omitted_count,
)
from kschedx.output.reports.capacity import GROUPINGS, NODE, CapacityGroup, CapacityReport
from kschedx.output.reports.cards.capacity import (
    NO_NAME,
    capacity_card,
    describe_growth,
    describe_nodes,
    describe_preemptor,
    describe_quota_amount,
    describe_tolerations,
    largest_pod_cells,
    namespace_table,
    other_resource_cell,
    other_resource_names,
    other_totals,
    pod_slots_cell,
    use_cell,
)

_SCREEN_LINES: Final = 40
_MAX_QUOTAS: Final = 3
_MAX_QUOTA_LINES_OF_NAMESPACE: Final = 10
_MIN_ROWS: Final = 3
_INDENT: Final = 2
_GAP: Final = "  "


class _Length(Record):
    """How much of the tables is shown."""

    pools_with_zones: int | None = None
    """The number of pools, the largest first, that have a row for each zone; None for all."""
    max_rows: int | None = None
    """The number of groups, and of namespaces; None for all."""


class _Columns(Record):
    """Which columns the table of the groups has."""

    bar_width: int
    has_other_resources: bool = True
    has_use: bool = True
    has_names: bool = True
    """Whether a group's name is in its row. Otherwise it has a line of its own."""


_COLUMN_CHOICES: Final = (
    _Columns(10),
    _Columns(5),
    _Columns(10, has_other_resources=False),
    _Columns(5, has_other_resources=False),
    _Columns(5, has_other_resources=False, has_use=False),
    _Columns(10, has_names=False),
    _Columns(5, has_names=False),
    _Columns(5, has_other_resources=False, has_use=False, has_names=False),
    _Columns(0, has_other_resources=False, has_use=False, has_names=False),
)
"""The layouts of the table, of which the first that fits the page is used."""


class _Line(Record):
    """A row of the table of the groups."""

    group: CapacityGroup
    """The group, or its part in one zone."""
    name: str
    """The name of the group; empty in its second and later zones."""
    zone: str
    remarks: tuple[str, ...]
    pool_remark: str = ""
    """The line on the whole pool that follows its last zone."""


def render_capacity(report: CapacityReport, style: Style) -> str:
    """Render the report as text."""
    if style.details:
        return _render(report, style, _Length())
    # The height is measured at a fixed width, so that the content does not depend on the window.
    plain = replace(style, width=PIPE_WIDTH, colour=False)
    for length in _lengths(report):
        if _render(report, plain, length).count("\n") <= _SCREEN_LINES:
            break
    return _render(report, style, length)


def _lengths(report: CapacityReport) -> Iterator[_Length]:
    """Yield ever shorter forms of the tables."""
    row_count = min(max(len(report.groups), len(report.namespaces), _MIN_ROWS), _SCREEN_LINES)
    yield _Length(max_rows=row_count)
    yield _Length(pools_with_zones=1, max_rows=row_count)
    for max_rows in range(row_count, _MIN_ROWS - 1, -1):
        yield _Length(pools_with_zones=0, max_rows=max_rows)


def _render(report: CapacityReport, style: Style, length: _Length) -> str:
    card = capacity_card(report)

    def write_tables_and_rows(page: Page) -> None:
        if report.groups:
            _write_groups(page, report, length)
        if report.namespaces:
            headings, rows = namespace_table(report)
            shown = rows[: length.max_rows]
            _write_table(page, [list(map(_heading, headings)), *shown])
            write_omitted_count(page, len(rows) - len(shown), "namespace")
        if report.quotas:
            _write_quotas(page, report)
        if any(style.details or not row.is_detail for row in card.rows):
            page.blank_line()
            write_card_rows(page, card.rows, indent=_INDENT)

    return render_card(replace(card, rows=()), style, write_tables_and_rows)


def _heading(name: str) -> str:
    """Return a column's heading. The name of a label or an extended resource keeps its case."""
    return name if "." in name or "/" in name else name.upper()


def _write_groups(page: Page, report: CapacityReport, length: _Length) -> None:
    groups = report.groups[: length.max_rows]
    zoned_count = len(groups[: length.pools_with_zones])
    lines: list[_Line] = []
    for index, group in enumerate(groups):
        if index >= zoned_count > 0 and len(group.zones) > 1:
            (line,) = _lines_of(group, page, has_zones=False)
            lines.append(replace(line, zone=f"{len(group.zones)} zones"))
        else:
            lines += _lines_of(group, page, has_zones=zoned_count > 0)
    for columns in _COLUMN_CHOICES:
        table = _cells(lines, columns, report)
        widths = _column_widths(table)
        table_width = _INDENT + sum(widths) + len(_GAP) * (sum(map(bool, widths)) - 1)
        if table_width <= page.width:
            break
    page.blank_line()
    page.write_unwrapped(_align(table[0], widths), indent=_INDENT, style="quiet")
    for line, cells in zip(lines, table[1:], strict=True):
        remark = "; ".join((*line.remarks, *_moved_cells(line.group, columns)))
        row = _align(cells, widths)
        if line.name and not columns.has_names:
            page.write_prose(line.name, indent=_INDENT, style="heading")
        if table_width + len(_GAP) + display_width(remark) <= page.width:
            page.write_parts((row + _GAP, ""), (remark, "quiet"), indent=_INDENT)
        else:
            page.write_unwrapped(row, indent=_INDENT)
            page.write_prose(remark, indent=2 * _INDENT, style="quiet")
        page.write_prose(line.pool_remark, indent=2 * _INDENT, style="quiet")
    noun = report.by if report.by in GROUPINGS else "group"
    write_omitted_count(page, len(report.groups) - len(groups), noun)
    page.blank_line()
    page.write_prose(_legend(report), indent=_INDENT, style="quiet")


def _lines_of(group: CapacityGroup, page: Page, *, has_zones: bool) -> Iterator[_Line]:
    name = page.shorten_node_names(group.name) or NO_NAME
    growth = tuple(filter(None, [describe_growth(group)]))
    if not has_zones or len(group.zones) <= 1:
        zone_name = group.zones[0].name if has_zones and group.zones else ""
        yield _Line(group, name, zone_name, (*describe_nodes(group), *growth))
        return
    # What holds for all zones is said once, below the last of them.
    shares_taints = all(zone.tolerations == group.tolerations for zone in group.zones)
    tolerations = describe_tolerations(group) if shares_taints else ""
    pool_remark = "; ".join(filter(None, (tolerations, *growth)))
    for zone in group.zones:
        yield _Line(
            zone,
            name if zone is group.zones[0] else "",
            zone.name or NO_NAME,
            tuple(clause for clause in describe_nodes(zone) if clause != tolerations),
            f"{name}: {pool_remark}" if pool_remark and zone is group.zones[-1] else "",
        )


def _cells(lines: Sequence[_Line], columns: _Columns, report: CapacityReport) -> list[list[str]]:
    """Return the headings, and then the cells of each line."""
    others = other_resource_names([line.group for line in lines if columns.has_other_resources])
    headings = [report.by, "zone", "nodes", CPU, MEMORY, "pods", "in use", *_short_names(others)]
    table = [[*map(_heading, headings), "LARGEST POD", "WITH PREEMPTION"]]
    for line in lines:
        group = line.group
        table.append(
            [
                line.name if columns.has_names else "",
                line.zone,
                "" if report.by == NODE else str(group.node_count),
                _bar_cell(group, CPU, columns.bar_width),
                _bar_cell(group, MEMORY, columns.bar_width),
                f"{pod_slots_cell(group):>4}",
                use_cell(group) if columns.has_use else "",
                *(other_resource_cell(group, name) for name in others),
                *largest_pod_cells(group, report),
            ]
        )
    return table


def _short_names(resources: Sequence[str]) -> list[str]:
    """Return the names without their domains, such as "gpu", unless two would then be equal."""
    short_names = [name.rpartition("/")[2] for name in resources]
    return short_names if len(set(short_names)) == len(resources) else list(resources)


def _moved_cells(group: CapacityGroup, columns: _Columns) -> Iterator[str]:
    """Yield the cells for which the table has no column, as remarks."""
    if not columns.has_use and (use := use_cell(group)):
        yield f"in use: {use}"
    if not columns.has_other_resources:
        for name in other_totals(group):
            yield f"{name}: {other_resource_cell(group, name)}"


def _bar_cell(group: CapacityGroup, resource: str, width: int) -> str:
    total = group.resources[resource]
    filled = min(width, max(0, round(width * total.requested / max(1, total.allocatable))))
    shaded = round(filled * total.lowest_priority / max(1, total.requested))
    return f"{draw_bar(width, filled, shaded)}{total.percent:>4} %"


def _legend(report: CapacityReport) -> str:
    sentences = ["Bars show requests."]
    if report.lowest_priority is not None:
        sentences = [f"Bars show requests; ▒ has the lowest priority, {report.lowest_priority}."]
    if any(map(use_cell, report.groups)):
        sentences.append("In use: cpu, memory.")
    if preemptor := describe_preemptor(report):
        sentences.append(f"Preemption is by {preemptor}.")
    return " ".join(sentences)


def _write_quotas(page: Page, report: CapacityReport) -> None:
    """Write the fullest limit of each quota, or all limits for one namespace and for --details."""
    has_all_limits = page.style.details or bool(report.namespace)
    rows = []
    for quota in report.quotas:
        name = f"{quota.namespace}/{quota.name}"
        for amount in quota.amounts if has_all_limits else quota.amounts[:1]:
            rows.append([name, describe_quota_amount(amount)])
            name = ""
    max_rows = _MAX_QUOTA_LINES_OF_NAMESPACE if report.namespace else _MAX_QUOTAS
    shown = rows if page.style.details else rows[:max_rows]
    _write_table(page, [["QUOTA", "USED" if has_all_limits else "FULLEST"], *shown])
    write_omitted_count(page, len(rows) - len(shown), "limit" if has_all_limits else "quota")


def _write_table(page: Page, table: Sequence[Sequence[str]]) -> None:
    """Write the headings in the first row, and the other rows below them."""
    widths = _column_widths(table)
    page.blank_line()
    for index, row in enumerate(table):
        page.write_unwrapped(_align(row, widths), indent=_INDENT, style="" if index else "quiet")


def _column_widths(table: Sequence[Sequence[str]]) -> list[int]:
    """Return the width of each column; 0 for one that has nothing but its heading."""
    columns = zip(*table, strict=True)
    return [max(map(display_width, column)) if any(column[1:]) else 0 for column in columns]


def _align(cells: Sequence[str], widths: Sequence[int]) -> str:
    padded = [
        cell + " " * (width - display_width(cell))
        for cell, width in zip(cells, widths, strict=True)
        if width
    ]
    return _GAP.join(padded)
