"""The command-line options with which each cloud creates a pool of special nodes.

If a pod needs nodes that the cluster lacks, such as Windows, GPU or spot nodes, a fix prints the
command that creates a node pool. This table says which options that command needs. For example, a
pod that selects `cloud.google.com/gke-spot=true` needs `--spot` on GKE.

The options were compared with the sources of gcloud 528, azure-cli 2.91 and botocore 1.43.
"""

from collections.abc import Mapping
from typing import Final, NamedTuple

from kschedx.base.lazy_regex import lazy_compile
from kschedx.base.record import Record
from kschedx.model.ecosystem.clouds import AKS, AWS, AZURE, EKS, GKE, GOOGLE

NVIDIA_GPU: Final = "nvidia.com/gpu"
GKE_GPU_TYPE: Final = "cloud.google.com/gke-accelerator"
_WINDOWS: Final = "kubernetes.io/os=windows"
_ARM: Final = "kubernetes.io/arch=arm64"
_WINDOWS_BUILD: Final = "node.kubernetes.io/windows-build"
# The labels of the nodes that run Windows Server 2019, 2022 and 2025.
_BUILD_2019: Final = f"{_WINDOWS_BUILD}=10.0.17763"
_BUILD_2022: Final = f"{_WINDOWS_BUILD}=10.0.20348"
_BUILD_2025: Final = f"{_WINDOWS_BUILD}=10.0.26100"

CLOUD_LABEL_KEY: Final = lazy_compile(
    r"([^/]+\.)?(eks\.amazonaws\.com|k8s\.aws|google\.com|gke\.io|azure\.com|karpenter\.sh"
    r"|nvidia\.com)/|feature\.node\.kubernetes\.io/"
)
"""Matches the keys of the labels that a cloud or a node agent sets, and that a pool cannot set."""
KUBERNETES_LABEL_KEY: Final = lazy_compile(r"([^/]+\.)?(kubernetes|k8s)\.io/")
"""Matches the label keys in Kubernetes' own domains, which a cloud may refuse for a pool."""


class PoolOption(NamedTuple):
    """One option of the command that creates a pool, and the condition for adding it."""

    applies_to: tuple[str, ...]
    """The option applies if the new nodes need all of these labels ("key=value") and resources."""
    arguments: str
    """The option with its value. Placeholders such as `{gpus}` are filled in later."""
    note: str = ""
    """A note that is shown to the user with the command; may be empty."""


class PoolOptions(Record):
    """The options of one cloud for a new pool, and what that cloud adds to the nodes by itself."""

    name_labels: tuple[str, ...]
    """The keys of the node labels whose value is the name of the pool."""
    options: tuple[PoolOption, ...]
    """The possible options. If several with the same flag apply, only the first is used."""
    own_taints: tuple[str, ...] = ()
    """The keys of the taints that the cloud adds by itself."""
    own_resources: tuple[str, ...] = ()
    """The extended resources that the nodes offer even if the user installs no device plugin."""


_EKS_WINDOWS_NOTE: Final = (
    "Windows needs enable-windows-ipam in ConfigMap kube-system/amazon-vpc-cni"
)
POOL_OPTIONS: Final[Mapping[str, PoolOptions]] = frozendict() | {
    AWS.name: PoolOptions(
        (EKS.label,),
        (
            PoolOption(
                (_WINDOWS, _BUILD_2019), "--ami-type WINDOWS_CORE_2019_x86_64", _EKS_WINDOWS_NOTE
            ),
            PoolOption(
                (_WINDOWS, _BUILD_2025), "--ami-type WINDOWS_CORE_2025_x86_64", _EKS_WINDOWS_NOTE
            ),
            PoolOption((_WINDOWS,), "--ami-type WINDOWS_CORE_2022_x86_64", _EKS_WINDOWS_NOTE),
            PoolOption((NVIDIA_GPU, _ARM), "--ami-type AL2023_ARM_64_NVIDIA"),
            PoolOption((NVIDIA_GPU,), "--ami-type AL2023_x86_64_NVIDIA"),
            PoolOption(("aws.amazon.com/neuron",), "--ami-type AL2023_x86_64_NEURON"),
            PoolOption(("aws.amazon.com/neuroncore",), "--ami-type AL2023_x86_64_NEURON"),
            PoolOption((_ARM,), "--ami-type AL2023_ARM_64_STANDARD"),
            PoolOption(("eks.amazonaws.com/capacityType=SPOT",), "--capacity-type SPOT"),
            PoolOption(("eks.amazonaws.com/capacityType=ON_DEMAND",), "--capacity-type ON_DEMAND"),
        ),
        own_resources=("vpc.amazonaws.com/PrivateIPv4Address", "vpc.amazonaws.com/pod-eni"),
    ),
    GOOGLE.name: PoolOptions(
        (GKE.label,),
        (
            PoolOption((_WINDOWS,), "--image-type WINDOWS_LTSC_CONTAINERD"),
            PoolOption((_WINDOWS, _BUILD_2019), "--windows-os-version ltsc2019"),
            PoolOption((_WINDOWS,), "--windows-os-version ltsc2022"),
            PoolOption(
                (NVIDIA_GPU,),
                "--accelerator type={gpu_type},count={gpus},gpu-driver-version=default",
            ),
            PoolOption(("cloud.google.com/gke-spot=true",), "--spot"),
            PoolOption(("cloud.google.com/gke-preemptible=true",), "--preemptible"),
            PoolOption(("sandbox.gke.io/runtime=gvisor",), "--sandbox type=gvisor"),
            PoolOption(("pods",), "--max-pods-per-node {max_pods}"),
        ),
        own_taints=(
            "kubernetes.io/arch",
            "node.kubernetes.io/os",
            NVIDIA_GPU,
            "sandbox.gke.io/runtime",
        ),
        own_resources=(NVIDIA_GPU, "google.com/tpu"),
    ),
    AZURE.name: PoolOptions(
        (AKS.label, "agentpool"),
        (
            PoolOption(
                (_WINDOWS,),
                "--os-type Windows",
                "a Windows pool needs Azure CNI, and a name of at most 6 characters",
            ),
            PoolOption((_WINDOWS, _BUILD_2019), "--os-sku Windows2019"),
            PoolOption((_WINDOWS, _BUILD_2022), "--os-sku Windows2022"),
            PoolOption((_WINDOWS, _BUILD_2025), "--os-sku Windows2025"),
            PoolOption(("kubernetes.azure.com/scalesetpriority=spot",), "--priority Spot"),
            PoolOption(("kubernetes.azure.com/mode=system",), "--mode System"),
            PoolOption(("kubernetes.azure.com/mode=user",), "--mode User"),
            PoolOption(("pods",), "--max-pods {max_pods}"),
        ),
        own_taints=("kubernetes.azure.com/scalesetpriority",),
    ),
}
"""The options of each cloud, by the cloud's name.

AKS and GKE have no option for ARM, because the machine type alone decides the architecture.
"""
