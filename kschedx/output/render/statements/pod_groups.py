"""The statements on a PodGroup and on a queue of Volcano."""

from collections.abc import Iterator

from kschedx.output.render.statements.statement import (
    BriefStatement,
    of_fixes,
    of_outlook,
    of_paragraphs,
    of_row,
    visible,
)
from kschedx.output.reports.cards.pod_groups import group_card, queue_card
from kschedx.output.reports.pod_groups import PodGroupReport, QueueReport


def of_group(report: PodGroupReport) -> Iterator[BriefStatement]:
    """Yield the card of a PodGroup, and its details."""
    card = group_card(report)
    yield from (of_row(report.group.state.value, row, "/rows") for row in visible(card.rows))
    yield from of_outlook("waiting", card, "/outlook")
    yield from of_fixes(card.what_to_do, "/fixes")
    yield from of_paragraphs(report.group.paragraphs(), "/group")


def of_queue(report: QueueReport) -> Iterator[BriefStatement]:
    """Yield the card of a queue, with all PodGroups that wait in it."""
    card = queue_card(report)
    yield from (of_row("story", row, "/rows") for row in visible(card.rows))
    yield from of_outlook("waiting", card, "/outlook")
    for index, group in enumerate(report.groups):
        reason = "" if report.reason else f": {group.reason}"
        text = f"PodGroup {group.name} waits with priority {group.priority}{reason}"
        yield BriefStatement("waits", text, f"/groups/{index}")
