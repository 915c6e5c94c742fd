"""Renders the report of a simulated drain or node upgrade as an HTML page.

The page begins with the "card", which is the short answer that a terminal shows. Below it, a
timeline shows the pods of each node over time, for the least favourable order of events.
"""

from typing import Final

from kschedx.changes.scenarios.drain.report import DrainRun, why_short
from kschedx.model.cluster.clock import format_duration
from kschedx.output.render.html.lanes import LanePeriod, PeriodCollector, draw_lanes, event_table
from kschedx.output.render.html.markup import Markup
from kschedx.output.render.html.page import bullets, page, paragraphs, section, table
from kschedx.output.reports.cards.drain import drain_card
from kschedx.output.reports.drain import DrainReport

_MAX_ROWS: Final = 400
_STATE_AFTER_EVENT: Final = {
    "evicted": "stopping",
    "refused": "stopping",
    "pending": "pending",
    "ready": "running",
    "not-ready": "starting",
    "volume-in-use": "starting",
}
"""For each type of event, the state in which the timeline draws the pod from then on."""


def render_drain(report: DrainReport, source: str) -> str:
    """Render a drain's card, its timeline, and its effect on disruption budgets.

    `source` names the input for the footer, such as "context prod".
    """
    run = report.worst
    assumed = [("Assumed", text) for text in report.assumptions]
    losses = [
        f"{loss.workload}: {why_short(loss)}"
        for loss in run.workloads_losing_pods
        if why_short(loss)
    ]
    lines = filter(
        None, (run.reason, *run.not_checked, *run.held_by[:_MAX_ROWS], *losses[:_MAX_ROWS])
    )
    events = event_table(run.timeline, format_duration)
    return page(
        drain_card(report),
        section("What happens", bullets(lines), _draw_timeline(run), events),
        section("Disruption budgets", _budget_table(run)),
        section("How this was found", paragraphs([*assumed, ("Simulated", report.search.message)])),
        source=source,
        title=report.title,
    )


def _draw_timeline(run: DrainRun) -> Markup:
    """Draw the timeline. The pods that block the drain are marked as stuck."""
    collector = PeriodCollector(run.timeline[0].at_seconds if run.timeline else 0)
    for event in run.timeline:
        state = _STATE_AFTER_EVENT.get(event.event)
        if state is None:
            continue
        # One event may cover several pods. `places` has their nodes, and `until` has the times at
        # which they stop, if the event deletes them.
        stop_times = event.until or (None,) * len(event.pods)
        for pod, node, stop_time in zip(event.pods, event.places, stop_times, strict=False):
            period = LanePeriod(node, (pod,), state, event.at_seconds, stop_time, event.message)
            collector.begin_period(pod, period)
    blocked_pods = [blocked.pod for blocked in run.blocked]
    return draw_lanes(collector.periods(blocked_pods), format_duration)


def _budget_table(run: DrainRun) -> Markup:
    columns = ["budget", "rule", "pods", "Ready", "needs", "allowed", "refused"]
    rows = []
    for budget in run.budgets[:_MAX_ROWS]:
        counts = (budget.pods, budget.healthy, budget.needed, budget.allowed, budget.refused)
        rows.append((budget.budget, budget.rule, *map(str, counts)))
    return table("Disruption budgets", columns, rows, numbers=columns[2:])
