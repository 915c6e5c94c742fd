"""Renders a RolloutReport or a RolloutList as text."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Final

from rich.text import Text

from kschedx.api.words import format_count
from kschedx.cluster.clock import format_time
from kschedx.render import tones
from kschedx.render.text.fixes import write_simulated
from kschedx.render.text.page import Page, Style, table
from kschedx.reports.upgrade import RolloutList, RolloutReport
from kschedx.simulate.scenarios.rollout.report import PolicyOutcome, TimelineEntry

_MAX_EVENTS: Final = 40


def render_upgrade(report: RolloutReport | RolloutList, style: Style) -> str:
    """Render a report on simulated rollouts as text.

    Lines are wrapped to the style's width, except for shell commands.
    """
    page = Page(style)
    if isinstance(report, RolloutList):
        _write_list(page, report)
    else:
        _write_rollout(page, report)
    return page.text()


def _write_rollout(page: Page, report: RolloutReport) -> None:
    page.write(Text(report.title, style="headline"))
    page.head(report, style=tones.of_report(report))
    if report.worst.timeline or report.ending:
        page.gap()
    _write_timeline(page, report.worst.timeline)
    for line in report.ending:
        page.write(Text(line), indent=9)
    if report.best is not None:
        page.gap()
        page.write(Text(report.alternative, style="heading"))
        _write_timeline(page, report.difference())
    if report.policies:
        _write_policies(page, report.policies)
    write_simulated(page, report.fixes, report.avoid)
    if report.failed_edits:
        page.gap()
        page.write(Text("What would not help (each simulated)", style="heading"))
        for failed in report.failed_edits:
            page.write(Text(f"{failed.message}: {failed.reason}"), indent=2)
    assumed = [("Assumed", text) for text in report.assumptions]
    page.block([*assumed, ("Simulated", report.search_summary)])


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
        if each.reason not in ("", today.reason):  # that one is in the headline
            by_reason.setdefault(each.reason, []).append(each.policy)
    for reason, names in by_reason.items():
        page.write(Text(f"{', '.join(names)}: {reason}", style="quiet"), indent=4)


def _outcome(policy: PolicyOutcome) -> Text:
    if policy.outcome is None:
        return Text("does not apply", style="quiet")
    return Text(policy.outcome.value, style=tones.ROLLOUTS[policy.outcome])


def _write_list(page: Page, report: RolloutList) -> None:
    page.head(report, style=tones.of_report(report))
    if report.rollouts:
        page.gap()
        rows = table(["outcome", "workload", *(["step"] if report.outcome.finding else []), "why"])
        for rollout in report.rollouts:
            outcome = Text(rollout.outcome.value, style=tones.ROLLOUTS[rollout.outcome])
            step = f"{rollout.step}/{rollout.steps}" if rollout.outcome.finding else ""
            steps = [step] if report.outcome.finding else []
            rows.add_row(outcome, str(rollout.workload), *steps, rollout.message)
        page.write(rows, indent=2)
    if report.room:
        page.gap()
        page.write(Text("Rollouts that complete with one more node", style="heading"))
        for node, count in report.room.items():
            rollouts = format_count(count, "rollout") if count else "none"
            page.write(Text(f"{node}: {rollouts}"), indent=2)
    page.block(("Assumed", text) for text in report.assumptions)
