"""Detection of nodes and pods that the input files lack, which makes the results unreliable."""

from collections.abc import Collection
from typing import Final

from kschedx.base.record import replace
from kschedx.base.words import format_count, inflect, join_names
from kschedx.model.api.core import Namespace
from kschedx.model.api.karpenter import NodePool
from kschedx.model.api.node import Node
from kschedx.model.api.optional import RESOURCE_CLAIM
from kschedx.model.api.pod import Pod
from kschedx.model.api.workloads.daemonset import DaemonSet
from kschedx.model.api.workloads.replicaset import ReplicaSet
from kschedx.model.api.workloads.statefulset import StatefulSet
from kschedx.model.ecosystem.karpenter import NODE_POOL
from kschedx.model.snapshot.kinds import DEVICE_KINDS
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.model.snapshot.unknown_fields import SOME_NODE

_SYSTEM: Final = "kube-system"
_WITHOUT_PODS: Final = frozenset(("kube-node-lease", "kube-public"))
"""Namespaces that every cluster has, usually without pods."""


def missing_nodes(snapshot: Snapshot) -> str:
    """Return a note if pods are bound to nodes that are missing from the snapshot, else ""."""
    nodes = snapshot.all(Node)
    if snapshot.complete or not nodes:
        return ""
    known = {"", SOME_NODE, *nodes}
    lost = (pod for pod in snapshot.all(Pod).values() if pod.spec.node_name not in known)
    missing = sorted({pod.spec.node_name for pod in lost if not pod.terminal})
    if not missing:
        return ""
    counted = f"{format_count(len(missing), 'node')} that {inflect(len(missing), 'was', 'were')}"
    return f"pods run on {counted} not read ({join_names(missing)})"


def lacks_node_pools(snapshot: Snapshot) -> bool:
    """Return whether nodes belong to Karpenter, but its NodePools were not read."""
    nodes = snapshot.all(Node).values()
    return not snapshot.read(NodePool) and any(NODE_POOL in node.labels for node in nodes)


def missing_node_pools(snapshot: Snapshot) -> str:
    """Return a note if Karpenter has nodes but its NodePools were not read, otherwise ""."""
    if not lacks_node_pools(snapshot):
        return ""
    return (
        "Karpenter made some of the nodes, but its NodePools were not read: it may or may not add "
        "a node. To save them: kubectl get nodepools,nodeclaims,ec2nodeclasses -o json > FILE"
    )


def mark_devices_unread(snapshot: Snapshot) -> Snapshot:
    """Mark the DRA kinds, such as ResourceClaim, as unread if the input evidently omits them.

    That is the case if pods use ResourceClaims, but the snapshot contains no ResourceClaim. It
    applies even to a file that is declared complete, because its author may have forgotten these
    kinds.
    """
    if snapshot.all(RESOURCE_CLAIM.if_loaded) or not any(
        pod.spec.resource_claims and (pod.spec.node_name or pod.status.resource_claim_statuses)
        for pod in snapshot.all(Pod).values()
    ):
        return snapshot
    return replace(snapshot, unread=snapshot.unread | {kind.name for kind in DEVICE_KINDS})


def missing_pods(snapshot: Snapshot, listed_in: Collection[str]) -> str:
    """Return a note if the pods of some namespaces seem to be missing, otherwise "".

    `listed_in` names the namespaces whose pods a support bundle lists. A namespace with an empty
    list counts too.
    """
    nodes = snapshot.all(Node).values()
    if snapshot.complete or not nodes:
        return ""
    missing = sorted(set(snapshot.all(Namespace)) - {*listed_in, *_WITHOUT_PODS})
    if listed_in and missing:
        pods_of = f"the pods of {format_count(len(missing), 'namespace')} ({join_names(missing)})"
        return f"{pods_of} were not read: nodes with such pods have less room than shown"
    namespaces = listed_in or (snapshot.read_in or {}).get(Pod, ())
    # A bundle of all namespaces would have files for these, too.
    some = listed_in and not snapshot.all(Namespace) and not _WITHOUT_PODS.issubset(listed_in)
    # Nodes that report their images are real, and real nodes run pods of the system.
    of_system = [name for name in namespaces if name.endswith("-system") or "openshift-" in name]
    has_system = _SYSTEM in namespaces or (of_system and len(namespaces) > 1)
    few = namespaces and not has_system and all(node.status.images for node in nodes)
    if some or few or (namespaces and _has_pods_elsewhere(snapshot, namespaces)):
        read = f"only pods of {join_names(sorted(namespaces))} were read"
        return f"{read}: nodes with other pods have less room than shown"
    return ""


def _has_pods_elsewhere(snapshot: Snapshot, namespaces: Collection[str]) -> bool:
    """Return whether a controller reports Ready pods in a namespace other than these."""
    ready = (
        *(item for item in snapshot.all(ReplicaSet).values() if item.status.ready_replicas),
        *(item for item in snapshot.all(StatefulSet).values() if item.status.ready_replicas),
        *(item for item in snapshot.all(DaemonSet).values() if item.status.number_ready),
    )
    return any(item.namespace not in namespaces for item in ready)
