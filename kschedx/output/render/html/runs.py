"""Turns the events of a simulated rollout or drain into the bars that `lanes.py` draws.

A "run" is the simulation in one order of events.
"""

from typing import Final

from kschedx.changes.scenarios.drain.report import DrainRun
from kschedx.changes.scenarios.rollout.report import RolloutRun
from kschedx.model.cluster.clock import format_duration, format_time
from kschedx.output.render.html.lanes import LanePeriod, PeriodCollector, draw_lanes
from kschedx.output.render.html.markup import Markup

_STATE_IN_DRAIN: Final = frozendict() | {
    "evicted": "stopping",
    "refused": "stopping",
    "pending": "pending",
    "ready": "running",
    "not-ready": "starting",
    "volume-in-use": "starting",
}
"""For each type of event, the state in which the timeline draws the pod from then on."""
_STATE_IN_ROLLOUT: Final = frozendict() | {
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


def draw_rollout(run: RolloutRun, *, legend: bool) -> Markup:
    """Draw the timeline of a rollout, with the old pods that it never replaces."""
    events = [entry for entry in run.timeline if entry.event in _STATE_IN_ROLLOUT]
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
        state = _STATE_IN_ROLLOUT[entry.event]
        if entry.event == "bound" and entry.pod not in rollout_pods:
            state = "other"
        period = LanePeriod(
            entry.node, (entry.pod,), state, entry.at_seconds, entry.until, entry.message
        )
        collector.begin_period(entry.pod, period)
    # Pods are drawn as stuck only if the rollout gets stuck, may do so, or could not be checked.
    stuck = run.stuck if run.outcome.may_not_finish else ()
    return draw_lanes(collector.periods(stuck), format_time, legend=legend)


def draw_drain(run: DrainRun) -> Markup:
    """Draw the timeline. The pods that block the drain are marked as stuck."""
    collector = PeriodCollector(run.timeline[0].at_seconds if run.timeline else 0)
    for event in run.timeline:
        state = _STATE_IN_DRAIN.get(event.event)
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
