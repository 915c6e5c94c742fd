"""Builds the card of `kschedx preempt`, which says whether evictions would let a pod run.

A "card" is an answer as people read it, in any output format: a verdict, "rows" of labelled facts,
and fixes. A row that is a "detail" appears only with --details. To "replay" the scheduler or Kueue
is to compute what the real one would decide.
"""

from collections.abc import Iterator

from kschedx.advice.edits.priority import RaisePriority
from kschedx.advice.fix import Fix
from kschedx.base.record import replace
from kschedx.base.words import MAX_NAMES_LISTED, inflect, join_all, join_few_names
from kschedx.output.reports.cards.card import Card, Tone, WhatToDo
from kschedx.output.reports.preempt import PreemptReport
from kschedx.rows.row import Label, Row, in_label_order


def preempt_card(report: PreemptReport) -> Card:
    """Return the card on whether preemption helps, and whom it evicts."""
    to_do = None
    if report.fixes:
        items = tuple(_referring_to_table(fix, report) for fix in report.fixes.items)
        to_do = WhatToDo(replace(report.fixes, items=items), is_fix_needed=not report.solved)
    return Card(
        verdict=report.message,
        tone=_tone(report),
        victims=report.victim_table,
        rows=in_label_order((*report.rows, *_kueue_victim_rows(report))),
        outlook=" ".join(report.outlook),
        what_to_do=to_do,
        footer_sentences=(_describe_replay(report), *report.limits),
    )


def _referring_to_table(fix: Fix, report: PreemptReport) -> Fix:
    """Return the fix with one row in place of those that repeat the whole table of victims."""
    repeated = set(report.rows_in_table)
    if not (repeated and isinstance(fix.edits[0], RaisePriority) and repeated <= set(fix.notes)):
        return fix
    pods = inflect(len(report.victim_table.pods), "pod", "pods")
    owners = dict.fromkeys(line.workload.key for line in report.victim_table.pods)
    text = f"evicts the {pods} in the table above ({join_few_names(list(owners))})"
    reference = Row(Label.HARM, text, is_from_simulation=True)
    rows = (reference if row in repeated else row for row in fix.notes)
    return replace(fix, notes=tuple(dict.fromkeys(rows)))


def _kueue_victim_rows(report: PreemptReport) -> Iterator[Row]:
    """Yield a row with all workloads that Kueue evicts, if they are too many for the verdict."""
    names = [name for _, name, _ in report.evicted_workloads]
    if len(names) > MAX_NAMES_LISTED:
        yield Row(Label.PREEMPTION, f"evicts {join_all(names)}", is_from_simulation=True)


def _tone(report: PreemptReport) -> Tone:
    """Return how good or bad the verdict is, which gives its colour."""
    if not report.has_pending_pod:
        return Tone.WAITS if report.bystander_effects else Tone.NEUTRAL
    gang = report.gang
    if report.may_lack_blocking_pods or (gang and (gang.is_in_doubt or gang.broken_gangs)):
        return Tone.WAITS
    if report.solved:  # the evictions may still leave other workloads short of pods
        return Tone.WAITS if report.bystander_effects else Tone.RIGHT
    is_undecided = report.not_checked or report.undecided_by or report.is_under_way
    return Tone.WAITS if is_undecided or report.helps_only_some else Tone.WRONG


def _describe_replay(report: PreemptReport) -> str:
    """Return the sentence that names the scheduler or the version of Kueue that was replayed."""
    if not (report.has_pending_pod or report.outcome or report.gang):
        return "Nothing was replayed."
    if (admission := report.admission) is None:
        return f"Replayed with {report.scheduler_name}."
    if not admission.replayed_with:
        return "Kueue was not replayed."
    and_scheduler = f" and {report.scheduler_name}" if admission.was_scheduler_replayed else ""
    return f"Replayed with {admission.replayed_with}{and_scheduler}."
