"""Allocation and reservation of a pod's ResourceClaims when the pod is bound to a node.

Upstream: plugins/dynamicresources/dynamicresources.go (v1.37.2), Reserve, PreBind.
Differences: devices are ready at once.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import TYPE_CHECKING

from kschedx.base.record import replace
from kschedx.model.api.devices import (
    AllocationResult,
    DeviceAllocationResult,
    DeviceRequestAllocationResult,
    ResourceClaim,
    ResourceClaimConsumerReference,
)
from kschedx.model.api.meta import ObjectMeta, OwnerReference
from kschedx.model.api.optional import EXTENDED_RESOURCE_CLAIM
from kschedx.model.api.pod import Pod
from kschedx.model.api.selectors import IN, NodeSelector, NodeSelectorRequirement, NodeSelectorTerm
from kschedx.model.cluster.node_view import NodeView

if TYPE_CHECKING:
    from kschedx.replay.schedulers.kube.devices.holdings import ChosenDevice
    from kschedx.replay.schedulers.kube.devices.pod_devices import PodDevices


def claims_once_bound(pod: Pod, devices: PodDevices, node: NodeView) -> Iterator[ResourceClaim]:
    """Yield the pod's ResourceClaims in the state they have once the pod is bound to the node.

    In that state, they are allocated and reserved for the pod. The pod must fit the node.
    """
    user = ResourceClaimConsumerReference("", "pods", pod.name, pod.metadata.uid)
    for placed in devices.placed:
        yield _reserve(placed.claim, user)
    allocated = devices.allocation(node)
    claims = {f"{claim.namespace}/{claim.name}": claim for claim in devices.claims}
    for wanted, chosen in zip(devices.wanted, allocated, strict=False):
        yield _reserve(_allocate(claims[wanted.key], chosen, node), user)
    for chosen in allocated[len(devices.wanted) :]:
        owner = OwnerReference("Pod", pod.name, pod.metadata.uid, "v1", controller=True)
        metadata = ObjectMeta(
            name=f"{pod.name}-extended-resources",
            namespace=pod.namespace,
            uid=f"{pod.metadata.uid}-extended-resources",
            annotations={EXTENDED_RESOURCE_CLAIM: "true"},
            owner_references=(owner,),
        )
        yield _reserve(_allocate(ResourceClaim(metadata=metadata), chosen, node), user)


def _reserve(claim: ResourceClaim, user: ResourceClaimConsumerReference) -> ResourceClaim:
    users = (*(each for each in claim.status.reserved_for if each != user), user)
    return replace(claim, status=replace(claim.status, reserved_for=users))


def _allocate(
    claim: ResourceClaim, chosen: Sequence[ChosenDevice], node: NodeView
) -> ResourceClaim:
    results = tuple(
        DeviceRequestAllocationResult(
            request=each.request.full_name,
            driver=each.device.id[0],
            pool=each.device.id[1],
            device=each.device.id[2],
            admin_access=each.request.admin_access or None,
            share_id=claim.metadata.uid if each.is_share else None,
            consumed_capacity={name: share.text for name, share in each.consumed.items()},
            skip_node_operations=each.device.slice.spec.skip_node_operations,
        )
        for each in chosen
    )
    allocation = AllocationResult(DeviceAllocationResult(results), _node_selector(chosen, node))
    return replace(claim, status=replace(claim.status, allocation=allocation))


def _node_selector(chosen: Sequence[ChosenDevice], node: NodeView) -> NodeSelector | None:
    """Return a node selector for the nodes that can access all of the chosen devices.

    Returns None if every node can access them.
    """
    for each in chosen:
        spec = each.device.slice.spec
        if not (spec.all_nodes or spec.node_selector or each.device.spec.all_nodes):
            name = NodeSelectorRequirement("metadata.name", IN, (node.name,))
            return NodeSelector((NodeSelectorTerm(match_fields=(name,)),))
    return next((s for each in chosen if (s := each.device.slice.spec.node_selector)), None)
