"""The meaning of well-known taints, which mark a node as temporarily unusable or as reserved.

A toleration is often the wrong fix for a pod that a taint keeps off a node. These tables tell the
cases apart: the node needs a repair (`TROUBLES`), is still starting (`is_startup_taint`), is about
to be removed (`LEAVING`), or is meant for certain pods, such as a GPU node (`purpose_of`).
"""

from typing import Final, NamedTuple

NOT_READY: Final = "node.kubernetes.io/not-ready"
UNREACHABLE: Final = "node.kubernetes.io/unreachable"
UNINITIALIZED: Final = "node.cloudprovider.kubernetes.io/uninitialized"
CONTROL_PLANE: Final = ("node-role.kubernetes.io/control-plane", "node-role.kubernetes.io/master")
"""The current and the old key of the taint and label of a control-plane node."""
ETCD_ROLE: Final = "node-role.kubernetes.io/etcd"
FARGATE: Final = ("eks.amazonaws.com/compute-type", "fargate")
"""The key and value of both the taint and the label of a Fargate node."""
FARGATE_OPT_OUT: Final = (FARGATE[0], "ec2")
"""The annotation that keeps a pod off Fargate. Older EKS clusters set it on CoreDNS."""


class Trouble(NamedTuple):
    """A problem of a node that Kubernetes or a cloud provider marks with a taint."""

    description: str
    """The node's problem as shown in messages, such as "low on disk space" or "unreachable"."""
    condition: str
    """The type of the node condition behind the taint; empty if there is none."""
    remedy: str
    """Instructions for repairing the nodes. `{nodes}` is a placeholder for their names."""


TROUBLES: Final = frozendict() | {
    "node.cloudprovider.kubernetes.io/shutdown": Trouble(
        "shut down", "", "Start the machine of {nodes}, or replace it"
    ),
    "node.kubernetes.io/out-of-service": Trouble(
        "marked as out of service", "", "Repair {nodes} and then remove the taint, or replace it"
    ),
    UNREACHABLE: Trouble(
        "unreachable", "Ready", "Repair the machine, the network or the kubelet of {nodes}"
    ),
    NOT_READY: Trouble(
        "not ready", "Ready", "Repair the kubelet or the container runtime of {nodes}"
    ),
    "node.kubernetes.io/network-unavailable": Trouble(
        "without a network", "NetworkUnavailable", "Repair the network plugin or routes of {nodes}"
    ),
    "node.kubernetes.io/disk-pressure": Trouble(
        "low on disk space",
        "DiskPressure",
        "Free disk space on {nodes}, for example of unused images and logs, or enlarge the disk",
    ),
    "node.kubernetes.io/memory-pressure": Trouble(
        "low on memory",
        "MemoryPressure",
        "Find what uses more memory than it requests on {nodes}, and limit or move it",
    ),
    "node.kubernetes.io/pid-pressure": Trouble(
        "low on process IDs", "PIDPressure", "Limit what starts too many processes on {nodes}"
    ),
    "NodeWithImpairedVolumes": Trouble(
        "unable to attach volumes",
        "",
        "Restart the machine of {nodes} and then remove the taint, or replace it",
    ),
}
"""The problem that each taint key marks, the most severe first."""
UNHEALTHY: Final = (*TROUBLES, UNINITIALIZED, "node.kubernetes.io/unschedulable")
"""Keys of the taints that mark a node as cordoned or unhealthy."""

STARTUP_SUFFIXES: Final = ("not-ready", "uninitialized", "/unregistered")
"""Suffixes, such as "not-ready", that identify the key of a startup taint.

A startup taint keeps pods off a new node until an agent on the node is running and removes it.
"""
_STARTING_PREFIXES: Final = (
    "startup-taint.cluster-autoscaler.kubernetes.io/",
    "ignore-taint.cluster-autoscaler.kubernetes.io/",
    "readiness.k8s.io/",
)


LEAVING: Final = frozendict() | {
    "ToBeDeletedByClusterAutoscaler": "the cluster autoscaler is about to remove the node",
    "DeletionCandidateOfClusterAutoscaler": "the cluster autoscaler may soon remove the node",
    "karpenter.sh/disrupted": "Karpenter is about to remove the node",
    "karpenter.sh/disruption": "Karpenter is about to remove the node",
    **dict.fromkeys(
        (
            "cloud.google.com/impending-node-termination",
            "cloud.google.com/gke-quick-remove",
            "aws-node-termination-handler/spot-itn",
            "aws-node-termination-handler/asg-lifecycle-termination",
            "aws-node-termination-handler/scheduled-maintenance",
            # This is no startup taint, despite its prefix.
            "ignore-taint.cluster-autoscaler.kubernetes.io/oke-impending-node-termination",
        ),
        "the cloud is about to stop the node",
    ),
    "aws-node-termination-handler/rebalance-recommendation": "the cloud may soon stop the node",
}
"""Keys of the taints that mark a node as about to be removed, each with an explanation."""
DRAINING_MANAGERS: Final = (
    "kured",
    "machine-config-controller",
    "machine-config-daemon",
    "node-termination-handler",
)
"""The programs that cordon a node in order to drain it, as they are named in `managedFields`."""

TEMPORARY: Final = (
    *UNHEALTHY,
    *LEAVING,
    *_STARTING_PREFIXES,
    "status-taint.cluster-autoscaler.kubernetes.io/",
)
"""Prefixes that identify the key of a temporary taint.

A new node either does not have such a taint, or loses it automatically.
"""


def is_startup_taint(key: str) -> bool:
    """Return whether a taint with this key keeps pods off a new node until an agent removes it."""
    # Kubernetes' own not-ready taint has such a suffix too, but it marks a problem of the node.
    return key != NOT_READY and (
        key.endswith(STARTUP_SUFFIXES) or key.startswith(_STARTING_PREFIXES)
    )


class TaintPurpose(NamedTuple):
    """The kind of node that a permanent taint marks, such as a spot or GPU node."""

    kind: str
    """The kind of node as one word, such as "spot" or "GPU"."""
    safe_if_clause: str = ""
    """When a pod may safely tolerate the taint, such as "if its images are built for arm64"."""
    reserved_for: str = ""
    """The pods for which the node is reserved, such as "system pods".

    If it is set, other pods should never tolerate the taint.
    """


SPOT: Final = TaintPurpose("spot", "if it may be interrupted at short notice")
GPU: Final = TaintPurpose("GPU", "if it needs a GPU or may take room from pods that do")
_SYSTEM: Final = TaintPurpose("system", reserved_for="system pods")
_WINDOWS: Final = TaintPurpose("Windows", "if its images are built for Windows")
_PURPOSES: Final = frozendict() | {
    **dict.fromkeys(CONTROL_PLANE, TaintPurpose("control-plane", reserved_for="the control plane")),
    "CriticalAddonsOnly": _SYSTEM,
    "components.gke.io/gke-managed-components": _SYSTEM,
    "kubernetes.azure.com/scalesetpriority=spot": SPOT,
    "cloud.google.com/gke-spot": SPOT,
    "cloud.google.com/gke-preemptible": SPOT,
    "karpenter.sh/capacity-type=spot": SPOT,
    "kubernetes.io/arch=arm64": TaintPurpose("arm64", "if its images are built for arm64"),
    "node.kubernetes.io/os=windows": _WINDOWS,
    "os=windows": _WINDOWS,
    "nvidia.com/gpu": GPU,
    "amd.com/gpu": GPU,
    "sku=gpu": GPU,
    "sandbox.gke.io/runtime": TaintPurpose(
        "sandbox", reserved_for="pods of the RuntimeClass gvisor"
    ),
    "virtual-kubelet.io/provider": TaintPurpose(
        "virtual", "if it is meant to run without a real node"
    ),
    "=".join(FARGATE): TaintPurpose("Fargate", reserved_for="the one pod that it was made for"),
}
"""The purpose of each well-known taint, by "key=value" or by key alone."""
PURPOSE_TAINTS: Final = tuple(text.partition("=")[::2] for text in _PURPOSES)
"""The (key, value) of each taint in `_PURPOSES`. A redacted snapshot keeps them.

The value is empty for a taint that is known by its key alone.
"""


def purpose_of(key: str, value: str) -> TaintPurpose | None:
    """Return the kind of node that a well-known taint marks; None for any other taint."""
    return _PURPOSES.get(f"{key}={value.lower()}") or _PURPOSES.get(key)
