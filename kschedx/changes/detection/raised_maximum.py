"""If a script raises the maxReplicas of a HorizontalPodAutoscaler, would that many pods fit?

The verdict does not say, because the change itself need not add any pod. So the workload is scaled
to the new maximum in a second simulation. The answer gets a sentence such as "At the new maximum,
20 pods of Deployment shop/web would fit, with 2 new nodes."
"""

from collections.abc import Iterator
from typing import Final

from kschedx.base.record import replace
from kschedx.base.words import format_count, inflect, join_few_names
from kschedx.changes.deploy.simulated import SimulatedScript
from kschedx.changes.detection.result import ChangeResult
from kschedx.changes.scenarios.drain.maintenance import SettleNewPods
from kschedx.model.api.horizontal_autoscaler import HorizontalPodAutoscaler
from kschedx.model.api.workloads.workload import Scalable
from kschedx.model.cluster.workloads.ownership import Owner
from kschedx.model.cluster.workloads.scalers import workload_scaled_by
from kschedx.model.snapshot.snapshot import key_of
from kschedx.replay.simulate.change import Apply

_MAX_PODS: Final = 200
"""Maximum number of added pods to simulate. One sentence is not worth a longer simulation."""


def describe_raised_maximum(result: ChangeResult, run: SimulatedScript) -> str:
    """Return a sentence on whether all workloads with a raised maximum could reach it at once.

    The result is empty if no maximum is raised, or if the change has a risk or a doubt. Pods that
    do not fit are not reported as a risk, as the load may never ask for so many.
    """
    wanted = {Owner.of(item): item for item in _workloads_at_new_maximum(result)}
    if not wanted or result.assessment.issues:
        return ""
    limit = f"the new {inflect(len(wanted), 'maximum', 'maximums')}"
    not_checked = f"Whether the pods fit at {limit} is not checked."
    current = run.world.store.workloads
    added_pods = sum(item.replicas - current[owner].replicas for owner, item in wanted.items())
    if added_pods > _MAX_PODS:
        return not_checked
    steps = (*run.scenario.later_actions, Apply(tuple(wanted.values())), SettleNewPods())
    scaled = replace(run.scenario, later_actions=steps).simulate()
    world = scaled.world
    if world.not_checked or not world.settled:
        return not_checked
    ready = {owner: scaled.result.effect_reader.effect_on(owner).after.min for owner in wanted}
    shortfalls = [
        f"{owner} would get only {ready[owner]} of {item.replicas} pods"
        for owner, item in wanted.items()
        if ready[owner] < item.replicas
    ]
    if shortfalls:
        return f"At {limit}, {join_few_names(shortfalls)}."
    pods = join_few_names([f"{item.replicas} pods of {owner}" for owner, item in wanted.items()])
    condition = ""
    if any(event.code == "preempts" for event in world.events[world.events_at_start :]):
        condition = ", but other pods would be preempted"
    elif added_nodes := len(world.scaled_up):
        condition = f", with {format_count(added_nodes, 'new node')}"
    return f"At {limit}, {pods} would fit{condition}."


def _workloads_at_new_maximum(result: ChangeResult) -> Iterator[Scalable]:
    """Yield the workloads whose autoscaler gets a higher maximum, scaled to that maximum."""
    world = result.world
    for write in result.writes:
        if not isinstance(write.after.typed_object, HorizontalPodAutoscaler):
            continue
        key = key_of(write.after.typed_object)
        old = result.before.get(HorizontalPodAutoscaler, key)
        new = world.snapshot.get(HorizontalPodAutoscaler, key)
        if old and new and old.maximum < new.maximum:
            item = workload_scaled_by(new, world.store.workloads)
            # An autoscaler leaves a workload alone that is scaled to zero.
            if isinstance(item, Scalable) and 0 < item.replicas < new.maximum:
                yield item.with_replicas(new.maximum)
