"""Gives each risk the priority of its workload, which decides with which one an answer begins."""

from kschedx.base.record import replace
from kschedx.changes.verdicts.risk import Issue, Risk
from kschedx.model.cluster.workloads.ownership import Owner
from kschedx.replay.simulate.effect_reader import active_pods_of
from kschedx.replay.simulate.world import World


def priority_of(owner: Owner, world: World) -> int | None:
    """Return the priority of a workload's pods; None if it has none before or after the change."""
    pods = active_pods_of(owner, world.initial.store) or active_pods_of(owner, world.store)
    return max((live.view.priority for live in pods), default=None)


def with_priority(issue: Issue, world: World) -> Issue:
    """Return a risk with the priority of its workload, and any other issue as it is."""
    if not isinstance(issue, Risk) or issue.workload is None or issue.priority is not None:
        return issue
    owner = issue.effect.owner if issue.effect else Owner(*issue.workload.as_tuple)
    return replace(issue, priority=priority_of(owner, world))
