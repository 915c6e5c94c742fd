"""The entry point for `-o html`. A page is the card of a report, followed by its details."""

from typing import Final

from kschedx.output.render.html.capacity import render_capacity_page
from kschedx.output.render.html.check import render_problems
from kschedx.output.render.html.details import MAX_CARDS, Layout, render_sections
from kschedx.output.render.html.page import page
from kschedx.output.reports.capacity import CapacityReport
from kschedx.output.reports.cards.card import Card
from kschedx.output.reports.cards.check import check_card, check_details
from kschedx.output.reports.cards.drain import drain_card, drain_details
from kschedx.output.reports.cards.pod_groups import (
    group_card,
    group_details,
    queue_card,
    queue_details,
)
from kschedx.output.reports.cards.preempt import preempt_card, preempt_details
from kschedx.output.reports.cards.upgrade import (
    rollout_card,
    rollout_details,
    rollout_list_card,
    rollout_list_details,
)
from kschedx.output.reports.cards.what_if import what_if_card, what_if_details
from kschedx.output.reports.cards.why import why_card
from kschedx.output.reports.cards.why_details import why_details
from kschedx.output.reports.check import CheckReport
from kschedx.output.reports.drain import DrainReport
from kschedx.output.reports.pod_groups import PodGroupReport, QueueReport
from kschedx.output.reports.preempt import PreemptReport
from kschedx.output.reports.upgrade import RolloutList, RolloutReport
from kschedx.output.reports.what_if import WhatIfReport
from kschedx.output.reports.why import WhyReport

_MAX_NODE_NAMES: Final = 6_000
"""Maximum number of node names on one page. It is divided among the explanations on the page."""
_ROWS_PER_EXPLANATION: Final = 8
"""Estimated number of rows in one explanation's table of nodes, among which its names divide."""


def render_html(report: object, source: str = "") -> str:
    """Render a report as one self-contained HTML document.

    `source` names the input for the footer, such as "context prod" or "cluster.json".
    """
    if isinstance(report, CapacityReport):
        return render_capacity_page(report, source)
    title = ""
    max_names = _MAX_NODE_NAMES
    if isinstance(report, RolloutReport | DrainReport):
        title = report.title
    elif isinstance(report, PreemptReport):
        title = report.already_scheduled_note
    elif isinstance(report, WhyReport):
        # An overview with a single cause is replaced by the full answer for that cause.
        report = report.report_to_show
        if (count := len(report.shown_explanations)) > 1:
            max_names //= _ROWS_PER_EXPLANATION * min(count, MAX_CARDS)
    card = card_with_details(report)
    details = render_sections(card.details, Layout(max_names=max_names))
    problems = render_problems(report) if isinstance(report, CheckReport) else ""
    return page(card, problems, details, source=source, title=title)


def card_with_details(report: object) -> Card:
    """Return the short answer that a terminal shows, with all its details."""
    match report:
        case WhyReport():
            card, details = why_card(report), why_details(report)
        case PodGroupReport():
            card, details = group_card(report), group_details(report)
        case QueueReport():
            card, details = queue_card(report, details=True), queue_details(report)
        case PreemptReport():
            card, details = preempt_card(report), preempt_details(report)
        case RolloutReport():
            card, details = rollout_card(report), rollout_details(report)
        case RolloutList():
            card, details = rollout_list_card(report), rollout_list_details(report)
        case DrainReport():
            card, details = drain_card(report), drain_details(report)
        case WhatIfReport():
            card, details = what_if_card(report), what_if_details(report)
        case CheckReport():
            card, details = check_card(report), check_details(report)
        case _:
            raise NotImplementedError(type(report).__name__)
    return card.with_details(details)
