"""Builds the card of `kschedx simulate-drain` and `kschedx simulate-upgrade --nodes`.

A "card" is an answer as people read it, in any output format. This one says whether the drain
completes, what it does to each workload's Ready pods, and what to do about it.
"""

from collections.abc import Iterator
from typing import Final

from kschedx.advice.fixes import Fixes
from kschedx.changes.scenarios.drain.report import why_short
from kschedx.model.cluster.clock import format_duration
from kschedx.output.reports.cards.card import (
    Bullets,
    Card,
    Line,
    Paragraphs,
    Section,
    Table,
    Timeline,
    WhatToDo,
    bullets,
    section,
)
from kschedx.output.reports.cards.simulation import method_section, tone_of
from kschedx.output.reports.drain import DrainReport

_MAX_EVENTS: Final = 30
_MAX_ROWS: Final = 20


def drain_card(report: DrainReport, *, details: bool = False) -> Card:
    """Return the card of a drain or a node upgrade. `details` stands for --details."""
    # `searched_for_fixes` means that the drain gets stuck, and that kschedx has searched for fixes.
    fixes = Fixes(
        items=report.fixes,
        avoid=report.avoid if report.searched_for_fixes or details else (),
        rejected=report.rejected_fixes,
        check=report.check_rows,
    )
    heading = "What to do" if report.has_begun else f"What to do before the {report.noun}"
    return Card(
        verdict=report.message,
        tone=tone_of(report.assessment),
        rows=report.rows,
        effect_table=report.assessment.effect_table(report.effects),
        outlook=report.outlook,
        what_to_do=WhatToDo(fixes, heading, is_fix_needed=report.searched_for_fixes),
        footer_sentences=(report.footer, *report.limits),
    )


def drain_details(report: DrainReport) -> Iterator[Section]:
    """Yield the course of a drain, and how it was found."""
    yield from drain_course(report)
    yield method_section(report.assumptions, report.search.message)


def drain_course(report: DrainReport, proof: str = "") -> Iterator[Section]:
    """Yield the events and the budgets of a drain, for the least favourable order of events.

    `proof` is the JSON Pointer to the report, which is empty at the top level.
    """
    run = report.worst
    duration = Line(f"The {report.noun} takes {format_duration(run.seconds)}.")
    holders = [Line(text, "held-by", f"{proof}/worst/blocked") for text in run.held_by]
    losses = [
        Line(f"{loss.workload}: {why}") for loss in run.short_workloads if (why := why_short(loss))
    ]
    lists = []
    if len(report.blocking_budgets) > 1:
        lists.append(f"blocking budgets: {', '.join(report.blocking_budgets)}")
    if run.lost_claims:
        lists.append(f"claims that lose their data: {', '.join(run.lost_claims)}")
    yield section(
        Paragraphs([] if report.outcome.is_problem else [duration]),
        Timeline(run, run.timeline, _MAX_EVENTS, format_duration),
        bullets((run.reason, *run.not_checked)),
        Bullets(holders, _MAX_ROWS),
        Bullets(losses, _MAX_ROWS),
        bullets(lists),
        heading=report.title,
        name="What happens",
    )
    rows = []
    for use in run.budgets:
        counts = (use.pods, use.healthy, use.needed, use.allowed, use.refused)
        rows.append((use.budget, use.rule, *map(str, counts)))
    columns = ["PodDisruptionBudget", "rule", "pods", "Ready", "needs", "allowed", "refused"]
    describe_omitted = "... {} more, all in -o json".format
    budgets = Table(rows, _MAX_ROWS, describe_omitted, columns=columns, numbers=columns[2:])
    yield section(budgets, name="Disruption budgets")
