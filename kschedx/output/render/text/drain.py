"""Renders a DrainReport as text."""

from collections.abc import Sequence
from functools import partial
from typing import Final

from rich.text import Text

from kschedx.changes.scenarios.drain.report import BudgetUse
from kschedx.model.cluster.clock import format_duration
from kschedx.output.render.text.card import render_card
from kschedx.output.render.text.page import (
    Page,
    Style,
    table,
)
from kschedx.output.reports.cards.drain import drain_card
from kschedx.output.reports.drain import DrainReport

_MAX_EVENTS: Final = 30
_MAX_ROWS: Final = 20


def render_drain(report: DrainReport, style: Style) -> str:
    """Render a drain report as text. Only commands and long names exceed the width."""
    card = drain_card(report, details=style.details)
    return render_card(
        card, style, partial(write_details, report=report) if style.details else None
    )


def write_details(page: Page, report: DrainReport) -> None:
    """Write what --details adds to the card of a drain."""
    run = report.worst
    page.heading(report.title)
    if not report.outcome.finding:
        page.prose(
            f"The {report.noun} takes {format_duration(run.seconds)}.",
            indent=2,
        )
    events = [(format_duration(e.at_seconds), e.message, e.detail) for e in run.timeline]
    page.timeline(events, max_events=_MAX_EVENTS)
    lost = [f"{w.workload}: {w.reason}" for w in run.workloads if w.after < w.before and w.reason]
    lines = [run.reason, *run.not_checked, *run.held_by[:_MAX_ROWS], *lost[:_MAX_ROWS]]
    if report.blocking_budgets[1:]:
        lines.append(f"blocking budgets: {', '.join(report.blocking_budgets)}")
    if run.lost_claims:
        lines.append(f"claims that lose their data: {', '.join(run.lost_claims)}")
    for line in filter(None, lines):
        page.prose(line, indent=2, prefix="- ")
    _write_budgets(page, run.budgets)
    assumed = [("Assumed", text) for text in report.assumptions]
    page.block([*assumed, ("Simulated", report.search.message)])


def _write_budgets(page: Page, budgets: Sequence[BudgetUse]) -> None:
    if not budgets:
        return
    page.gap()
    numbers = ["pods", "Ready", "needs", "allowed", "refused"]
    rows = table(["PodDisruptionBudget", "rule", *numbers], right=numbers)
    for each in budgets[:_MAX_ROWS]:
        counts = (each.pods, each.healthy, each.needed, each.allowed, each.refused)
        rows.add_row(each.budget, each.rule, *map(str, counts))
    page.write(rows, indent=2)
    if len(budgets) > _MAX_ROWS:
        page.write(Text(f"... {len(budgets) - _MAX_ROWS} more, all in -o json"), indent=2)
