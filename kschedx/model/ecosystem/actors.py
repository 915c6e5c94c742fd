"""The well-known programs that provide what a pod waits for, such as a volume or a new node.

What a pod waits for is a "need", and the program that should provide it is an "actor". If no node
offers nvidia.com/gpu, this table tells kschedx to look at the pods of NVIDIA's device plugin, and
what to advise. An entry only makes that search more certain and its wording better: a program
without an entry is found too, by the words in its name.
"""

from collections.abc import Mapping
from functools import partial
from typing import Final

from kschedx.base.record import Record
from kschedx.model.ecosystem.event_phrases import KARPENTER_COMPONENTS
from kschedx.model.ecosystem.schedulers import DEFAULT_NAME
from kschedx.model.ecosystem.taints import UNINITIALIZED


class KnownActor(Record):
    """A program that provides one kind of need, with the ways to recognize it in a cluster."""

    provides: tuple[str, ...]
    """Prefixes of the names of the needs that it provides, such as "nvidia.com/" for resources.

    For a taint, the need is that the program removes the taint from a new node.
    """
    name: str = ""
    """The program's name in a sentence, such as "the Cilium agent"."""
    workload_name_pattern: str = ""
    """A regular expression for the names and the app labels of the program's workloads."""
    excluded_pods: str = ""
    """A regular expression for other programs' workloads that `workload_name_pattern` matches."""
    per_node: bool = True
    """Whether the program has a pod on each node that it serves, unlike a central controller."""
    may_be_hidden: bool = False
    """Whether a managed cluster may run the program where users cannot see its pods."""
    lease_name: str = ""
    """The name of the Lease with which its pods elect their leader."""
    components: tuple[str, ...] = ()
    """The source components that the program's events name."""
    is_part_of_kubernetes: bool = False
    """Whether the program is a part of Kubernetes, whose Leases are usually in kube-system."""
    taint_remover: str = ""
    """The name of the program that removes the startup taint, if this one does not do so itself."""
    hardware_labels: tuple[str, ...] = ()
    """The node labels which show that the hardware for a resource is present."""
    check_advice: str = ""
    """A note for the user on what to check or to install if the program provides nothing.

    For a resource whose provider is not `per_node`, it is shown as the action to take.
    """
    limit: str = ""
    """A sentence on what limits a node's amount of a resource, unless that is obvious."""

    def shares_devices_with(self, other: KnownActor) -> bool:
        """Return whether two entries are about the same devices, such as whole and MIG GPUs.

        If so, a request for a resource of one entry may have meant a resource of the other.
        """
        return (self.workload_name_pattern, self.limit) == (
            other.workload_name_pattern,
            other.limit,
        )


_controller: Final = partial(KnownActor, per_node=False, may_be_hidden=True)
"""Makes the entry for a central controller, which does not run on each node."""
_nvidia: Final = partial(
    KnownActor,
    name="NVIDIA's device plugin",
    workload_name_pattern=r"nvidia.*device-plugin|^nvdp",
    excluded_pods="feature-discovery|mps-control",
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
    lease_name="karpenter-leader-election",
    components=KARPENTER_COMPONENTS,
)
# The positional arguments of each entry are `provides`, `name` and `workload_name_pattern`.
KNOWN_ACTORS: Final[Mapping[str, tuple[KnownActor, ...]]] = frozendict() | {
    "decision": (  # a scheduler's decision about the pod
        _controller(
            (DEFAULT_NAME,),
            "kube-scheduler",
            r"^(openshift-)?kube-scheduler\b(?!-guard|-operator)",
            lease_name="kube-scheduler",
            is_part_of_kubernetes=True,
        ),
    ),
    "pods": (  # the creation of a workload's pods
        _controller(
            ("kube-controller-manager",),
            "kube-controller-manager",
            r"^kube-controller-manager\b(?!-guard|-operator)",
            lease_name="kube-controller-manager",
            is_part_of_kubernetes=True,
        ),
    ),
    "admission": (  # a queue's decision that a job may start
        _controller(
            ("Kueue",),
            "Kueue",
            r"\bkueue\b(?!-(operator|kueueviz|populator))",
            lease_name="c1f6bfd2.kueue.x-k8s.io",
        ),
    ),
    "node": (
        _KARPENTER,
        _controller(
            ("Cluster Autoscaler",),
            "Cluster Autoscaler",
            r"cluster-autoscaler\b(?!-operator)",
            lease_name="cluster-autoscaler",
            components=("cluster-autoscaler",),
            is_part_of_kubernetes=True,
        ),
    ),
    "volume": (
        KnownActor(
            ("docker.io/hostpath", "k8s.io/minikube-hostpath"),
            workload_name_pattern="storage-provisioner",
        ),
        KnownActor(
            ("fuseim.pri/ifs", "k8s-sigs.io/nfs-subdir-external-provisioner"),
            workload_name_pattern="nfs-client-provisioner|nfs-subdir",
        ),
        KnownActor(("microk8s.io/hostpath",), workload_name_pattern="hostpath-provisioner"),
        KnownActor(("openebs.io/local",), workload_name_pattern="localpv-provisioner"),
        KnownActor(("rancher.io/local-path",), workload_name_pattern="local-path-provisioner"),
        KnownActor(
            ("ebs.csi.aws.com",), check_advice="on EKS, it is the add-on aws-ebs-csi-driver"
        ),
        KnownActor(
            ("efs.csi.aws.com",), check_advice="on EKS, it is the add-on aws-efs-csi-driver"
        ),
        KnownActor(
            ("pd.csi.storage.gke.io",),
            check_advice="on GKE, it is the add-on GcePersistentDiskCsiDriver",
        ),
        KnownActor(
            ("filestore.csi.storage.gke.io",),
            check_advice="on GKE, it is the add-on GcpFilestoreCsiDriver",
        ),
    ),
    "attachment": (KnownActor(("driver.longhorn.io",), workload_name_pattern="^csi-attacher$"),),
    "network": (
        KnownActor(
            ("",),  # the empty prefix matches a need of any name
            "the network plugin",
            "antrea|aws-node(?!-termination)|azure-cn|calico|canal|cilium|anetd|flannel|kindnet"
            "|kube-ovn|kube-router|ovnkube|terway|weave-net|multus|^sdn$",
        ),
    ),
    "taint": (  # the removal of a startup taint from a new node
        KnownActor(
            ("node.cilium.io/agent-not-ready",),
            "the Cilium agent",
            "cilium|anetd",
            taint_remover="cilium-operator",
        ),
        KnownActor(("ebs.csi.aws.com/agent-not-ready",), "the EBS CSI driver", "ebs-csi"),
        KnownActor(("efs.csi.aws.com/agent-not-ready",), "the EFS CSI driver", "efs-csi"),
        KnownActor(("s3.csi.aws.com/agent-not-ready",), "the S3 CSI driver", "s3-csi"),
        KnownActor(
            ("disk.csi.azure.com/agent-not-ready",), "the Azure Disk CSI driver", "azuredisk"
        ),
        KnownActor(
            ("cni.istio.io/not-ready",), "the Istio CNI agent", "istio-cni", taint_remover="istiod"
        ),
        _controller(
            (UNINITIALIZED,),
            "the cloud controller manager",
            "cloud-controller|cloud-provider",
            check_advice="without one, kubelets must not run with --cloud-provider=external",
        ),
        _controller(("node.cluster.x-k8s.io/uninitialized",), "Cluster API", "capi-controller"),
        _KARPENTER,
    ),
    "resource": (
        _nvidia(
            ("nvidia.com/mig-",),
            check_advice="it only publishes MIG devices with the MIG strategy mixed",
        ),
        _nvidia(
            ("nvidia.com/",),
            check_advice="it needs the NVIDIA driver and container runtime on the node",
        ),
        KnownActor(
            ("amd.com/gpu",),
            "AMD's device plugin",
            "amd.*device-plugin",
            hardware_labels=("feature.node.kubernetes.io/amd-gpu",),
            check_advice="it needs the amdgpu driver on the node",
        ),
        KnownActor(
            ("aws.amazon.com/neuron",),
            "the Neuron device plugin",
            "neuron-device-plugin",
            check_advice="it needs an Inferentia or Trainium instance type",
        ),
        KnownActor(
            ("vpc.amazonaws.com/efa",),
            "the EFA device plugin",
            "efa.*device-plugin",
            check_advice="it needs a node that was launched with an EFA interface",
        ),
        _controller(
            ("vpc.amazonaws.com/pod-eni",),
            "the control plane of EKS",
            check_advice=(
                "Check that DaemonSet aws-node has ENABLE_POD_ENI=true, and use no t types"
            ),
            limit=(
                "Each pod with a security group takes one, "
                "and the instance type fixes their number."
            ),
        ),
        _controller(
            ("vpc.amazonaws.com/PrivateIPv4Address",),
            "the control plane of EKS",
            check_advice=(
                "Set enable-windows-ipam in ConfigMap amazon-vpc-cni, and check the cluster's role"
            ),
            limit="Each Windows pod takes one, and the instance type fixes their number.",
        ),
        KnownActor(
            ("devices.kubevirt.io/",),
            "KubeVirt's virt-handler",
            "^virt-handler",
            check_advice="without /dev/kvm, turn on nested virtualization or set useEmulation",
        ),
        KnownActor(
            ("intel.com/", "openshift.io/"),
            "the SR-IOV device plugin",
            "sriov.*plugin",
            check_advice="check that a virtual function matches the plugin's selectors",
        ),
    ),
}
"""The providers of each kind of need, by the value of `NeedKind`. The first match applies."""
UNLISTED_ACTOR: Final = KnownActor(())
"""The empty entry, which stands for a program that is not in the table."""
ACTOR_KEYS: Final = frozenset(
    (
        *(key for actor in KNOWN_ACTORS["taint"] for key in actor.provides if "/" in key),
        *(key for actor in KNOWN_ACTORS["resource"] for key in actor.hardware_labels),
    )
)
"""The keys of startup taints and of hardware labels, which a redacted snapshot keeps readable."""


def known_actor(need: str, name: str) -> KnownActor:
    """Return the provider of a need, such as ("resource", "amd.com/gpu"), or `UNLISTED_ACTOR`."""
    actors = KNOWN_ACTORS.get(need, ())
    return next((actor for actor in actors if name.startswith(actor.provides)), UNLISTED_ACTOR)
