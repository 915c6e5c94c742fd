"""Renders the report on one simulated rollout, or on several, as an HTML page.

A page begins with the "card", which is the short answer that a terminal shows. For one rollout,
timelines of the pods on their nodes follow. Each timeline shows a "run", which is the rollout
simulated in one order of events. The parameter `source` names the input for the footer.
"""

from collections.abc import Sequence
from typing import Final

from kschedx.base.words import format_count
from kschedx.changes.scenarios.rollout.report import PolicyOutcome, RolloutRun
from kschedx.changes.verdicts.risk import ChangeOutcome
from kschedx.model.cluster.clock import format_time
from kschedx.output.render import tones
from kschedx.output.render.html.lanes import LanePeriod, PeriodCollector, draw_lanes, event_table
from kschedx.output.render.html.markup import Markup, tag
from kschedx.output.render.html.page import bullets, page, paragraphs, section, table
from kschedx.output.reports.cards.upgrade import rollout_card, rollout_list_card
from kschedx.output.reports.outcome_words import RolloutOutcome
from kschedx.output.reports.upgrade import RolloutList, RolloutReport


def render_rollout(report: RolloutReport, source: str) -> str:
    """Render a rollout's card, its timeline, its final state, and the timeline with each fix."""
    worst_run = report.worst
    failed_fixes = [f"{edits.message}: {edits.reason}" for edits in report.failed_edits]
    timelines_with_fixes = (
        _timeline_section(f"What happens with fix {number}", fixed_run)
        for number, fixed_run in enumerate(report.with_fixes, start=1)
    )
    ending = dict.fromkeys(
        filter(None, (worst_run.reason, *worst_run.not_checked, *report.ending_sentences))
    )
    assumed = [("Assumed", text) for text in report.assumptions]
    return page(
        rollout_card(report),
        section(
            "What happens",
            _draw_timeline(worst_run),
            bullets(ending),
            event_table(worst_run.timeline, format_time),
        ),
        _timeline_section(report.best_case_heading, report.best) if report.best is not None else "",
        *timelines_with_fixes,
        section("What would not help (each simulated)", bullets(failed_fixes)),
        _policy_section(report.policies),
        section("How this was found", paragraphs([*assumed, ("Simulated", report.search_summary)])),
        source=source,
        title=report.title,
    )


def _timeline_section(heading: str, run: RolloutRun) -> Markup:
    return section(
        heading, _draw_timeline(run, legend=False), event_table(run.timeline, format_time)
    )


def _draw_timeline(run: RolloutRun, *, legend: bool = True) -> Markup:
    """Draw the timeline of a rollout, with the old pods that it never replaces."""
    events = [entry for entry in run.timeline if entry.event in _STATE_AFTER_EVENT]
    if not events:
        return Markup()
    collector = PeriodCollector(run.timeline[0].at_seconds)

    # Two kinds of pods get a bar for the whole time if they have no event: the old pods that are
    # never replaced, and the other pod that holds most of the room that a stuck pod lacks.
    pods_with_events = {entry.pod for entry in events}
    for state, pods_and_nodes in (("running", run.remaining.items()), ("other", run.room_holders)):
        for pod, node in pods_and_nodes:
            if pod not in pods_with_events:
                collector.begin_period(pod, LanePeriod(node, (pod,), state, collector.start_time))

    # The timeline does not say when the pods of other workloads become Ready. So a pod that is
    # bound, has no event on its readiness and is not stuck is drawn as another workload's.
    rollout_pods = {entry.pod for entry in events if entry.event in _READINESS_EVENTS}.union(
        run.stuck
    )
    for entry in events:
        if entry.event == "deleted":
            collector.record_running_until(entry.pod, entry.node, entry.at_seconds)
        state = _STATE_AFTER_EVENT[entry.event]
        if entry.event == "bound" and entry.pod not in rollout_pods:
            state = "other"
        period = LanePeriod(
            entry.node, (entry.pod,), state, entry.at_seconds, entry.until, entry.message
        )
        collector.begin_period(entry.pod, period)
    # Pods are drawn as stuck only if the rollout gets stuck, may do so, or could not be checked.
    stuck = run.stuck if run.outcome.may_not_finish else ()
    return draw_lanes(collector.periods(stuck), format_time, legend=legend)


_STATE_AFTER_EVENT: Final = {
    "deleted": "stopping",
    "created": "pending",
    "arrived": "pending",
    "unschedulable": "pending",
    "bound": "starting",
    "ready": "running",
    "not-ready": "starting",
    "volume-in-use": "starting",
}
"""For each type of event, the state in which the timeline draws the pod from then on."""
_READINESS_EVENTS: Final = ("ready", "not-ready", "volume-in-use")
"""The events that say whether a pod with a node becomes Ready."""


def _policy_section(policies: Sequence[PolicyOutcome]) -> Markup:
    """Render the rollout's outcome with the real scheduler, and with two proposed variants."""
    rows = []
    for policy in policies:
        outcome = "does not apply" if policy.outcome is None else _outcome_cell(policy.outcome)
        rows.append((policy.policy, outcome, policy.reason))
    heading = "Would another scheduling queue help? (hold and reserve are not in Kubernetes)"
    return section(heading, table(heading, ["queue", "outcome", "why"], rows))


def _outcome_cell(outcome: ChangeOutcome) -> Markup:
    word = RolloutOutcome.of(outcome)
    return tag("span", word.value, class_=tones.BY_ROLLOUT_OUTCOME[word])


def render_rollouts(report: RolloutList, source: str) -> str:
    """Render the card, and a table with one row for each workload's rollout."""
    rows = [
        (
            str(rollout.workload),
            _outcome_cell(rollout.outcome),
            # Only a rollout that gets stuck, or may get stuck, has a step at which it stops.
            f"{rollout.step}/{rollout.steps}" if rollout.outcome.is_problem else "",
            rollout.cause,
            rollout.details,
        )
        for rollout in report.rollouts
    ]
    helped_by_node_size = [
        (node_size, format_count(count, "rollout") if count else "none")
        for node_size, count in report.room.items()
    ]
    return page(
        rollout_list_card(report),
        section(
            "Workloads", table("Workloads", ["workload", "outcome", "step", "why", "details"], rows)
        ),
        section("Rollouts that complete with one more node", paragraphs(helped_by_node_size)),
        section("How this was found", paragraphs(("Assumed", text) for text in report.assumptions)),
        source=source,
    )
