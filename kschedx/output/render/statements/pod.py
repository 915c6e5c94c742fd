"""Turns the explanation of one Pending pod into statements for an AI agent.

A statement has a code, a text and a `proof`, which is a JSON Pointer into the full report. The
parameter `proof` is the pointer to the part that a function describes, such as "/explanations/0".

`pod_row_statements` gives a code and a proof to each labelled row of the short answer, called the
card, and `pod_detail_statements` adds the facts that the card leaves out. A "lead" is a fact that
may be behind the pod's diagnosis, such as a crashing network plugin. A "fallback" statement is
dropped later if an earlier one has the same code and proof.
"""

from collections.abc import Iterator, Sequence
from typing import Final

from kschedx.base.record import replace
from kschedx.diagnosis.leads.certainty import Certainty
from kschedx.diagnosis.leads.lead import Lead
from kschedx.diagnosis.topic import Topic
from kschedx.model.cluster.wording.statements import StatementKind
from kschedx.output.render.statements.statement import (
    BriefStatement,
    as_fallback,
    detail_statements,
    row_statement,
)
from kschedx.output.reports.cards.why_details import explanation_details
from kschedx.output.reports.explanation import Explanation, ReportedDiagnosis
from kschedx.rows.row import Label, Row

RowStatements = Iterator[tuple[Row, BriefStatement]]
"""Pairs of a row and its statement. If a row occurs again, the later statement is used."""
_DERIVED: Final = StatementKind.DERIVED


def diagnosis_row_statements(code: str, diagnosis: ReportedDiagnosis, proof: str) -> RowStatements:
    """Yield each row of a diagnosis with a statement that has this `code`.

    The rows that come from a lead are yielded again, with the code and the proof of that lead.
    """
    yield from ((row, row_statement(code, row, proof)) for row in diagnosis.rows)
    for index, lead in enumerate(diagnosis.leads):
        for row in lead.rows:
            statement = row_statement(Topic.LEAD.code, row, f"{proof}/leads/{index}")
            yield row, _with_certainty(statement, lead)


def pod_row_statements(explanation: Explanation, proof: str) -> RowStatements:
    """Yield each row that the pod's card may have, with its statement.

    A row with more specific evidence, such as on preemption, is yielded again with a proof for
    that.
    """
    diagnosis = explanation.diagnosis
    preemption = explanation.preemption
    yield from diagnosis_row_statements(explanation.situation, diagnosis, f"{proof}/diagnosis")
    for row in diagnosis.rows:
        if row.label is Label.PREEMPTION and preemption is not None:
            yield row, row_statement(f"preemption-{preemption.verdict}", row, f"{proof}/preemption")
        if row.label is Label.AUTOSCALER and explanation.scale_up is not None:
            yield row, row_statement("autoscaler", row, f"{proof}/scaleUp")
    for row in explanation.ignored_rule_rows():
        yield row, row_statement(Topic.NOT_REPLAYED.code, row, proof)
    for index, remark in enumerate(explanation.remarks):
        row = Row(Label.UNSURE, remark.message)
        yield row, row_statement(remark.code, row, f"{proof}/remarks/{index}")


def diagnosis_statements(
    code: str, diagnosis: ReportedDiagnosis, proof: str
) -> Iterator[BriefStatement]:
    """Yield a diagnosis and its leads as fallbacks, in case no row of the card covers them."""
    source = next((clause.source for clause in diagnosis.clauses if clause.source), None)
    text = diagnosis.reason or f"It {diagnosis.state}"  # such as "It is Pending"
    yield as_fallback(BriefStatement(code, text, proof, source=source, kind=_DERIVED))
    yield from _lead_statements(diagnosis.leads, proof)


def _lead_statements(leads: Sequence[Lead], proof: str) -> Iterator[BriefStatement]:
    for index, lead in enumerate(leads):
        # A Warning event that is not in the headline is listed among the "also reported" items.
        if lead.code == "warning" and not lead.is_in_headline:
            continue
        # The chain is the lead and the leads behind it.
        messages = ", and ".join(link.message for link in lead.chain)
        statement = BriefStatement(
            Topic.LEAD.code,
            f"{messages} ({lead.certainty})",
            f"{proof}/leads/{index}",
            source=lead.source,
            kind=lead.kind,
        )
        yield as_fallback(_with_certainty(statement, lead))


def _with_certainty(statement: BriefStatement, lead: Lead) -> BriefStatement:
    """Mark the statement as "to-check", unless the cluster's objects show the lead's connection."""
    is_seen = lead.certainty is Certainty.SEEN
    return statement if is_seen else replace(statement, kind=StatementKind.TO_CHECK)


def pod_detail_statements(explanation: Explanation, proof: str) -> Iterator[BriefStatement]:
    """Yield the facts about a pod that go beyond the short answer, the most important first."""
    yield from diagnosis_statements(
        explanation.situation, explanation.diagnosis, f"{proof}/diagnosis"
    )
    yield from map(as_fallback, _remedy_statements(explanation, proof))
    for index, remark in enumerate(explanation.remarks):
        remark_proof = f"{proof}/remarks/{index}"
        yield as_fallback(BriefStatement(remark.code, remark.message, remark_proof, kind=_DERIVED))
    yield from detail_statements(explanation_details(explanation, proof))


def _remedy_statements(explanation: Explanation, proof: str) -> Iterator[BriefStatement]:
    """Yield what preemption and the autoscaler would do, and a statement if no fix was found."""
    preemption = explanation.preemption
    scale_up = explanation.scale_up
    fixes = explanation.fixes
    if preemption is not None:
        code = f"preemption-{preemption.verdict}"
        preemption_proof = f"{proof}/preemption"
        yield BriefStatement(code, preemption.message, preemption_proof, label=Label.PREEMPTION)
    if scale_up is not None:
        yield BriefStatement("autoscaler", scale_up.message, f"{proof}/scaleUp")
    if fixes is not None and not fixes.items:
        yield BriefStatement("no-fix", fixes.no_fix_sentence, f"{proof}/fixes")
