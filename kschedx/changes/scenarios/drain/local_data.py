"""Finds the volumes that are tied to a node or a zone, and so cannot follow an evicted pod.

If an upgrade replaces a node, the data on its local disks is lost. A pod with such a volume also
cannot run anywhere else while its node is cordoned. A pod with a zonal disk needs a node in the
same zone.
"""

from kschedx.changes.scenarios.drain.maintenance import SimulatedMaintenance
from kschedx.changes.scenarios.drain.node_replacement import NodeReturn
from kschedx.model.api.node import Node
from kschedx.model.api.storage import PersistentVolume
from kschedx.model.cluster.nodes.new_nodes import clone_node, per_node_labels
from kschedx.model.cluster.scheduling.placement import HOSTNAME, ZONE
from kschedx.model.cluster.storage.claims import (
    bound_volumes,
    satisfies_volume_affinity,
    volume_node_affinity,
)
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.replay.simulate.live_pod import LivePod


def lost_claims(simulated: SimulatedMaintenance) -> tuple[str, ...]:
    """Return the claims whose data is on the local disks of nodes that an upgrade replaces."""
    plan = simulated.maintenance
    if plan.replacement is None or plan.replacement.node_return is NodeReturn.UNCORDONED:
        return ()  # the nodes keep their disks
    snapshot = plan.snapshot
    claims: set[str] = set()
    for name in plan.nodes:
        node = simulated.world.initial.cluster.nodes[name]
        for view in node.pods:
            for claim, volume in bound_volumes(view.pod, snapshot):
                if is_on_node(volume, node.node, snapshot):
                    claims.add(claim)
    return tuple(sorted(claims))


def tied_node(live: LivePod, simulated: SimulatedMaintenance) -> tuple[str, tuple[str, ...]]:
    """Return the drained node that a pod is tied to, and its claims on that node's disks.

    A pod is tied by a local volume, or by the node's hostname in its nodeSelector. If it is tied to
    no drained node, the name and the claims are empty.
    """
    plan = simulated.maintenance
    nodes = simulated.world.initial.cluster.nodes
    # Only a volume with a node affinity restricts where the scheduler puts the pod.
    volumes = [
        (claim, volume)
        for claim, volume in bound_volumes(live.pod, plan.snapshot)
        if volume_node_affinity(volume)
    ]
    selected_host = live.pod.spec.node_selector.get(HOSTNAME)
    for name in plan.nodes:
        node = nodes[name].node
        claims = tuple(
            claim for claim, volume in volumes if is_on_node(volume, node, plan.snapshot)
        )
        if claims or (selected_host and selected_host == node.labels.get(HOSTNAME)):
            return name, claims
    return "", ()


def zonal_pods(simulated: SimulatedMaintenance) -> list[LivePod]:
    """Return the pods on the drained nodes that a volume confines to some of those nodes' zones.

    A volume on the local disk of the pod's node does not count.
    """
    plan = simulated.maintenance
    initial = simulated.world.initial
    nodes = [initial.cluster.nodes[name] for name in plan.nodes]
    # The labels of one node stand for each zone.
    labels_by_zone = {node.labels.get(ZONE): node.labels for node in nodes}

    def is_zonal(volume: PersistentVolume, node: Node) -> bool:
        terms = volume_node_affinity(volume)
        if all(satisfies_volume_affinity(terms, labels) for labels in labels_by_zone.values()):
            return False
        return not is_on_node(volume, node, plan.snapshot)

    pods: list[LivePod] = []
    for node in nodes:
        for view in node.pods:
            volumes = bound_volumes(view.pod, plan.snapshot)
            if any(is_zonal(volume, node.node) for _, volume in volumes):
                pods.append(initial.store.pods[view.key])
    return pods


def is_on_node(volume: PersistentVolume, node: Node, snapshot: Snapshot) -> bool:
    """Return whether the volume's data is on the node's own disks."""
    terms = volume_node_affinity(volume)
    if terms is None:
        return volume.spec.host_path is not None
    # The volume is local if the node can reach it, and an equal node with another name cannot.
    twin = clone_node(node, f"{node.name}-new", per_node_labels(node, snapshot))
    node_reaches_it = satisfies_volume_affinity(terms, node.labels)
    return node_reaches_it and not satisfies_volume_affinity(terms, twin.labels)
