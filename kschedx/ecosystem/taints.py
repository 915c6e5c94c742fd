"""Taints that describe a node's temporary state rather than its purpose."""

from __future__ import annotations

from typing import Final

UNHEALTHY: Final = (
    "node.kubernetes.io/",
    "node.cloudprovider.kubernetes.io/uninitialized",
    "node.cloudprovider.kubernetes.io/shutdown",
    "NodeWithImpairedVolumes",
)
"""Prefixes of the taint keys that mark a node as cordoned or unhealthy."""
STARTING: Final = ("not-ready", "uninitialized")
"""Suffixes of the keys of startup taints, which an agent removes once it runs on the node."""
LEAVING: Final = {
    "ToBeDeletedByClusterAutoscaler": "the cluster autoscaler is about to remove the node",
    "DeletionCandidateOfClusterAutoscaler": "the cluster autoscaler may soon remove the node",
    "karpenter.sh/disrupted": "Karpenter is about to remove the node",
    "karpenter.sh/disruption": "Karpenter is about to remove the node",
    "cloud.google.com/impending-node-termination": "the cloud is about to stop the node",
}
"""Taint keys of nodes that are about to be removed, each with an explanation."""
TEMPORARY: Final = (
    *UNHEALTHY,
    *LEAVING,
    "startup-taint.cluster-autoscaler.kubernetes.io/",
    "ignore-taint.cluster-autoscaler.kubernetes.io/",
    "status-taint.cluster-autoscaler.kubernetes.io/",
)
"""Prefixes of the keys of temporary taints, which a new node lacks or loses by itself."""
