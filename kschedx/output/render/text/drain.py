"""Renders the report of a simulated drain or node upgrade for the terminal."""

from kschedx.output.render.text.details import render_with_details
from kschedx.output.render.text.page import Style
from kschedx.output.reports.cards.drain import drain_card, drain_details
from kschedx.output.reports.drain import DrainReport


def render_drain(report: DrainReport, style: Style) -> str:
    """Render the card, and with --details the timeline and the budgets."""
    card = drain_card(report, details=style.details)
    return render_with_details(card, drain_details(report), style)
