"""Whether the pods fit that a script newly allows an autoscaler to add."""

from collections.abc import Iterator
from typing import Final

from kschedx.base.record import replace
from kschedx.base.words import format_count, inflect, join_few_names
from kschedx.changes.deploy.simulated import SimulatedScript
from kschedx.changes.detection.result import ChangeResult
from kschedx.changes.scenarios.drain.maintenance import SettleNewPods
from kschedx.model.api.horizontal_autoscaler import HorizontalPodAutoscaler
from kschedx.model.api.workloads.workload import Scalable
from kschedx.model.cluster.ownership import Owner
from kschedx.model.snapshot.kinds import scaled_kind
from kschedx.model.snapshot.snapshot import key_of
from kschedx.replay.simulate.change import Apply

_MAX_PODS: Final = 200
"""A sentence is not worth the simulation of more new pods."""


def at_raised_maximum(result: ChangeResult, run: SimulatedScript) -> str:
    """Return a sentence on all such workloads at their maximum at once; empty if there is none.

    That is no risk, as the load may never ask for so many pods.
    """
    wanted = {Owner.of(item): item for item in _at_maximum(result)}
    if not wanted or result.assessment.issues:
        return ""
    limit = f"the new {inflect(len(wanted), 'maximum', 'maximums')}"
    unknown = f"Whether the pods fit at {limit} is not checked."
    now = run.world.store.workloads
    if sum(item.replicas - now[owner].replicas for owner, item in wanted.items()) > _MAX_PODS:
        return unknown
    steps = *run.scenario.later, Apply(tuple(wanted.values())), SettleNewPods()
    full = replace(run.scenario, later=steps).simulate()
    if full.world.not_checked or not full.world.settled:
        return unknown
    ready = {owner: full.result.reader.effect(owner).after.min for owner in wanted}
    if short := [owner for owner, item in wanted.items() if ready[owner] < item.replicas]:
        counts = [f"{o} would get only {ready[o]} of {wanted[o].replicas} pods" for o in short]
        return f"At {limit}, {join_few_names(counts)}."
    pods = join_few_names([f"{item.replicas} pods of {owner}" for owner, item in wanted.items()])
    condition = ""
    if any(event.code == "preempts" for event in full.world.events[full.world.events_at_start :]):
        condition = ", but other pods would be preempted"
    elif added := len(full.world.scaled_up):
        condition = f", with {format_count(added, 'new node')}"
    return f"At {limit}, {pods} would fit{condition}."


def _at_maximum(result: ChangeResult) -> Iterator[Scalable]:
    kind = HorizontalPodAutoscaler
    world = result.world
    for key in (key_of(write.new) for write in result.writes if isinstance(write.new, kind)):
        old = result.before.get(kind, key)
        new = world.snapshot.get(kind, key)
        if old and new and old.maximum < new.maximum:
            target = new.spec.scale_target_ref
            item = world.store.workloads.get(Owner(scaled_kind(target), new.namespace, target.name))
            if isinstance(item, Scalable) and 0 < item.replicas < new.maximum:
                yield item.with_replicas(new.maximum)
