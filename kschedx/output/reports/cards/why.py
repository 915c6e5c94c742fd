"""The card of `kschedx why`."""

from collections.abc import Iterator
from typing import Final

from kschedx.advice.fix import Fixes
from kschedx.base.record import replace
from kschedx.diagnosis.explain.situation import Situation
from kschedx.diagnosis.rows.effects import table_of
from kschedx.diagnosis.rows.row import Label, Row, fit_rows_to_card, in_label_order
from kschedx.output.reports.admission import AdmissionExplanation
from kschedx.output.reports.cards.card import Card, NextQuestion, Tone, WhatToDo
from kschedx.output.reports.cards.overview import overview_entries
from kschedx.output.reports.cards.why_rows import doubt_rows, other_pod_rows, workload_rows
from kschedx.output.reports.explanation import ExplainedWorkload, Explanation
from kschedx.output.reports.overview import OverviewRow
from kschedx.output.reports.why import WhyReport, workload_headline

Explained = AdmissionExplanation | Explanation | ExplainedWorkload
MAX_REPORTS: Final = 3
_TONES: Final = {
    Situation.FITS_NOW: Tone.RIGHT,
    Situation.ALREADY_PLACED: Tone.NEUTRAL,
    Situation.FINISHED: Tone.NEUTRAL,
    Situation.WAITING_FOR_TERMINATING: Tone.WAITS,
    Situation.NOT_CHECKED: Tone.WAITS,
    Situation.HELD_BY_GATES: Tone.WAITS,
    Situation.BEING_DELETED: Tone.WAITS,
}
_ON_DEAD_NODE: Final = ("on-dead-node", "pods-on-dead-node")


def why_card(report: WhyReport) -> Card:
    """Return the card about the pod or workload that was asked about, or else the overview."""
    main = report.featured_explanation or report.admission or report.shown_workload
    listed = _listed_causes(report)
    entries, more_entries = overview_entries(listed, by_pod=main is not None)
    first = "More on the first" if main is None else "More on the next reason"
    questions = (NextQuestion(first, "why", row.workload_target or row.target) for row in listed)
    return Card(
        verdict=report.message,
        tone=_tone(report),
        rows=fit_rows_to_card(_rows(report), keep=(Label.PREEMPTION,)),
        table=table_of(report.effects),
        entries=entries,
        more_entries=more_entries,
        entries_heading="" if main is None else "Other reasons",
        outlook=" ".join(main.diagnosis.outlook) if main else "",
        also_reported=tuple(each.text for each in report.also_reported.items[:MAX_REPORTS]),
        what_to_do=None if report.node else _what_to_do(report),
        next_question=next(questions, None),
        basis=tuple(filter(None, (report.footer, report.recorded, *report.limits))),
    )


def _rows(report: WhyReport) -> Iterator[Row]:
    if report.admission is not None:
        yield from report.admission.diagnosis.rows
    if report.featured_explanation is not None:
        yield from _pod_rows(report.featured_explanation)
    yield from workload_rows(report)
    yield from other_pod_rows(report)
    yield from doubt_rows(report)
    yield from report.note_rows


def _listed_causes(report: WhyReport) -> tuple[OverviewRow, ...]:
    """Return the causes that the card does not show in full."""
    if report.is_overview:
        return report.overview
    return () if report.has_one_answer else report.overview[1:]


def _pod_rows(explanation: Explanation) -> Iterator[Row]:
    for row in explanation.diagnosis.rows:
        yield row.as_detail() if row == explanation.implied_row else row
    yield from explanation.priority_rows


def other_cards(report: WhyReport) -> Iterator[tuple[Card, Explained]]:
    """Yield the card of each cause that the main card only lists, with what it explains."""
    for admission in report.admissions:
        if admission is not report.admission:
            yield _card(report, admission.message, admission, admission.diagnosis.rows), admission
    for each in report.shown:
        if each is not report.featured_explanation:
            rows = in_label_order((*_pod_rows(each), *each.doubts()))
            tone = Tone.WRONG if each.stuck else situation_tone(each.situation)
            yield replace(_card(report, each.message, each, rows), tone=tone), each
    for state in report.faulty:
        outlook = " ".join(state.diagnosis.outlook)
        card = Card(verdict=workload_headline(state), rows=state.diagnosis.rows, outlook=outlook)
        yield card, state


def _card(
    report: WhyReport,
    verdict: str,
    about: AdmissionExplanation | Explanation,
    rows: tuple[Row, ...],
) -> Card:
    return Card(
        verdict=verdict,
        rows=rows,
        outlook=" ".join(about.diagnosis.outlook),
        what_to_do=_numbered(report, about.fixes),
    )


def _what_to_do(report: WhyReport) -> WhatToDo | None:
    featured = report.featured_explanation
    admission = report.admission
    if admission is not None and admission.fixes is not None:
        return _numbered(report, admission.fixes)
    if featured is not None and featured.fixes is not None:
        return _numbered(report, featured.fixes, is_needed=not featured.solves_itself)
    return None if report.pod_count else _numbered(report, report.creation_fixes)


def _numbered(report: WhyReport, fixes: Fixes | None, *, is_needed: bool = True) -> WhatToDo | None:
    if fixes is None:
        return None
    return WhatToDo(fixes, numbers=tuple(report.numbers(fixes)), is_needed=is_needed)


def workload_fixes(report: WhyReport) -> WhatToDo | None:
    """Return the fixes for a workload itself, if its Pending pods have the main card's."""
    fixes = report.creation_fixes if report.pod_count else None
    heading = f"What to do about {report.asked}"
    return WhatToDo(fixes, heading, tuple(report.numbers(fixes))) if fixes else None


def situation_tone(situation: Situation) -> Tone:
    """Return how good or bad the state of a pod is."""
    return _TONES.get(situation, Tone.WRONG)


def _tone(report: WhyReport) -> Tone:
    if report.admission is not None:
        return Tone.WRONG if report.admission.finding else Tone.NEUTRAL
    main = report.featured_explanation or report.workload
    if report.dead_nodes or (main and main.diagnosis.code in _ON_DEAD_NODE):
        return Tone.WRONG
    if not report.asked and not report.explanations[0].stuck:
        return situation_tone(report.explanations[0].situation)
    return Tone.WRONG if report.finding or report.crashing else Tone.RIGHT
