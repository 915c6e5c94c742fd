"""Renders the reports of `kschedx simulate-upgrade` on rollouts for the terminal."""

from kschedx.output.render.text.details import render_with_details
from kschedx.output.render.text.page import Style
from kschedx.output.reports.cards.upgrade import (
    rollout_card,
    rollout_details,
    rollout_list_card,
    rollout_list_details,
)
from kschedx.output.reports.upgrade import RolloutList, RolloutReport


def render_upgrade(report: RolloutReport | RolloutList, style: Style) -> str:
    """Render the card of one rollout or of several, and with --details the evidence."""
    if isinstance(report, RolloutList):
        return render_with_details(rollout_list_card(report), rollout_list_details(report), style)
    return render_with_details(rollout_card(report), rollout_details(report), style)
