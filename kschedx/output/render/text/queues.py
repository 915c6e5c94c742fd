"""Renders a QueuesReport as text, with one row for each queue."""

from collections.abc import Sequence

from rich.text import Text

from kschedx.base.record import replace
from kschedx.model.api.quantity import show
from kschedx.output.render.text.card import render_card, write_card_rows
from kschedx.output.render.text.page import Page, Style, table
from kschedx.output.reports.cards.queues import queues_card
from kschedx.output.reports.queues import ClusterQueueRow, FlavorQuota, QueueRow, QueuesReport

_AMOUNTS = ("deserved", "allocated", "requested", "at most")
_QUOTAS = ("flavor", "resource", "quota", "used", "borrowed", "free", "at most")
_JOBS = ("running", "waiting", "pending")


def render_queues(report: QueuesReport, style: Style) -> str:
    """Render the report as text, wrapped to the style's width."""
    card = queues_card(report)

    def write_tables_and_rows(page: Page) -> None:
        _write_tables(page, report)
        if card.rows:
            page.gap()
            write_card_rows(page, card.rows, indent=2)

    style = replace(style, details=True)  # the command has no --details, so it leaves nothing out
    return render_card(replace(card, rows=()), style, write_tables_and_rows)


def _write_tables(page: Page, report: QueuesReport) -> None:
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
    if report.cluster_queues:
        _write_cluster_queues(page, report.cluster_queues)


def _write_cluster_queues(page: Page, queues: Sequence[ClusterQueueRow]) -> None:
    """Write each ClusterQueue as a line, with one row for each quota below it."""
    tables = [[_quota_row(quota) for quota in queue.quotas] for queue in queues]
    cells = (_QUOTAS, *(row for rows in tables for row in rows))
    widths = [max(map(len, column)) for column in zip(*cells, strict=True)]
    for queue, rows in zip(queues, tables, strict=True):
        page.gap()
        facts = [f"cohort {queue.cohort}"] if queue.cohort else []
        facts += [] if queue.weighted_share is None else [f"share {queue.weighted_share}"]
        line = Text(f"ClusterQueue {queue.name}", style="heading")
        facts += [f"{queue.admitted} with quota", f"{queue.waiting} waiting"]
        page.write(line.append(f"  {', '.join(facts)}", style="quiet"), indent=2)
        for reason in queue.inactive:
            page.prose(f"It {reason}, so it admits nothing.", indent=4)
        for row in (_QUOTAS, *rows) if rows else ():
            aligned = (f"{cell:{'<>'[n > 1]}{widths[n]}}" for n, cell in enumerate(row))
            style = "quiet" if row is _QUOTAS else ""
            page.write_unwrapped("  ".join(aligned), style=style, indent=4)


def _quota_row(quota: FlavorQuota) -> tuple[str, ...]:
    amounts = quota.nominal, quota.used, quota.borrowed, quota.free, quota.at_most
    return quota.flavor, quota.resource, *(show(quota.resource, amount) for amount in amounts)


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
    lines = [(name, *resource.cells(name)) for name, resource in queue.resources.items()]
    columns = zip(*lines, strict=True) if lines else [("-",), *[("",)] * len(_AMOUNTS)]
    return tuple("\n".join(column) for column in columns)
