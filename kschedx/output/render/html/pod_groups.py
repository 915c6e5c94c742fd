"""Renders a PodGroupReport or a QueueReport as HTML."""

from kschedx.output.render.html.markup import Markup
from kschedx.output.render.html.page import page, paragraphs, section, table
from kschedx.output.reports.cards.pod_groups import group_card, queue_card
from kschedx.output.reports.pod_groups import PodGroupReport, QueueReport
from kschedx.output.reports.queues import QueueRow


def render_group(report: PodGroupReport, source: str) -> str:
    """Render the card, the pods and the queue of a PodGroup."""
    return page(
        group_card(report),
        section("Members", table("Members", ["pod", "why"], report.group.members())),
        section("Details", paragraphs(report.group.paragraphs())),
        _queue(report.queue) if report.queue is not None else "",
        section("Notes", paragraphs(("Note", note) for note in report.notes)),
        source=source,
    )


def render_queue(report: QueueReport, source: str) -> str:
    """Render a queue and the PodGroups that wait in it."""
    return page(
        queue_card(report, details=True),
        _queue(report.queue),
        section("Notes", paragraphs(("Note", note) for note in report.notes)),
        source=source,
    )


def _queue(queue: QueueRow) -> Markup:
    columns = ["resource", "deserves", "has", "requested", "at most"]
    rows = [(name, *resource.cells(name)) for name, resource in queue.resources.items()]
    name = f"Queue {queue.name}"
    return section(name, table(name, columns, rows, numbers=columns[1:]))
