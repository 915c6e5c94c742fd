"""Karpenter's well-known and restricted labels.

Upstream: sigs.k8s.io/karpenter pkg/apis/v1/labels.go (v1.15.0).
"""

from __future__ import annotations

from functools import cache
from typing import Final

from kschedx.ecosystem.karpenter_providers import AWS, PROVIDERS, Provider

NODE_POOL: Final = "karpenter.sh/nodepool"
CAPACITY_TYPE: Final = "karpenter.sh/capacity-type"
INITIALIZED: Final = "karpenter.sh/initialized"
REGISTERED: Final = "karpenter.sh/registered"
HOSTNAME: Final = "kubernetes.io/hostname"
ZONE: Final = "topology.kubernetes.io/zone"
INSTANCE_TYPE: Final = "node.kubernetes.io/instance-type"
RESERVATION: Final = "karpenter.k8s.aws/capacity-reservation-id"
RESERVED: Final = "reserved"
CAPACITY_TYPES: Final = ("on-demand", "spot", RESERVED)

RESTRICTED_DOMAINS: Final = ("karpenter.k8s.aws", "karpenter.sh")
"""Label domains that Karpenter reserves. Users cannot define their own labels in them."""

CORE: Final = frozenset(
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
INSTANCE_TYPE_LABELS: Final = CORE.union(*(own.type_labels for own in PROVIDERS.values())) - {
    NODE_POOL
}
"""Node labels that Karpenter derives from the instance type, such as the GPU count.

A node lacks such a label if its instance type does not define it.
"""


@cache
def well_known(group: str) -> frozenset[str]:
    """Return the well-known labels of the Karpenter provider with this API group.

    If a NodePool has no requirement for such a label, its nodes may have any value for that label.
    """
    provider = PROVIDERS.get(group, Provider())
    return CORE | provider.type_labels | provider.other_labels


ALIASES: Final = {
    "failure-domain.beta.kubernetes.io/zone": ZONE,
    "failure-domain.beta.kubernetes.io/region": "topology.kubernetes.io/region",
    "beta.kubernetes.io/arch": "kubernetes.io/arch",
    "beta.kubernetes.io/os": "kubernetes.io/os",
    "beta.kubernetes.io/instance-type": INSTANCE_TYPE,
    **{label: ZONE for provider in PROVIDERS.values() for label in provider.zone_labels},
}
"""Map from alternative label names to the well-known label that each one stands for."""


def restricted(label: str) -> bool:
    """Return whether pods and NodePools must not use this label."""
    domain = label.rpartition("/")[0]
    return label not in well_known(AWS) and (
        label == HOSTNAME
        or any(domain == own or domain.endswith(f".{own}") for own in RESTRICTED_DOMAINS)
    )
