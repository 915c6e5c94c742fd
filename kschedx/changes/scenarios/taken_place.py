"""The fixes for a deadlock that has happened: those that would have prevented it."""

from collections.abc import Iterator
from itertools import islice
from typing import Final

from kschedx.base.record import replace
from kschedx.diagnosis.fixes.candidates import higher_priorities
from kschedx.diagnosis.fixes.edits.deletions import DeleteReplica
from kschedx.diagnosis.fixes.edits.edit import Edit
from kschedx.diagnosis.fixes.edits.holds import HoldPods, replicas
from kschedx.diagnosis.fixes.fix import Fix, steps
from kschedx.diagnosis.fixes.harm import harm
from kschedx.diagnosis.fixes.outcomes import Outcomes
from kschedx.model.api.pod import Pod
from kschedx.model.cluster.clock import Timing
from kschedx.model.cluster.ownership import ordinal, owner_of, workload_kind
from kschedx.replay.simulate.controllers.kinds import controller_of
from kschedx.replay.simulate.world import World

_MAX_SCALED_DOWN: Final = 3
"""The most running pods that a workload gives up before its controller deletes the right one."""


def fixes_for_taken_place(pod: Pod, competitor_key: str, outcomes: Outcomes) -> Iterator[Fix]:
    """Yield the fixes that get the pod its place back, and let its workload reach its goal."""
    cluster = outcomes.cluster
    competitor = cluster.snapshot.all(Pod)[competitor_key]
    if competitor.metadata.controller is None:
        return  # nothing would recreate it
    higher = higher_priorities(cluster.view(pod), cluster, [competitor.spec.node_name])
    above = (each for each in higher if each.priority > cluster.view(competitor).priority)
    choices: list[Edit] = [*_holds(competitor, outcomes), *islice(above, 1)]
    for edit in choices:
        fix = Fix((edit,), steps=steps([edit], pod, cluster), targeted=True)
        if (fix := outcomes.tested(fix, pod)).complete:
            yield fix


def fixes_for_later_replica(pod: Pod, other_key: str, outcomes: Outcomes) -> Iterator[Fix]:
    """Yield the deletion of a StatefulSet's later replica that has taken this one's node."""
    other = outcomes.cluster.snapshot.get(Pod, other_key)
    if other is None or other.metadata.controller != pod.metadata.controller:
        return
    if (own := ordinal(pod)) is not None and (ordinal(other) or 0) > own:
        edits = (DeleteReplica(other.spec.node_name, (other.key,)),)
        fix = outcomes.tested(Fix(edits, steps=steps(edits, pod, outcomes.cluster)), pod)
        if fix.outcome and fix.outcome.placed and not harm(edits, pod, outcomes.cluster):
            yield replace(fix, targeted=True)


def _holds(competitor: Pod, outcomes: Outcomes) -> Iterator[HoldPods]:
    is_job = workload_kind(competitor.metadata.controller).runs_to_completion
    pods = (
        list(replicas(competitor, outcomes.cluster))
        if is_job
        else _deleted_up_to(competitor, outcomes)
    )
    running = tuple(each.key for each in pods if each.spec.node_name)
    if running and (is_job or len(running) <= _MAX_SCALED_DOWN):
        yield HoldPods(tuple(each.key for each in pods), gates=False, running=running)


def _deleted_up_to(pod: Pod, outcomes: Outcomes) -> list[Pod]:
    """Return the pods that a scale-down deletes, up to this one; none if there is no such order."""
    world = World(outcomes.control_plane, outcomes.cluster.snapshot, Timing())
    owner = owner_of(pod.metadata)
    if owner is None or owner not in world.store.workloads:
        return []
    active = [live for live in world.store.pods_of(owner) if live.active]
    order = [live.pod for live in controller_of(world, owner).pods_to_delete(active, len(active))]
    keys = [each.key for each in order]
    return order[: keys.index(pod.key) + 1] if pod.key in keys else []
