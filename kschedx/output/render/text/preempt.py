"""Renders the report of `kschedx preempt` for the terminal.

The short answer is the "card": whether evictions help, the facts, and the fixes. --details adds the
scheduler's steps: the nodes that it tried, the "candidates" on which evictions would make room, and
how it compares them.
"""

from typing import Final

from kschedx.base.words import format_count, join_names
from kschedx.diagnosis.forecasts.if_pods_leave import Victim
from kschedx.output.render.text.card import render_card
from kschedx.output.render.text.page import Page, Style, new_table, write_omitted_count, write_rows
from kschedx.output.reports.cards.preempt import preempt_card
from kschedx.output.reports.preempt import PreemptReport
from kschedx.output.reports.preempt_dry_run import COMPARISON_HEADING, CRITERIA_HEADERS

_MAX_CANDIDATES: Final = 8
_MAX_VICTIMS: Final = 12


def render_preempt(report: PreemptReport, style: Style) -> str:
    """Render the report as text, wrapped to the style's width."""
    if style.details:
        return render_card(preempt_card(report), style, lambda page: _write_details(page, report))
    return render_card(preempt_card(report), style)


def _write_details(page: Page, report: PreemptReport) -> None:
    """Write what --details adds: Kueue's evictions, the scheduler's dry run and its effects."""
    if rows := report.evicted_workloads:
        page.blank_line()
        write_rows(page, [("priority", "evicted", "ClusterQueue"), *rows], right=[0], header=True)
    page.paragraphs_after_gap(report.dry_run_paragraphs())
    if report.candidates:
        _write_candidates(page, report)
    if len(report.candidates) > 1:
        _write_comparison(page, report)
    page.paragraphs_after_gap(report.consequence_paragraphs())


def _write_candidates(page: Page, report: PreemptReport) -> None:
    """Write the table of the candidate nodes, the best first, with the pods evicted on each."""
    page.blank_line()
    candidates = new_table(
        ["", "node", "evicts", "PDB violations", "spared"], right=["PDB violations"]
    )
    for rank, candidate in enumerate(report.candidates[:_MAX_CANDIDATES], start=1):
        candidates.add_row(
            str(rank),
            candidate.node,
            _format_victims(candidate.victims),
            str(candidate.violations) if report.budgets_read else "not known",
            join_names([pod.key for pod in candidate.spared]),
        )
    page.write(candidates, indent=2)
    write_omitted_count(page, len(report.candidates) - _MAX_CANDIDATES, "candidate")


def _format_victims(victims: tuple[Victim, ...]) -> str:
    """Return the text of a table cell, with one line for each of the first victims."""
    lines = [victim.text for victim in victims[:_MAX_VICTIMS]]
    if omitted_count := len(victims) - len(lines):
        lines.append(f"and {format_count(omitted_count, 'more pod')}")
    return "\n".join(lines)


def _write_comparison(page: Page, report: PreemptReport) -> None:
    """Write each candidate's values for the criteria by which the scheduler picks a node."""
    page.heading(COMPARISON_HEADING)
    comparison = new_table(["node", *CRITERIA_HEADERS], right=CRITERIA_HEADERS)
    for candidate in report.candidates[:_MAX_CANDIDATES]:
        comparison.add_row(candidate.node, *report.criteria_values(candidate))
    page.write(comparison, indent=2)
