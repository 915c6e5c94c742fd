"""Functions that write, cordon, uncordon, add and remove nodes in a simulation.

Drains, node upgrades and the simulated autoscaler change nodes through these functions. Each one
updates the `World`, the state of the simulated cluster, and lets the scheduler and the DaemonSet
controllers react. A change that takes two writes in a real cluster takes two here as well.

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
from kschedx.model.cluster.nodes.daemon_pods import static_pods
from kschedx.model.cluster.nodes.new_nodes import copy_driver_objects
from kschedx.model.cluster.workloads.ownership import owner_of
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
    """Requeue the Pending pods that the change may help, and make every DaemonSet sync."""
    world.last_change = world.pods_changed_at = world.now
    world.queue.requeue_for_event(event, world.now)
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
    """Add a node to the simulated cluster. It is first tainted as not ready, and then opens.

    Its static pods, volume drivers and devices are copied from the existing node `like`.
    """
    _register(world, node, like, _NOT_READY_TAINT)
    world.event_queue.add(world.now, CLIENT, partial(write, world, node))


def add_together(world: World, new: Sequence[tuple[Node, Node]]) -> None:
    """Add nodes that get their DaemonSet pods first, and then all open at the same moment.

    Each item of `new` is a new node and the existing node that it is like, as in `add`.
    """

    def open_all() -> None:
        for node, _ in new:
            write(world, node)

    for node, like in new:
        _register(world, node, like, UNSCHEDULABLE)
    world.event_queue.add(world.now, CLIENT, open_all)


def _register(world: World, node: Node, like: Node, taint: Taint) -> None:
    """Create a new node with a temporary `taint`, and start the static pods that `like` has."""
    world.new_nodes.add(node.name)
    world.set_objects(copy_driver_objects(node.name, like.name, world.snapshot))
    write(world, _tainted(node, taint))
    model_node = world.initial.cluster.nodes.get(like.name)
    if model_node is None:
        return
    for pod in static_pods(node, model_node):
        if world.create_pod(pod, owner_of(pod.metadata)):
            bound = world.bind(world.store.pods[pod.key], node.name)
            kubelet.admit(world, bound)


def remove(world: World, name: str) -> None:
    """Remove a node together with all pods that are still on it."""
    old = world.cluster.nodes[name].node
    world.cluster = world.cluster.without_node(name).with_snapshot(
        world.snapshot.without_object(Node, name)
    )
    _notify_node_changed(world, NodeEvent(old, None))
    for live in world.store.pods.on_nodes([name]):
        world.remove_pod(live.key, with_node=True)
