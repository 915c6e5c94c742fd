"""Turns the report of `kschedx preempt` into statements for an AI agent.

A statement has a code, such as "victim", a text, and a proof, which is a JSON Pointer to its
evidence in the full report. The first statements come from the report's "card", which is the short
answer that a terminal shows. A "fallback" is dropped later if an earlier statement has the same
code and proof.
"""

from collections.abc import Iterator
from typing import Final

from kschedx.base.words import join_names
from kschedx.diagnosis.topic import Topic
from kschedx.output.render.statements.statement import (
    BriefStatement,
    as_fallback,
    fix_statements,
    outlook_statements,
    row_statement,
    visible_rows,
)
from kschedx.output.reports.cards.preempt import preempt_card
from kschedx.output.reports.preempt import PreemptReport
from kschedx.rows.row import Label

_MAX_CANDIDATES: Final = 6
_PROOF_BY_TOPIC: Final = {
    Topic.NOT_CHECKED: "/unchecked",
    Topic.TRIED: "/tried",
    Topic.NO_HELP: "/notHelpful",
    Topic.NO_VICTIMS: "/nothingToEvict",
    Topic.STILL_REJECTED: "/stillRejected",
    Topic.DECIDED_BY: "/candidates",
    Topic.TIE: "/nominated",
    Topic.OPEN: "/candidates",
    Topic.THEN: "/evicted",
    Topic.SHORTLIST: "/shortlist",
    Topic.SCHEDULER: "/schedulerMessage",
    Topic.IGNORED: "/unknownFields",
    Topic.NOT_REPLAYED: "/notModelled",
}
"""For each topic of the report's paragraphs, the JSON Pointer to the data behind it."""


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

    # For a job that waits for Kueue, the victims are whole workloads.
    for index, (priority, name, queue) in enumerate(report.evicted_workloads):
        text = f"{name}, priority {priority}, in ClusterQueue {queue}"
        yield BriefStatement("victim", text, f"/admission/evicts/{index}")
    for index, candidate in enumerate(report.candidates[:_MAX_CANDIDATES]):
        victims = join_names([victim.text for victim in candidate.victims])
        text = f"{candidate.node}: evicts {victims}"
        yield BriefStatement("candidate", text, f"/candidates/{index}")
    for topic, text in (*report.dry_run_paragraphs(), *report.consequence_paragraphs()):
        yield BriefStatement(topic.code, text, _PROOF_BY_TOPIC.get(topic, ""))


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
