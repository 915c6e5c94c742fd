"""Renders a PreemptReport as text, in the order of the scheduler's steps."""

from typing import Final

from rich.text import Text

from kschedx.api.words import format_count, join_names
from kschedx.explain.forecasts.what_if import Victim
from kschedx.render import tones
from kschedx.render.text.fixes import write_what_to_do
from kschedx.render.text.page import (
    Page,
    Style,
    table,
    write_footer,
    write_remainder,
    write_rows,
    write_sentences,
)
from kschedx.reports.preempt import COMPARISON, CRITERIA, PreemptReport

_MAX_CANDIDATES: Final = 8
_MAX_VICTIMS: Final = 12


def render_preempt(report: PreemptReport, style: Style) -> str:
    """Render the report as text, wrapped to the style's width."""
    page = Page(style)
    page.prose(report.message, style=tones.of_report(report))
    write_sentences(page, report.story)
    if report.victim_rows:
        _write_evicted(page, report)
    if rows := report.evicted_workloads:
        page.gap()
        shown = rows if style.details else rows[:_MAX_VICTIMS]
        write_rows(page, [("priority", "evicted", "ClusterQueue"), *shown], right=[0], header=True)
        if rest := len(rows) - len(shown):
            page.prose(f"and {rest} more", indent=2)
    write_sentences(page, report.outlook)
    if style.details:
        page.block(report.dry_run())
        if report.candidates:
            _write_candidates(page, report)
        if len(report.candidates) > 1:
            _write_comparison(page, report)
        page.block(report.consequences())
    hint = False
    if report.fixes is not None:
        hint = write_what_to_do(page, report.fixes, solves_itself=report.solved)
    kueue = report.admission.replayed_with if report.admission is not None else None
    nodes = report.admission is None or report.admission.nodes_replayed
    used = filter(None, (kueue, report.scheduler_name if nodes else ""))
    replayed = f"Replayed with {' and '.join(used)}."
    write_footer(page, report, "Kueue was not replayed." if kueue == "" else replayed, gap=not hint)
    return page.text()


def _write_evicted(page: Page, report: PreemptReport) -> None:
    """Write a table of the evicted pods, by workload, and what happens to them afterwards."""
    shown = report.victim_rows[: None if page.style.details else _MAX_VICTIMS]
    rows = [(str(row.priority), row.pods, row.fate) for row in shown]
    page.gap()
    write_rows(page, [("priority", "evicted", "afterwards"), *rows], right=[0], header=True)
    if rest := report.victim_rows[len(shown) :]:
        lost = sum(row.lost for row in rest)
        more = format_count(sum(row.count for row in rest), "more pod")
        page.prose(f"and {more}, of which {lost} may not run again: see --details", indent=2)


def _write_candidates(page: Page, report: PreemptReport) -> None:
    page.gap()
    candidates = table(["", "node", "evicts", "PDB violations", "spared"], right=["PDB violations"])
    for place, candidate in enumerate(report.candidates[:_MAX_CANDIDATES], start=1):
        candidates.add_row(
            str(place),
            candidate.node,
            _victims(candidate.victims),
            str(candidate.violations) if report.budgets_read else "not known",
            join_names([pod.key for pod in candidate.spared]),
        )
    page.write(candidates, indent=2)
    write_remainder(page, len(report.candidates) - _MAX_CANDIDATES, "candidate")


def _victims(victims: tuple[Victim, ...]) -> str:
    lines = [victim.text for victim in victims[:_MAX_VICTIMS]]
    left = len(victims) - len(lines)
    return "\n".join([*lines, f"and {format_count(left, 'more pod')}"] if left else lines)


def _write_comparison(page: Page, report: PreemptReport) -> None:
    page.gap()
    page.write(Text(COMPARISON, style="heading"))
    figures = table(["node", *CRITERIA], right=CRITERIA)
    for candidate in report.candidates[:_MAX_CANDIDATES]:
        figures.add_row(candidate.node, *report.figures(candidate))
    page.write(figures, indent=2)
