"""Renders the reports of `kschedx simulate-upgrade` on rollouts for the terminal.

A report is about the rollout of one workload, or lists several. The short answer is the "card": the
verdict, the facts that decide it, and the fixes. This module lays out what --details adds, such as
the full timeline and the changes that were tried and do not help.
"""

from collections.abc import Sequence
from functools import partial
from typing import Final

from rich.text import Text

from kschedx.base.record import replace
from kschedx.base.words import format_count
from kschedx.changes.scenarios.rollout.report import PolicyOutcome, TimelineEntry
from kschedx.model.cluster.clock import format_time
from kschedx.output.render import tones
from kschedx.output.render.text.card import render_card
from kschedx.output.render.text.page import Page, Style, new_table
from kschedx.output.reports.cards.upgrade import rollout_card, rollout_list_card
from kschedx.output.reports.outcome_words import RolloutOutcome
from kschedx.output.reports.upgrade import RolloutList, RolloutReport

_MAX_EVENTS: Final = 40


def render_upgrade(report: RolloutReport | RolloutList, style: Style) -> str:
    """Render a report on rollouts as text. Only commands and long names exceed the width."""
    if isinstance(report, RolloutList):
        card = rollout_list_card(report, details=style.details)
        write_more = partial(_write_list_details, report=report)
    else:
        card = rollout_card(report)
        write_more = partial(write_details, report=report)
    if style.details:  # the details have the whole timeline, so the card's short one is dropped
        return render_card(replace(card, timeline=()), style, write_more)
    return render_card(card, style)


def write_details(page: Page, report: RolloutReport) -> None:
    """Write what --details adds to the card of a rollout."""
    _write_events(page, report)
    if report.policies:
        _write_policies(page, report.policies)
    if report.failed_edits:
        page.heading("What would not help (each simulated)")
    for failed_edit in report.failed_edits:
        page.write_prose(f"{failed_edit.message}: {failed_edit.reason}", indent=2, prefix="- ")
    assumptions = [("Assumed", text) for text in report.assumptions]
    page.paragraphs_after_gap([*assumptions, ("Simulated", report.search_summary)])


def _write_events(page: Page, report: RolloutReport) -> None:
    """Write the timeline of the worst-case rollout and how it ends.

    If the problem depends on timing, also write the events that differ in a run without the
    problem.
    """
    run = report.worst
    page.heading(report.title)
    _write_timeline(page, run.timeline)
    for line in dict.fromkeys(
        filter(None, (run.reason, *run.not_checked, *report.ending_sentences))
    ):
        page.write_prose(line, indent=2, prefix="- ")
    if report.best is not None:
        page.heading(report.best_case_heading)
        _write_timeline(page, report.differing_best_case_events())


def _write_timeline(page: Page, events: Sequence[TimelineEntry]) -> None:
    rows = [(format_time(event.at_seconds), event.message, event.detail) for event in events]
    page.timeline(rows, max_events=_MAX_EVENTS)


def _write_policies(page: Page, policies: Sequence[PolicyOutcome]) -> None:
    """Write how the rollout ends with the real scheduler and with proposed variants of it.

    The first of `policies` is the real scheduler.
    """
    page.blank_line()
    page.write(
        Text(
            "Would another scheduling queue help? (hold and reserve are not in Kubernetes)",
            style="heading",
        )
    )
    comparison = new_table(["", *(result.policy for result in policies)])
    comparison.add_row("outcome", *(_outcome_cell(result) for result in policies))
    page.write(comparison, indent=2)
    today, *proposals = policies
    names_by_reason: dict[str, list[str]] = {}
    for proposal in proposals:
        if proposal.reason not in ("", today.reason):  # the verdict has today's reason already
            names_by_reason.setdefault(proposal.reason, []).append(proposal.policy)
    for reason, names in names_by_reason.items():
        page.write(Text(f"{', '.join(names)}: {reason}", style="quiet"), indent=4)


def _outcome_cell(policy: PolicyOutcome) -> Text:
    if policy.outcome is None:
        return Text("does not apply", style="quiet")
    word = RolloutOutcome.of(policy.outcome)
    return Text(word.value, style=tones.BY_ROLLOUT_OUTCOME[word])


def _write_list_details(page: Page, report: RolloutList) -> None:
    """Write what --details adds to a list of rollouts: which added node helps, and assumptions."""
    if report.room:
        page.heading("Rollouts that complete with one more node")
    for added_node, count in report.room.items():
        page.write_prose(
            f"{added_node}: {format_count(count, 'rollout') if count else 'none'}", indent=2
        )
    page.paragraphs_after_gap(("Assumed", text) for text in report.assumptions)
