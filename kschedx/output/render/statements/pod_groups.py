"""The statements on a PodGroup and on a queue of Volcano."""

from collections.abc import Iterator

from kschedx.output.render.statements.statement import (
    BriefStatement,
    fix_statements,
    of_outlook,
    of_paragraphs,
    row_statement,
    visible_rows,
)
from kschedx.output.reports.cards.pod_groups import group_card, queue_card
from kschedx.output.reports.pod_groups import PodGroupReport, QueueReport


def of_group(report: PodGroupReport) -> Iterator[BriefStatement]:
    """Yield the card of a PodGroup, and its details."""
    card = group_card(report)
    yield from (
        row_statement(report.group.state.value, row, "/rows") for row in visible_rows(card.rows)
    )
    yield from of_outlook("waiting", card, "/outlook")
    yield from fix_statements(card.what_to_do, "/fixes")
    yield from of_paragraphs(report.group.paragraphs(), "/group")


def of_queue(report: QueueReport) -> Iterator[BriefStatement]:
    """Yield the card of a queue, with all PodGroups that wait in it."""
    card = queue_card(report)
    yield from (row_statement("story", row, "/rows") for row in visible_rows(card.rows))
    yield from of_outlook("waiting", card, "/outlook")
    for index, group in enumerate(report.groups):
        reason = "" if report.reason else f": {group.reason}"
        text = f"PodGroup {group.name} waits with priority {group.priority}{reason}"
        yield BriefStatement("waits", text, f"/groups/{index}")
