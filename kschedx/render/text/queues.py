"""Renders a QueuesReport as text, with one row for each queue."""

from __future__ import annotations

from rich.text import Text

from kschedx.api.quantity import show
from kschedx.render.text.page import Page, Style, table
from kschedx.reports.queues import QueueRow, QueuesReport

_AMOUNTS = ("deserved", "allocated", "requested", "at most")
_JOBS = ("running", "waiting", "pending")


def render_queues(report: QueuesReport, style: Style) -> str:
    """Render the report as text, wrapped to the style's width."""
    page = Page(style)
    page.head(report, style="headline")
    if report.queues:
        rows = table(
            ["queue", "weight", "resource", *_AMOUNTS, *_JOBS],
            right=["weight", *_AMOUNTS, *_JOBS],
        )
        for queue in report.queues:
            jobs = (str(count) for count in (queue.running, queue.waiting, queue.pending))
            rows.add_row(_name(queue), str(queue.weight), *_amounts(queue), *jobs)
        page.gap()
        if page.fits(rows, indent=2):
            page.write(rows, indent=2)
        else:
            _write_blocks(page, report)
    page.block(("Note", note) for note in report.notes)
    return page.text()


def write_queue(page: Page, queue: QueueRow, *, indent: int) -> None:
    """Write the table of one queue's resources."""
    rows = table(["resource", *_AMOUNTS], right=_AMOUNTS)
    rows.add_row(*_amounts(queue))
    page.write(rows, indent=indent)


def _write_blocks(page: Page, report: QueuesReport) -> None:
    """Write each queue as a line with its resources below it, for narrow terminals."""
    for number, queue in enumerate(report.queues):
        if number:
            page.gap()
        line = Text(_name(queue), style="heading")
        jobs = f"{queue.running} running, {queue.waiting} waiting, {queue.pending} pending"
        line.append(f"  weight {queue.weight}, {jobs}", style="quiet")
        page.write(line, indent=2)
        if queue.resources:
            write_queue(page, queue, indent=4)


def _name(queue: QueueRow) -> str:
    return queue.name if queue.state == "Open" else f"{queue.name} ({queue.state or 'not open'})"


def _amounts(queue: QueueRow) -> tuple[str, ...]:
    """Return the table cells for a queue's resources. Each cell has one line per resource."""
    lines = [
        (
            name,
            "" if own.deserved is None else show(name, own.deserved),
            show(name, own.allocated),
            show(name, own.requested),
            "" if own.at_most is None else show(name, own.at_most),
        )
        for name, own in queue.resources.items()
    ]
    columns = zip(*lines, strict=True) if lines else [("-",), *[("",)] * len(_AMOUNTS)]
    return tuple("\n".join(column) for column in columns)
