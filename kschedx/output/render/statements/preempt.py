"""Turns the report of `kschedx preempt` into statements for an AI agent.

A statement has a code, such as "victim", a text, and a proof, which is a JSON Pointer to its
evidence in the full report. The first statements come from the report's "card", which is the short
answer that a terminal shows. A "fallback" is dropped later if an earlier statement has the same
code and proof.
"""

from collections.abc import Iterator

from kschedx.output.render.statements.statement import (
    BriefStatement,
    as_fallback,
    detail_statements,
    fix_statements,
    outlook_statements,
    row_statement,
    visible_rows,
)
from kschedx.output.reports.cards.preempt import preempt_card, preempt_details
from kschedx.output.reports.preempt import PreemptReport
from kschedx.rows.row import Label


def preemption_statements(report: PreemptReport) -> Iterator[BriefStatement]:
    """Yield the statements for the card, for the candidate nodes, and for how one is chosen."""
    card = preempt_card(report)
    yield from _victim_statements(report)
    has_victims = bool(report.victim_table.pods)
    for row in visible_rows(card.rows):
        if row.label is Label.PREEMPTION and has_victims:
            yield row_statement("victim", row, _victims_proof(report))
        else:
            yield row_statement("story", row, "/rows")
    yield from outlook_statements("story", card, "/outlook")
    yield from fix_statements(card.what_to_do, "/fixes")

    # The diagnosis must be stated even if no visible row has it.
    if report.diagnosis:
        yield as_fallback(BriefStatement("story", report.diagnosis, "/rows"))

    yield from detail_statements(preempt_details(report))


def _victim_statements(report: PreemptReport) -> Iterator[BriefStatement]:
    """Yield the table of victims, with one statement for each of its lines."""
    table = report.victim_table
    for index, line in enumerate(table.pods):
        if not line.is_detail:
            pod, priority, node, then = line.cells
            text = f"evicts {pod} (priority {priority}, node {node}). Then: {then}"
            yield BriefStatement("victim", text, f"/victimTable/pods/{index}")
    if table.hidden_line_summary:
        yield BriefStatement("victim", table.hidden_line_summary, "/victimTable/pods")
    if table.chance:
        yield BriefStatement("victim", table.chance, "/victimTable/chance")


def _victims_proof(report: PreemptReport) -> str:
    """Return the JSON Pointer to the pods that would be evicted."""
    # If the pod needs a higher priority to preempt, the victims are those at that priority.
    parent = "/higherPriority" if report.higher_priority else ""
    return parent + ("/outcome/evictions" if report.outcome_of_evictions else "/evicted")
