"""Detects special nodes that users cannot freely change, such as Fargate or Autopilot nodes.

Advice must suit the cluster. "Add a node" is of no use on GKE Autopilot, and "uncordon the node" is
bad advice for a control-plane node. The labels and names that identify such nodes are listed in
`ecosystem/node_kinds.py`, which is imported here as `known`.
"""

import re
from typing import Final

from kschedx.model.api.node import Node
from kschedx.model.api.pod import Pod
from kschedx.model.api.selectors import EXISTS, IN
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.model.cluster.views.node_view import NodeView
from kschedx.model.ecosystem import node_kinds as known
from kschedx.model.ecosystem.clouds import cloud_of
from kschedx.model.ecosystem.node_selectors import OPENSHIFT_NODE_LABEL
from kschedx.model.ecosystem.taints import CONTROL_PLANE
from kschedx.model.snapshot.snapshot import Snapshot

INCIDENTAL_LABELS: Final = ("/os", "/arch", "/zone", "/region", "/instance-type")
"""Endings of label keys that describe a node's platform or location, and not its purpose."""


def is_control_plane(node: Node) -> bool:
    """Return whether the node has the label or the taint of the control plane."""
    if node.labels.get("kubernetes.io/role") == "master":  # An older label that kubectl reads too.
        return True
    return not node.labels.keys().isdisjoint(CONTROL_PLANE) or any(
        taint.key in CONTROL_PLANE for taint in node.spec.taints
    )


def _seems_control_plane(node: Node) -> bool:
    """Like `is_control_plane`, but also go by the name of a node that has no role and no pool."""
    if is_control_plane(node):
        return True
    has_role = any(key.startswith(known.ROLE_PREFIX) for key in node.labels)
    in_pool = any(key in node.labels for key in known.POOL_LABELS)
    return not (has_role or in_pool) and bool(re.search(known.CONTROL_PLANE_NAME, node.name))


def is_dedicated_control_plane(name: str, cluster: ClusterView) -> bool:
    """Return whether this is a control-plane node in a cluster that also has worker nodes.

    Control-plane nodes are recognized by label, taint or name. A cordon on such a node is normally
    permanent.
    """
    node = cluster.nodes.get(name)
    if node is None or not _seems_control_plane(node.node):
        return False
    return not all(_seems_control_plane(other.node) for other in cluster.nodes.values())


def closed_control_plane(pod: Pod, cluster: ClusterView) -> set[str]:
    """Return the names of the cordoned control-plane nodes, which are meant to stay cordoned.

    The result is empty if the cluster has no workers, or if the pod selects the control plane: by
    its role, or by a label that only these nodes have. A zone or a platform does not count.
    """
    cordoned = {
        name for name in cluster.cordoned_nodes if is_dedicated_control_plane(name, cluster)
    }
    if not cordoned:
        return cordoned
    for key, values in _selected_labels(pod).items():
        labelled_nodes = (node for node in cluster.nodes.values() if key in node.labels)
        selected = {
            node.name for node in labelled_nodes if not values or node.labels[key] in values
        }
        selects_only_them = bool(selected) and selected <= cordoned
        if key in CONTROL_PLANE or (selects_only_them and not key.endswith(INCIDENTAL_LABELS)):
            return set()
    return cordoned


def _selected_labels(pod: Pod) -> dict[str, tuple[str, ...]]:
    """Return the node labels that the pod's nodeSelector and required node affinity ask for.

    The result has the accepted values by label key. They are empty if any value will do.
    """
    labels: dict[str, tuple[str, ...]] = {
        key: (value,) for key, value in pod.spec.node_selector.items()
    }
    required = pod.spec.required_node_affinity
    if required is None:
        return labels
    for term in required.node_selector_terms:
        for expression in term.match_expressions:
            if expression.operator in (IN, EXISTS):
                labels[expression.key] = expression.values
    return labels


def is_serverless(node: Node) -> bool:
    """Return whether the node is serverless, such as a Fargate or virtual-kubelet node."""
    taints = {(taint.key, taint.value) for taint in node.spec.taints}
    if any(key == known.VIRTUAL_TAINT for key, _ in taints):
        return True
    return any(
        node.labels.get(key) == value or (key, value) in taints
        for key, value in known.VIRTUAL_NODE_LABELS
    )


def is_autopilot(node: Node) -> bool:
    """Return whether the node belongs to GKE Autopilot."""
    return node.name.startswith(known.AUTOPILOT_PREFIX) or known.AUTOPILOT_LABEL in node.labels


def is_local(node: Node) -> bool:
    """Return whether the node belongs to a cluster on one computer, such as kind or minikube."""
    return known.LOCAL_LABEL in known.kind_labels(node)


def is_openshift(snapshot: Snapshot) -> bool:
    """Return whether the nodes are those of OpenShift 4."""
    return any(OPENSHIFT_NODE_LABEL in node.labels for node in snapshot.all(Node).values())


def is_one_computer(cluster: ClusterView) -> bool:
    """Return whether the whole cluster, with its control plane, runs on one computer."""
    nodes = cluster.nodes.values()
    if len(nodes) == 1:
        node = next(iter(nodes)).node
        # The only node of MicroK8s or k3s also runs the control plane.
        if is_control_plane(node) or known.SELF_CONTAINED_LABEL in known.kind_labels(node):
            return True
    return bool(nodes) and all(is_local(view.node) for view in nodes)


def has_node_pools(cluster: ClusterView) -> bool:
    """Return whether any node runs in a cloud or names its pool, so that pools can be ordered."""
    return any(
        cloud_of(view.node) or any(key in view.labels for key in known.POOL_LABELS)
        for view in cluster.nodes.values()
    )


def is_made_by_provider(node: Node) -> bool:
    """Return whether the cloud provider fully manages the node, as in GKE Autopilot or Fargate.

    Users can neither add nor configure such nodes.
    """
    return (
        is_autopilot(node)
        or is_serverless(node)
        or any(node.labels.get(key) == value for key, value in known.MADE_BY_PROVIDER)
    )


def has_addresses_for(pods: int, node: NodeView) -> bool:
    """Return whether the node would probably have enough IP addresses for this number of pods.

    If not, raising the kubelet's maxPods does not help.
    """
    # Some clouds and network plugins give each node a fixed number of addresses. They are
    # recognized by the node's labels, and by the DaemonSets whose pods run on it.
    owners = (pod.pod.metadata.controller for pod in node.pods)
    return not (
        pods > known.MAX_PODS_IN_DEFAULT_RANGE
        or any(key.startswith(known.ADDRESS_LIMITED_LABELS) for key in node.labels)
        or any(owner and owner.name in known.ADDRESS_LIMITED_AGENTS for owner in owners)
    )
