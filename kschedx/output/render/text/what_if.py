"""Renders the answers of `try`, `simulate-failure`, `max` and `--each` for the terminal."""

from kschedx.output.render.text.details import render_with_details
from kschedx.output.render.text.page import Style
from kschedx.output.reports.cards.what_if import what_if_card, what_if_details
from kschedx.output.reports.what_if import WhatIfReport


def render_what_if(report: WhatIfReport, style: Style) -> str:
    """Render the card, and with --details the outcome of each command."""
    card = what_if_card(report, details=style.details)
    return render_with_details(card, what_if_details(report), style)
