"""Turns the report of `kschedx why` into statements for an AI agent.

A statement has a code, a text and a proof, which is a JSON Pointer to its evidence in the full
report. The report may be about one pod, about a workload, or an overview of all Pending pods. Its
`admission` explains why a workload waits for Kueue.

The first statements follow the "card", which is the short answer that a terminal shows: labelled
rows, the outlook if nobody acts, fixes, and one "entry" for each further cause. A "fallback" is
dropped later if an earlier statement has the same code and proof.
"""

from collections.abc import Hashable, Iterator
from typing import Final

from kschedx.base.record import replace
from kschedx.base.words import format_count, inflect, join_few_names, join_names
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.model.cluster.wording.statements import StatementKind
from kschedx.output.render.statements.pod import (
    RowStatements,
    diagnosis_row_statements,
    diagnosis_statements,
    pod_detail_statements,
    pod_row_statements,
)
from kschedx.output.render.statements.statement import (
    BriefStatement,
    as_fallback,
    detail_statements,
    effect_statements,
    fix_statements,
    row_statement,
    statement_for_fix,
    visible_rows,
)
from kschedx.output.reports.cards.card import Card, WhatToDo
from kschedx.output.reports.cards.why import why_card
from kschedx.output.reports.cards.why_details import one_node_details
from kschedx.output.reports.cards.why_rows import other_pod_rows, workload_rows
from kschedx.output.reports.explanation import ExplainedWorkload, Explanation
from kschedx.output.reports.overview import OverviewRow
from kschedx.output.reports.why import WhyReport, workload_headline
from kschedx.rows.row import Label, Row

_MAX_REPORTS: Final = 3
"""Maximum number of statements for the messages that nearby objects report."""
_DERIVED: Final = StatementKind.DERIVED
_SHORT_FIX_LABELS: Final = (Label.FIX, Label.RESULT, Label.LASTS, Label.HARM, Label.UNSURE)
"""The labels of the rows in which a card sums up the fix for the workload itself."""


def why_statements(report: WhyReport) -> Iterator[BriefStatement]:
    """Yield the statements for the parts of the card in their order, and then further facts."""
    card = why_card(report)
    pod = _main_pod(report)
    summaries = _summaries(report)
    yield from _card_row_statements(report, card, pod)
    yield from effect_statements(report.effects, serious=True)
    yield from _outlook_statements(report, pod)
    yield from _all_fix_statements(report, pod)
    yield from _entry_statements(report, card, summaries)
    if report.admission is not None:
        diagnosis = report.admission.diagnosis
        yield from diagnosis_statements(diagnosis.code, diagnosis, "/admissions/0/diagnosis")
    if report.shown_workload is not None:
        yield from _workload_statements(report.shown_workload, report)
    yield from _also_reported_statements(report)
    yield from map(as_fallback, summaries.values())
    if report.node is not None:  # the user has asked about one node
        yield from detail_statements(one_node_details(report.node))
    elif pod is not None:
        yield from pod_detail_statements(pod, _pointer_to(pod, report))
    card_rows = visible_rows(card.rows)
    yield from (
        row_statement("note", row, "/notes") for row in report.note_rows if row not in card_rows
    )


def _main_pod(report: WhyReport) -> Explanation | None:
    """Return the explanation to give in full: that of the card, or else the report's only one.

    Return None if there is neither, as in an overview of several causes.
    """
    if report.featured_explanation:
        return report.featured_explanation
    if len(report.explanations) == 1:
        # `shown_explanations` omits pods that only wait for Kueue, so it may be empty.
        return next(iter(report.shown_explanations), None)
    return None


def _pointer_to(explanation: Explanation, report: WhyReport) -> str:
    """Return the JSON Pointer to an explanation of the report."""
    index = next(index for index, other in enumerate(report.explanations) if other is explanation)
    return f"/explanations/{index}"


def _card_row_statements(
    report: WhyReport, card: Card, pod: Explanation | None
) -> Iterator[BriefStatement]:
    """Yield a statement for each row that the short answer shows."""
    statement_by_row = dict(_rows_with_origins(report, pod))
    # The card of an overview has no rows on a single pod, so those of the main pod are added.
    main_pod_rows = pod.diagnosis.rows if pod and not report.featured_explanation else ()
    rows = dict.fromkeys((*main_pod_rows, *card.rows))
    # If there are Pending pods, the card only sums up the fix for the workload itself. These rows
    # are skipped if `_all_fix_statements` gives that fix in full.
    skipped_rows: list[Row] = []
    if report.pod_count and report.creation_fixes is not None:
        skipped_rows = [row for row in workload_rows(report) if row.label in _SHORT_FIX_LABELS]
    for row in visible_rows(rows):
        if row not in skipped_rows:
            yield statement_by_row.get(row) or row_statement("note", row, "/explanations")


def _rows_with_origins(report: WhyReport, pod: Explanation | None) -> RowStatements:
    """Yield each row that the card may have, with a statement whose proof is the row's origin.

    A card does not record where its rows come from, so they are built again here from each part of
    the report. If a row is yielded twice, the later statement is used.
    """
    yield from ((row, row_statement("note", row, "/notes")) for row in report.note_rows)
    if (workload := report.shown_workload) is not None:
        code = workload.diagnosis.code
        proof = "/workload/diagnosis"
        yield from ((row, row_statement(code, row, proof)) for row in workload_rows(report))
        yield from diagnosis_row_statements(code, workload.diagnosis, proof)
    if report.admission is not None:
        diagnosis = report.admission.diagnosis
        yield from diagnosis_row_statements(diagnosis.code, diagnosis, "/admissions/0/diagnosis")
        for row in diagnosis.rows:
            if row.label is Label.UNSURE:
                yield row, row_statement("note", row, "/admissions/0/caveats")
    if pod is not None:
        yield from pod_row_statements(pod, _pointer_to(pod, report))
    for text in report.on_cron_job:
        row = Row(Label.NOTE, text)
        yield row, row_statement("note", row, "/explanations/0")
    # The Found row is about leftovers: Failed pods that their workloads no longer lack.
    leftovers = [index for index, group in enumerate(report.rejected) if group.leftover]
    for row in other_pod_rows(report):
        if row.label is Label.FOUND:
            yield row, row_statement("rejected-leftovers", row, f"/rejected/{leftovers[0]}")


def _outlook_statements(report: WhyReport, pod: Explanation | None) -> Iterator[BriefStatement]:
    """Yield the sentences on what happens if nobody acts."""
    if pod is not None:
        diagnosis = pod.diagnosis
        proof = f"{_pointer_to(pod, report)}/situation"
    elif report.admission is not None:
        diagnosis = report.admission.diagnosis
        proof = "/admissions/0/diagnosis/outlook"
    elif report.shown_workload is not None:
        diagnosis = report.shown_workload.diagnosis
        proof = "/workload/diagnosis/outlook"
    else:
        return
    yield from (BriefStatement("waiting", text, proof, kind=_DERIVED) for text in diagnosis.outlook)


def _all_fix_statements(report: WhyReport, pod: Explanation | None) -> Iterator[BriefStatement]:
    """Yield the fixes for Kueue's admission, for the pod, and for the workload itself."""
    if report.admission is not None and report.admission.fixes is not None:
        yield from fix_statements(WhatToDo(report.admission.fixes), "/admissions/0/fixes")
    if pod is not None and pod.fixes is not None and report.node is None:
        to_do = WhatToDo(pod.fixes, is_fix_needed=not pod.solves_itself)
        yield from fix_statements(to_do, f"{_pointer_to(pod, report)}/fixes")
    if report.creation_fixes is not None:  # the fixes for the workload itself, or for the input
        yield from fix_statements(WhatToDo(report.creation_fixes), "/creationFixes")


def _entry_statements(
    report: WhyReport, card: Card, summaries: dict[Hashable, BriefStatement]
) -> Iterator[BriefStatement]:
    """Yield the statements for each cause that the card only lists.

    A cause takes its code and its proof from the summary of its first pod or workload.
    """
    pod = _main_pod(report)
    # The entries stand for the last causes of the overview. The card explains earlier ones in full.
    first_index = len(report.overview) - len(card.entries)
    for index, entry in enumerate(card.entries, start=first_index):
        cause = report.overview[index]
        proof = f"/overview/{index}"
        if pod is not None and any(explanation is pod for explanation in cause.explanations):
            # This cause has been given in full already, but perhaps without a fix.
            if pod.fixes is None:
                yield from _would_help_statements(cause, proof)
            continue

        # `first_faulty_workload` is set if the cause is about workloads themselves, not about their
        # pods.
        summary = summaries.get(cause.owners[0] if cause.first_faulty_workload else cause.target)
        reason = cause.reason if entry.text else ""
        text = ": ".join(filter(None, (entry.key, entry.title, reason)))
        statement = summary or BriefStatement(cause.code, "", proof)
        yield replace(statement, text=text, target=cause.workload_target or cause.target)
        for row in entry.rows:
            if row.label is Label.CHANGED:
                yield row_statement("changed", row, proof)
        if cause.forecast is not None:  # preemption or an autoscaler acts without the user
            concerns = f"This concerns {join_few_names(cause.workloads)}."
            text = " ".join((*cause.forecast.outlook, concerns))
            yield BriefStatement("would-help", text, proof, rows=cause.forecast.rows)
        yield from _would_help_statements(cause, proof)


def _would_help_statements(cause: OverviewRow, proof: str) -> Iterator[BriefStatement]:
    """Yield the fix for one cause of an overview, if any. Only the full answer has its commands.

    `fix` is for the cause's first workload, and `fix_for_all` helps all of its workloads.
    """
    # `shown_fix` is the one of the two that the card shows.
    if cause.fix is not None and cause.fix is cause.shown_fix:
        text = f"For {cause.workloads[0]}, {cause.fix.action_as_clause}"
        yield replace(statement_for_fix("would-help", text, cause.fix, f"{proof}/fix"), commands=())
    elif cause.fix_for_all is not None:
        text = f"For {join_few_names(cause.workloads)}, {cause.fix_for_all.action_as_clause}"
        yield replace(statement_for_fix("would-help", text, cause.fix_for_all, proof), commands=())


def _summaries(report: WhyReport) -> dict[Hashable, BriefStatement]:
    """Return a one-line summary of each group of pods and each workload that has a problem.

    The key is the `ObjectName` of a workload that lacks pods or is stuck. For anything else, it is
    the target to ask `why` about, such as the "namespace/name" of a group's first pod.
    """
    summaries: dict[Hashable, BriefStatement] = {}
    main_pod = _main_pod(report)
    shown_keys = {explanation.pod.key for explanation in report.shown_explanations}
    for index, explanation in enumerate(report.explanations):
        key = explanation.pod.key
        if report.asked and key in shown_keys:  # `asked` is empty for a question about one pod
            if explanation is main_pod:
                text = _name_all_pods(explanation)
            else:
                text = f"{explanation.message}{_name_other_pods(explanation)}"
            summaries[key] = BriefStatement(explanation.situation, text, f"/explanations/{index}")
    for index, workload in enumerate(report.lacking):
        name = ObjectName(workload.kind, workload.namespace, workload.name)
        text = workload_headline(workload)
        summaries[name] = BriefStatement("pods-missing", text, f"/lacking/{index}")
    for index, workload in enumerate(report.stuck):
        name = ObjectName(workload.kind, workload.namespace, workload.name)
        text = workload_headline(workload)
        summaries[name] = BriefStatement(workload.diagnosis.code, text, f"/stuck/{index}")
    for index, group in enumerate(report.rejected):  # Failed pods that a kubelet has rejected
        pods = f"{format_count(len(group.pods), 'Failed pod')} of {join_few_names(group.workloads)}"
        code = "rejected-leftovers" if group.leftover else "rejected-by-kubelet"
        text = f"{pods}: {group.message}"
        summaries[group.pods[0]] = BriefStatement(code, text, f"/rejected/{index}")
    for index, admission in enumerate(report.admissions):
        if admission is not report.admission:  # that one is explained in full
            code = admission.diagnosis.code
            text = f"{join_names(admission.workloads)}: {admission.diagnosis.shared_reason}"
            summaries[admission.target] = BriefStatement(code, text, f"/admissions/{index}")
    return summaries


def _name_all_pods(explanation: Explanation) -> str:
    names = [pod.key for pod in explanation.pods]
    return f"This concerns {inflect(len(names), 'pod', 'pods')} {join_names(names)}"


def _name_other_pods(explanation: Explanation) -> str:
    """Return a space and a sentence that names the pods after the first; empty if there is none."""
    others = join_names([pod.key for pod in explanation.pods[1:]])
    return f" The same kind of cause holds for {others}." if others else ""


def _workload_statements(
    workload: ExplainedWorkload, report: WhyReport
) -> Iterator[BriefStatement]:
    """Yield the diagnosis of the workload, unless it only says that pods are Pending."""
    if report.pod_count and not any(workload_rows(report)):
        return
    # `missing` counts the pods that it lacks, and `not_created` has reasons why none are created.
    if workload.missing or workload.not_created:
        if workload.missing:
            text = f"It lacks {format_count(workload.missing, 'pod')}"
        else:
            text = workload.not_created[0].message
        yield BriefStatement("pods-missing", text, "/workload", kind=_DERIVED)
    yield from diagnosis_statements(
        workload.diagnosis.code, workload.diagnosis, "/workload/diagnosis"
    )


def _also_reported_statements(report: WhyReport) -> Iterator[BriefStatement]:
    """Yield the first messages that nearby objects report, and a count of the others."""
    also_reported = report.also_reported
    for index, item in enumerate(also_reported.items[:_MAX_REPORTS]):
        proof = f"/alsoReported/items/{index}"
        yield BriefStatement("also-reported", item.text, proof, source=item.source)
    if omitted := len(also_reported.items[_MAX_REPORTS:]) + len(also_reported.earlier):
        text = f"The proof has {format_count(omitted, 'further report')}."
        yield BriefStatement("more-reported", text, "/alsoReported")
