"""Renders a PodGroupReport or a QueueReport as HTML."""

from kschedx.render.html.fixes import fixes_section
from kschedx.render.html.markup import Markup
from kschedx.render.html.page import page, paragraphs, section, table
from kschedx.reports.pod_groups import PodGroupReport, QueueReport
from kschedx.reports.queues import QueueRow


def render_group(report: PodGroupReport) -> str:
    """Render the fixes, the pods and the queue of a PodGroup."""
    return page(
        report,
        fixes_section(report.fixes) if report.fixes is not None else "",
        section("Members", table("Members", ["pod", "why"], report.group.members())),
        section("Details", paragraphs(report.group.paragraphs())),
        _queue(report.queue) if report.queue is not None else "",
        section("Notes", paragraphs(("Note", note) for note in report.notes)),
        summary=" ".join((*report.story, *report.outlook)),
    )


def render_queue(report: QueueReport) -> str:
    """Render a queue and the PodGroups that wait in it."""
    rows = [(group.name, str(group.priority), group.reason) for group in report.groups]
    columns = ["waits", "priority", "why"]
    return page(
        report,
        section("PodGroups", table("PodGroups", columns, rows, numbers=["priority"])),
        _queue(report.queue),
        section("Notes", paragraphs(("Note", note) for note in report.notes)),
        summary=" ".join((*report.story, *report.outlook)),
    )


def _queue(queue: QueueRow) -> Markup:
    columns = ["resource", "deserves", "has", "requested", "at most"]
    rows = [(name, *resource.cells(name)) for name, resource in queue.resources.items()]
    name = f"Queue {queue.name}"
    return section(name, table(name, columns, rows, numbers=columns[1:]))
