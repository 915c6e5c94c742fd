"""The state of the DynamicResources plugin: all of a pod's claims, and the cluster's devices.

Upstream: plugins/dynamicresources/dynamicresources.go (v1.36.3, v1.37.2), stateData, Filter,
PostFilter, isClaimReadyForBinding, isClaimTimeout.
Differences: if the time of the snapshot is unknown, devices that are not ready are assumed to have
exceeded their binding timeout.
"""

from collections.abc import Iterable, Sequence
from datetime import datetime

from kschedx.base.record import Record, cached_property, field
from kschedx.model.api.devices import (
    AllocationResult,
    DeviceRequestAllocationResult,
    ResourceClaim,
)
from kschedx.model.api.node import Node
from kschedx.model.api.pod import Pod
from kschedx.model.api.selectors import (
    NodeSelectorTerm,
    NodeTerm,
    matches_any_term,
    node_terms,
    show_node_term,
)
from kschedx.model.cluster.node_view import NodeView
from kschedx.model.cluster.pod_view import PodView
from kschedx.replay.engine.causes.cause import Cause
from kschedx.replay.engine.causes.devices import (
    DeviceNotReady,
    DevicesElsewhere,
    OptionalOperationsMissing,
)
from kschedx.replay.engine.traces import NodeTrace
from kschedx.replay.schedulers.kube.devices.extended_resources import ExtendedResources
from kschedx.replay.schedulers.kube.devices.features import Features
from kschedx.replay.schedulers.kube.devices.holdings import Allocated, ChosenDevice, Supply
from kschedx.replay.schedulers.kube.devices.published import OPTIONAL_OPERATIONS, Inventory
from kschedx.replay.schedulers.kube.devices.requests import WantedClaim
from kschedx.replay.schedulers.kube.devices.search import DeviceSearch, OnDeadEnd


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
        if self.terms is not None and not matches_any_term(self.terms, node.name, node.labels):
            places = tuple(place for term in self.terms for place in _place(term.term))
            return DevicesElsewhere(key, places, users(self.claim))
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
    device_id = device.driver, device.pool, device.device
    status = next(
        (s for s in claim.status.devices if (s.driver, s.pool, s.device) == device_id), None
    )
    is_true = {each.type for each in status.conditions if each.status == "True"} if status else ()
    failed = next((each for each in device.binding_failure_conditions if each in is_true), None)
    if failed is not None:
        return DeviceNotReady(key, name, failed, failed=True)
    missing = next((each for each in device.binding_conditions if each not in is_true), None)
    return DeviceNotReady(key, name, missing, failed=False) if missing else None


Allocation = tuple[tuple[ChosenDevice, ...], ...]
"""The devices chosen for each unallocated claim, in the order of the pod's claims."""
Result = tuple[tuple[Cause, ...], Allocation]
"""The result of a device search on one node."""
EarlierResults = dict[str, tuple[Node, tuple[object, ...], Result]]
"""Cached results of device searches, by node name.

Each entry also holds the node and the device allocations for which the result is valid.
"""


class PodDevices(Record, eq=False, dict=True):
    """A pod's device claims and the cluster's devices."""

    pod: Pod
    claims: tuple[ResourceClaim, ...]
    wanted: tuple[WantedClaim, ...]
    """The pod's claims that are not allocated yet."""
    placed: tuple[AllocatedClaim, ...]
    """The pod's claims that are already allocated."""
    extended: ExtendedResources | None
    features: Features
    inventory: Inventory
    allocated: Allocated
    earlier: EarlierResults
    """Cached results from earlier scheduling attempts for the same pod."""
    results: dict[str, tuple[Node, Result]] = field(default_factory=dict)
    """Cached searches by node name. Dry runs reuse them, as evictions free no devices."""

    @cached_property
    def classes(self) -> tuple[str, ...]:
        """Names of the DeviceClasses that the unallocated claims request, without duplicates."""
        requests = (
            request
            for claim in self.wanted
            for alternatives in claim.requests
            for request in alternatives
        )
        return tuple(dict.fromkeys(request.spec.device_class_name for request in requests))

    def search(
        self,
        wanted: Sequence[WantedClaim],
        node: NodeView,
        max_steps: int,
        on_dead_end: OnDeadEnd = lambda place, request: None,
    ) -> DeviceSearch:
        pools = self.inventory.pools(node)
        supply = Supply(node, pools, self.allocated, self.features)
        return DeviceSearch(wanted, supply, max_steps, on_dead_end)

    def holders_on(self, node: NodeView) -> tuple[object, ...]:
        """Return which claims hold each device of the node's device pools.

        The result serves as a cache key: it changes when one of these devices is allocated or
        freed.
        """
        whole = self.allocated.whole
        shares = self.allocated.shares
        return tuple(
            (whole.get(device.id), shares.get(device.id))
            for pool in self.inventory.pools(node)
            for device in (*pool.devices, *pool.elsewhere)
        )

    def allocation(self, node: NodeView) -> Allocation:
        """Return the devices chosen for the pod on this node, or () if the node rejected the pod.

        The filter must already have run on the node.
        """
        known = self.results.get(node.name)
        return known[1][1] if known is not None and known[0] is node.node else ()

    def claims_to_free(self, pod: PodView, traces: Iterable[NodeTrace]) -> tuple[str, ...]:
        """Return the sorted keys of the claims that the scheduler may deallocate in PostFilter.

        The scheduler deallocates one of them when the pod fits no node. A claim qualifies if no
        other pod uses it and some node was rejected because it cannot use the claim's devices.

        If no claim qualifies, the result is the claim that an earlier scheduling attempt created
        for the pod's extended resources, if there is one.
        """
        unavailable = {
            cause.claim
            for trace in traces
            if trace.first is not None
            for cause in trace.first.causes
            if isinstance(cause, (DevicesElsewhere, DeviceNotReady, OptionalOperationsMissing))
        }
        unused = {
            placed.key
            for placed in self.placed
            if all(user.uid == pod.pod.metadata.uid for user in placed.claim.status.reserved_for)
            and len(placed.claim.status.reserved_for) <= 1
        }
        earlier = self.extended.earlier if self.extended is not None else None
        left_over = () if earlier is None else (f"{earlier.namespace}/{earlier.name}",)
        return tuple(sorted(unavailable & unused)) or left_over
