"""Predicts the Node objects for Karpenter's NodeClaims and for the nodes that it plans.

Upstream: sigs.k8s.io/karpenter pkg/cloudprovider (v1.15.0).
Differences: spot instances are chosen by price alone. AWS also considers how much spare capacity
each type has.
"""

from collections.abc import Mapping

from kschedx.api.karpenter import NodeClaim
from kschedx.api.meta import ObjectMeta
from kschedx.api.node import Node, NodeSpec, NodeStatus
from kschedx.autoscalers.karpenter import room
from kschedx.autoscalers.karpenter.machines import sort_by_price
from kschedx.autoscalers.karpenter.planned import PlannedNode
from kschedx.autoscalers.karpenter.requirements import intersect_requirements
from kschedx.autoscalers.karpenter.room import ResourceAmounts
from kschedx.ecosystem.karpenter import (
    ALIASES,
    AZURE_DISK_ZONE,
    AZURE_NO_ZONE,
    HOSTNAME,
    INITIALIZED,
    PROVIDERS,
    REGISTERED,
)


def node_of(planned: PlannedNode, name: str) -> Node:
    """Return the Ready Node object that would result from a node that Karpenter plans.

    The cheapest of the possible instance types is used.
    """
    wanted = planned.requirements
    machine = sort_by_price(planned.machines, wanted)[0]
    offerings = [own for own in machine.offerings if own.launchable and own.is_compatible(wanted)]
    offering = min(offerings, key=lambda own: (own.price, str(own.requirements)))
    decided = intersect_requirements(
        intersect_requirements(wanted, machine.requirements.values()),
        offering.requirements.values(),
    )
    labels = {
        key: min(own.values)
        for key, own in sorted(decided.items())
        if own.values and not own.complement
    }
    labels |= _aliases(labels, planned.template.node_pool.provider)
    return Node(
        metadata=ObjectMeta(name=name, labels={**labels, HOSTNAME: name}),
        spec=NodeSpec(taints=planned.template.node_pool.spec.template.spec.taints),
        status=NodeStatus(
            capacity=_quantities(machine.capacity), allocatable=_quantities(machine.allocatable)
        ),
    )


def _aliases(labels: Mapping[str, str], provider: str) -> dict[str, str]:
    """Return extra node labels that duplicate a value in `labels` under another key.

    The kubelet and the cloud provider's disk driver add such labels, for example for the zone.
    """
    others = {label for own in PROVIDERS.values() for label in own.zone_labels}
    others -= set(PROVIDERS[provider].zone_labels)
    aliases = {
        name: labels[own] for name, own in ALIASES.items() if own in labels and name not in others
    }
    if aliases.get(AZURE_DISK_ZONE) == AZURE_NO_ZONE:
        aliases[AZURE_DISK_ZONE] = ""
    return aliases


def node_of_claim(claim: NodeClaim) -> Node:
    """Return the Ready node that the NodeClaim becomes once it has started."""
    labels = {
        **claim.metadata.labels,
        HOSTNAME: claim.name,
        REGISTERED: "true",
        INITIALIZED: "true",
    }
    return Node(
        metadata=ObjectMeta(name=claim.name, labels=labels),
        spec=NodeSpec(provider_id=claim.status.provider_id, taints=claim.spec.taints),
        status=NodeStatus(capacity=claim.status.capacity, allocatable=claim.status.allocatable),
    )


def _quantities(amounts: ResourceAmounts) -> dict[str, str | int | float]:
    return {name: room.to_quantity(name, value) for name, value in amounts.items()}
