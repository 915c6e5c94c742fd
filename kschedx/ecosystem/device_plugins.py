"""The components that publish extended resources, such as nvidia.com/gpu, on nodes."""

from __future__ import annotations

import re
from typing import Final

from kschedx.api.record import Record


class Publisher(Record):
    """A device plugin or controller that publishes extended resources."""

    prefix: str
    """The prefix of the resource names that it publishes, such as "nvidia.com/"."""
    name: str
    """The name for use in a sentence, such as "NVIDIA's device plugin"."""
    pods: str = ""
    """A regular expression for the plugin's pod names; empty if it does not run on the nodes."""
    hardware_labels: tuple[str, ...] = ()
    """Node labels which show that the hardware is present."""
    check: str = ""
    """A sentence on what to check if the resource is missing."""
    limit: str = ""
    """A sentence on what limits a node's amount of the resource, such as its instance type.

    Empty if the limit is obvious.
    """


_NVIDIA: Final = ("NVIDIA's device plugin", r"nvidia.*device-plugin|^nvdp")
_NVIDIA_LABELS: Final = (
    "nvidia.com/gpu.present",
    "feature.node.kubernetes.io/pci-10de.present",
    "cloud.google.com/gke-accelerator",
    "karpenter.k8s.aws/instance-gpu-name",
)
_SR_IOV: Final = "Check that a virtual function matches the plugin's selectors."
_PUBLISHERS: Final = (
    Publisher(
        "nvidia.com/mig-",
        *_NVIDIA,
        _NVIDIA_LABELS,
        "It only publishes MIG devices with the MIG strategy mixed.",
    ),
    Publisher(
        "nvidia.com/",
        *_NVIDIA,
        _NVIDIA_LABELS,
        "It needs the NVIDIA driver and container runtime on the node.",
    ),
    Publisher(
        "amd.com/gpu",
        "AMD's device plugin",
        r"amd.*device-plugin",
        ("feature.node.kubernetes.io/amd-gpu",),
        "It needs the amdgpu driver on the node.",
    ),
    Publisher(
        "aws.amazon.com/neuron",
        "the Neuron device plugin",
        r"neuron-device-plugin",
        check="It needs an Inferentia or Trainium instance type.",
    ),
    Publisher(
        "vpc.amazonaws.com/pod-eni",
        "the control plane of EKS",
        check="Set ENABLE_POD_ENI=true in DaemonSet aws-node, and use no t instance types.",
        limit="Each pod with a security group takes one, and the instance type fixes their number.",
    ),
    Publisher(
        "vpc.amazonaws.com/PrivateIPv4Address",
        "the control plane of EKS",
        check="Set enable-windows-ipam in ConfigMap amazon-vpc-cni, and check the cluster's role.",
        limit="Each Windows pod takes one, and the instance type fixes their number.",
    ),
    Publisher(
        "devices.kubevirt.io/",
        "KubeVirt's virt-handler",
        r"^virt-handler",
        check="Without /dev/kvm, turn on nested virtualization or set useEmulation.",
    ),
    Publisher("intel.com/", "the SR-IOV device plugin", r"sriov.*plugin", check=_SR_IOV),
    Publisher("openshift.io/", "the SR-IOV device plugin", r"sriov.*plugin", check=_SR_IOV),
)
HARDWARE_LABELS: Final = frozenset(key for own in _PUBLISHERS for key in own.hardware_labels)
"""The keys of all labels that show hardware. Redaction keeps them."""


def publisher_of(resource: str) -> Publisher:
    """Return the device plugin or controller that publishes an extended resource.

    For an unknown resource such as "acme.com/fpga", assume a plugin whose pods have "acme" in their
    names.
    """
    known = next((own for own in _PUBLISHERS if resource.startswith(own.prefix)), None)
    if known is not None:
        return known
    domain = resource.partition("/")[0]
    vendor = re.escape(domain.split(".")[-2] if "." in domain else domain)
    return Publisher(resource, "a device plugin", rf"(^|-){vendor}.*plugin")
