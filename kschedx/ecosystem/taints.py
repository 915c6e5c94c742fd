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
"""Suffixes, such as "not-ready", that identify the key of a startup taint.

A startup taint keeps pods off a new node until an agent on the node is running and removes it.
"""
LEAVING: Final = {
    "ToBeDeletedByClusterAutoscaler": "the cluster autoscaler is about to remove the node",
    "DeletionCandidateOfClusterAutoscaler": "the cluster autoscaler may soon remove the node",
    "karpenter.sh/disrupted": "Karpenter is about to remove the node",
    "karpenter.sh/disruption": "Karpenter is about to remove the node",
    "cloud.google.com/impending-node-termination": "the cloud is about to stop the node",
}
"""Keys of the taints that mark a node as about to be removed, each with an explanation."""
TEMPORARY: Final = (
    *UNHEALTHY,
    *LEAVING,
    "startup-taint.cluster-autoscaler.kubernetes.io/",
    "ignore-taint.cluster-autoscaler.kubernetes.io/",
    "status-taint.cluster-autoscaler.kubernetes.io/",
)
"""Prefixes that identify the key of a temporary taint.

A new node either does not have such a taint, or loses it automatically.
"""
