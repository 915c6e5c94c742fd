"""Renders the answer of `kschedx why` about a Volcano PodGroup or queue as an HTML page.

Each page begins with the "card", which is the short answer that a terminal shows. The parameter
`source` names the input for the footer, such as "context prod".
"""

from kschedx.output.render.html.markup import Markup
from kschedx.output.render.html.page import page, paragraphs, section, table
from kschedx.output.reports.cards.pod_groups import group_card, queue_card
from kschedx.output.reports.pod_groups import PodGroupReport, QueueReport
from kschedx.output.reports.queues import QueueRow


def render_group(report: PodGroupReport, source: str) -> str:
    """Render the card, the pods and the queue of a PodGroup."""
    return page(
        group_card(report),
        section("Members", table("Members", ["pod", "why"], report.group.members_by_reason())),
        section("Details", paragraphs(report.group.paragraphs())),
        _queue_section(report.queue) if report.queue is not None else "",
        section("Notes", paragraphs(("Note", note) for note in report.notes)),
        source=source,
    )


def render_queue(report: QueueReport, source: str) -> str:
    """Render a queue and the PodGroups that wait in it."""
    return page(
        queue_card(report, details=True),
        _queue_section(report.queue),
        section("Notes", paragraphs(("Note", note) for note in report.notes)),
        source=source,
    )


def _queue_section(queue: QueueRow) -> Markup:
    """Render a section with the queue's share, usage and limit of each resource."""
    columns = ["resource", "deserves", "has", "requested", "at most"]
    rows = [(name, *resource.cells(name)) for name, resource in queue.resources.items()]
    heading = f"Queue {queue.name}"
    return section(heading, table(heading, columns, rows, numbers=columns[1:]))
