"""Builds the cards of `kschedx why` for a PodGroup and for a queue of Volcano.

A "card" is an answer as people read it, in any output format: a verdict, labelled facts, and fixes.
Its "tone" gives the verdict its colour.
"""

from typing import Final

from kschedx.base.words import format_count
from kschedx.diagnosis.gangs import GroupState
from kschedx.output.reports.cards.card import Card, CardEntry, NextQuestion, Tone, WhatToDo
from kschedx.output.reports.pod_groups import PodGroupReport, QueueReport

_MAX_ENTRIES: Final = 8
_TONES: Final = {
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
