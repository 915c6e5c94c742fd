"""The options with which a cloud creates a pool of special nodes, such as Windows or GPU nodes.

Compared with the sources of gcloud 528, azure-cli 2.91 and botocore 1.43.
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
_BUILD: Final = "node.kubernetes.io/windows-build"
_2019, _2022, _2025 = (f"{_BUILD}=10.0.{build}" for build in (17763, 20348, 26100))

OF_CLOUD: Final = lazy_compile(
    r"([^/]+\.)?(eks\.amazonaws\.com|k8s\.aws|google\.com|gke\.io|azure\.com|karpenter\.sh"
    r"|nvidia\.com)/|feature\.node\.kubernetes\.io/"
)
"""Matches the keys of the labels that the cloud or an agent gives to a node."""
OF_KUBERNETES: Final = lazy_compile(r"([^/]+\.)?(kubernetes|k8s)\.io/")
"""Matches the keys of the labels that the settings of a pool may be refused for."""


class PoolOption(NamedTuple):
    """Words for the command that creates a pool."""

    marks: tuple[str, ...]
    """What the nodes need for it to apply: labels as "key=value", and resources."""
    words: str
    note: str = ""


class PoolOptions(Record):
    """What one cloud needs to know for a pool of special nodes."""

    name_labels: tuple[str, ...]
    """The labels that get the name of the pool."""
    options: tuple[PoolOption, ...]
    """Of those that apply and begin with the same word, the first counts."""
    own_taints: tuple[str, ...] = ()
    """The keys of the taints that the cloud adds by itself."""
    own_resources: tuple[str, ...] = ()
    """The extended resources that need no device plugin of the user's."""


_EKS_WINDOWS: Final = "Windows needs enable-windows-ipam in ConfigMap kube-system/amazon-vpc-cni"
POOL_OPTIONS: Final[Mapping[str, PoolOptions]] = {
    AWS.name: PoolOptions(
        (EKS.label,),
        (
            PoolOption((_WINDOWS, _2019), "--ami-type WINDOWS_CORE_2019_x86_64", _EKS_WINDOWS),
            PoolOption((_WINDOWS, _2025), "--ami-type WINDOWS_CORE_2025_x86_64", _EKS_WINDOWS),
            PoolOption((_WINDOWS,), "--ami-type WINDOWS_CORE_2022_x86_64", _EKS_WINDOWS),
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
            PoolOption((_WINDOWS, _2019), "--windows-os-version ltsc2019"),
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
        ("kubernetes.io/arch", "node.kubernetes.io/os", NVIDIA_GPU, "sandbox.gke.io/runtime"),
        (NVIDIA_GPU, "google.com/tpu"),
    ),
    AZURE.name: PoolOptions(
        (AKS.label, "agentpool"),
        (
            PoolOption(
                (_WINDOWS,),
                "--os-type Windows",
                "a Windows pool needs Azure CNI, and a name of at most 6 characters",
            ),
            PoolOption((_WINDOWS, _2019), "--os-sku Windows2019"),
            PoolOption((_WINDOWS, _2022), "--os-sku Windows2022"),
            PoolOption((_WINDOWS, _2025), "--os-sku Windows2025"),
            PoolOption(("kubernetes.azure.com/scalesetpriority=spot",), "--priority Spot"),
            PoolOption(("kubernetes.azure.com/mode=system",), "--mode System"),
            PoolOption(("kubernetes.azure.com/mode=user",), "--mode User"),
            PoolOption(("pods",), "--max-pods {max_pods}"),
        ),
        ("kubernetes.azure.com/scalesetpriority",),
    ),
}
"""By the name of the cloud. On AKS and GKE, the machine type alone chooses ARM."""
