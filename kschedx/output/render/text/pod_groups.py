"""Renders the answer of `kschedx why` about a PodGroup or a Volcano queue for the terminal."""

from kschedx.output.render.text.details import render_with_details
from kschedx.output.render.text.page import Style
from kschedx.output.reports.cards.pod_groups import (
    group_card,
    group_details,
    queue_card,
    queue_details,
)
from kschedx.output.reports.pod_groups import PodGroupReport, QueueReport


def render_group(report: PodGroupReport, style: Style) -> str:
    """Render the card, and with --details why each pod waits."""
    return render_with_details(group_card(report), group_details(report), style)


def render_queue(report: QueueReport, style: Style) -> str:
    """Render the card, and with --details the queue's resources."""
    card = queue_card(report, details=style.details)
    return render_with_details(card, queue_details(report), style)
