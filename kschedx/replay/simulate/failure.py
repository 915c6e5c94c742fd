"""FailNodes: the step in which nodes become unreachable.

Upstream: pkg/controller/nodelifecycle, pkg/controller/tainteviction, pkg/controller/podgc
gcTerminating (v1.35.4).
Differences: the scheduler avoids the nodes from the moment of the failure. They never come back,
nobody deletes them, and nothing replaces them but an autoscaler that reacts to Pending pods.
"""

from collections.abc import Sequence
from functools import partial
from typing import Final

from kschedx.base.record import replace
from kschedx.model.api.node import (
    JUST_FAILED,
    NO_EXECUTE,
    NO_SCHEDULE,
    TAINT_PREFIX,
    Node,
    Taint,
)
from kschedx.model.cluster.ownership import is_one_per_node
from kschedx.model.cluster.placement import ZONE
from kschedx.replay.engine.causes.simulation import Stopped
from kschedx.replay.simulate import nodes
from kschedx.replay.simulate.change import Step
from kschedx.replay.simulate.events import EVICTION, Disruption
from kschedx.replay.simulate.node_lifecycle import grace_seconds, taint_times, zones_of
from kschedx.replay.simulate.simulation import Simulation
from kschedx.replay.simulate.stopped_actors import stop_without_majority
from kschedx.replay.simulate.taint_eviction import OUT_OF_SERVICE, plan_evictions
from kschedx.replay.simulate.world import World

_REPELS: Final = Taint(f"{TAINT_PREFIX}unreachable", effect=NO_SCHEDULE)
_EVICTS: Final = replace(_REPELS, effect=NO_EXECUTE)


class FailNodes(Step):
    """Make nodes unreachable. Their pods are evicted when their tolerations end, but never stop."""

    names: tuple[str, ...]
    out_of_service: bool = False
    """Whether somebody sets the taint out-of-service, which removes pods and frees disks."""
    zones: frozenset[str] = frozenset()
    """The zones that fail as a whole, also with the nodes that a fix or an autoscaler adds."""

    def perform(self, simulation: Simulation) -> None:
        world = simulation.world
        cluster = simulation.world.cluster
        world.lost_zones = self.zones
        in_zones = (n for n, node in cluster.nodes.items() if node.labels.get(ZONE) in self.zones)
        names = sorted({*self.names, *(in_zones if self.zones else ())})
        world.failed_nodes.update(names)
        failed = {name: self._unreachable(cluster.nodes[name].node) for name in names}
        for node in failed.values():
            nodes.write(world, node)
        pods = [live for live in world.store.pods.on_nodes(set(names)) if not live.terminal]
        for live in pods:
            world.record("node-failed", live, by=Disruption.NODE_LOST if live.active else None)
            world.update_pod(live, live.pod, ready_since=None, stuck=True)
            world.notify_pod_changed(live)
        stop_without_majority(world)
        if world.stopped_because:
            return
        for node in failed.values():
            plan_evictions(world, node)
        if not self.out_of_service:
            _plan_taints(world, [name for name in names if _EVICTS not in failed[name].spec.taints])

    def _unreachable(self, node: Node) -> Node:
        others = (each for each in node.status.conditions if each.type != "Ready")
        status = replace(node.status, conditions=(*others, JUST_FAILED))
        added = (_REPELS, _EVICTS, OUT_OF_SERVICE) if self.out_of_service else (_REPELS,)
        return _with_taints(replace(node, status=status), *added)


def _plan_taints(world: World, names: Sequence[str]) -> None:
    """Plan the NoExecute taint of each failed node, or note why it gets none."""
    zones = zones_of(world.snapshot.all(Node).values(), names)
    if any(zone.size for zone in zones) and all(zone.is_down for zone in zones):
        world.never_tainted = dict.fromkeys(names, Stopped.ALL_NODES_DOWN.of())
        return
    noticed = world.now + grace_seconds(world.server.minor)
    for zone in zones:
        if (interval := zone.seconds_per_node) is None:
            why = Stopped.MOST_OF_ZONE_DOWN if zone.name else Stopped.MOST_NODES_DOWN
            world.never_tainted |= dict.fromkeys(
                zone.failed, why.of(zone.unready, zone.size, zone.name)
            )
            continue
        world.taint_queue_seconds = max(
            world.taint_queue_seconds, interval * (len(zone.failed) - 1)
        )
        for seconds, group in taint_times(_in_any_order(world, zone.failed), interval):
            world.event_queue.add(noticed + seconds, EVICTION, partial(_taint, world, group))


def _in_any_order(world: World, names: Sequence[str]) -> list[str]:
    """Choose the order of the taints. In the least favourable, the nodes without pods are first."""

    def has_pods(name: str) -> bool:
        return not all(is_one_per_node(live.pod) for live in world.store.pods.on_nodes([name]))

    left = sorted(sorted(names), key=has_pods)
    return [left.pop(world.choose(len(left)) if left[1:] else 0) for _ in names]


def _taint(world: World, names: Sequence[str]) -> None:
    # Only evictions follow from this taint, so the scheduler and the DaemonSets are not woken.
    tainted = [_with_taints(world.cluster.nodes[name].node, _EVICTS) for name in names]
    world.cluster = world.cluster.with_objects(tainted)
    for node in tainted:
        plan_evictions(world, node)


def _with_taints(node: Node, *taints: Taint) -> Node:
    missing = (taint for taint in taints if taint not in node.spec.taints)
    return replace(node, spec=replace(node.spec, taints=(*node.spec.taints, *missing)))
