"""Allocation and reservation of a pod's ResourceClaims when the pod is bound to a node.

When the scheduler binds a pod, it writes the chosen DRA devices into the status of the pod's
claims. This module builds those updated claims, so that a later pod in a simulation finds the
devices in use.

Upstream: plugins/dynamicresources/dynamicresources.go (v1.37.2), Reserve, PreBind.
Differences: devices are ready at once.
"""

from collections.abc import Iterator, Sequence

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
from kschedx.model.cluster.views.node_view import NodeView
lazy from kschedx.replay.schedulers.kube.devices.holdings import ChosenDevice
lazy from kschedx.replay.schedulers.kube.devices.pod_devices import PodDevices


def claims_once_bound(pod: Pod, devices: PodDevices, node: NodeView) -> Iterator[ResourceClaim]:
    """Yield the pod's ResourceClaims in the state they have once the pod is bound to the node.

    In that state, they are allocated and reserved for the pod. The pod must fit the node.
    """
    user = ResourceClaimConsumerReference("", "pods", pod.name, pod.metadata.uid)
    for already_allocated in devices.allocated_claims:
        yield _reserve(already_allocated.claim, user)

    chosen_per_claim = devices.allocation(node)
    claims = {f"{claim.namespace}/{claim.name}": claim for claim in devices.claims}
    for wanted, chosen in zip(devices.unallocated_claims, chosen_per_claim, strict=False):
        yield _reserve(_allocate(claims[wanted.key], chosen, node), user)

    # An entry after those of the pod's own claims has the devices for its extended resources. The
    # scheduler creates a new claim for them.
    for chosen in chosen_per_claim[len(devices.unallocated_claims) :]:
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
    """Return a copy of the claim with `user` in its `status.reservedFor`."""
    other_users = [other for other in claim.status.reserved_for if other != user]
    return replace(claim, status=replace(claim.status, reserved_for=(*other_users, user)))


def _allocate(
    claim: ResourceClaim, chosen: Sequence[ChosenDevice], node: NodeView
) -> ResourceClaim:
    """Return a copy of the claim with the chosen devices in its `status.allocation`."""
    results = tuple(_allocation_result(claim, choice) for choice in chosen)
    allocation = AllocationResult(DeviceAllocationResult(results), _node_selector(chosen, node))
    return replace(claim, status=replace(claim.status, allocation=allocation))


def _allocation_result(claim: ResourceClaim, choice: ChosenDevice) -> DeviceRequestAllocationResult:
    driver, pool, device_name = choice.device.id
    return DeviceRequestAllocationResult(
        request=choice.request.full_name,
        driver=driver,
        pool=pool,
        device=device_name,
        admin_access=choice.request.admin_access or None,
        share_id=claim.metadata.uid if choice.is_share else None,
        consumed_capacity={name: share.text for name, share in choice.consumed.items()},
        skip_node_operations=choice.device.slice.spec.skip_node_operations,
    )


def _node_selector(chosen: Sequence[ChosenDevice], node: NodeView) -> NodeSelector | None:
    """Return a node selector for the nodes that can access all of the chosen devices.

    Returns None if every node can access them.
    """
    for choice in chosen:
        slice_spec = choice.device.slice.spec
        if not (slice_spec.all_nodes or slice_spec.node_selector or choice.device.spec.all_nodes):
            # One device that is local to the node ties the whole claim to that node.
            by_name = NodeSelectorRequirement("metadata.name", IN, (node.name,))
            return NodeSelector((NodeSelectorTerm(match_fields=(by_name,)),))
    for choice in chosen:
        if selector := choice.device.slice.spec.node_selector:
            return selector
    return None
