"""The statements on rollouts, drains and node upgrades."""

from collections.abc import Iterable, Iterator, Sequence
from typing import Final

from kschedx.base.record import replace
from kschedx.changes.verdicts.assessment import Assessment
from kschedx.diagnosis.rows.row import Label, Row
from kschedx.output.render.statements.statement import (
    BriefStatement,
    as_fallback,
    fix_statements,
    of_effects,
    of_outlook,
    of_texts,
    row_statement,
    visible_rows,
)
from kschedx.output.reports.cards.card import Card
from kschedx.output.reports.cards.drain import drain_card
from kschedx.output.reports.cards.fragile import workload_entry
from kschedx.output.reports.cards.upgrade import rollout_card, rollout_list_card
from kschedx.output.reports.cards.what_if import what_if_card
from kschedx.output.reports.drain import DrainReport
from kschedx.output.reports.simulation import is_warning
from kschedx.output.reports.upgrade import RolloutList, RolloutReport
from kschedx.output.reports.what_if import NodeCaseList, WhatIfReport
from kschedx.replay.simulate.effect import Effect

_MAX_RISKS: Final = 8


def of_rollouts(report: RolloutList) -> Iterator[BriefStatement]:
    """Yield the card of several rollouts, with a statement for each of them."""
    card = rollout_list_card(report)
    yield from (row_statement("note", row, "/warnings") for row in visible_rows(card.rows))
    yield from of_effects(report.effects, serious=True)
    for index, rollout in enumerate(report.rollouts):
        text = ": ".join(filter(None, (str(rollout.workload), rollout.message)))
        yield BriefStatement(rollout.outcome, text, f"/rollouts/{index}")
        yield from (row_statement("note", row, "/warnings") for row in rollout.rows)
    yield from of_outlook("note", card, "/story")
    yield from _hidden_warnings(card.rows)
    yield BriefStatement("note", report.footer, "/rollouts")


def of_rollout(report: RolloutReport) -> Iterator[BriefStatement]:
    """Yield the card of a rollout, how it ends, and what the simulation assumes."""
    yield from _of_assessment(report.assessment)
    yield from _of_card(rollout_card(report), report.outcome, report.effects)
    yield BriefStatement("note", report.title, "/change")
    yield from of_texts("at-the-end", report.ending, "/worst")
    for index, failed in enumerate(report.failed_edits):
        text = f"It does not help to {failed.message}: {failed.reason}"
        yield BriefStatement("does-not-help", text, f"/failedEdits/{index}")
    yield from of_texts("assumed", report.assumptions, "/assumptions")
    yield BriefStatement("simulated", report.search_summary, "/search")
    known = f"the controller was {report.controller_basis.phrase}"
    yield BriefStatement("note", known, "/controllerBasis")


def of_drain(report: DrainReport) -> Iterator[BriefStatement]:
    """Yield the card of a drain, its effect on each workload, and what the simulation assumes."""
    yield from _of_assessment(report.assessment)
    yield from _of_card(drain_card(report, details=True), report.outcome, report.effects)
    yield from of_texts("held-by", report.worst.held_by, "/worst/blocked")
    yield from of_texts("assumed", report.assumptions, "/assumptions")
    yield BriefStatement("simulated", report.search.message, "/search")


def of_what_if(report: WhatIfReport) -> Iterator[BriefStatement]:
    """Yield the card of a script, a failure or a maximum, with all effects, the worst first."""
    card = what_if_card(report)
    if isinstance(report, NodeCaseList):
        yield from _of_cases(report)
    if card.what_to_do is not None:  # a report of this kind has no `avoid` to prove them with
        fixes = replace(card.what_to_do.fixes, avoid=())
        card = replace(card, what_to_do=replace(card.what_to_do, fixes=fixes))
    yield from _of_assessment(report.assessment)
    yield from _of_card(card, report.outcome, report.effects, "/rows")
    yield from of_texts("assumed", report.assumptions, "/assumptions")


def _of_cases(report: NodeCaseList) -> Iterator[BriefStatement]:
    for index, each in enumerate(report.workloads):
        entry = workload_entry(each, report.noun)
        text = ". ".join((entry.title, *(f"{row.label}: {row.text}" for row in entry.rows)))
        yield BriefStatement(each.fragility, text, f"/workloads/{index}")
    for index, case in enumerate(report.cases):
        yield BriefStatement(
            case.outcome, f"{case.name}: {case.cause or case.outcome}", f"/cases/{index}"
        )


def _of_assessment(assessment: Assessment) -> Iterator[BriefStatement]:
    """Yield the worst risks. The card's rows have the doubts."""
    for index, risk in enumerate(assessment.risks[:_MAX_RISKS]):
        yield BriefStatement(risk.code, risk.message, f"/assessment/risks/{index}")


def _of_card(
    card: Card, outcome: str, effects: Sequence[Effect], proof: str = "/worst/timeline"
) -> Iterator[BriefStatement]:
    """Yield the card of one simulation. At least one statement has the `outcome` as its code."""
    for row in visible_rows(card.rows):
        if is_warning(row):
            yield row_statement("note", row, "/warnings")
        else:
            yield row_statement(outcome, row, proof)
    yield from of_effects(effects, serious=True)
    moments = (f"At {moment.time}, {moment.text}" for moment in card.timeline)
    yield from of_texts(outcome, moments, proof)
    yield as_fallback(BriefStatement(outcome, f"The outcome is: {outcome}", proof))
    yield from of_outlook(outcome, card, "/outlook")
    yield from fix_statements(card.what_to_do, "", "fixes")
    yield from of_effects(effects, serious=False)
    yield from _hidden_warnings(card.rows)


def _hidden_warnings(rows: Iterable[Row]) -> Iterator[BriefStatement]:
    for row in rows:
        if row.is_detail and is_warning(row):
            # Harm is only a detail if the verdict or another row has it.
            yield replace(
                row_statement("note", row, "/warnings"), is_fallback=row.label is Label.HARM
            )
