"""Turns the reports of simulations, such as rollouts and drains, into statements for an AI agent.

A statement has a code, a text and a proof, which is a JSON Pointer to its evidence in the full
report. The most important statements come first, because a long answer is cut at the end.

Most statements come from the report's "card", which is the short answer that a terminal shows. An
"effect" is what the simulated change does to the Ready pods of one workload. A "fallback" is
dropped later if an earlier statement has the same code and proof.
"""

from collections.abc import Iterable, Iterator, Sequence
from typing import Final

from kschedx.base.record import replace
from kschedx.changes.verdicts.assessment import Assessment
from kschedx.output.render.statements.statement import (
    BriefStatement,
    as_fallback,
    change_statements,
    detail_statements,
    effect_statements,
    fix_statements,
    outlook_statements,
    row_statement,
    text_statements,
    visible_rows,
)
from kschedx.output.reports.cards.card import Card
from kschedx.output.reports.cards.drain import drain_card, drain_details
from kschedx.output.reports.cards.fragile import workload_entry
from kschedx.output.reports.cards.upgrade import (
    rollout_card,
    rollout_details,
    rollout_list_card,
    rollout_list_details,
)
from kschedx.output.reports.cards.what_if import what_if_card, what_if_details
from kschedx.output.reports.drain import DrainReport
from kschedx.output.reports.outcome_words import DrainOutcome, RolloutOutcome, WhatIfOutcome
from kschedx.output.reports.simulation import is_warning
from kschedx.output.reports.upgrade import RolloutList, RolloutReport
from kschedx.output.reports.what_if import NodeCaseList, WhatIfReport
from kschedx.replay.simulate.effect import Effect
from kschedx.rows.row import Label, Row

_MAX_RISKS: Final = 8


def rollout_list_statements(report: RolloutList) -> Iterator[BriefStatement]:
    """Yield the statements for a list of rollouts, with one for each workload's outcome."""
    card = rollout_list_card(report)
    yield from (row_statement("note", row, "/rows") for row in visible_rows(card.rows))
    yield from effect_statements(report.effects, serious=True)
    for index, rollout in enumerate(report.rollouts):
        text = ": ".join(filter(None, (str(rollout.workload), rollout.message)))
        yield BriefStatement(RolloutOutcome.of(rollout.outcome), text, f"/rollouts/{index}")
        yield from (row_statement("note", row, f"/rollouts/{index}/rows") for row in rollout.rows)
    yield from outlook_statements("note", card, "/rollouts")
    yield from _detail_warning_statements(card.rows)
    yield BriefStatement("note", report.footer, "/rollouts")
    yield from detail_statements(rollout_list_details(report))


def rollout_statements(report: RolloutReport) -> Iterator[BriefStatement]:
    """Yield the statements for one rollout: its risks, its card, its end and its assumptions."""
    yield from _risk_statements(report.assessment)
    outcome = RolloutOutcome.of(report.outcome)
    yield from _card_statements(rollout_card(report), outcome, report.effects)
    yield BriefStatement("note", report.title, "/change")
    yield from detail_statements(rollout_details(report))
    yield BriefStatement(
        "note", f"the controller was {report.controller_basis.phrase}", "/controllerBasis"
    )


def drain_statements(report: DrainReport) -> Iterator[BriefStatement]:
    """Yield the statements for a drain: its risks, its card, what blocks it and its assumptions."""
    yield from _risk_statements(report.assessment)
    outcome = DrainOutcome.of(report.outcome)
    yield from _card_statements(drain_card(report, details=True), outcome, report.effects)
    yield from detail_statements(drain_details(report))


def what_if_statements(report: WhatIfReport) -> Iterator[BriefStatement]:
    """Yield the statements for a script, for a failure of nodes, or for a search for a maximum."""
    card = what_if_card(report)
    if isinstance(report, NodeCaseList):
        yield from _case_statements(report)
    if card.what_to_do is not None:
        # Leave out the harmful fixes, because this report has no "/avoid" for their proofs.
        fixes = replace(card.what_to_do.fixes, avoid=())
        card = replace(card, what_to_do=replace(card.what_to_do, fixes=fixes))
    yield from _risk_statements(report.assessment)
    yield from _card_statements(card, WhatIfOutcome.of(report.outcome), report.effects, "/rows")
    yield from change_statements(report.assessment.changes)
    yield from detail_statements(what_if_details(report))


def _case_statements(report: NodeCaseList) -> Iterator[BriefStatement]:
    """Yield the fragile workloads, and the outcome of each case, such as the loss of one node."""
    for index, workload in enumerate(report.workloads):
        entry = workload_entry(workload, report.noun)
        text = ". ".join((entry.title, *(f"{row.label}: {row.text}" for row in entry.rows)))
        yield BriefStatement(workload.fragility, text, f"/workloads/{index}")
    for index, case in enumerate(report.cases):
        outcome = WhatIfOutcome.of(case.outcome)
        yield BriefStatement(outcome, f"{case.name}: {case.cause or outcome}", f"/cases/{index}")


def _risk_statements(assessment: Assessment) -> Iterator[BriefStatement]:
    """Yield the worst risks of the change. Its doubts are omitted, as the card's rows have them."""
    for index, risk in enumerate(assessment.risks[:_MAX_RISKS]):
        yield BriefStatement(risk.code, risk.message, f"/assessment/risks/{index}")


def _card_statements(
    card: Card, outcome: str, effects: Sequence[Effect], proof: str = "/worst/timeline"
) -> Iterator[BriefStatement]:
    """Yield the statements for the card of one simulation, and for its `effects`.

    At least one statement has the `outcome`, such as "deadlock", as its code. `proof` points to the
    evidence for that outcome.
    """
    for row in visible_rows(card.rows):
        if is_warning(row):
            yield row_statement("note", row, "/rows")
        else:
            yield row_statement(outcome, row, proof)
    yield from effect_statements(effects, serious=True)
    moments = (f"At {moment.time}, {moment.text}" for moment in card.timeline)
    yield from text_statements(outcome, moments, proof)
    yield as_fallback(BriefStatement(outcome, f"The outcome is: {outcome}", proof))
    yield from outlook_statements(outcome, card, "/outlook")
    yield from fix_statements(card.what_to_do, parent="", key="fixes")  # at the report's top level
    yield from effect_statements(effects, serious=False)
    yield from _detail_warning_statements(card.rows)


def _detail_warning_statements(rows: Iterable[Row]) -> Iterator[BriefStatement]:
    """Yield the side effects, obstacles and doubts that a terminal shows only with --details."""
    for row in rows:
        if row.is_detail and is_warning(row):
            # A Harm row is a detail only if the verdict or another row already names the harm.
            is_repetition = row.label is Label.HARM
            yield replace(row_statement("note", row, "/rows"), is_fallback=is_repetition)
