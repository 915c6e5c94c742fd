"""The eviction of pods by NoExecute taints.

Upstream: pkg/controller/tainteviction, pkg/controller/podgc gcTerminating (v1.35.4).
Differences: the garbage collector takes no time.
"""

from functools import partial
from typing import Final

from kschedx.model.api.node import NO_EXECUTE, TAINT_PREFIX, Node, Taint
from kschedx.model.cluster.placement import tolerates
from kschedx.replay.engine.causes.simulation import Deleted
from kschedx.replay.simulate.events import EVICTION, Disruption
from kschedx.replay.simulate.live_pod import LivePod
from kschedx.replay.simulate.world import World

OUT_OF_SERVICE: Final = Taint(f"{TAINT_PREFIX}out-of-service", "nodeshutdown", NO_EXECUTE)


def evicting_taints(node: Node) -> list[Taint]:
    """Return the node's taints with the effect NoExecute."""
    return [taint for taint in node.spec.taints if taint.effect == NO_EXECUTE]


def plan_evictions(world: World, node: Node) -> None:
    """Evict each pod of the node when its tolerations end, if the taints are still there."""
    for live in world.store.pods.on_nodes([node.name]):
        seconds = _tolerated_seconds(live, node)
        if live.terminating or seconds == 0:
            _evict(world, live, 0)
        elif seconds is not None:
            evict = partial(_evict, world, live, seconds)
            world.event_queue.add(world.now + seconds, EVICTION, evict)


def _evict(world: World, planned: LivePod, waited: int) -> None:
    live = world.store.pods.get(planned.key)
    view = world.cache.node(planned.node)
    if live is None or live.uid != planned.uid or view is None:
        return
    seconds = _tolerated_seconds(live, view.node)
    if not live.terminating and (seconds is None or seconds > waited):
        return
    is_dead = world.is_dead(live.node)
    disruption = None if is_dead else Disruption.TAINTED  # a dead node's pod is lost already
    world.delete(live.key, why=Deleted.BY_TAINT.of(live.node), by=disruption)
    is_given_up = any(taint.key == OUT_OF_SERVICE.key for taint in view.node.spec.taints)
    if is_dead and is_given_up and live.key in world.store.pods:
        world.watched.update(filter(None, [world.store.workload_of(live)]))
        world.remove(live.key)


def _tolerated_seconds(live: LivePod, node: Node) -> int | None:
    """Return the time until the node's taints evict the pod; None if they never do."""
    limits = []
    for taint in evicting_taints(node):
        first = next((t for t in live.pod.spec.tolerations if tolerates(t, taint)), None)
        if first is None:
            return 0
        if first.toleration_seconds is not None:
            limits.append(max(first.toleration_seconds, 0))
    return min(limits, default=None)
