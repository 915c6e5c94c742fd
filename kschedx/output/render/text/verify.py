"""Renders a VerifyReport as text: messages that differ, and pods that no longer fit their node."""

from collections.abc import Sequence
from typing import Final

from rich.text import Text

from kschedx.output.render.text.card import write_source
from kschedx.output.render.text.page import Page, Style, table
from kschedx.output.reports.verify import VerifyReport

_MAX_ROWS: Final = 20


def render_verify(report: VerifyReport, style: Style) -> str:
    """Render the report as text, wrapped to the style's width."""
    page = Page(style)
    page.head(report, style="wrong" if report.finding else "right")
    differences = [(one.pod.key, one.difference) for one in report.disagreements]
    _write_table(page, ("pod", "first difference"), differences)
    page.block(report.skipped_pending())
    page.gap()
    page.write(Text(report.drift_message, style="waits" if report.drifted else "right"))
    drifted = [(one.pod.key, one.node, one.causes[0].message) for one in report.drifted]
    _write_table(page, ("pod", "node", "why it no longer fits"), drifted)
    page.block(report.skipped_placed())
    write_source(page)
    return page.text()


def _write_table(page: Page, columns: Sequence[str], rows: Sequence[Sequence[str]]) -> None:
    if not rows:
        return
    page.gap()
    shown = table(columns)
    names = [max(map(len, cells)) for cells in zip(*rows[:_MAX_ROWS], strict=True)][:-1]
    for column in shown.columns[:-1]:  # names stay whole, to be copied, if they leave enough room
        column.no_wrap = sum(names) * 3 <= page.style.width * 2
    for row in rows[:_MAX_ROWS]:
        shown.add_row(*(Text(cell) for cell in row))
    page.write(shown, indent=2)
    if len(rows) > _MAX_ROWS:
        page.write(Text(f"and {len(rows) - _MAX_ROWS:,} more; -o json lists all"), indent=2)
