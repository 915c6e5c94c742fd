"""Builds the cards of `kschedx why` for a PodGroup and for a queue of Volcano.

A "card" is an answer as people read it, in any output format: a verdict, labelled facts, and fixes.
Its "tone" gives the verdict its colour.
"""

from collections.abc import Iterator
from typing import Final

from kschedx.base.words import format_count, inflect
from kschedx.diagnosis.gangs import GroupExplanation, GroupState
from kschedx.output.reports.cards.card import (
    Card,
    CardEntry,
    Line,
    NextQuestion,
    Paragraphs,
    Section,
    Table,
    Tone,
    WhatToDo,
    and_more,
    labelled,
    section,
)
from kschedx.output.reports.pod_groups import PodGroupReport, QueueReport
from kschedx.output.reports.queues import QueueRow

_MAX_ENTRIES: Final = 8
_TONES: Final = frozendict() | {
    GroupState.STARTS: Tone.RIGHT,
    GroupState.RUNS: Tone.NEUTRAL,
    GroupState.FINISHED: Tone.NEUTRAL,
    GroupState.MAKES_ROOM: Tone.WAITS,
}


def group_card(report: PodGroupReport) -> Card:
    """Return the card on one PodGroup."""
    return Card(
        verdict=report.message,
        tone=Tone.WRONG if report.finding else _TONES.get(report.group.state, Tone.WRONG),
        rows=report.rows,
        outlook=" ".join(report.outlook),
        what_to_do=None if report.fixes is None else WhatToDo(report.fixes),
        footer_sentences=report.footer_sentences,
    )


def queue_card(report: QueueReport, *, details: bool = False) -> Card:
    """Return the card on one queue, with a list of the PodGroups that wait in it."""
    groups = report.groups
    listed = groups if details else groups[:_MAX_ENTRIES]
    # The entries do not repeat a reason that all PodGroups share, such as a closed queue.
    verdict_has_reason = report.reason or report.queue.state != "Open"
    entries = tuple(
        CardEntry(
            f"priority {group.priority}", group.name, "" if verdict_has_reason else group.reason
        )
        for group in listed
    )
    verdict_names_only_group = report.reason and len(groups) == 1
    omitted_count = len(groups) - len(listed)
    next_question = None
    if groups:
        introduction = "More on the first" if len(groups) > 1 else "More, with fixes"
        next_question = NextQuestion(introduction, "why", f"pg/{groups[0].name}")
    return Card(
        verdict=report.message,
        tone=Tone.WRONG if report.finding else Tone.NEUTRAL,
        rows=report.rows,
        entries=() if verdict_names_only_group else entries,
        omitted_entries_text=f"and {format_count(omitted_count, 'more PodGroup')}"
        if omitted_count
        else "",
        outlook=" ".join(report.outlook),
        next_question=next_question,
        footer_sentences=report.footer_sentences,
    )


def group_details(report: PodGroupReport) -> Iterator[Section]:
    """Yield the resources of a PodGroup's queue, and why each of its pods waits."""
    if report.queue is not None:
        yield _queue_section(report.queue)
    yield from _member_sections(report.group)
    lines = [Line(text, topic.code, "/group", topic) for topic, text in report.group.paragraphs()]
    yield section(Paragraphs(lines), name="Details")
    yield section(labelled(("Note", note) for note in report.notes), name="Notes")


def queue_details(report: QueueReport) -> Iterator[Section]:
    """Yield the resources of a queue, and the notes."""
    yield _queue_section(report.queue)
    yield section(labelled(("Note", note) for note in report.notes), name="Notes")


def _queue_section(queue: QueueRow) -> Section:
    columns = ["resource", "deserved", "allocated", "requested", "at most"]
    rows = [(name, *resource.cells(name)) for name, resource in queue.resources.items()]
    group_counts = f"{queue.running} running, {queue.waiting} waiting, {queue.pending} pending"
    return Section(
        heading=f"Queue {queue.name}",
        summary=f"weight {queue.weight}; PodGroups: {group_counts}",
        blocks=[Table(rows, columns=columns, numbers=columns[1:])],
    )


def _member_sections(group: GroupExplanation) -> Iterator[Section]:
    """Yield how many pods of the PodGroup have a place, and the results for its pending pods."""
    rows = list(group.members_by_reason())
    if not rows:
        return
    placed_pods = f"{group.placed_count} of {format_count(group.pod_count, 'pod')}"
    summary = f"{placed_pods} {inflect(group.placed_count, 'has', 'have')} a place"
    if group.min_member > 1:
        summary += f", {group.min_member} must start together"
    table = Table(rows, _MAX_ENTRIES, and_more("cause"), columns=["pod", "why"], needs_header=False)
    yield Section(heading="Members", summary=summary, blocks=[table])
