"""The statements on one Pending pod: where its rows belong, and the facts beyond its card."""

from collections.abc import Iterator, Sequence
from typing import Final

from kschedx.base.record import replace
from kschedx.base.words import format_count
from kschedx.diagnosis.explain.leads.certainty import Certainty
from kschedx.diagnosis.explain.leads.lead import Lead
from kschedx.diagnosis.explain.topic import Topic
from kschedx.diagnosis.rows.row import Label, Row
from kschedx.model.cluster.statements import Origin, StatementKind
from kschedx.output.render.statements.statement import BriefStatement, as_fallback, row_statement
from kschedx.output.reports.explanation import Explanation, ReportedDiagnosis

RowStatements = Iterator[tuple[Row, BriefStatement]]
"""Rows, each with its statement. A later statement for a row replaces an earlier one."""
_MAX_BLOCKERS: Final = 6
_DERIVED: Final = StatementKind.DERIVED


def diagnosis_rows(code: str, diagnosis: ReportedDiagnosis, proof: str) -> RowStatements:
    """Yield the rows of a diagnosis. Those of a lead get the code and the proof of that lead."""
    yield from ((row, row_statement(code, row, proof)) for row in diagnosis.rows)
    for index, lead in enumerate(diagnosis.leads):
        for row in lead.rows:
            statement = row_statement(Topic.LEAD.code, row, f"{proof}/leads/{index}")
            yield row, _with_certainty(statement, lead)


def pod_rows(explanation: Explanation, proof: str) -> RowStatements:
    """Yield the rows of a pod. Those with a part of their own in the report point to it."""
    diagnosis = explanation.diagnosis
    preemption = explanation.preemption
    yield from diagnosis_rows(explanation.situation, diagnosis, f"{proof}/diagnosis")
    for row in diagnosis.rows:
        if row.label is Label.PREEMPTION and preemption is not None:
            yield row, row_statement(f"preemption-{preemption.verdict}", row, f"{proof}/preemption")
        if row.label is Label.AUTOSCALER and explanation.scale_up is not None:
            yield row, row_statement("autoscaler", row, f"{proof}/scaleUp")
    for row in explanation.ignored_rules():
        yield row, row_statement(Topic.NOT_REPLAYED.code, row, proof)
    for index, remark in enumerate(explanation.remarks):
        row = Row(Label.UNSURE, remark.message)
        yield row, row_statement(remark.code, row, f"{proof}/remarks/{index}")


def of_diagnosis(code: str, diagnosis: ReportedDiagnosis, proof: str) -> Iterator[BriefStatement]:
    """Yield a diagnosis and its leads, for the case that no row of the card has their codes."""
    source = next(filter(None, (each.source for each in diagnosis.clauses)), None)
    text = diagnosis.reason or f"It {diagnosis.state}"
    yield as_fallback(BriefStatement(code, text, proof, source=source, kind=_DERIVED))
    yield from _of_leads(diagnosis.leads, proof)


def _of_leads(leads: Sequence[Lead], proof: str) -> Iterator[BriefStatement]:
    for index, lead in enumerate(leads):
        if lead.in_headline or lead.code != "warning":  # other Warnings are also reported
            text = f"{', and '.join(each.message for each in lead.chain)} ({lead.certainty})"
            statement = BriefStatement(
                Topic.LEAD.code, text, f"{proof}/leads/{index}", source=lead.source, kind=lead.kind
            )
            yield as_fallback(_with_certainty(statement, lead))


def _with_certainty(statement: BriefStatement, lead: Lead) -> BriefStatement:
    is_seen = lead.certainty is Certainty.SEEN
    return statement if is_seen else replace(statement, kind=StatementKind.TO_CHECK)


def of_pod(explanation: Explanation, proof: str) -> Iterator[BriefStatement]:
    """Yield the facts on a pod that its card leaves to the details."""
    yield from of_diagnosis(explanation.situation, explanation.diagnosis, f"{proof}/diagnosis")
    yield from _causes(explanation, proof)
    yield from map(as_fallback, _remedies(explanation, proof))
    status = Origin("Pod", explanation.pod.namespace, explanation.pod.name, "status")
    for topic, text in explanation.place():
        source = status if topic is Topic.KUBELET else None
        yield BriefStatement(topic.code, text, proof, source=source)
    for index, reason in enumerate(explanation.recorded.reasons if explanation.recorded else ()):
        about = format_count(reason.nodes, "node") if reason.nodes else "the pod"
        text = f"{about}: {reason.message}"
        yield BriefStatement(
            "recorded-message", text, f"{proof}/recorded/reasons/{index}", source=status
        )
    for index, remark in enumerate(explanation.remarks):
        where = f"{proof}/remarks/{index}"
        yield as_fallback(BriefStatement(remark.code, remark.message, where, kind=_DERIVED))
    for topic, text in explanation.details():
        if topic not in (Topic.DETAILS, Topic.PREEMPTION, Topic.LEAD):  # these come above
            yield BriefStatement(topic.code, text, proof, is_fallback=topic is Topic.NOT_REPLAYED)
    if explanation.otherwise is not None:
        proof = f"{proof}/otherwise"
        yield BriefStatement("if-it-were-tried", explanation.otherwise.diagnosis.reason, proof)
        yield from _causes(explanation.otherwise, proof)


def _causes(explanation: Explanation, proof: str) -> Iterator[BriefStatement]:
    for index, cause in enumerate(explanation.rejection):
        yield BriefStatement(cause.code, cause.message, f"{proof}/rejection/{index}")
    for index, blocker in enumerate(explanation.blockers[:_MAX_BLOCKERS]):
        nodes = f"{len(blocker.nodes)} of {format_count(explanation.node_count, 'node')}"
        how = "rules out" if blocker.checked else "may rule out"
        text = f"This {how} {nodes} (closest: {blocker.nearest}): {blocker.subject}"
        yield BriefStatement(blocker.cause.code, text, f"{proof}/blockers/{index}")
    if rest := explanation.blockers[_MAX_BLOCKERS:]:
        more = format_count(len(rest), "more cause")
        yield BriefStatement("more-causes", more, f"{proof}/blockers")


def _remedies(explanation: Explanation, proof: str) -> Iterator[BriefStatement]:
    """Yield what preemption and the autoscaler do, and that no fix is known."""
    preemption = explanation.preemption
    scale_up = explanation.scale_up
    fixes = explanation.fixes
    if preemption is not None:
        code = f"preemption-{preemption.verdict}"
        where = f"{proof}/preemption"
        yield BriefStatement(code, preemption.message, where, label=Label.PREEMPTION)
    if scale_up is not None:
        yield BriefStatement("autoscaler", scale_up.message, f"{proof}/scaleUp")
    if fixes is not None and not fixes.items:
        yield BriefStatement("no-fix", fixes.why_none, f"{proof}/fixes")
