"""Renders the report of `kschedx score` for the terminal.

It shows which node the scheduler would choose for a pod, and a table of the best nodes with the
points that each scoring plugin gives them.
"""

from collections.abc import Iterable

from rich.text import Text

from kschedx.base.words import format_count
from kschedx.output.render.text.card import write_source_footer
from kschedx.output.render.text.page import Page, Style, new_table
from kschedx.output.reports.score import ScoreReport
from kschedx.replay.engine.attempt import NodeScore


def render_score(report: ScoreReport, style: Style) -> str:
    """Render the report as text, wrapped to the style's width."""
    page = Page(style)
    page.write_report_opening(report, style="right" if report.decided else "wrong")
    if report.nodes:
        page.blank_line()
        _write_nodes(page, report)
    page.paragraphs_after_gap(report.paragraphs())
    write_source_footer(page)
    return page.text()


def _write_nodes(page: Page, report: ScoreReport) -> None:
    """Write the table of scores. It omits the plugins that give every node the same score."""
    differing_plugins = [plugin for plugin in report.weights if plugin not in report.same]
    nodes = new_table(["node", "total", "made of"], right=["total"])
    for score in report.nodes:
        breakdown = (
            _format_plugin_scores(score, differing_plugins, report)
            or "the same scores on every node"
        )
        nodes.add_row(score.node, str(score.total), breakdown)
    page.write(nodes, indent=2)
    omitted_count = len(report.feasible) - len(report.nodes)
    if omitted_count > 0:
        note = f"and {format_count(omitted_count, 'more node')}, see --top"
        page.write(Text(note, style="quiet"), indent=2)


def _format_plugin_scores(score: NodeScore, plugins: Iterable[str], report: ScoreReport) -> str:
    """Format a node's weighted score from each plugin, such as "NodeAffinity 200 (raw 5)".

    The raw score is shown only if normalization changed it.
    """
    parts = []
    for plugin in plugins:
        points = score.weighted[plugin]
        raw = score.raw[plugin]
        raw_note = "" if raw * report.weights[plugin] == points else f" (raw {raw})"
        parts.append(f"{plugin} {points}{raw_note}")
    return ", ".join(parts)
