"""The simulation action in which nodes become unreachable, for "what if this node or zone fails?".

As in a real cluster, a failed node first gets the taint `unreachable` with the effect NoSchedule.
The node lifecycle controller adds the NoExecute taint later, at a limited rate, and only that one
evicts the node's pods. If too many nodes are down, the controller does not add it at all.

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
    NO_EXECUTE,
    NO_SCHEDULE,
    SIMULATED_FAILURE_CONDITION,
    TAINT_PREFIX,
    Node,
    Taint,
)
from kschedx.model.cluster.scheduling.placement import ZONE
from kschedx.model.cluster.workloads.ownership import is_one_per_node
from kschedx.replay.engine.causes.simulation import Stopped
from kschedx.replay.simulate import nodes
from kschedx.replay.simulate.change import Action
from kschedx.replay.simulate.events import EVICTION, Disruption
from kschedx.replay.simulate.node_lifecycle import grace_seconds, taint_times, zones_of
from kschedx.replay.simulate.simulation import Simulation
from kschedx.replay.simulate.stopped_actors import stop_without_majority
from kschedx.replay.simulate.taint_eviction import OUT_OF_SERVICE, plan_evictions
from kschedx.replay.simulate.world import World

_UNREACHABLE_NO_SCHEDULE: Final = Taint(f"{TAINT_PREFIX}unreachable", effect=NO_SCHEDULE)
_UNREACHABLE_NO_EXECUTE: Final = replace(_UNREACHABLE_NO_SCHEDULE, effect=NO_EXECUTE)


class FailNodes(Action):
    """Make nodes unreachable. Their pods are evicted when their tolerations end, but never stop."""

    node_names: tuple[str, ...]
    out_of_service: bool = False
    """Whether somebody sets the taint out-of-service, which removes pods and frees disks."""
    zones: frozenset[str] = frozenset()
    """The zones in which all nodes fail, including those that a fix or an autoscaler adds."""

    def perform(self, simulation: Simulation) -> None:
        world = simulation.world
        cluster = simulation.world.cluster
        world.lost_zones = self.zones
        failing = set(self.node_names)
        if self.zones:
            failing.update(
                name for name, node in cluster.nodes.items() if node.labels.get(ZONE) in self.zones
            )
        names = sorted(failing)
        world.failed_nodes.update(names)
        failed = {name: self._as_unreachable(cluster.nodes[name].node) for name in names}
        for node in failed.values():
            nodes.write(world, node)
        pods = [live for live in world.store.pods.on_nodes(set(names)) if not live.terminal]
        for live in pods:
            world.record_event(
                "node-failed", live, by=Disruption.NODE_LOST if live.active else None
            )
            world.update_pod(live, live.pod, ready_since=None, cannot_start_or_stop=True)
            world.notify_pod_changed(live)

        # If the failure takes the control plane down too, nothing evicts the pods.
        stop_without_majority(world)
        if world.stopped_because:
            return
        # A node may have a NoExecute taint already, such as out-of-service.
        for node in failed.values():
            plan_evictions(world, node)
        if not self.out_of_service:  # otherwise, `_as_unreachable` has set all taints already
            not_tainted = [
                name for name in names if _UNREACHABLE_NO_EXECUTE not in failed[name].spec.taints
            ]
            _plan_taints(world, not_tainted)

    def _as_unreachable(self, node: Node) -> Node:
        """Return the node with the Ready condition and the taints that it gets when it fails."""
        other_conditions = (
            condition for condition in node.status.conditions if condition.type != "Ready"
        )
        status = replace(node.status, conditions=(*other_conditions, SIMULATED_FAILURE_CONDITION))
        taints = (
            (_UNREACHABLE_NO_SCHEDULE, _UNREACHABLE_NO_EXECUTE, OUT_OF_SERVICE)
            if self.out_of_service
            else (_UNREACHABLE_NO_SCHEDULE,)
        )
        return _with_taints(replace(node, status=status), *taints)


def _plan_taints(world: World, names: Sequence[str]) -> None:
    """Plan the NoExecute taint of each failed node, or note why it gets none."""
    zones = zones_of(world.snapshot.all(Node).values(), names)
    # If every zone is down, the controller suspects its own connection, and evicts nothing.
    if any(zone.size for zone in zones) and all(zone.is_down for zone in zones):
        world.why_no_eviction = dict.fromkeys(names, Stopped.ALL_NODES_DOWN.of())
        return
    noticed_at = world.now + grace_seconds(world.server.minor)
    for zone in zones:
        if (interval := zone.seconds_per_node) is None:
            # Most of a small zone is down. Nodes without a zone label form a nameless zone.
            why = Stopped.MOST_OF_ZONE_DOWN if zone.name else Stopped.MOST_NODES_DOWN
            world.why_no_eviction |= dict.fromkeys(
                zone.failed, why.of(zone.unready, zone.size, zone.name)
            )
            continue
        world.taint_queue_seconds = max(
            world.taint_queue_seconds, interval * (len(zone.failed) - 1)
        )
        for seconds, group in taint_times(_choose_taint_order(world, zone.failed), interval):
            world.event_queue.add(
                noticed_at + seconds, EVICTION, partial(_add_no_execute_taint, world, group)
            )


def _choose_taint_order(world: World, names: Sequence[str]) -> list[str]:
    """Choose the order in which the failed nodes are tainted, which Kubernetes leaves open.

    The default is the least favourable order: the nodes without pods to evict come first.
    """

    def has_pods(name: str) -> bool:
        return not all(is_one_per_node(live.pod) for live in world.store.pods.on_nodes([name]))

    remaining = sorted(sorted(names), key=has_pods)
    ordered = []
    while remaining:
        index = world.choose(len(remaining)) if len(remaining) > 1 else 0
        ordered.append(remaining.pop(index))
    return ordered


def _add_no_execute_taint(world: World, names: Sequence[str]) -> None:
    # Only evictions follow from this taint, so the scheduler and the DaemonSets are not woken.
    tainted = [
        _with_taints(world.cluster.nodes[name].node, _UNREACHABLE_NO_EXECUTE) for name in names
    ]
    world.cluster = world.cluster.with_objects(tainted)
    for node in tainted:
        plan_evictions(world, node)


def _with_taints(node: Node, *taints: Taint) -> Node:
    missing = (taint for taint in taints if taint not in node.spec.taints)
    return replace(node, spec=replace(node.spec, taints=(*node.spec.taints, *missing)))
