"""The well-known programs that provide what a pod waits for, such as a volume or a new node.

A row makes the search for a provider more certain, and its words better. A program without a row is
found too, by the words in its name.
"""

from __future__ import annotations

from collections.abc import Mapping
from functools import partial
from typing import Final

from kschedx.base.record import Record
from kschedx.model.ecosystem.event_phrases import KARPENTER_COMPONENTS
from kschedx.model.ecosystem.schedulers import DEFAULT_NAME
from kschedx.model.ecosystem.taints import UNINITIALIZED


class KnownActor(Record):
    """A program that provides one kind of need."""

    provides: tuple[str, ...]
    """The starts of the names that it provides, such as "nvidia.com/" for resources."""
    name: str = ""
    """Its name in a sentence, such as "the Cilium agent"."""
    pods: str = ""
    """A regular expression for the names of its workloads and their app labels."""
    others: str = ""
    """A regular expression for other workloads of its chart, which `pods` would match too."""
    per_node: bool = True
    """Whether it runs on each node for which it provides a label, a resource or the like."""
    may_be_hidden: bool = False
    """Whether a managed cluster may run it out of sight."""
    lease: str = ""
    """The name of the Lease with which its pods elect their leader."""
    components: tuple[str, ...] = ()
    """The sources of its events."""
    follows_kubernetes: bool = False
    """Whether it is a part of Kubernetes, so that its Lease is usually in kube-system."""
    remover: str = ""
    """The program that removes its startup taint, if that is another one."""
    hardware_labels: tuple[str, ...] = ()
    """The node labels which show that the hardware for a resource is present."""
    check: str = ""
    """What to check or to install if it provides nothing, as a Note row.

    For a resource that no agent on the node provides, it is a line of action.
    """
    limit: str = ""
    """A sentence on what limits a node's amount of a resource, unless that is obvious."""

    def shares_devices_with(self, other: KnownActor) -> bool:
        """Return whether a request for a resource of one row may have meant one of the other."""
        return (self.pods, self.limit) == (other.pods, other.limit)


_controller: Final = partial(KnownActor, per_node=False, may_be_hidden=True)
_nvidia: Final = partial(
    KnownActor,
    name="NVIDIA's device plugin",
    pods=r"nvidia.*device-plugin|^nvdp",
    others="feature-discovery|mps-control",
    hardware_labels=(
        "nvidia.com/gpu.present",
        "feature.node.kubernetes.io/pci-10de.present",
        "cloud.google.com/gke-accelerator",
        "karpenter.k8s.aws/instance-gpu-name",
    ),
)
_KARPENTER: Final = _controller(
    ("Karpenter", "karpenter.sh/unregistered"),
    "Karpenter",
    r"\bkarpenter\b",
    lease="karpenter-leader-election",
    components=KARPENTER_COMPONENTS,
)
KNOWN_ACTORS: Final[Mapping[str, tuple[KnownActor, ...]]] = {
    "decision": (
        _controller(
            (DEFAULT_NAME,),
            "kube-scheduler",
            r"^(openshift-)?kube-scheduler\b(?!-guard|-operator)",
            lease="kube-scheduler",
            follows_kubernetes=True,
        ),
    ),
    "pods": (
        _controller(
            ("kube-controller-manager",),
            "kube-controller-manager",
            r"^kube-controller-manager\b(?!-guard|-operator)",
            lease="kube-controller-manager",
            follows_kubernetes=True,
        ),
    ),
    "admission": (
        _controller(
            ("Kueue",),
            "Kueue",
            r"\bkueue\b(?!-(operator|kueueviz|populator))",
            lease="c1f6bfd2.kueue.x-k8s.io",
        ),
    ),
    "node": (
        _KARPENTER,
        _controller(
            ("Cluster Autoscaler",),
            "Cluster Autoscaler",
            r"cluster-autoscaler\b(?!-operator)",
            lease="cluster-autoscaler",
            components=("cluster-autoscaler",),
            follows_kubernetes=True,
        ),
    ),
    "volume": (
        KnownActor(("docker.io/hostpath", "k8s.io/minikube-hostpath"), pods="storage-provisioner"),
        KnownActor(
            ("fuseim.pri/ifs", "k8s-sigs.io/nfs-subdir-external-provisioner"),
            pods="nfs-client-provisioner|nfs-subdir",
        ),
        KnownActor(("microk8s.io/hostpath",), pods="hostpath-provisioner"),
        KnownActor(("openebs.io/local",), pods="localpv-provisioner"),
        KnownActor(("rancher.io/local-path",), pods="local-path-provisioner"),
        KnownActor(("ebs.csi.aws.com",), check="on EKS, it is the add-on aws-ebs-csi-driver"),
        KnownActor(("efs.csi.aws.com",), check="on EKS, it is the add-on aws-efs-csi-driver"),
        KnownActor(
            ("pd.csi.storage.gke.io",), check="on GKE, it is the add-on GcePersistentDiskCsiDriver"
        ),
        KnownActor(
            ("filestore.csi.storage.gke.io",),
            check="on GKE, it is the add-on GcpFilestoreCsiDriver",
        ),
    ),
    "attachment": (KnownActor(("driver.longhorn.io",), pods="^csi-attacher$"),),
    "network": (
        KnownActor(
            ("",),
            "the network plugin",
            "antrea|aws-node(?!-termination)|azure-cn|calico|canal|cilium|anetd|flannel|kindnet"
            "|kube-ovn|kube-router|ovnkube|terway|weave-net|multus|^sdn$",
        ),
    ),
    "taint": (
        KnownActor(
            ("node.cilium.io/agent-not-ready",),
            "the Cilium agent",
            "cilium|anetd",
            remover="cilium-operator",
        ),
        KnownActor(("ebs.csi.aws.com/agent-not-ready",), "the EBS CSI driver", "ebs-csi"),
        KnownActor(("efs.csi.aws.com/agent-not-ready",), "the EFS CSI driver", "efs-csi"),
        KnownActor(("s3.csi.aws.com/agent-not-ready",), "the S3 CSI driver", "s3-csi"),
        KnownActor(
            ("disk.csi.azure.com/agent-not-ready",), "the Azure Disk CSI driver", "azuredisk"
        ),
        KnownActor(
            ("cni.istio.io/not-ready",), "the Istio CNI agent", "istio-cni", remover="istiod"
        ),
        _controller(
            (UNINITIALIZED,),
            "the cloud controller manager",
            "cloud-controller|cloud-provider",
            check="without one, kubelets must not run with --cloud-provider=external",
        ),
        _controller(("node.cluster.x-k8s.io/uninitialized",), "Cluster API", "capi-controller"),
        _KARPENTER,
    ),
    "resource": (
        _nvidia(
            ("nvidia.com/mig-",), check="it only publishes MIG devices with the MIG strategy mixed"
        ),
        _nvidia(
            ("nvidia.com/",), check="it needs the NVIDIA driver and container runtime on the node"
        ),
        KnownActor(
            ("amd.com/gpu",),
            "AMD's device plugin",
            "amd.*device-plugin",
            hardware_labels=("feature.node.kubernetes.io/amd-gpu",),
            check="it needs the amdgpu driver on the node",
        ),
        KnownActor(
            ("aws.amazon.com/neuron",),
            "the Neuron device plugin",
            "neuron-device-plugin",
            check="it needs an Inferentia or Trainium instance type",
        ),
        KnownActor(
            ("vpc.amazonaws.com/efa",),
            "the EFA device plugin",
            "efa.*device-plugin",
            check="it needs a node that was launched with an EFA interface",
        ),
        _controller(
            ("vpc.amazonaws.com/pod-eni",),
            "the control plane of EKS",
            check="Check that DaemonSet aws-node has ENABLE_POD_ENI=true, and use no t types",
            limit=(
                "Each pod with a security group takes one, "
                "and the instance type fixes their number."
            ),
        ),
        _controller(
            ("vpc.amazonaws.com/PrivateIPv4Address",),
            "the control plane of EKS",
            check=(
                "Set enable-windows-ipam in ConfigMap amazon-vpc-cni, and check the cluster's role"
            ),
            limit="Each Windows pod takes one, and the instance type fixes their number.",
        ),
        KnownActor(
            ("devices.kubevirt.io/",),
            "KubeVirt's virt-handler",
            "^virt-handler",
            check="without /dev/kvm, turn on nested virtualization or set useEmulation",
        ),
        KnownActor(
            ("intel.com/", "openshift.io/"),
            "the SR-IOV device plugin",
            "sriov.*plugin",
            check="check that a virtual function matches the plugin's selectors",
        ),
    ),
}
"""The providers of each kind of need. The first that matches a name applies."""
UNLISTED_ACTOR: Final = KnownActor(())
ACTOR_KEYS: Final = frozenset(
    (
        *(key for actor in KNOWN_ACTORS["taint"] for key in actor.provides if "/" in key),
        *(key for actor in KNOWN_ACTORS["resource"] for key in actor.hardware_labels),
    )
)
"""The keys of startup taints, and of labels that show hardware. Redaction keeps them."""


def known_actor(need: str, name: str) -> KnownActor:
    """Return the row for a kind of need and its name, or an empty one."""
    rows = KNOWN_ACTORS.get(need, ())
    return next((actor for actor in rows if name.startswith(actor.provides)), UNLISTED_ACTOR)
