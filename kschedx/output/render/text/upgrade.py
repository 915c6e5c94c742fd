"""Renders a RolloutReport or a RolloutList as text."""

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
from kschedx.output.render.text.page import Page, Style, table
from kschedx.output.reports.cards.upgrade import rollout_card, rollout_list_card
from kschedx.output.reports.upgrade import RolloutList, RolloutReport

_MAX_EVENTS: Final = 40


def render_upgrade(report: RolloutReport | RolloutList, style: Style) -> str:
    """Render a report on rollouts as text. Only commands and long names exceed the width."""
    if isinstance(report, RolloutList):
        card = rollout_list_card(report, details=style.details)
        more = partial(_write_list_details, report=report)
    else:
        card = rollout_card(report)
        more = partial(write_details, report=report)
    if style.details:  # the whole timeline follows
        return render_card(replace(card, timeline=()), style, more)
    return render_card(card, style)


def write_details(page: Page, report: RolloutReport) -> None:
    """Write what --details adds to the card of a rollout."""
    _write_events(page, report)
    if report.policies:
        _write_policies(page, report.policies)
    if report.failed_edits:
        page.heading("What would not help (each simulated)")
    for failed in report.failed_edits:
        page.prose(f"{failed.message}: {failed.reason}", indent=2, prefix="- ")
    assumed = [("Assumed", text) for text in report.assumptions]
    page.block([*assumed, ("Simulated", report.search_summary)])


def _write_events(page: Page, report: RolloutReport) -> None:
    """Write the timeline of the worst-case rollout and how it ends.

    If the problem depends on timing, also write the events that differ in a run without the
    problem.
    """
    run = report.worst
    page.heading(report.title)
    _write_timeline(page, run.timeline)
    for line in dict.fromkeys(filter(None, (run.reason, *run.not_checked, *report.ending))):
        page.prose(line, indent=2, prefix="- ")
    if report.best is not None:
        page.heading(report.alternative)
        _write_timeline(page, report.difference())


def _write_timeline(page: Page, events: Sequence[TimelineEntry]) -> None:
    rows = [(format_time(event.at_seconds), event.message, event.detail) for event in events]
    page.timeline(rows, max_events=_MAX_EVENTS)


def _write_policies(page: Page, policies: Sequence[PolicyOutcome]) -> None:
    page.gap()
    page.write(Text("Today's scheduler, and two proposals that no release has", style="heading"))
    compared = table(["", *(each.policy for each in policies)])
    compared.add_row("outcome", *(_outcome(each) for each in policies))
    page.write(compared, indent=2)
    today, *others = policies
    by_reason: dict[str, list[str]] = {}
    for each in others:
        if each.reason not in ("", today.reason):  # that one is in the verdict
            by_reason.setdefault(each.reason, []).append(each.policy)
    for reason, names in by_reason.items():
        page.write(Text(f"{', '.join(names)}: {reason}", style="quiet"), indent=4)


def _outcome(policy: PolicyOutcome) -> Text:
    if policy.outcome is None:
        return Text("does not apply", style="quiet")
    return Text(policy.outcome.value, style=tones.ROLLOUTS[policy.outcome])


def _write_list_details(page: Page, report: RolloutList) -> None:
    if report.room:
        page.heading("Rollouts that complete with one more node")
    for node, count in report.room.items():
        page.prose(f"{node}: {format_count(count, 'rollout') if count else 'none'}", indent=2)
    page.block(("Assumed", text) for text in report.assumptions)
