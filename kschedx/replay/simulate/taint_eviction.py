"""Simulates how NoExecute taints evict the pods of a node.

When a node fails in a simulation, it gets the taint `node.kubernetes.io/unreachable`. Most pods
tolerate that taint for 300 seconds, so their evictions are planned as future events of the
simulation, whose state is a `World`.

Upstream: pkg/controller/tainteviction, pkg/controller/podgc gcTerminating (v1.35.4).
Differences: the garbage collector takes no time.
"""

from functools import partial
from typing import Final

from kschedx.model.api.node import NO_EXECUTE, TAINT_PREFIX, Node, Taint
from kschedx.model.cluster.scheduling.placement import tolerates
from kschedx.replay.engine.causes.simulation import Deleted
from kschedx.replay.simulate.events import EVICTION, Disruption
from kschedx.replay.simulate.live_pod import LivePod
from kschedx.replay.simulate.world import World

OUT_OF_SERVICE: Final = Taint(f"{TAINT_PREFIX}out-of-service", "nodeshutdown", NO_EXECUTE)
"""The taint with which an administrator declares that a failed node is shut down."""


def evicting_taints(node: Node) -> list[Taint]:
    """Return the node's taints with the effect NoExecute."""
    return [taint for taint in node.spec.taints if taint.effect == NO_EXECUTE]


def plan_evictions(world: World, node: Node) -> None:
    """Evict the pods that do not tolerate the node's taints, and plan the later evictions.

    A pod with `tolerationSeconds` is evicted when that time is over, if the taint is still there.
    """
    for live in world.store.pods.on_nodes([node.name]):
        seconds = _tolerated_seconds(live, node)
        # A pod that is already terminating may be removed by the out-of-service taint.
        if live.terminating or seconds == 0:
            _evict(world, live, 0)
        elif seconds is not None:
            evict = partial(_evict, world, live, seconds)
            world.event_queue.add(world.now + seconds, EVICTION, evict)


def _evict(world: World, planned_pod: LivePod, waited_seconds: int) -> None:
    """Carry out an eviction that was planned `waited_seconds` ago, if it is still due."""
    live = world.store.pods.get(planned_pod.key)
    node_view = world.cache.node(planned_pod.node)
    if live is None or live.uid != planned_pod.uid or node_view is None:
        return  # the pod or its node is gone
    # The node's taints may have changed since the eviction was planned.
    seconds = _tolerated_seconds(live, node_view.node)
    is_still_tolerated = seconds is None or seconds > waited_seconds
    if is_still_tolerated and not live.terminating:
        return
    is_node_dead = world.is_node_dead(live.node)
    disruption = None if is_node_dead else Disruption.TAINTED  # a dead node's pod is lost already
    world.delete(live.key, why=Deleted.BY_TAINT.of(live.node), by=disruption)

    # No kubelet confirms the deletion on a dead node, so the pod stays Terminating. With the
    # out-of-service taint, the pod garbage collector removes it by force.
    taints = node_view.node.spec.taints
    is_out_of_service = any(taint.key == OUT_OF_SERVICE.key for taint in taints)
    if is_node_dead and is_out_of_service and live.key in world.store.pods:
        if workload := world.store.workload_of(live):
            world.watched.add(workload)
        world.remove_pod(live.key)


def _tolerated_seconds(live: LivePod, node: Node) -> int | None:
    """Return the time until the node's taints evict the pod; None if they never do."""
    limits = []
    for taint in evicting_taints(node):
        # As in Kubernetes, only the first toleration that matches a taint counts.
        toleration = next((t for t in live.pod.spec.tolerations if tolerates(t, taint)), None)
        if toleration is None:
            return 0
        if toleration.toleration_seconds is not None:
            limits.append(max(toleration.toleration_seconds, 0))
    return min(limits, default=None)
