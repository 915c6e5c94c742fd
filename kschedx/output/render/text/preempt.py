"""Renders the report of `kschedx preempt` for the terminal."""

from kschedx.output.render.text.details import render_with_details
from kschedx.output.render.text.page import Style
from kschedx.output.reports.cards.preempt import preempt_card, preempt_details
from kschedx.output.reports.preempt import PreemptReport


def render_preempt(report: PreemptReport, style: Style) -> str:
    """Render the card, and with --details the scheduler's steps."""
    return render_with_details(preempt_card(report), preempt_details(report), style)
