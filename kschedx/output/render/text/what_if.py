"""Renders the answers to "what if" questions for the terminal.

They come from `kschedx try` (a kubectl command or a script), `simulate-failure`, `max`, and the
option `--each` (every node in turn). The short answer is the "card": the verdict, the facts that
decide it, and the fixes. --details adds the outcome of each command, and the assumptions.
"""

from functools import partial

from kschedx.base.record import replace
from kschedx.output.render.text import drain, upgrade
from kschedx.output.render.text.card import render_card
from kschedx.output.render.text.page import Page, Style
from kschedx.output.reports.cards.what_if import what_if_card
from kschedx.output.reports.what_if import ScriptReport, WhatIfReport


def render_what_if(report: WhatIfReport, style: Style) -> str:
    """Render a report as text. Only commands and long names exceed the width."""
    card = what_if_card(report, details=style.details)
    if not style.details:
        return render_card(card, style)
    # The details have the whole timeline, so the card's short one is dropped.
    return render_card(replace(card, timeline=()), style, partial(_write_details, report=report))


def _write_details(page: Page, report: WhatIfReport) -> None:
    if isinstance(report, ScriptReport):
        page.heading("Commands")
        for command in report.commands:
            page.write_prose(command.message, indent=2, prefix="- ")
        if report.rollout is not None:
            upgrade.write_details(page, report.rollout)
        if report.drain is not None:
            drain.write_details(page, report.drain)
    page.paragraphs_after_gap(report.assumption_paragraphs)
