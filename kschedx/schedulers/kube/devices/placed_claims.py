"""Checks whether a pod on a given node can use a ResourceClaim that is already allocated.

Upstream: plugins/dynamicresources/dynamicresources.go (v1.36.3, v1.37.2), Filter,
isClaimReadyForBinding, isClaimTimeout.
Differences: if the time of the snapshot is unknown, devices that are not ready are assumed to have
exceeded their binding timeout.
"""

from datetime import datetime
from typing import Final

from kschedx.api.devices import (
    AllocatedDeviceStatus,
    AllocationResult,
    DeviceRequestAllocationResult,
    ResourceClaim,
)
from kschedx.api.record import Record
from kschedx.api.selectors import NodeSelectorTerm, NodeTerm, any_term, node_terms, show_node_term
from kschedx.cluster.node_view import NodeView
from kschedx.engine.causes.cause import Cause
from kschedx.engine.causes.devices import (
    DeviceNotReady,
    DevicesElsewhere,
    OptionalOperationsMissing,
)
from kschedx.schedulers.kube.devices.features import Features

OPTIONAL_OPERATIONS: Final = "DRAOptionalNodeOperations"


class AllocatedClaim(Record, eq=False):
    """A ResourceClaim that is already allocated."""

    claim: ResourceClaim
    terms: tuple[NodeTerm, ...] | None
    """Selector terms for the nodes that can use the claim's devices; None for all nodes."""
    not_ready: DeviceNotReady | None
    needs_optional_operations: bool

    @property
    def key(self) -> str:
        return f"{self.claim.namespace}/{self.claim.name}"

    def problem(self, node: NodeView) -> Cause | None:
        """Return why a pod on this node cannot use the claim, or None if it can."""
        key = self.key
        if self.terms is not None and not any_term(self.terms, node.name, node.labels):
            return DevicesElsewhere(key, _places(self.claim), users(self.claim))
        declared = node.node.status.declared_features
        if self.needs_optional_operations and OPTIONAL_OPERATIONS not in declared:
            return OptionalOperationsMissing(key)
        return self.not_ready


def placed_claim(
    claim: ResourceClaim,
    allocation: AllocationResult,
    features: Features,
    binding_seconds: float,
    taken_at: str | None,
) -> AllocatedClaim:
    """Prepare an allocated claim for checks against nodes.

    `binding_seconds` is how long its devices may take to become ready.
    """
    selector = allocation.node_selector
    late = _is_late(allocation, binding_seconds, taken_at)
    waiting = (_not_ready(claim, each) for each in allocation.devices.results)
    not_ready = next((each for each in waiting if each is not None), None)
    counts = features.binding_conditions and not_ready is not None and (not_ready.failed or late)
    return AllocatedClaim(
        claim,
        None if selector is None else node_terms(selector),
        not_ready if counts else None,
        features.optional_operations
        and any(each.skip_node_operations for each in allocation.devices.results),
    )


def users(claim: ResourceClaim) -> tuple[str, ...]:
    """Return the names of the pods that the claim is reserved for."""
    return tuple(user.name for user in claim.status.reserved_for)


def _places(claim: ResourceClaim) -> tuple[str, ...]:
    allocation = claim.status.allocation
    selector = allocation.node_selector if allocation is not None else None
    terms = selector.node_selector_terms if selector is not None else ()
    return tuple(place for term in terms for place in _place(term))


def _place(term: NodeSelectorTerm) -> tuple[str, ...]:
    """Describe the nodes that a node selector term selects.

    Returns their names if the term selects only by name. Otherwise returns the term as text.
    """
    if len(term.match_fields) == 1 and not term.match_expressions:
        return term.match_fields[0].values
    return (show_node_term(term),)


def _is_late(allocation: AllocationResult, seconds: float, taken_at: str | None) -> bool:
    if allocation.allocation_timestamp is None:
        return False
    if taken_at is None:
        return True
    began = datetime.fromisoformat(allocation.allocation_timestamp)
    return (datetime.fromisoformat(taken_at) - began).total_seconds() > seconds


def _not_ready(
    claim: ResourceClaim, device: DeviceRequestAllocationResult
) -> DeviceNotReady | None:
    if not device.binding_conditions:
        return None
    key = f"{claim.namespace}/{claim.name}"
    name = f"{device.driver}/{device.pool}/{device.device}"
    status = _status(claim, device)
    is_true = {each.type for each in status.conditions if each.status == "True"} if status else ()
    failed = next((each for each in device.binding_failure_conditions if each in is_true), None)
    if failed is not None:
        return DeviceNotReady(key, name, failed, failed=True)
    missing = next((each for each in device.binding_conditions if each not in is_true), None)
    return DeviceNotReady(key, name, missing, failed=False) if missing else None


def _status(
    claim: ResourceClaim, device: DeviceRequestAllocationResult
) -> AllocatedDeviceStatus | None:
    wanted = device.driver, device.pool, device.device
    return next(
        (
            status
            for status in claim.status.devices
            if (status.driver, status.pool, status.device) == wanted
        ),
        None,
    )
