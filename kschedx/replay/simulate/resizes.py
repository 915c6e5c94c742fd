"""Deferred resizes, for which kube-scheduler evicts pods from 1.38 on. That is not simulated."""

from kschedx.model.api.feature_gates import RESIZE_PREEMPTION
from kschedx.model.cluster.accounting import resize_may_evict
from kschedx.replay.engine.causes.simulation import Unknown
from kschedx.replay.simulate.world import World


def doubt_resizes(world: World) -> None:
    """Mark the simulation as not checked if it makes a deferred resize try to evict pods again.

    The scheduler tries again when a pod leaves the node. Only pods of lower priority are victims.
    """
    if not world.server.enabled(RESIZE_PREEMPTION):
        return
    left = {event.node for event in world.events if event.code == "gone"}
    for node in filter(None, map(world.cluster.nodes.get, sorted(left))):
        lowest = min((view.priority for view in node.pods), default=0)
        for view in node.pods:
            if view.priority > lowest and resize_may_evict(view.pod, world.server):
                world.not_checked[view.key] = Unknown.DEFERRED_RESIZE.of()
