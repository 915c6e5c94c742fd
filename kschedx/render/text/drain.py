"""Renders a DrainReport as text."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Final

from rich.text import Text

from kschedx.cluster.clock import format_duration
from kschedx.cluster.readiness import WorkloadReadiness
from kschedx.render import tones
from kschedx.render.text.fixes import write_simulated
from kschedx.render.text.page import Page, Style, table
from kschedx.reports.drain import DrainReport
from kschedx.simulate.scenarios.drain.report import BudgetUse

_MAX_EVENTS: Final = 30
_MAX_ROWS: Final = 20


def render_drain(report: DrainReport, style: Style) -> str:
    """Render a drain report as text.

    Lines are wrapped to the style's width, except for shell commands.
    """
    page = Page(style)
    run = report.worst
    page.write(Text(report.title, style="headline"))
    page.head(report, style=tones.of_report(report))
    if run.held_by:
        page.gap()
        for line in run.held_by[:_MAX_ROWS]:
            page.write(Text(line), indent=2)
    _write_workloads(page, run.workloads)
    write_simulated(page, report.fixes, report.avoid)
    events = [(format_duration(e.at_seconds), e.message, e.detail) for e in run.timeline]
    if events:
        page.gap()
    page.timeline(events, max_events=_MAX_EVENTS)
    _write_budgets(page, run.budgets)
    assumed = [("Assumed", text) for text in report.assumptions]
    page.block([*assumed, ("Simulated", report.search.message)])
    return page.text()


def _write_workloads(page: Page, workloads: Sequence[WorkloadReadiness]) -> None:
    """Write a table of the workloads that lose Ready pods during the drain.

    It shows the number of Ready pods before the drain, the lowest number, and the number at the
    end.
    """
    shown = [each for each in workloads if min(each.lowest, each.after) < each.before]
    if not shown:
        return
    page.gap()
    rows = table(
        ["Ready pods of", "before", "lowest", "end", ""], right=["before", "lowest", "end"]
    )
    for each in shown[:_MAX_ROWS]:
        why = each.reason if each.after < each.before else ""
        end = str(each.after) if each.recreated else "?"
        rows.add_row(each.workload, str(each.before), str(each.lowest), end, why)
    page.write(rows, indent=2)
    if len(shown) > _MAX_ROWS:
        page.write(Text(f"... {len(shown) - _MAX_ROWS} more, all in -o json"), indent=2)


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
