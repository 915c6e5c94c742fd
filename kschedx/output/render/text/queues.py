"""Renders the report of `kschedx queues` for the terminal.

Volcano's queues share one table, unless it is too wide for the page. Each ClusterQueue of Kueue
gets a heading and a table of its quotas. The tables stand between the verdict and the notes, which
both come from the "card", the common form of all answers.
"""

from collections.abc import Sequence

from rich.text import Text

from kschedx.base.record import replace
from kschedx.model.api.quantity import show_amount
from kschedx.output.render.text.card import render_card, write_card_rows
from kschedx.output.render.text.page import Page, Style, new_table
from kschedx.output.reports.cards.queues import queues_card
from kschedx.output.reports.queues import ClusterQueueRow, FlavorQuota, QueueRow, QueuesReport

_AMOUNT_COLUMNS = ("deserved", "allocated", "requested", "at most")
_QUOTA_COLUMNS = ("flavor", "resource", "quota", "used", "borrowed", "free", "at most")
_POD_GROUP_COLUMNS = ("running", "waiting", "pending")


def render_queues(report: QueuesReport, style: Style) -> str:
    """Render the report as text, wrapped to the style's width."""
    card = queues_card(report)

    def write_tables_and_rows(page: Page) -> None:
        _write_tables(page, report)
        if card.rows:
            page.blank_line()
            write_card_rows(page, card.rows, indent=2)

    style = replace(style, details=True)  # the command has no --details, so it leaves nothing out
    # The card's rows are the notes. They are taken out so that they can follow the tables.
    return render_card(replace(card, rows=()), style, write_tables_and_rows)


def _write_tables(page: Page, report: QueuesReport) -> None:
    """Write the queues of Volcano, and then the ClusterQueues of Kueue."""
    if report.queues:
        queue_table = new_table(
            ["queue", "weight", "resource", *_AMOUNT_COLUMNS, *_POD_GROUP_COLUMNS],
            right=["weight", *_AMOUNT_COLUMNS, *_POD_GROUP_COLUMNS],
        )
        for queue in report.queues:
            group_counts = (str(count) for count in (queue.running, queue.waiting, queue.pending))
            queue_table.add_row(
                _name_with_state(queue), str(queue.weight), *_resource_cells(queue), *group_counts
            )
        page.blank_line()
        if page.fits(queue_table, indent=2):
            page.write(queue_table, indent=2)
        else:
            _write_queues_separately(page, report)
    if report.cluster_queues:
        _write_cluster_queues(page, report.cluster_queues)


def _write_cluster_queues(page: Page, queues: Sequence[ClusterQueueRow]) -> None:
    """Write each ClusterQueue as a line, with one row for each quota below it."""
    rows_by_queue = [[_quota_row(quota) for quota in queue.quotas] for queue in queues]
    # All tables get the same column widths, so that they line up.
    all_rows = (_QUOTA_COLUMNS, *(row for rows in rows_by_queue for row in rows))
    widths = [max(map(len, column)) for column in zip(*all_rows, strict=True)]
    for queue, rows in zip(queues, rows_by_queue, strict=True):
        page.blank_line()
        facts = [f"cohort {queue.cohort}"] if queue.cohort else []
        if queue.weighted_share is not None:
            facts.append(f"share {queue.weighted_share}")
        facts += [f"{queue.admitted} with quota", f"{queue.waiting} waiting"]
        line = Text(f"ClusterQueue {queue.name}", style="heading")
        page.write(line.append(f"  {', '.join(facts)}", style="quiet"), indent=2)
        for reason in queue.inactive:
            page.write_prose(f"It {reason}, so it admits nothing.", indent=4)
        if rows:
            page.write_unwrapped(_align_quota_row(_QUOTA_COLUMNS, widths), style="quiet", indent=4)
        for row in rows:
            page.write_unwrapped(_align_quota_row(row, widths), indent=4)


def _align_quota_row(row: Sequence[str], widths: Sequence[int]) -> str:
    """Join the cells, with the flavor and the resource aligned left and the amounts right."""
    cells = [
        cell.rjust(widths[index]) if index > 1 else cell.ljust(widths[index])
        for index, cell in enumerate(row)
    ]
    return "  ".join(cells)


def _quota_row(quota: FlavorQuota) -> tuple[str, ...]:
    amounts = quota.nominal, quota.used, quota.borrowed, quota.free, quota.at_most
    return (
        quota.flavor,
        quota.resource,
        *(show_amount(quota.resource, amount) for amount in amounts),
    )


def _write_queue_resources(page: Page, queue: QueueRow, *, indent: int) -> None:
    """Write the table of one Volcano queue's resources."""
    rows = new_table(["resource", *_AMOUNT_COLUMNS], right=_AMOUNT_COLUMNS)
    rows.add_row(*_resource_cells(queue))
    page.write(rows, indent=indent)


def _write_queues_separately(page: Page, report: QueuesReport) -> None:
    """Write each Volcano queue as a line with its resources below it, for narrow terminals."""
    for index, queue in enumerate(report.queues):
        if index > 0:
            page.blank_line()
        line = Text(_name_with_state(queue), style="heading")
        group_counts = f"{queue.running} running, {queue.waiting} waiting, {queue.pending} pending"
        line.append(f"  weight {queue.weight}, {group_counts}", style="quiet")
        page.write(line, indent=2)
        if queue.resources:
            _write_queue_resources(page, queue, indent=4)


def _name_with_state(queue: QueueRow) -> str:
    return queue.name if queue.state == "Open" else f"{queue.name} ({queue.state or 'not open'})"


def _resource_cells(queue: QueueRow) -> tuple[str, ...]:
    """Return the table cells for a queue's resources. Each cell has one line per resource.

    The first cell has the names of the resources, and the others are those of `_AMOUNT_COLUMNS`.
    """
    lines = [(name, *resource.cells(name)) for name, resource in queue.resources.items()]
    if not lines:
        empty_cells = ("",) * len(_AMOUNT_COLUMNS)
        return "-", *empty_cells
    return tuple("\n".join(column) for column in zip(*lines, strict=True))
