"""Detection of nodes and pods that the input files lack, which makes the results unreliable.

For example, a user who saves `kubectl get pods,nodes -o json` without `-A` has all nodes but the
pods of only one namespace, so the nodes seem emptier than they are. The functions here look for
signs of such gaps, and return notes for the user. A snapshot is `complete` if it is declared to
have all objects of its cluster.
"""

from collections.abc import Collection
from typing import Final

from kschedx.base.record import replace
from kschedx.base.words import format_count, inflect, join_names
from kschedx.model.api.core import Namespace
from kschedx.model.api.karpenter import NodePool
from kschedx.model.api.meta import Object
from kschedx.model.api.node import Node
from kschedx.model.api.optional import RESOURCE_CLAIM
from kschedx.model.api.pod import Pod
from kschedx.model.api.workloads.daemonset import DaemonSet
from kschedx.model.api.workloads.replicaset import ReplicaSet
from kschedx.model.api.workloads.statefulset import StatefulSet
from kschedx.model.ecosystem.karpenter import NODE_POOL
from kschedx.model.snapshot.kinds import DEVICE_KINDS, SAVED, WORKLOADS
from kschedx.model.snapshot.snapshot import Snapshot, kind_of_owner
from kschedx.model.snapshot.unknown_fields import SOME_NODE

_KUBE_SYSTEM: Final = "kube-system"
_EMPTY_NAMESPACES: Final = frozenset(("kube-node-lease", "kube-public"))
"""Namespaces that every cluster has, usually without pods."""


def describe_missing_nodes(snapshot: Snapshot) -> str:
    """Return a note if pods are bound to nodes that are missing from the snapshot, else ""."""
    nodes = snapshot.all(Node)
    if snapshot.coverage.complete or not nodes:
        return ""
    # "" is the node of an unbound pod, and SOME_NODE one whose name the input does not show.
    known = {"", SOME_NODE, *nodes}
    pods = (pod for pod in snapshot.all(Pod).values() if pod.spec.node_name not in known)
    missing = sorted({pod.spec.node_name for pod in pods if not pod.terminal})
    if not missing:
        return ""
    return (
        f"pods run on {format_count(len(missing), 'node')} that "
        f"{inflect(len(missing), 'was', 'were')} not read ({join_names(missing)})"
    )


def lacks_node_pools(snapshot: Snapshot) -> bool:
    """Return whether nodes belong to Karpenter, but its NodePools were not read."""
    nodes = snapshot.all(Node).values()
    return not snapshot.was_read(NodePool) and any(NODE_POOL in node.labels for node in nodes)


def describe_missing_node_pools(snapshot: Snapshot) -> str:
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
    if snapshot.all(RESOURCE_CLAIM.if_loaded):
        return snapshot
    # A pod's claims have been created if the pod has a node, or if its status names them.
    claims_must_exist = any(
        pod.spec.resource_claims and (pod.spec.node_name or pod.status.resource_claim_statuses)
        for pod in snapshot.all(Pod).values()
    )
    if not claims_must_exist:
        return snapshot
    return snapshot.with_unreadable(*(kind.name for kind in DEVICE_KINDS))


def mark_owners_unread(snapshot: Snapshot) -> Snapshot:
    """Take back the claim to be complete for each kind that controls pods, but has no object.

    With `--complete`, a file from kubectl would otherwise prove that no CloneSet exists, although
    it has the running pods of one.
    """
    if not snapshot.coverage.complete:
        return snapshot
    owned_kinds: tuple[type[Object], ...] = (Pod, *WORKLOADS)
    owned = (item for kind in owned_kinds for item in snapshot.all(kind).values())
    owners = {item.metadata.controller for item in owned if not item.metadata.deletion_timestamp}
    owner_kinds = {kind_of_owner(owner) for owner in owners if owner is not None}
    missing = {kind.name for kind in owner_kinds if kind and not snapshot.all(kind.type)}
    unrequested = snapshot.coverage.unrequested_kinds | missing
    return replace(snapshot, coverage=replace(snapshot.coverage, unrequested_kinds=unrequested))


def as_dump_of_namespaces(snapshot: Snapshot) -> Snapshot:
    """Limit a dump without nodes to the namespaces that it has objects of.

    It comes from a command such as `kubectl get all,quota -n shop`, and says nothing about other
    namespaces. With `--complete`, it still says nothing about cluster-scoped kinds, unless no pod
    has a node: then the cluster may really have none.
    """
    has_bound_pods = any(pod.spec.node_name for pod in snapshot.all(Pod).values())
    if (
        snapshot.all(Node)
        or snapshot.coverage.only_namespaces
        or Node.kind_name in snapshot.coverage.unreadable_kinds
    ):
        return snapshot
    if snapshot.coverage.complete and (snapshot.taken_at or not has_bound_pods):
        return snapshot
    namespaced = {kind.name for kind in SAVED if kind.namespaced}
    read_in = (snapshot.coverage.namespaces_read or {}).items()
    namespaces = {name for kind, names in read_in if kind in namespaced for name in names}
    unknown = {kind.name for kind in SAVED if not (snapshot.coverage.complete and kind.namespaced)}
    coverage = replace(
        snapshot.coverage,
        complete=False,
        only_namespaces=tuple(sorted(namespaces - {""})),
        unrequested_kinds=snapshot.coverage.unrequested_kinds | unknown,
    )
    return replace(snapshot, coverage=coverage)


def describe_missing_pods(snapshot: Snapshot, listed_in: Collection[str]) -> str:
    """Return a note if the pods of some namespaces seem to be missing, otherwise "".

    `listed_in` names the namespaces for which a support bundle has a list of pods, even an empty
    one. It is empty if the input is not a bundle.
    """
    if snapshot.coverage.complete or snapshot.coverage.only_namespaces or not snapshot.all(Node):
        return ""
    missing = sorted(set(snapshot.all(Namespace)) - {*listed_in, *_EMPTY_NAMESPACES})
    if listed_in and missing:
        return (
            f"the pods of {format_count(len(missing), 'namespace')} ({join_names(missing)}) "
            "were not read: nodes with such pods have less room than shown"
        )
    namespaces = listed_in or (snapshot.coverage.namespaces_read or {}).get(Pod.kind_name, ())
    if not namespaces:
        return ""
    # A bundle of all namespaces would have lists even for those that have no pods.
    is_partial_bundle = (
        listed_in and not snapshot.all(Namespace) and not _EMPTY_NAMESPACES.issubset(listed_in)
    )
    if (
        is_partial_bundle
        or _lacks_system_pods(snapshot, namespaces)
        or _has_pods_elsewhere(snapshot, namespaces)
    ):
        return (
            f"only pods of {join_names(sorted(namespaces))} were read: "
            "nodes with other pods have less room than shown"
        )
    return ""


def _lacks_system_pods(snapshot: Snapshot, namespaces: Collection[str]) -> bool:
    """Return whether the nodes must run system pods, but none of `namespaces` would have them."""
    if _KUBE_SYSTEM in namespaces:
        return False
    has_other_system = any(name.endswith("-system") or "openshift-" in name for name in namespaces)
    # Some distributions run their system pods elsewhere. But if only that one namespace was read,
    # the input is still partial.
    if has_other_system and len(namespaces) > 1:
        return False
    # Nodes that report their images are real, not handwritten, and real nodes run system pods.
    return all(node.status.images for node in snapshot.all(Node).values())


def _has_pods_elsewhere(snapshot: Snapshot, namespaces: Collection[str]) -> bool:
    """Return whether a controller reports Ready pods in a namespace that is not in `namespaces`."""
    ready = (
        *(item for item in snapshot.all(ReplicaSet).values() if item.status.ready_replicas),
        *(item for item in snapshot.all(StatefulSet).values() if item.status.ready_replicas),
        *(item for item in snapshot.all(DaemonSet).values() if item.status.number_ready),
    )
    return any(item.namespace not in namespaces for item in ready)
