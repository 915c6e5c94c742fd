"""Renders the answer of `kschedx why` about a PodGroup or a Volcano queue for the terminal.

The short answer is the "card": the verdict, the facts that decide it, and the fixes. --details adds
the queue's resources and, for a PodGroup, why each of its pods waits.
"""

from typing import Final

from rich.text import Text

from kschedx.base.words import format_count, inflect
from kschedx.diagnosis.gangs import GroupExplanation
from kschedx.output.render.text.card import render_card
from kschedx.output.render.text.page import Page, Style, new_table, write_omitted_count
from kschedx.output.render.text.queues import write_queue_resources
from kschedx.output.reports.cards.pod_groups import group_card, queue_card
from kschedx.output.reports.pod_groups import PodGroupReport, QueueReport
from kschedx.output.reports.queues import QueueRow

_MAX_ROWS: Final = 8


def render_group(report: PodGroupReport, style: Style) -> str:
    """Render a PodGroup report as text. Only commands and long names exceed the width."""

    def write_details(page: Page) -> None:
        if report.queue is not None:
            _write_queue(page, report.queue)
        _write_members(page, report.group)
        page.paragraphs_after_gap(report.group.paragraphs())
        page.paragraphs_after_gap(("Note", note) for note in report.notes)

    return render_card(group_card(report), style, write_details if style.details else None)


def render_queue(report: QueueReport, style: Style) -> str:
    """Render the report on one queue as text, wrapped to the style's width."""

    def write_details(page: Page) -> None:
        _write_queue(page, report.queue)
        page.paragraphs_after_gap(("Note", note) for note in report.notes)

    card = queue_card(report, details=style.details)
    return render_card(card, style, write_details if style.details else None)


def _write_queue(page: Page, queue: QueueRow) -> None:
    """Write a line on the queue and its PodGroups, and the table of its resources."""
    page.blank_line()
    group_counts = f"{queue.running} running, {queue.waiting} waiting, {queue.pending} pending"
    line = Text(f"Queue {queue.name}", style="heading")
    line.append(f"  weight {queue.weight}; PodGroups: {group_counts}", style="quiet")
    page.write(line)
    if queue.resources:
        write_queue_resources(page, queue, indent=2)


def _write_members(page: Page, group: GroupExplanation) -> None:
    """Write how many pods of the PodGroup have a place, and the results for its pending pods."""
    members = list(group.members_by_reason())
    if not members:
        return
    page.blank_line()
    line = Text("Members", style="heading")
    placed_pods = f"{group.placed_count} of {format_count(group.pod_count, 'pod')}"
    verb = inflect(group.placed_count, "has", "have")
    summary = f"  {placed_pods} {verb} a place"
    if group.min_member > 1:
        summary += f", {group.min_member} must start together"
    page.write(line.append(summary, "quiet"))
    causes = new_table(["pod", "why"])
    causes.show_header = False
    for pod_names, message in members[:_MAX_ROWS]:
        causes.add_row(pod_names, message)
    page.write(causes, indent=2)
    write_omitted_count(page, len(members) - _MAX_ROWS, "cause")
