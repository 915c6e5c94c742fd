"""Renders a RolloutReport or a RolloutList as HTML."""

from collections.abc import Sequence
from typing import Final

from kschedx.base.words import format_count
from kschedx.changes.scenarios.rollout.report import PolicyOutcome, RolloutRun
from kschedx.model.cluster.clock import format_time
from kschedx.output.render import tones
from kschedx.output.render.html.lanes import LanePeriod, PeriodCollector, event_table, lanes
from kschedx.output.render.html.markup import Markup, tag
from kschedx.output.render.html.page import bullets, page, paragraphs, section, table
from kschedx.output.reports.cards.upgrade import rollout_card, rollout_list_card
from kschedx.output.reports.upgrade import RolloutList, RolloutReport


def render_rollout(report: RolloutReport, source: str) -> str:
    """Render a rollout's card, its timeline, its final state, and the timeline with each fix."""
    run = report.worst
    failed = [f"{each.message}: {each.reason}" for each in report.failed_edits]
    with_fixes = (
        _timeline(f"What happens with fix {number}", each)
        for number, each in enumerate(report.with_fixes, start=1)
    )
    ending = dict.fromkeys(filter(None, (run.reason, *run.not_checked, *report.ending)))
    assumed = [("Assumed", text) for text in report.assumptions]
    return page(
        rollout_card(report),
        section(
            "What happens", _lanes(run), bullets(ending), event_table(run.timeline, format_time)
        ),
        _timeline(report.alternative, report.best) if report.best is not None else "",
        *with_fixes,
        section("What would not help (each simulated)", bullets(failed)),
        _policies(report.policies),
        section("How this was found", paragraphs([*assumed, ("Simulated", report.search_summary)])),
        source=source,
        title=report.title,
    )


def _timeline(heading: str, run: RolloutRun) -> Markup:
    return section(heading, _lanes(run, legend=False), event_table(run.timeline, format_time))


def _lanes(run: RolloutRun, *, legend: bool = True) -> Markup:
    """Draw the timeline of a rollout, with the old pods that it never replaces."""
    events = [entry for entry in run.timeline if entry.event in _STATES]
    if not events:
        return Markup()
    pods = PeriodCollector(run.timeline[0].at_seconds)
    for state, staying in (("running", run.remaining.items()), ("other", run.room_holders)):
        for pod, node in staying:
            if not any(entry.pod == pod for entry in events):
                pods.enter(pod, LanePeriod(node, (pod,), state, pods.begin))
    # Of other workloads' pods the timeline does not say when they are Ready.
    involved = {entry.pod for entry in events if entry.event in _STARTED}.union(run.stuck)
    for entry in events:
        if entry.event == "deleted":
            pods.was_running(entry.pod, entry.node, entry.at_seconds)
        state = _STATES[entry.event]
        if entry.event == "bound" and entry.pod not in involved:
            state = "other"
        period = LanePeriod(
            entry.node, (entry.pod,), state, entry.at_seconds, entry.until, entry.message
        )
        pods.enter(entry.pod, period)
    stuck = run.stuck if run.outcome.stops else ()
    return lanes(pods.periods(stuck), format_time, legend=legend)


_STATES: Final = {
    "deleted": "stopping",
    "created": "pending",
    "arrived": "pending",
    "unschedulable": "pending",
    "bound": "starting",
    "ready": "running",
    "not-ready": "starting",
    "volume-in-use": "starting",
}
_STARTED: Final = ("ready", "not-ready", "volume-in-use")


def _policies(policies: Sequence[PolicyOutcome]) -> Markup:
    rows = [
        (
            each.policy,
            tag("span", each.outcome.value, class_=tones.ROLLOUTS[each.outcome])
            if each.outcome is not None
            else "does not apply",
            each.reason,
        )
        for each in policies
    ]
    heading = "Today's scheduler, and two proposals that no release has"
    return section(heading, table(heading, ["queue", "outcome", "why"], rows))


def render_rollouts(report: RolloutList, source: str) -> str:
    """Render the card, and a table with one row for each workload's rollout."""
    rows = [
        (
            str(rollout.workload),
            tag("span", rollout.outcome.value, class_=tones.ROLLOUTS[rollout.outcome]),
            f"{rollout.step}/{rollout.steps}" if rollout.outcome.finding else "",
            rollout.cause,
            rollout.details,
        )
        for rollout in report.rollouts
    ]
    room = [
        (node, format_count(count, "rollout") if count else "none")
        for node, count in report.room.items()
    ]
    return page(
        rollout_list_card(report),
        section(
            "Workloads", table("Workloads", ["workload", "outcome", "step", "why", "details"], rows)
        ),
        section("Rollouts that complete with one more node", paragraphs(room)),
        section("How this was found", paragraphs(("Assumed", text) for text in report.assumptions)),
        source=source,
    )
