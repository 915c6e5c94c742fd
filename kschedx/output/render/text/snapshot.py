"""Renders a SnapshotReport as text."""

from rich.text import Text

from kschedx.output.render.text.page import Page, Style
from kschedx.output.reports.snapshot import SnapshotReport


def render_snapshot(report: SnapshotReport, style: Style) -> str:
    """Render the report as text, wrapped to the style's width."""
    page = Page(style)
    page.write(Text(report.message, style="headline"))
    page.block(report.paragraphs())
    return page.text()
