"""Turns the report on a Volcano PodGroup or queue into statements for an AI agent.

A statement has a code, such as "waits", a text, and a JSON Pointer to its evidence in the full
report, such as "/groups/0". Most statements come from the report's "card", which is the short
answer that a terminal shows: its labelled rows, its outlook if nobody acts, and its fixes.
"""

from collections.abc import Iterator

from kschedx.output.render.statements.statement import (
    BriefStatement,
    detail_statements,
    fix_statements,
    outlook_statements,
    row_statement,
    visible_rows,
)
from kschedx.output.reports.cards.pod_groups import group_card, group_details, queue_card
from kschedx.output.reports.pod_groups import PodGroupReport, QueueReport


def group_statements(report: PodGroupReport) -> Iterator[BriefStatement]:
    """Yield the statements for a PodGroup's card, and then those for its details."""
    card = group_card(report)
    yield from (
        row_statement(report.group.state.value, row, "/rows") for row in visible_rows(card.rows)
    )
    yield from outlook_statements("waiting", card, "/outlook")
    yield from fix_statements(card.what_to_do, "/fixes")
    yield from detail_statements(group_details(report))


def queue_statements(report: QueueReport) -> Iterator[BriefStatement]:
    """Yield the statements for a queue's card, and one for each PodGroup that waits in it."""
    card = queue_card(report)
    yield from (row_statement("story", row, "/rows") for row in visible_rows(card.rows))
    yield from outlook_statements("waiting", card, "/outlook")
    for index, group in enumerate(report.groups):
        # A reason that holds for the whole queue is not repeated for each group.
        reason = "" if report.reason else f": {group.reason}"
        text = f"PodGroup {group.name} waits with priority {group.priority}{reason}"
        yield BriefStatement("waits", text, f"/groups/{index}")
