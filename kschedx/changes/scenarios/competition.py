"""Whether the pods of a simulation compete for room, so that the order of events can matter."""

from __future__ import annotations

from kschedx.model.cluster.ownership import is_one_per_node
from kschedx.replay.simulate.live_pod import LivePod
from kschedx.replay.simulate.other_pods import may_get
from kschedx.replay.simulate.placing import ample_node, any_node
from kschedx.replay.simulate.world import World


def pods_compete(world: World) -> bool:
    """Return whether a pod preempts, or a new pod has taken or could take another's only place."""
    new: dict[str, LivePod] = {}
    for event in world.events[world.events_at_start :]:
        if event.code == "preempts":
            return True
        if event.code == "created" and not is_one_per_node(event.pod.pod):
            new[event.pod.key] = event.pod
    placed = filter(None, map(world.store.pods.get, new))
    nodes = {live.key: node for live in placed if (node := world.cache.node(live.node))}

    def has_rival(live: LivePod) -> bool:
        if live.key not in nodes:
            return any(may_get(live.view, node) for node in nodes.values())
        if nodes[live.key].name in world.scaled_up:
            return world.scale_up_varies
        others = (other for other in new.values() if other is not live)
        if not any(may_get(other.view, nodes[live.key]) for other in others):
            return False
        problem = live.view, world.cluster, world.scheduler
        # The first stops at the first node that fits, but not every scheduler can do that.
        return not (ample_node(*problem, others=0) or any_node(*problem))

    one_of_each = {live.owner if live.ordinal is None else key: live for key, live in new.items()}
    return any(map(has_rival, one_of_each.values()))
