"""Renders the report of `kschedx verify` for the terminal.

That command compares kschedx's model of the scheduler with the real one. The first table lists the
Pending pods for which their messages differ. The second lists "drift": the scheduled pods that
would no longer fit the node that they are on.
"""

from collections.abc import Sequence
from typing import Final

from rich.text import Text

from kschedx.output.render.text.card import write_source_footer
from kschedx.output.render.text.page import Page, Style, new_table
from kschedx.output.reports.verify import VerifyReport

_MAX_ROWS: Final = 20


def render_verify(report: VerifyReport, style: Style) -> str:
    """Render the report as text, wrapped to the style's width."""
    page = Page(style)
    page.write_report_opening(report, style="wrong" if report.finding else "right")
    differences = [(entry.pod.key, entry.difference) for entry in report.disagreements]
    _write_table(page, ("pod", "first difference"), differences)
    page.paragraphs_after_gap(report.skipped_pending_paragraphs())
    page.blank_line()
    page.write(Text(report.drift_message, style="waits" if report.drifted else "right"))
    drifted = [(drift.pod.key, drift.node, drift.causes[0].message) for drift in report.drifted]
    _write_table(page, ("pod", "node", "why it no longer fits"), drifted)
    page.paragraphs_after_gap(report.skipped_placed_paragraphs())
    write_source_footer(page)
    return page.text()


def _write_table(page: Page, columns: Sequence[str], rows: Sequence[Sequence[str]]) -> None:
    """Write the first rows as a table. The last column has a message, and the others have names."""
    if not rows:
        return
    page.blank_line()
    pod_table = new_table(columns)
    shown_rows = rows[:_MAX_ROWS]
    widths = [max(map(len, cells)) for cells in zip(*shown_rows, strict=True)]
    # Names stay whole, so that they can be copied, if they take at most two thirds of the width.
    names_fit = sum(widths[:-1]) * 3 <= page.style.width * 2
    for column in pod_table.columns[:-1]:
        column.no_wrap = names_fit
    for row in shown_rows:
        pod_table.add_row(*(Text(cell) for cell in row))
    page.write(pod_table, indent=2)
    if len(rows) > _MAX_ROWS:
        page.write(Text(f"and {len(rows) - _MAX_ROWS:,} more; -o json lists all"), indent=2)
