"""Functions that write, cordon, uncordon, add and remove nodes in a simulation.

Upstream: kubectl pkg/drain/cordon.go (v0.35.4);
pkg/controller/nodelifecycle/node_lifecycle_controller.go doNoScheduleTaintingPass,
pkg/controller/podgc/gc_controller.go (v1.35.4).
Differences: a cordoned node is tainted immediately. Removing a node immediately removes its pods.
"""

from collections.abc import Sequence
from functools import partial
from typing import Final

from kschedx.base.record import replace
from kschedx.model.api.node import NO_SCHEDULE, UNSCHEDULABLE, Node, Taint
from kschedx.model.cluster.daemon_pods import static_pods
from kschedx.model.cluster.new_nodes import drivers_objects
from kschedx.model.cluster.ownership import owner_of
from kschedx.replay.engine.queue import NodeEvent
from kschedx.replay.simulate import kubelet
from kschedx.replay.simulate.events import CLIENT
from kschedx.replay.simulate.world import World

_NOT_READY_TAINT: Final = Taint("node.kubernetes.io/not-ready", effect=NO_SCHEDULE)
"""The taint that a new node has until its kubelet reports Ready."""


def write(world: World, node: Node) -> None:
    """Create or update a node object, and notify the scheduler and the DaemonSets."""
    old = world.cache.node(node.name)
    world.cluster = world.cluster.with_objects([node])
    _notify_node_changed(world, NodeEvent(old.node if old is not None else None, node))


def _notify_node_changed(world: World, event: NodeEvent) -> None:
    world.last_change = world.pods_changed_at = world.now
    world.queue.move(event, world.now)
    for owner in world.store.daemon_sets:
        if owner in world.store.workloads:
            world.dirty[owner] = None


def cordon(world: World, name: str) -> None:
    """Mark a node as unschedulable. Its pods keep running."""
    node = world.cluster.nodes[name].node
    if not node.spec.unschedulable:
        write(world, node.with_cordon(unschedulable=True))


def uncordon(world: World, node: Node) -> None:
    """Make a node schedulable by clearing spec.unschedulable and then removing its taint.

    Pending pods are retried after each of the two changes.
    """
    schedulable = node.with_cordon(unschedulable=False)
    write(world, _tainted(schedulable, UNSCHEDULABLE))
    world.event_queue.add(world.now, CLIENT, partial(write, world, schedulable))


def _tainted(node: Node, taint: Taint) -> Node:
    return replace(node, spec=replace(node.spec, taints=(*node.spec.taints, taint)))


def add(world: World, node: Node, like: Node) -> None:
    """Add a node to the simulated cluster.

    Its static pods, volume drivers and devices are copied from the existing node `like`.
    """
    _register(world, node, like, _NOT_READY_TAINT)
    world.event_queue.add(world.now, CLIENT, partial(write, world, node))


def add_together(world: World, new: Sequence[tuple[Node, Node]]) -> None:
    """Add nodes that get their DaemonSet pods first, and then all open at the same moment."""

    def open_all() -> None:
        for node, _ in new:
            write(world, node)

    for node, like in new:
        _register(world, node, like, UNSCHEDULABLE)
    world.event_queue.add(world.now, CLIENT, open_all)


def _register(world: World, node: Node, like: Node, taint: Taint) -> None:
    world.new_nodes.add(node.name)
    world.set_objects(drivers_objects(node.name, like.name, world.snapshot))
    write(world, _tainted(node, taint))
    before = world.initial.cluster.nodes.get(like.name)
    for pod in static_pods(node, before) if before is not None else ():
        if world.create(pod, owner_of(pod.metadata)):
            kubelet.admit(world, world.bind(world.store.pods[pod.key], node.name))


def remove(world: World, name: str) -> None:
    """Remove a node together with all pods that are still on it."""
    old = world.cluster.nodes[name].node
    world.cluster = world.cluster.without_node(name).with_snapshot(
        world.snapshot.without_object(Node, name)
    )
    _notify_node_changed(world, NodeEvent(old, None))
    for live in world.store.pods.on_nodes([name]):
        world.remove(live.key, with_node=True)
