"""Volumes that are tied to a node or a zone, and so cannot follow their pods in an upgrade."""

from kschedx.changes.scenarios.drain.maintenance import NodeReturn, SimulatedMaintenance
from kschedx.model.api.node import Node
from kschedx.model.api.storage import PersistentVolume
from kschedx.model.cluster.claims import (
    bound_volumes,
    satisfies_volume_affinity,
    volume_node_affinity,
)
from kschedx.model.cluster.new_nodes import clone_node, per_node_labels
from kschedx.model.cluster.placement import HOSTNAME, ZONE
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.replay.simulate.live_pod import LivePod


def lost_claims(simulated: SimulatedMaintenance) -> tuple[str, ...]:
    """Return the claims of pods on the replaced nodes whose volumes are on those nodes' disks."""
    plan = simulated.maintenance
    if plan.replacement is None or plan.replacement.comes_back is NodeReturn.UNCORDONED:
        return ()
    snapshot = plan.snapshot
    nodes = simulated.world.initial.cluster.nodes
    claims = {
        claim
        for name in plan.nodes
        for view in nodes[name].pods
        for claim, volume in bound_volumes(view.pod, snapshot)
        if _is_on_node(volume, nodes[name].node, snapshot)
    }
    return tuple(sorted(claims))


def tied_node(live: LivePod, simulated: SimulatedMaintenance) -> tuple[str, tuple[str, ...]]:
    """Return the drained node that a pod cannot do without, and its claims on that node's disks.

    A pod is tied by a local volume, or by the node's name in its nodeSelector. If it is not, the
    name is empty.
    """
    plan = simulated.maintenance
    nodes = simulated.world.initial.cluster.nodes
    volumes = [
        pair for pair in bound_volumes(live.pod, plan.snapshot) if volume_node_affinity(pair[1])
    ]
    for name in plan.nodes:
        node = nodes[name].node
        host = live.pod.spec.node_selector.get(HOSTNAME)
        claims = tuple(claim for claim, each in volumes if _is_on_node(each, node, plan.snapshot))
        if claims or (host and host == node.labels.get(HOSTNAME)):
            return name, claims
    return "", ()


def zonal_pods(simulated: SimulatedMaintenance) -> list[LivePod]:
    """Return the pods of the drained nodes whose volumes only some of those nodes' zones reach."""
    plan = simulated.maintenance
    initial = simulated.world.initial
    nodes = [initial.cluster.nodes[name] for name in plan.nodes]
    zones = {node.labels.get(ZONE): node.labels for node in nodes}.values()
    return [
        initial.store.pods[view.key]
        for node in nodes
        for view in node.pods
        if any(
            not all(
                satisfies_volume_affinity(volume_node_affinity(volume), labels) for labels in zones
            )
            and not _is_on_node(volume, node.node, plan.snapshot)
            for _, volume in bound_volumes(view.pod, plan.snapshot)
        )
    ]


def _is_on_node(volume: PersistentVolume, node: Node, snapshot: Snapshot) -> bool:
    """Whether the volume is a path on the node, or no copy of the node could reach it."""
    terms = volume_node_affinity(volume)
    if terms is None:
        return volume.spec.host_path is not None
    copy = clone_node(node, f"{node.name}-new", per_node_labels(node, snapshot))
    return satisfies_volume_affinity(terms, node.labels) and not satisfies_volume_affinity(
        terms, copy.labels
    )
