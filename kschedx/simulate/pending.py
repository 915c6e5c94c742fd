"""Messages that explain why a pod is pending in a simulation."""

from __future__ import annotations

from collections.abc import Mapping

from kschedx.api.words import format_count
from kschedx.simulate.live_pod import LivePod
from kschedx.simulate.world import World


def format_rejection(causes: Mapping[str, int], nodes: int) -> str:
    """Format the causes of a failed attempt, such as "0 of 3 nodes: 3 insufficient cpu"."""
    counts = ", ".join(f"{count} {subject}" for subject, count in causes.items())
    return f"0 of {format_count(nodes, 'node')}" + (f": {counts}" if counts else "")


def why_pending(world: World, live: LivePod) -> str:
    """Return why the pod is pending.

    If the scheduler has tried the pod, the reason comes from the latest attempt.
    """
    for event in reversed(world.events):
        if event.pod.key == live.key and event.code == "unschedulable":
            return format_rejection(event.facts["causes"], event.facts["nodes"])
    held = world.scheduler.hold_verdict(live.view, world.cluster)
    if held is not None and held.causes:
        return held.causes[0].sentence()
    if not world.scheduler.serves(live.view):
        return "not tried"
    decision = world.decisions.session([live.view], world.cluster)[live.key]
    return (
        format_rejection(decision.causes, decision.node_count) if decision.causes else "not tried"
    )
