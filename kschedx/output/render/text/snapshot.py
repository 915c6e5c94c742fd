"""Renders the report of `kschedx snapshot` for the terminal.

That command saves a cluster's objects to a file. The report names the file and says what it holds.
"""

from rich.text import Text

from kschedx.output.render.text.page import Page, Style
from kschedx.output.reports.snapshot import SnapshotReport


def render_snapshot(report: SnapshotReport, style: Style) -> str:
    """Render the report as text, wrapped to the style's width."""
    page = Page(style)
    page.write(Text(report.message, style="headline"))
    page.paragraphs_after_gap(report.paragraphs())
    return page.text()
