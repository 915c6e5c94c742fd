"""Builds the cards of `kschedx why`, which says why pods are Pending.

A "card" is an answer as people read it, in any output format: a verdict, "rows" of labelled facts,
and numbered fixes. For a pod or a workload, the main card shows one "featured" explanation in full,
and only lists any other causes. For all Pending pods, it is an "overview" that lists every cause.
With --details, each listed cause gets a card of its own.

An `admission` explains a job that waits for Kueue. `creation_fixes` are the fixes for the workload
itself, and not for its pods. `finding` says whether there is a problem to report. A pod
`is_stuck_on_node` if it has a node but does not start there.
"""

from collections.abc import Iterator
from typing import Final

from kschedx.advice.fixes import Fixes
from kschedx.base.record import replace
from kschedx.diagnosis.situation import Situation
from kschedx.output.reports.admission import AdmissionExplanation
from kschedx.output.reports.cards.card import Card, NextQuestion, Tone, WhatToDo
from kschedx.output.reports.cards.overview import overview_entries
from kschedx.output.reports.cards.why_rows import doubt_rows, other_pod_rows, workload_rows
from kschedx.output.reports.explanation import ExplainedWorkload, Explanation
from kschedx.output.reports.overview import OverviewRow
from kschedx.output.reports.pod_verdict import PodVerdict
from kschedx.output.reports.why import WhyReport, workload_headline
from kschedx.rows.effects import effect_table
from kschedx.rows.row import Label, Row, fit_rows_to_card, in_label_order

AnyExplanation = AdmissionExplanation | Explanation | ExplainedWorkload
"""What a card can be about: a job that waits for Kueue, pods, or a workload itself."""
MAX_ALSO_REPORTED: Final = 3
"""The number of problems of nearby objects that the card lists under "Also reported"."""
_TONES: Final = frozendict() | {
    Situation.FITS_NOW: Tone.RIGHT,
    Situation.ALREADY_PLACED: Tone.NEUTRAL,
    Situation.FINISHED: Tone.NEUTRAL,
    Situation.WAITING_FOR_TERMINATING: Tone.WAITS,
    Situation.NOT_CHECKED: Tone.WAITS,
    Situation.HELD_BY_GATES: Tone.WAITS,
    Situation.BEING_DELETED: Tone.WAITS,
}
_DEAD_NODE_CODES: Final = ("on-dead-node", "pods-on-dead-node")
"""The codes of the diagnoses for pods whose node does not respond."""


def why_card(report: WhyReport) -> Card:
    """Return the card about the pod or workload that was asked about, or else the overview."""
    # The explanation that the card shows in full; None for an overview.
    main = report.featured_explanation or report.admission or report.shown_workload
    listed_causes = _listed_causes(report)
    entries, more_entries = overview_entries(listed_causes, by_pod=main is not None)
    next_question = None
    further_question = None
    if listed_causes:
        first = listed_causes[0]
        introduction = "More on the first" if main is None else "More on the next reason"
        next_question = NextQuestion(introduction, "why", first.workload_target or first.target)
    elif report.is_all_clear:
        scope = ("-n", report.namespace) if report.namespace else ()
        next_question = NextQuestion("What would fail next", "check", options=("--all", *scope))
        further_question = NextQuestion("How much room is left", "capacity", options=scope)
    also_reported = report.also_reported.items[:MAX_ALSO_REPORTED]
    return Card(
        verdict=report.message,
        tone=_tone(report),
        rows=fit_rows_to_card(_main_card_rows(report), keep=(Label.PREEMPTION,)),
        effect_table=effect_table(report.effects),
        entries=entries,
        omitted_entries_text=more_entries,
        entries_heading="" if main is None else "Other reasons",
        outlook=" ".join(main.diagnosis.outlook) if main else "",
        also_reported=tuple(statement.text for statement in also_reported),
        what_to_do=None if report.node else _what_to_do(report),  # --node shows no fixes
        next_question=next_question,
        further_question=further_question,
        footer_sentences=tuple(
            filter(None, (report.footer, report.agreement_sentence, *report.limits))
        ),
    )


def preview_card(preview: PodVerdict | WhyReport) -> Card:
    """Return the card for what is known of an answer before its fixes."""
    if isinstance(preview, WhyReport):
        return why_card(preview)
    return Card(verdict=preview.message, tone=_pod_tone(preview))


def _main_card_rows(report: WhyReport) -> Iterator[Row]:
    """Yield all rows of the main card, before they are sorted and shortened."""
    if report.admission is not None:
        yield from report.admission.diagnosis.rows
    if report.featured_explanation is not None:
        yield from _pod_rows(report.featured_explanation)
    yield from workload_rows(report)
    if report.waiting_fault is not None:
        yield from report.waiting_fault.rows
    yield from (Row(Label.UNSURE, doubt) for doubt in report.waiting_doubts)
    yield from other_pod_rows(report)
    yield from doubt_rows(report)
    yield from report.note_rows


def _listed_causes(report: WhyReport) -> tuple[OverviewRow, ...]:
    """Return the causes that the card does not show in full."""
    if report.is_overview:
        return report.overview
    if report.one_fix_helps_all:  # the featured explanation's fix helps all pods
        return ()
    return report.overview[1:]  # the first cause is shown in full


def _pod_rows(explanation: Explanation) -> Iterator[Row]:
    """Yield the rows of a pod's diagnosis, and those on a higher priority.

    A row that the latter make redundant is left to --details.
    """
    for row in explanation.diagnosis.rows:
        yield row.as_detail() if row == explanation.implied_row else row
    yield from explanation.priority_rows


def other_cards(report: WhyReport) -> Iterator[tuple[Card, AnyExplanation]]:
    """Yield a card for each cause that the main card only lists, together with its explanation."""
    for admission in report.admissions:
        if admission is not report.admission:
            card = _card_with_fixes(report, admission.message, admission, admission.diagnosis.rows)
            yield card, admission
    for explanation in report.shown_explanations:
        if explanation is not report.featured_explanation:
            rows = in_label_order((*_pod_rows(explanation), *explanation.doubt_rows()))
            tone = (
                Tone.WRONG
                if explanation.is_stuck_on_node
                else situation_tone(explanation.situation)
            )
            card = _card_with_fixes(report, explanation.message, explanation, rows)
            yield replace(card, tone=tone), explanation
    for workload in report.faulty_workloads:
        card = Card(
            verdict=workload_headline(workload),
            rows=workload.diagnosis.rows,
            outlook=" ".join(workload.diagnosis.outlook),
        )
        yield card, workload


def _card_with_fixes(
    report: WhyReport,
    verdict: str,
    explanation: AdmissionExplanation | Explanation,
    rows: tuple[Row, ...],
) -> Card:
    return Card(
        verdict=verdict,
        rows=rows,
        outlook=" ".join(explanation.diagnosis.outlook),
        what_to_do=_numbered_section(report, explanation.fixes),
    )


def _what_to_do(report: WhyReport) -> WhatToDo | None:
    """Return the main card's fixes: those for Kueue, for the featured pod, or for the workload.

    The workload's own fixes are used only if the report explains no pod. None means no section.
    """
    featured = report.featured_explanation
    admission = report.admission
    if admission is not None and admission.fixes is not None:
        return _numbered_section(report, admission.fixes)
    if featured is not None and featured.fixes is not None:
        return _numbered_section(report, featured.fixes, is_needed=not featured.solves_itself)
    return None if report.pod_count else _numbered_section(report, report.creation_fixes)


def _numbered_section(
    report: WhyReport, fixes: Fixes | None, *, is_needed: bool = True
) -> WhatToDo | None:
    """Return the section for `fixes`, with the numbers that they have in the whole report.

    Return None if `fixes` is None, which means that there was no search for fixes.
    """
    if fixes is None:
        return None
    return WhatToDo(fixes, numbers=tuple(report.numbers_of_fixes(fixes)), is_fix_needed=is_needed)


def workload_fixes(report: WhyReport) -> WhatToDo | None:
    """Return a second section of fixes, for a workload that has Pending pods too; else None.

    The main card then has the fixes for the pods, and this section those for the workload itself.
    """
    fixes = report.creation_fixes if report.pod_count else None
    heading = f"What to do about {report.asked}"
    return WhatToDo(fixes, heading, tuple(report.numbers_of_fixes(fixes))) if fixes else None


def situation_tone(situation: Situation) -> Tone:
    """Return how good or bad the state of a pod is."""
    return _TONES.get(situation, Tone.WRONG)


def _tone(report: WhyReport) -> Tone:
    """Return how good or bad the main card's verdict is, which gives its colour."""
    if report.admission is not None:
        return Tone.WRONG if report.admission.finding else Tone.NEUTRAL
    if not report.asked:  # the question is about a single pod
        return _pod_tone(report.pod_verdict)
    main = report.featured_explanation or report.workload
    if report.dead_nodes or (main and main.diagnosis.code in _DEAD_NODE_CODES):
        return Tone.WRONG
    if report.waiting_fault is not None:
        return Tone.WAITS
    return Tone.WRONG if report.finding or report.crashing else Tone.RIGHT


def _pod_tone(verdict: PodVerdict) -> Tone:
    if verdict.is_stuck_on_node or verdict.code in _DEAD_NODE_CODES:
        return Tone.WRONG
    return situation_tone(verdict.situation)
