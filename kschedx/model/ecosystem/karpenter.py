"""Karpenter's cloud providers, and its well-known and restricted labels.

Karpenter can launch a node for a pod's node selector only if the NodePool defines the label, or if
the label is "well known", such as `karpenter.k8s.aws/instance-family`. Which labels are well known
depends on the provider, which is identified by the API group of its node classes.

Upstream: sigs.k8s.io/karpenter pkg/apis/v1/labels.go (v1.15.0).
Sources: aws/karpenter-provider-aws and Azure/karpenter-provider-azure, each pkg/apis/*/labels.go;
the user guide of EKS, "Create a Node Pool for EKS Auto Mode" and "Managed instances".
"""

from collections.abc import Mapping
from functools import cache
from typing import Final

from kschedx.base.record import Record, field

AWS: Final = "karpenter.k8s.aws"
"""The API group of Karpenter's AWS provider, which is also the domain of its labels."""
_AUTO_MODE: Final = "eks.amazonaws.com"
_AZURE: Final = "karpenter.azure.com"
_AKS: Final = "kubernetes.azure.com"


class Ec2Types(Record):
    """The EC2 instance types that a Karpenter provider offers, and how it labels them."""

    domain: str
    """Prefix of the label keys that describe the instance types, such as "karpenter.k8s.aws"."""
    min_cpu: int = 0
    """The provider offers no instance type with fewer vCPUs."""
    left_out_sizes: tuple[str, ...] = ()
    """The sizes, such as "micro", that the provider does not offer."""
    max_pods: int | None = None
    """The provider's own limit on the pods of a node; None if it has none."""


class Provider(Record):
    """A Karpenter cloud provider, with its well-known node labels and its instance types.

    A pod may require a well-known label even if no NodePool mentions it.
    """

    type_labels: frozenset[str] = frozenset()
    """Well-known labels that describe an instance type."""
    other_labels: frozenset[str] = frozenset()
    """Well-known labels that nodes of any instance type can have."""
    fixed_labels: Mapping[str, str] = field(default_factory=dict)
    """Labels, with their values, that every node of this provider has."""
    zone_labels: tuple[str, ...] = ()
    """Labels that the provider's disk driver uses for the zone of a node."""
    unknown_label_prefixes: tuple[str, ...] = ("",)
    """Prefixes of labels that the provider may support, although kschedx does not know them.

    The default, an empty prefix, matches every label.
    """
    ec2: Ec2Types | None = None
    """None unless the provider launches EC2 instances."""


def _labels(domain: str, names: str) -> frozenset[str]:
    """Return the label keys in `domain` for the names, which are separated by whitespace."""
    return frozenset(f"{domain}/{name}" for name in names.split())


_EC2_LABEL_NAMES: Final = """
    instance-category instance-cpu instance-cpu-manufacturer instance-ebs-bandwidth
    instance-encryption-in-transit-supported instance-family instance-generation
    instance-gpu-count instance-gpu-manufacturer instance-gpu-memory instance-gpu-name
    instance-hypervisor instance-local-nvme instance-memory instance-network-bandwidth instance-size
"""
_AWS_ONLY_LABEL_NAMES: Final = """
    capacity-reservation-id capacity-reservation-interruptible capacity-reservation-type
    instance-accelerator-count instance-accelerator-manufacturer instance-accelerator-name
    instance-capability-flex instance-cpu-sustained-clock-speed-mhz instance-tenancy
    placement-group-id placement-group-partition
"""
_AZURE_LABEL_NAMES: Final = """
    sku-cpu sku-family sku-gpu-count sku-gpu-manufacturer sku-gpu-name sku-memory sku-name
    sku-networking-accelerated sku-series sku-storage-ephemeralos-maxsize
    sku-storage-premium-capable sku-storage-ultra-ssd sku-version
"""
ZONE_ID: Final = "topology.k8s.aws/zone-id"
AZURE_DISK_ZONE: Final = "topology.disk.csi.azure.com/zone"
AZURE_NO_ZONE: Final = "0"
"""Value of the zone label on an Azure node that is in no availability zone.

On such a node, the zone label of the Azure disk driver is "" instead.
"""

PROVIDERS: Final = frozendict() | {
    AWS: Provider(
        type_labels=_labels(AWS, _EC2_LABEL_NAMES + _AWS_ONLY_LABEL_NAMES) | {ZONE_ID},
        zone_labels=("topology.ebs.csi.aws.com/zone",),
        unknown_label_prefixes=(),
        ec2=Ec2Types(AWS),
    ),
    _AUTO_MODE: Provider(
        type_labels=_labels(_AUTO_MODE, _EC2_LABEL_NAMES) | {ZONE_ID},
        fixed_labels={f"{_AUTO_MODE}/compute-type": "auto"},
        zone_labels=("topology.ebs.csi.eks.amazonaws.com/zone",),
        unknown_label_prefixes=(f"{_AUTO_MODE}/instance-", f"{_AUTO_MODE}/capacity-reservation-"),
        ec2=Ec2Types(
            _AUTO_MODE, min_cpu=2, left_out_sizes=("nano", "micro", "small"), max_pods=110
        ),
    ),
    _AZURE: Provider(
        type_labels=_labels(_AZURE, _AZURE_LABEL_NAMES) | _labels(_AKS, "sku-cpu sku-memory"),
        other_labels=_labels(_AKS, "cluster fips_enabled mode os-sku priority scalesetpriority")
        | _labels(_AZURE, "placement-scope"),
        zone_labels=(AZURE_DISK_ZONE,),
        unknown_label_prefixes=(),
    ),
    "karpenter.k8s.gcp": Provider(),
    "karpenter.kwok.sh": Provider(),
}
"""The known providers, by the API group of their node classes."""

NODE_POOL: Final = "karpenter.sh/nodepool"
CAPACITY_TYPE: Final = "karpenter.sh/capacity-type"
INITIALIZED: Final = "karpenter.sh/initialized"
REGISTERED: Final = "karpenter.sh/registered"
HOSTNAME: Final = "kubernetes.io/hostname"
ZONE: Final = "topology.kubernetes.io/zone"
INSTANCE_TYPE: Final = "node.kubernetes.io/instance-type"
RESERVATION: Final = "karpenter.k8s.aws/capacity-reservation-id"
RESERVED: Final = "reserved"
ON_DEMAND: Final = "on-demand"
SPOT: Final = "spot"
CAPACITY_TYPES: Final = (ON_DEMAND, SPOT, RESERVED)
SIZE_LABELS: Final = (
    INSTANCE_TYPE,
    *(f"{key}/instance-{size}" for key in (AWS, _AUTO_MODE) for size in ("size", "cpu", "memory")),
    *sorted(_labels(_AZURE, "sku-cpu sku-memory sku-name")),
)
"""The labels in which the instance types of one family differ."""
FAMILY_LABELS: Final = (f"{AWS}/instance-family", f"{_AUTO_MODE}/instance-family")
ADJUSTABLE_LABELS: Final = (ZONE, CAPACITY_TYPE, *SIZE_LABELS)
"""The labels for which a fix may allow one more value in a NodePool, such as another zone.

The NodePool then still serves the same pods.
"""

RESTRICTED_DOMAINS: Final = ("karpenter.k8s.aws", "karpenter.sh")
"""Label domains that Karpenter reserves. Users cannot define their own labels in them."""

CORE_LABELS: Final = frozenset(
    {
        NODE_POOL,
        CAPACITY_TYPE,
        ZONE,
        INSTANCE_TYPE,
        "topology.kubernetes.io/region",
        "kubernetes.io/arch",
        "kubernetes.io/os",
        "node.kubernetes.io/windows-build",
    }
)
"""Well-known labels that all Karpenter providers share."""
INSTANCE_TYPE_LABELS: Final = CORE_LABELS.union(
    *(provider.type_labels for provider in PROVIDERS.values())
) - {NODE_POOL}
"""Node labels that Karpenter derives from the instance type, such as the GPU count.

A node lacks such a label if its instance type does not define it.
"""


@cache
def well_known_labels(group: str) -> frozenset[str]:
    """Return the well-known labels of the Karpenter provider with this API group.

    If a NodePool has no requirement for such a label, its nodes may have any value for that label.
    """
    provider = PROVIDERS.get(group, Provider())
    return CORE_LABELS | provider.type_labels | provider.other_labels


ALIASES: Final = frozendict() | {
    "failure-domain.beta.kubernetes.io/zone": ZONE,
    "failure-domain.beta.kubernetes.io/region": "topology.kubernetes.io/region",
    "beta.kubernetes.io/arch": "kubernetes.io/arch",
    "beta.kubernetes.io/os": "kubernetes.io/os",
    "beta.kubernetes.io/instance-type": INSTANCE_TYPE,
    **{label: ZONE for provider in PROVIDERS.values() for label in provider.zone_labels},
}
"""Map from alternative label names to the well-known label that each one stands for."""


def is_restricted_label(label: str) -> bool:
    """Return whether pods and NodePools must not use this label."""
    domain = label.rpartition("/")[0]
    if label in well_known_labels(AWS):  # these are allowed, even in a restricted domain
        return False
    return label == HOSTNAME or any(
        domain == reserved or domain.endswith(f".{reserved}") for reserved in RESTRICTED_DOMAINS
    )
