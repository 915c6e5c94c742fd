"""The cards of `kschedx why` for a PodGroup and for a queue of Volcano."""

from typing import Final

from kschedx.base.words import format_count
from kschedx.diagnosis.explain.gangs import GroupState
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
    """Return the card on one gang."""
    return Card(
        verdict=report.message,
        tone=_TONES.get(report.group.state, Tone.WRONG),
        rows=report.rows,
        outlook=" ".join(report.outlook),
        what_to_do=None if report.fixes is None else WhatToDo(report.fixes),
        basis=report.basis,
    )


def queue_card(report: QueueReport, *, details: bool = False) -> Card:
    """Return the card on one queue, with an entry for each gang that the verdict does not name."""
    groups = report.groups
    listed = groups if details else groups[:_MAX_ENTRIES]
    is_explained = report.reason or report.queue.state != "Open"
    entries = tuple(
        CardEntry(f"priority {each.priority}", each.name, "" if is_explained else each.reason)
        for each in listed
    )
    left_out = len(groups) - len(listed)
    more = "More on the first" if groups[1:] else "More, with fixes"
    return Card(
        verdict=report.message,
        tone=Tone.WRONG if report.finding else Tone.NEUTRAL,
        rows=report.rows,
        entries=() if report.reason and len(groups) == 1 else entries,
        more_entries=f"and {format_count(left_out, 'more PodGroup')}" if left_out else "",
        outlook=" ".join(report.outlook),
        next_question=NextQuestion(more, "why", f"pg/{groups[0].name}") if groups else None,
        basis=report.basis,
    )
