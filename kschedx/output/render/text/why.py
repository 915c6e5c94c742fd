"""Renders the report of `kschedx why` for the terminal."""

from kschedx.output.render.text.card import render_card
from kschedx.output.render.text.page import Style
from kschedx.output.reports.cards.why import why_card
from kschedx.output.reports.why import WhyReport
lazy from kschedx.output.render.text.details import write_sections
lazy from kschedx.output.reports.cards.why_details import asked_node_details, why_details


def render_why(report: WhyReport, style: Style) -> str:
    """Render the card, and the details that --details, --node or --nodes ask for."""
    report = report.report_to_show
    card = why_card(report)
    featured = report.featured_explanation
    after_fix = featured and featured.also_blocked
    has_node_results = featured and (
        report.node or featured.nodes or (after_fix and after_fix.nodes)
    )
    if not (style.details or has_node_results):
        return render_card(card, style)
    details = why_details(report) if style.details else asked_node_details(report)
    return render_card(card, style, lambda page: write_sections(page, details))
