"""The statements of `why`: on a pod, on a workload, and on all Pending pods."""

from collections.abc import Hashable, Iterator
from typing import Final

from kschedx.base.record import replace
from kschedx.base.words import format_count, inflect, join_few_names, join_names
from kschedx.diagnosis.explain.rejections.node_report import PodOnNode
from kschedx.diagnosis.rows.row import Label, Row
from kschedx.model.cluster.references import ObjectName
from kschedx.model.cluster.statements import StatementKind
from kschedx.output.render.statements.pod import (
    RowStatements,
    diagnosis_rows,
    of_diagnosis,
    of_pod,
    pod_rows,
)
from kschedx.output.render.statements.statement import (
    BriefStatement,
    as_fallback,
    fix_statements,
    of_effects,
    of_fix,
    of_paragraphs,
    row_statement,
    visible_rows,
)
from kschedx.output.reports.cards.card import Card, WhatToDo
from kschedx.output.reports.cards.why import why_card
from kschedx.output.reports.cards.why_rows import other_pod_rows, workload_rows
from kschedx.output.reports.explanation import ExplainedWorkload, Explanation
from kschedx.output.reports.overview import OverviewRow
from kschedx.output.reports.why import WhyReport, workload_headline

_MAX_REPORTS: Final = 3
_DERIVED: Final = StatementKind.DERIVED
_OF_FIX: Final = (Label.FIX, Label.RESULT, Label.LASTS, Label.HARM, Label.UNSURE)
"""The labels of the rows that give a workload's fix in short."""


def of_why(report: WhyReport) -> Iterator[BriefStatement]:
    """Yield the parts of the card in their order, and then the further facts."""
    card = why_card(report)
    pod = _main_pod(report)
    members = _members(report)
    yield from _of_rows(report, card, pod)
    yield from of_effects(report.effects, serious=True)
    yield from _of_outlooks(report, pod)
    yield from _of_fixes(report, pod)
    yield from _of_entries(report, card, members)
    if report.admission is not None:
        diagnosis = report.admission.diagnosis
        yield from of_diagnosis(diagnosis.code, diagnosis, "/admissions/0/diagnosis")
    if report.shown_workload is not None:
        yield from _of_workload(report.shown_workload, report)
    yield from _of_also_reported(report)
    yield from map(as_fallback, members.values())
    if report.node is not None:
        yield from _of_node(report.node)
    elif pod is not None:
        yield from of_pod(pod, _proof_of(pod, report))
    shown = visible_rows(card.rows)
    yield from (
        row_statement("note", row, "/notes") for row in report.note_rows if row not in shown
    )


def _main_pod(report: WhyReport) -> Explanation | None:
    """Return the explanation that is given in full: the card's, or else the only one."""
    is_only = len(report.explanations) == 1
    return report.featured_explanation or (next(iter(report.shown), None) if is_only else None)


def _proof_of(explanation: Explanation, report: WhyReport) -> str:
    index = next(n for n, each in enumerate(report.explanations) if each is explanation)
    return f"/explanations/{index}"


def _of_rows(report: WhyReport, card: Card, pod: Explanation | None) -> Iterator[BriefStatement]:
    statements = dict(_row_statements(report, pod))
    rows = dict.fromkeys(
        (*(pod.diagnosis.rows if pod and not report.featured_explanation else ()), *card.rows)
    )
    has_full_fix = report.pod_count and report.creation_fixes is not None
    short_fix = [row for row in workload_rows(report) if row.label in _OF_FIX and has_full_fix]
    for row in visible_rows(rows):
        if row not in short_fix:
            yield statements.get(row) or row_statement("note", row, "/explanations")


def _row_statements(report: WhyReport, pod: Explanation | None) -> RowStatements:
    """Yield the rows that the card may have, each with the code and the proof of its origin."""
    yield from ((row, row_statement("note", row, "/notes")) for row in report.note_rows)
    if (state := report.shown_workload) is not None:
        code = state.diagnosis.code
        proof = "/workload/diagnosis"
        yield from ((row, row_statement(code, row, proof)) for row in workload_rows(report))
        yield from diagnosis_rows(code, state.diagnosis, proof)
    if report.admission is not None:
        diagnosis = report.admission.diagnosis
        yield from diagnosis_rows(diagnosis.code, diagnosis, "/admissions/0/diagnosis")
        for row in (row for row in diagnosis.rows if row.label is Label.UNSURE):
            yield row, row_statement("note", row, "/admissions/0/caveats")
    if pod is not None:
        yield from pod_rows(pod, _proof_of(pod, report))
    for text in report.on_cron_job:
        row = Row(Label.NOTE, text)
        yield row, row_statement("note", row, "/explanations/0")
    leftovers = [index for index, group in enumerate(report.rejected) if group.leftover]
    for row in (row for row in other_pod_rows(report) if row.label is Label.FOUND):
        yield row, row_statement("rejected-leftovers", row, f"/rejected/{leftovers[0]}")


def _of_outlooks(report: WhyReport, pod: Explanation | None) -> Iterator[BriefStatement]:
    if pod is not None:
        outlook, proof = pod.diagnosis.outlook, f"{_proof_of(pod, report)}/situation"
    elif report.admission is not None:
        outlook, proof = report.admission.diagnosis.outlook, "/admissions/0/diagnosis/outlook"
    elif report.shown_workload is not None:
        outlook, proof = report.shown_workload.diagnosis.outlook, "/workload/diagnosis/outlook"
    else:
        return
    yield from (BriefStatement("waiting", text, proof, kind=_DERIVED) for text in outlook)


def _of_fixes(report: WhyReport, pod: Explanation | None) -> Iterator[BriefStatement]:
    """Yield the fixes for Kueue's part, for the pod and for the workload, with their commands."""
    if report.admission is not None and report.admission.fixes is not None:
        yield from fix_statements(WhatToDo(report.admission.fixes), "/admissions/0/fixes")
    if pod is not None and pod.fixes is not None and report.node is None:
        to_do = WhatToDo(pod.fixes, is_needed=not pod.solves_itself)
        yield from fix_statements(to_do, f"{_proof_of(pod, report)}/fixes")
    if report.creation_fixes is not None:
        yield from fix_statements(WhatToDo(report.creation_fixes), "/creationFixes")


def _of_entries(
    report: WhyReport, card: Card, members: dict[Hashable, BriefStatement]
) -> Iterator[BriefStatement]:
    """Yield each cause that the card lists, with the code and the proof of its first member."""
    pod = _main_pod(report)
    first = len(report.overview) - len(card.entries)  # the card has the ones before in full
    for index, entry in enumerate(card.entries, start=first):
        row = report.overview[index]
        proof = f"/overview/{index}"
        if pod is not None and any(each is pod for each in row.explanations):
            yield from _would_help(row, proof) if pod.fixes is None else ()
            continue
        member = members.get(row.owners[0] if row.faulty else row.target)
        text = ": ".join(filter(None, (entry.key, entry.title, entry.text and row.reason)))
        statement = replace(member or BriefStatement(row.code, "", proof), text=text)
        yield replace(statement, target=row.workload_target or row.target)
        yield from (
            row_statement("changed", each, proof)
            for each in entry.rows
            if each.label is Label.CHANGED
        )
        if row.forecast is not None:
            text = " ".join(
                (*row.forecast.outlook, f"This concerns {join_few_names(row.workloads)}.")
            )
            yield BriefStatement("would-help", text, proof, rows=row.forecast.rows)
        yield from _would_help(row, proof)


def _would_help(row: OverviewRow, proof: str) -> Iterator[BriefStatement]:
    """Yield the fix of an entry. Its commands are left to the full answer."""
    if row.fix is not None and row.fix is row.shown_fix:
        text = f"For {row.workloads[0]}, {row.fix.action_as_clause}"
        yield replace(of_fix("would-help", text, row.fix, f"{proof}/fix"), commands=())
    elif row.fix_for_all is not None:
        text = f"For {join_few_names(row.workloads)}, {row.fix_for_all.action_as_clause}"
        yield replace(of_fix("would-help", text, row.fix_for_all, proof), commands=())


def _members(report: WhyReport) -> dict[Hashable, BriefStatement]:
    """Return a statement for each group of pods and each workload, by its target or its name."""
    members: dict[Hashable, BriefStatement] = {}
    main = _main_pod(report)
    shown = {each.pod.key for each in report.shown}
    for index, each in enumerate(report.explanations):
        if report.asked and each.pod.key in shown:
            text = _pod_names(each) if each is main else f"{each.message}{_others(each)}"
            members[each.pod.key] = BriefStatement(each.situation, text, f"/explanations/{index}")
    lists = ("lacking", report.lacking, "pods-missing"), ("stuck", report.stuck, "")
    for key, states, own_code in lists:
        for index, state in enumerate(states):
            code = own_code or state.diagnosis.code
            name = ObjectName(state.kind, state.namespace, state.name)
            members[name] = BriefStatement(code, workload_headline(state), f"/{key}/{index}")
    for index, group in enumerate(report.rejected):
        pods = f"{format_count(len(group.pods), 'Failed pod')} of {join_few_names(group.workloads)}"
        code = "rejected-leftovers" if group.leftover else "rejected-by-kubelet"
        text = f"{pods}: {group.message}"
        members[group.pods[0]] = BriefStatement(code, text, f"/rejected/{index}")
    for index, queued in enumerate(report.admissions):
        if queued is not report.admission:
            code = queued.diagnosis.code
            proof = f"/admissions/{index}"
            text = f"{join_names(queued.workloads)}: {queued.diagnosis.shared_reason}"
            members[queued.target] = BriefStatement(code, text, proof)
    return members


def _pod_names(explanation: Explanation) -> str:
    names = [pod.key for pod in explanation.pods]
    return f"This concerns {inflect(len(names), 'pod', 'pods')} {join_names(names)}"


def _others(explanation: Explanation) -> str:
    others = join_names([pod.key for pod in explanation.pods[1:]])
    return others and f" The same kind of cause holds for {others}."


def _of_workload(state: ExplainedWorkload, report: WhyReport) -> Iterator[BriefStatement]:
    """Yield the diagnosis of the workload, unless it only says that pods are Pending."""
    if report.pod_count and not any(workload_rows(report)):
        return
    if state.missing or state.not_created:
        lacks = f"It lacks {format_count(state.missing, 'pod')}"
        text = lacks if state.missing else state.not_created[0].message
        yield BriefStatement("pods-missing", text, "/workload", kind=_DERIVED)
    yield from of_diagnosis(state.diagnosis.code, state.diagnosis, "/workload/diagnosis")


def _of_also_reported(report: WhyReport) -> Iterator[BriefStatement]:
    also = report.also_reported
    for index, each in enumerate(also.items[:_MAX_REPORTS]):
        proof = f"/alsoReported/items/{index}"
        yield BriefStatement("also-reported", each.text, proof, source=each.source)
    if rest := len(also.items[_MAX_REPORTS:]) + len(also.earlier):
        text = f"The proof has {format_count(rest, 'further report')}."
        yield BriefStatement("more-reported", text, "/alsoReported")


def _of_node(node: PodOnNode) -> Iterator[BriefStatement]:
    yield BriefStatement("one-node", node.message, "/node")
    for index, rule in enumerate(node.rules):
        for cause in rule.causes:
            text = f"The rule {rule.plugin} finds this on the node: {cause.message}"
            yield BriefStatement(cause.code, text, f"/node/rules/{index}")
    yield from of_paragraphs(node.paragraphs(), "/node")
