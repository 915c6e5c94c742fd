"""The statements of `preempt`."""

from collections.abc import Iterator
from typing import Final

from kschedx.base.words import join_names
from kschedx.diagnosis.explain.topic import Topic
from kschedx.diagnosis.rows.row import Label
from kschedx.output.render.statements.statement import (
    BriefStatement,
    as_fallback,
    fix_statements,
    of_outlook,
    row_statement,
    visible_rows,
)
from kschedx.output.reports.cards.preempt import preempt_card
from kschedx.output.reports.preempt import PreemptReport

_MAX_CANDIDATES: Final = 6
_PROOFS: Final = {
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


def of_preemption(report: PreemptReport) -> Iterator[BriefStatement]:
    """Yield the card, and then the candidates and the steps of the dry run."""
    card = preempt_card(report)
    victims = "/higherPriority" if report.higher_priority else ""
    victims += "/outcome/evictions" if report.outcome_of_evictions else "/evicted"
    outcome = report.outcome_of_evictions
    has_victims = outcome.evictions if outcome else report.victims
    for row in visible_rows(card.rows):
        if row.label is Label.PREEMPTION and has_victims:
            yield row_statement("victim", row, victims)
        else:
            yield row_statement("story", row, "/story")
    yield from of_outlook("story", card, "/outlook")
    yield from fix_statements(card.what_to_do, "/fixes")
    if report.diagnosis:
        yield as_fallback(BriefStatement("story", report.diagnosis, "/story"))
    for row in card.rows:
        if row.label is Label.PREEMPTION and has_victims:
            yield as_fallback(row_statement("victim", row, victims))
    for index, (priority, name, queue) in enumerate(report.evicted_workloads):
        text = f"{name}, priority {priority}, in ClusterQueue {queue}"
        yield BriefStatement("victim", text, f"/admission/evicts/{index}")
    for index, candidate in enumerate(report.candidates[:_MAX_CANDIDATES]):
        text = f"{candidate.node}: evicts {join_names([each.text for each in candidate.victims])}"
        yield BriefStatement("candidate", text, f"/candidates/{index}")
    for topic, text in (*report.dry_run(), *report.consequences()):
        yield BriefStatement(topic.code, text, _PROOFS.get(topic, ""))
