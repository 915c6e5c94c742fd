"""Renders the report of a simulated drain or node upgrade for the terminal.

The short answer is the "card": the verdict, the facts that decide it, and the fixes. --details adds
a timeline and a table of the PodDisruptionBudgets, which this module lays out.
"""

from collections.abc import Sequence
from functools import partial
from typing import Final

from rich.text import Text

from kschedx.changes.scenarios.drain.report import BudgetUse, why_short
from kschedx.model.cluster.clock import format_duration
from kschedx.output.render.text.card import render_card
from kschedx.output.render.text.page import (
    Page,
    Style,
    new_table,
)
from kschedx.output.reports.cards.drain import drain_card
from kschedx.output.reports.drain import DrainReport

_MAX_EVENTS: Final = 30
_MAX_ROWS: Final = 20


def render_drain(report: DrainReport, style: Style) -> str:
    """Render a drain report as text. Only commands and long names exceed the width."""
    card = drain_card(report, details=style.details)
    if style.details:
        return render_card(card, style, partial(write_details, report=report))
    return render_card(card, style)


def write_details(page: Page, report: DrainReport) -> None:
    """Write what --details adds to the card of a drain.

    The details describe the simulation in which events happen in the least favourable order.
    """
    run = report.worst
    page.heading(report.title)
    may_get_stuck = report.outcome.is_problem
    if not may_get_stuck:
        page.write_prose(f"The {report.noun} takes {format_duration(run.seconds)}.", indent=2)
    events = [
        (format_duration(event.at_seconds), event.message, event.detail) for event in run.timeline
    ]
    page.timeline(events, max_events=_MAX_EVENTS)
    losses = [
        f"{loss.workload}: {why_short(loss)}" for loss in run.short_workloads if why_short(loss)
    ]
    bullets = [run.reason, *run.not_checked, *run.held_by[:_MAX_ROWS], *losses[:_MAX_ROWS]]
    if len(report.blocking_budgets) > 1:
        bullets.append(f"blocking budgets: {', '.join(report.blocking_budgets)}")
    if run.lost_claims:
        bullets.append(f"claims that lose their data: {', '.join(run.lost_claims)}")
    for bullet in filter(None, bullets):
        page.write_prose(bullet, indent=2, prefix="- ")
    _write_budgets(page, run.budgets)
    assumptions = [("Assumed", text) for text in report.assumptions]
    page.paragraphs_after_gap([*assumptions, ("Simulated", report.search.message)])


def _write_budgets(page: Page, budgets: Sequence[BudgetUse]) -> None:
    """Write the table of the PodDisruptionBudgets that cover pods on the drained nodes."""
    if not budgets:
        return
    page.blank_line()
    number_columns = ["pods", "Ready", "needs", "allowed", "refused"]
    budget_table = new_table(["PodDisruptionBudget", "rule", *number_columns], right=number_columns)
    for usage in budgets[:_MAX_ROWS]:
        counts = (usage.pods, usage.healthy, usage.needed, usage.allowed, usage.refused)
        budget_table.add_row(usage.budget, usage.rule, *map(str, counts))
    page.write(budget_table, indent=2)
    if len(budgets) > _MAX_ROWS:
        page.write(Text(f"... {len(budgets) - _MAX_ROWS} more, all in -o json"), indent=2)
