"""The card of `kschedx preempt`."""

from collections.abc import Iterator

from kschedx.advice.edits.priority import RaisePriority
from kschedx.base.words import MAX_NAMES_LISTED, join_all
from kschedx.diagnosis.rows.row import Label, Row, in_label_order
from kschedx.output.reports.cards.card import Card, Tone, WhatToDo
from kschedx.output.reports.preempt import PreemptReport


def preempt_card(report: PreemptReport) -> Card:
    """Return the card on whether preemption helps, and whom it evicts."""
    to_do = WhatToDo(report.fixes, is_needed=not report.solved) if report.fixes else None
    priority_rows = report.priority_rows
    if to_do and _shows_priority(to_do):  # its Harm rows say the same
        priority_rows = tuple(row.as_detail() for row in priority_rows)
    return Card(
        verdict=report.message,
        tone=_tone(report),
        rows=in_label_order((*priority_rows, *report.rows, *_kueue_victims(report))),
        outlook=" ".join(report.outlook),
        what_to_do=to_do,
        basis=(_replayed_with(report), *report.limits),
    )


def _shows_priority(to_do: WhatToDo) -> bool:
    """Return whether the short answer has a fix that raises the priority, with its outcome."""
    return any(
        fix.outcome is not None and isinstance(fix.edits[0], RaisePriority)
        for _, fix in to_do.shown(details=False)
    )


def _kueue_victims(report: PreemptReport) -> Iterator[Row]:
    """Yield all workloads that Kueue evicts, if the verdict cannot name them."""
    names = [name for _, name, _ in report.evicted_workloads]
    if len(names) > MAX_NAMES_LISTED:
        yield Row(Label.PREEMPTION, f"evicts {join_all(names)}", is_replayed=True)


def _tone(report: PreemptReport) -> Tone:
    if not report.has_pending_pod:
        return Tone.NEUTRAL
    if report.solved:
        return Tone.WAITS if report.left_short else Tone.RIGHT
    is_open = report.not_checked or report.undecided_by or report.under_way
    return Tone.WAITS if is_open or report.helps_only_some else Tone.WRONG


def _replayed_with(report: PreemptReport) -> str:
    if not report.has_pending_pod:
        return "Nothing was replayed."
    if (queued := report.admission) is None:
        return f"Replayed with {report.scheduler_name}."
    if not queued.replayed_with:
        return "Kueue was not replayed."
    scheduler = f" and {report.scheduler_name}" if queued.nodes_replayed else ""
    return f"Replayed with {queued.replayed_with}{scheduler}."
