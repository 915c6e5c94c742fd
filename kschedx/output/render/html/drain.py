"""Renders a DrainReport as HTML."""

from typing import Final

from kschedx.changes.scenarios.drain.report import DrainRun
from kschedx.model.cluster.clock import format_duration
from kschedx.output.render.html.lanes import LanePeriod, PeriodCollector, event_table, lanes
from kschedx.output.render.html.markup import Markup
from kschedx.output.render.html.page import bullets, page, paragraphs, section, table
from kschedx.output.reports.cards.drain import drain_card
from kschedx.output.reports.drain import DrainReport

_MAX_ROWS: Final = 400
_STATES: Final = {
    "evicted": "stopping",
    "refused": "stopping",
    "pending": "pending",
    "ready": "running",
    "not-ready": "starting",
    "volume-in-use": "starting",
}


def render_drain(report: DrainReport, source: str) -> str:
    """Render a drain's card, its timeline, and its effect on budgets."""
    run = report.worst
    assumed = [("Assumed", text) for text in report.assumptions]
    lost = [f"{w.workload}: {w.reason}" for w in run.losing if w.reason][:_MAX_ROWS]
    lines = filter(None, (run.reason, *run.not_checked, *run.held_by[:_MAX_ROWS], *lost))
    events = event_table(run.timeline, format_duration)
    return page(
        drain_card(report),
        section("What happens", bullets(lines), _lanes(run), events),
        section("Disruption budgets", _budgets(run)),
        section("How this was found", paragraphs([*assumed, ("Simulated", report.search.message)])),
        source=source,
        title=report.title,
    )


def _lanes(run: DrainRun) -> Markup:
    pods = PeriodCollector(run.timeline[0].at_seconds if run.timeline else 0)
    for event in run.timeline:
        state = _STATES.get(event.event)
        ends = event.until or (None,) * len(event.pods)
        for pod, node, until in zip(event.pods, event.places, ends, strict=False):
            if state is not None:
                period = LanePeriod(node, (pod,), state, event.at_seconds, until, event.message)
                pods.enter(pod, period)
    stay = [each.pod for each in run.blocked]
    return lanes(pods.periods(stay), format_duration)


def _budgets(run: DrainRun) -> Markup:
    columns = ["budget", "rule", "pods", "Ready", "needs", "allowed", "refused"]
    rows = [
        (
            each.budget,
            each.rule,
            *map(str, (each.pods, each.healthy, each.needed, each.allowed, each.refused)),
        )
        for each in run.budgets[:_MAX_ROWS]
    ]
    return table("Disruption budgets", columns, rows, numbers=columns[2:])
