"""How to recognize special nodes, such as virtual, provider-managed or local ones.

The kind of node decides which advice makes sense: users cannot add a node to GKE Autopilot, and a
minikube cluster grows with another command than a cloud's pool. The module also has the labels that
describe a node's machine and, at its end, the reasons for which EKS Fargate refuses a pod.
"""

from collections.abc import Iterator
from typing import Final, NamedTuple

from kschedx.base.lazy_regex import lazy_compile
from kschedx.model.api.node import NO_SCHEDULE, Node, Taint
from kschedx.model.ecosystem.event_phrases import Meaning
from kschedx.model.ecosystem.node_groups import GKE_POOL, GROUP_LABELS, NAME_LABELS
from kschedx.model.ecosystem.taints import FARGATE

VIRTUAL_NODE_LABELS: Final = (FARGATE, ("type", "virtual-kubelet"))
"""Labels, as (key, value), of Fargate and virtual-kubelet nodes, which are not real machines."""
VIRTUAL_TAINT: Final = "virtual-kubelet.io/provider"
"""The key of the taint of a virtual-kubelet node."""
MADE_BY_PROVIDER: Final = (*VIRTUAL_NODE_LABELS, (FARGATE[0], "auto"))
"""Labels, as (key, value), of nodes that users cannot add themselves, as in EKS Auto Mode."""
AUTOPILOT_PREFIX: Final = "gk3-"
"""The start of the node names of GKE Autopilot, where users neither add nor change nodes."""
AUTOPILOT_LABEL: Final = "kschedx.io/autopilot"
LOCAL_LABEL: Final = "kschedx.io/local-cluster"
SELF_CONTAINED_LABEL: Final = "kschedx.io/self-contained"
KIND_LABELS: Final = (AUTOPILOT_LABEL, LOCAL_LABEL, SELF_CONTAINED_LABEL)
"""Labels that mark a node's kind in a redacted snapshot, which hides names and provider IDs."""
LOCAL_MARKS: Final = ("kind://", "minikube.k8s.io/", "docker-desktop", "k3d-", LOCAL_LABEL)
"""Prefixes that identify a node of a local cluster, such as kind or minikube.

They are compared with the node's provider ID, labels and name.
"""
MINIKUBE_PROFILE: Final = "minikube.k8s.io/name"
ADD_MINIKUBE_NODE: Final = "minikube node add --profile {profile}"
SELF_CONTAINED_MARKS: Final = ("microk8s.io/", "k3s://", SELF_CONTAINED_LABEL)
"""Prefixes of a node's label or provider ID that identify MicroK8s and k3s.

If such a cluster has only one node, that node also runs the control plane.
"""
CONTROL_PLANE_NAME: Final = r"(?<![a-z])(master|control-?plane)(?![a-z])"
"""Matches "master" or "control-plane" in a node name. Old installers did not label such nodes."""

ROLE_PREFIX: Final = "node-role.kubernetes.io/"
SYSTEM_LABEL: Final = lazy_compile(
    r"(kubernetes\.io|k8s\.io|k8s\.aws|amazonaws\.com|google\.com|gke\.io|azure\.com|nvidia\.com"
    r"|karpenter\.sh|openshift\.io|kschedx\.io)/|zone|region|rack|version|hostname"
)
"""Matches the keys of node labels that are set automatically, or that only describe the node.

Any other label was probably chosen by a person, to say what the node is for.
"""

GPU_MODEL_LABELS: Final = (
    "nvidia.com/gpu.product",
    "cloud.google.com/gke-accelerator",
    "k8s.amazonaws.com/accelerator",
    "karpenter.k8s.aws/instance-gpu-name",
    "amd.com/gpu.product-name",
)
POOL_LABELS: Final = (*GROUP_LABELS, *NAME_LABELS, "agentpool")
"""The keys of the labels that name a node's pool."""
OS_LABELS: Final = ("kubernetes.io/os", "beta.kubernetes.io/os")
ARCH_LABELS: Final = ("kubernetes.io/arch", "beta.kubernetes.io/arch")
MACHINE_LABELS: Final = frozendict() | {
    **dict.fromkeys(ARCH_LABELS, "{} processors"),
    **dict.fromkeys(
        ("node.kubernetes.io/instance-type", "beta.kubernetes.io/instance-type"),
        "instance type {}",
    ),
    **dict.fromkeys(
        ("cloud.google.com/machine-family", "karpenter.k8s.aws/instance-family"),
        "machine family {}",
    ),
    "node.kubernetes.io/windows-build": "Windows build {}",
    **dict.fromkeys(GPU_MODEL_LABELS, "GPU model {}"),
}
"""Node labels that describe the machine, each with a text for messages: "instance type {}".

To get another value for such a label, the user needs another kind of node. The same is true of the
labels for the operating system and the node pool.
"""


class ProviderTaint(NamedTuple):
    """A taint that a cloud provider adds automatically, such as the taint of AKS spot nodes.

    The provider adds the taint key=value to every node that has the label key=value.
    """

    taint: Taint
    provider_label: str = ""
    """A label that the node must also have to get the taint, such as GKE's node pool label.

    Empty if the taint's key is used by only one cloud provider.
    """


PROVIDER_TAINTS: Final = (
    ProviderTaint(Taint("kubernetes.azure.com/scalesetpriority", "spot", NO_SCHEDULE)),
    ProviderTaint(Taint("kubernetes.io/arch", "arm64", NO_SCHEDULE), GKE_POOL),
    ProviderTaint(Taint("sandbox.gke.io/runtime", "gvisor", NO_SCHEDULE)),
)

ADDRESS_LIMITED_LABELS: Final = (
    "eks.amazonaws.com/",
    "alpha.eksctl.io/",
    "karpenter.k8s.aws/",
    "kubernetes.azure.com/",
    GKE_POOL,
)
"""Label prefixes of cloud nodes on which the available IP addresses limit the number of pods."""
MORE_SLOTS: Final = frozendict() | {
    ("eks.amazonaws.com/", "alpha.eksctl.io/", "karpenter.k8s.aws/"): (
        "on EKS, prefix delegation with a higher maxPods also gives new nodes more pod slots"
    ),
}
"""A note on how else a provider allows more pods per node, by the prefixes of its node labels."""
ADDRESS_LIMITED_AGENTS: Final = ("aws-node", "azure-cns", "terway-eniip")
"""Names of the DaemonSets of network plugins that give each node a fixed number of addresses."""
MAX_PODS_IN_DEFAULT_RANGE: Final = 250
"""Number of pods for which the usual address range of a node, a /24, is large enough."""


def kind_labels(node: Node) -> Iterator[str]:
    """Yield each of `KIND_LABELS` that applies to a node, by its name, provider ID or labels."""
    marks = (node.spec.provider_id, *node.labels)
    if node.name.startswith(AUTOPILOT_PREFIX):
        yield AUTOPILOT_LABEL
    if any(mark.startswith(LOCAL_MARKS) for mark in (node.name, *marks)):
        yield LOCAL_LABEL
    if any(mark.startswith(SELF_CONTAINED_MARKS) for mark in marks):
        yield SELF_CONTAINED_LABEL


MANAGED_LABELS: Final = (
    "eks.amazonaws.com/nodegroup",
    FARGATE[0],
    "cloud.google.com/gke-nodepool",
    "kubernetes.azure.com/cluster",
)
"""Keys of node labels which show that a provider runs the control plane."""

# The rest of this module is about EKS Fargate.
FARGATE_SCHEDULER: Final = "fargate-scheduler"
"""The schedulerName that EKS's own webhook gives to each pod that a Fargate profile matches."""
EFS_DRIVER: Final = "efs.csi.aws.com"
"""The only storage driver whose volumes Fargate mounts."""


class Restriction(NamedTuple):
    """One reason for which Fargate refuses a pod."""

    cause: str
    """A clause for the user on why Fargate refuses the pod."""
    remedy: str = ""
    """A clause on how the pod can stay on Fargate; empty if it cannot."""
    in_template: bool = False
    """Whether the remedy is a change of the pod template."""
    field: str = ""
    """The field of the pod's spec that the remedy changes, if kschedx does not read all of it."""


FARGATE_MAX_REQUESTS: Final = frozendict() | {"cpu": "16", "memory": "119Gi"}
"""The highest requests that a pod on Fargate can have.

They fit the largest size in EKS's user guide, of whose memory the kubelet takes 256 MB.
"""
_USE_EFS: Final = "create an EFS volume, bind the claim to it, and recreate the pod"
FARGATE_RESTRICTIONS: Final = frozendict() | {
    "daemon-set": Restriction("Fargate runs no DaemonSet pods"),
    "gpu": Restriction("Fargate has no GPUs"),
    "host-network": Restriction(
        "Fargate allows no hostNetwork",
        "turn off hostNetwork",
        in_template=True,
    ),
    "host-port": Restriction(
        "Fargate allows no host ports",
        "remove the host ports",
        in_template=True,
    ),
    "ebs": Restriction("Fargate cannot attach the EBS volume of its claim", _USE_EFS),
    "storage": Restriction(
        "Fargate mounts only EFS volumes, and its claim is for another", _USE_EFS
    ),
    "unbound-claim": Restriction("Fargate refused it because its claim was not bound", _USE_EFS),
    "volume": Restriction(
        "Fargate does not support one of its volumes",
        "replace that volume, for example by an emptyDir or an EFS volume",
        in_template=True,
        field="volumes",
    ),
    "privileges": Restriction(
        "Fargate allows no privileged containers or added privileges",
        "remove those privileges from the securityContext",
        in_template=True,
        field="containers[*].securityContext",
    ),
    "profile": Restriction(
        "it has no working Fargate profile",
        "make an active Fargate profile with a valid pod execution role match the pod, "
        "and recreate it",
    ),
    "size": Restriction(
        "it requests more cpu or memory than Fargate's largest size has",
        "lower its requests to at most {cpu} cpu and {memory} memory".format_map(
            FARGATE_MAX_REQUESTS
        ),
        in_template=True,
    ),
    "other": Restriction("Fargate has refused it", "compare the pod's spec with Fargate's message"),
}
"""The reasons for which Fargate refuses a pod, by a short code."""
RESTRICTION_BY_MEANING: Final = frozendict() | {
    Meaning.FARGATE_UNBOUND: "unbound-claim",
    Meaning.FARGATE_VOLUME: "volume",
    Meaning.FARGATE_PRIVILEGES: "privileges",
    Meaning.FARGATE_PROFILE: "profile",
    Meaning.FARGATE_SIZE: "size",
}
"""The key in `FARGATE_RESTRICTIONS` for each known phrase in the events of Fargate's scheduler."""
