"""The state of the DynamicResources plugin: all of a pod's claims, and the cluster's devices.

PreFilter builds one `PodDevices` for a pod, and the later steps use it on every node. It keeps two
kinds of ResourceClaims apart. For an unallocated claim, a node must be searched for free devices.
An allocated claim already has its devices, and only restricts the pod to the nodes that can use
them.

Upstream: plugins/dynamicresources/dynamicresources.go (v1.36.3, v1.37.2), stateData, Filter,
PostFilter, isClaimReadyForBinding, isClaimTimeout.
Differences: if the time of the snapshot is unknown, devices that are not ready are assumed to have
exceeded their binding timeout.
"""

from collections.abc import Iterable, Sequence
from datetime import datetime
from functools import cached_property

from kschedx.base.record import Record, field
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
    parse_node_terms,
    show_node_term,
)
from kschedx.model.cluster.views.node_view import NodeView
from kschedx.model.cluster.views.pod_view import PodView
from kschedx.replay.engine.causes.cause import Cause
from kschedx.replay.engine.causes.devices import (
    DeviceNotReady,
    DevicesElsewhere,
    OptionalOperationsMissing,
)
from kschedx.replay.engine.traces import NodeTrace
from kschedx.replay.schedulers.kube.devices.extended_resources import ExtendedResources
from kschedx.replay.schedulers.kube.devices.features import Features
from kschedx.replay.schedulers.kube.devices.holdings import ChosenDevice, DevicesInUse, DeviceSupply
from kschedx.replay.schedulers.kube.devices.published import OPTIONAL_OPERATIONS_FEATURE, Inventory
from kschedx.replay.schedulers.kube.devices.requests import WantedClaim
from kschedx.replay.schedulers.kube.devices.search import DeviceSearch, OnDeadEnd


class AllocatedClaim(Record, eq=False):
    """A ResourceClaim that is already allocated."""

    claim: ResourceClaim
    terms: tuple[NodeTerm, ...] | None
    """Selector terms for the nodes that can use the claim's devices; None for all nodes."""
    not_ready: DeviceNotReady | None
    """A binding condition of a device that has failed or timed out; None if there is none."""
    needs_optional_operations: bool
    """Whether a device sets `skipNodeOperations`, so that the node must declare support for it."""

    @property
    def key(self) -> str:
        return f"{self.claim.namespace}/{self.claim.name}"

    def problem(self, node: NodeView) -> Cause | None:
        """Return why a pod on this node cannot use the claim, or None if it can."""
        key = self.key
        if self.terms is not None and not matches_any_term(self.terms, node.name, node.labels):
            allowed_nodes = tuple(
                text for term in self.terms for text in _describe_nodes(term.term)
            )
            return DevicesElsewhere(key, allowed_nodes, reserved_pod_names(self.claim))
        declared = node.node.status.declared_features
        if self.needs_optional_operations and OPTIONAL_OPERATIONS_FEATURE not in declared:
            return OptionalOperationsMissing(key)
        return self.not_ready


def prepare_allocated_claim(
    claim: ResourceClaim,
    allocation: AllocationResult,
    features: Features,
    binding_seconds: float,
    taken_at: str | None,
) -> AllocatedClaim:
    """Prepare an allocated claim for checks against nodes.

    `binding_seconds` is how long its devices may take to become ready. `taken_at` is the time of
    the snapshot, or None if that is unknown.
    """
    selector = allocation.node_selector
    devices = allocation.devices.results
    timed_out = _has_timed_out(allocation, binding_seconds, taken_at)
    unmet_conditions = (_find_unmet_condition(claim, device) for device in devices)
    not_ready = next((unmet for unmet in unmet_conditions if unmet is not None), None)
    # The scheduler waits for a device that is not ready yet, until it fails or the time is up.
    blocks_pod = (
        features.binding_conditions and not_ready is not None and (not_ready.failed or timed_out)
    )
    skips_node_operations = any(device.skip_node_operations for device in devices)
    return AllocatedClaim(
        claim,
        None if selector is None else parse_node_terms(selector),
        not_ready if blocks_pod else None,
        features.optional_operations and skips_node_operations,
    )


def reserved_pod_names(claim: ResourceClaim) -> tuple[str, ...]:
    """Return the names of the pods that the claim is reserved for."""
    return tuple(user.name for user in claim.status.reserved_for)


def _describe_nodes(term: NodeSelectorTerm) -> tuple[str, ...]:
    """Describe the nodes that a node selector term selects.

    Returns their names if the term selects only by name. Otherwise returns the term as text.
    """
    if len(term.match_fields) == 1 and not term.match_expressions:
        return term.match_fields[0].values
    return (show_node_term(term),)


def _has_timed_out(allocation: AllocationResult, seconds: float, taken_at: str | None) -> bool:
    """Return whether the allocation is more than `seconds` older than the snapshot's time."""
    if allocation.allocation_timestamp is None:
        return False
    if taken_at is None:
        return True
    began = datetime.fromisoformat(allocation.allocation_timestamp)
    return (datetime.fromisoformat(taken_at) - began).total_seconds() > seconds


def _find_unmet_condition(
    claim: ResourceClaim, device: DeviceRequestAllocationResult
) -> DeviceNotReady | None:
    """Return the device's first failure condition that is true, or else its first unmet condition.

    Returns None if the device is ready for the pod to be bound.
    """
    if not device.binding_conditions:
        return None
    key = f"{claim.namespace}/{claim.name}"
    name = f"{device.driver}/{device.pool}/{device.device}"
    true_conditions = _true_conditions(claim, device)
    for condition in device.binding_failure_conditions:
        if condition in true_conditions:
            return DeviceNotReady(key, name, condition, failed=True)
    unmet = (
        condition for condition in device.binding_conditions if condition not in true_conditions
    )
    first_unmet = next(unmet, None)
    return DeviceNotReady(key, name, first_unmet, failed=False) if first_unmet else None


def _true_conditions(claim: ResourceClaim, device: DeviceRequestAllocationResult) -> set[str]:
    """Return the types of the conditions that the claim's status reports as true for the device."""
    device_id = device.driver, device.pool, device.device
    for status in claim.status.devices:
        if (status.driver, status.pool, status.device) == device_id:
            return {condition.type for condition in status.conditions if condition.status == "True"}
    return set()


Allocation = tuple[tuple[ChosenDevice, ...], ...]
"""The devices chosen for each unallocated claim, in the order of the pod's claims."""
SearchResult = tuple[tuple[Cause, ...], Allocation]
"""The result of a device search on one node: (reasons for a rejection, chosen devices)."""
EarlierResults = dict[str, tuple[Node, tuple[object, ...], SearchResult]]
"""Cached results of device searches, by node name.

Each entry also holds the node and the device allocations for which the result is valid.
"""


class PodDevices(Record, eq=False, dict=True):
    """A pod's device claims and the cluster's devices."""

    pod: Pod
    claims: tuple[ResourceClaim, ...]
    """All ResourceClaims of the pod, in the order of its spec."""
    unallocated_claims: tuple[WantedClaim, ...]
    """The pod's claims that are not allocated yet."""
    allocated_claims: tuple[AllocatedClaim, ...]
    """The pod's claims that are already allocated."""
    extended_resources: ExtendedResources | None
    """The pod's extended resources; None if no DeviceClass provides any of them."""
    features: Features
    inventory: Inventory
    """The devices that the cluster's ResourceSlices publish."""
    devices_in_use: DevicesInUse
    """The devices that claims in the cluster already hold."""
    earlier_results: EarlierResults
    """Cached results from earlier scheduling attempts for the same pod."""
    results: dict[str, tuple[Node, SearchResult]] = field(default_factory=dict)
    """The search results of this scheduling attempt, by node name.

    Preemption dry runs reuse them, because evicting a pod frees no devices there.
    """

    @cached_property
    def classes(self) -> tuple[str, ...]:
        """Names of the DeviceClasses that the unallocated claims request, without duplicates."""
        names: list[str] = []
        for claim in self.unallocated_claims:
            for alternatives in claim.requests:
                names += [request.spec.device_class_name for request in alternatives]
        return tuple(dict.fromkeys(names))

    def new_search(
        self,
        wanted: Sequence[WantedClaim],
        node: NodeView,
        max_steps: int,
        on_dead_end: OnDeadEnd = lambda claim_index, request: None,
    ) -> DeviceSearch:
        """Set up a search for devices for the claims `wanted` on the node, without running it."""
        pools = self.inventory.pools(node)
        supply = DeviceSupply(node, pools, self.devices_in_use, self.features)
        return DeviceSearch(wanted, supply, max_steps, on_dead_end)

    def holders_on(self, node: NodeView) -> tuple[object, ...]:
        """Return which claims hold each device of the node's device pools.

        The result serves as a cache key: it changes when one of these devices is allocated or
        freed.
        """
        whole = self.devices_in_use.whole
        shares = self.devices_in_use.shares
        return tuple(
            (whole.get(device.id), shares.get(device.id))
            for pool in self.inventory.pools(node)
            for device in (*pool.devices, *pool.other_nodes_devices)
        )

    def allocation(self, node: NodeView) -> Allocation:
        """Return the devices chosen for the pod on this node, or () if the node rejected the pod.

        The filter must already have run on the node.
        """
        cached = self.results.get(node.name)
        if cached is None:
            return ()
        searched_node, (_, chosen) = cached
        return chosen if searched_node is node.node else ()

    def claims_to_free(self, pod: PodView, traces: Iterable[NodeTrace]) -> tuple[str, ...]:
        """Return the sorted keys of the claims that the scheduler may deallocate in PostFilter.

        The scheduler deallocates one of them when the pod fits no node. A claim qualifies if no
        other pod uses it and some node was rejected because it cannot use the claim's devices.

        If no claim qualifies, the result is the claim that an earlier scheduling attempt created
        for the pod's extended resources, if there is one. `traces` are the nodes' filter results.
        """
        unavailable: set[str] = set()
        for trace in traces:
            rejection = trace.reported_verdict
            if rejection is None:
                continue
            for cause in rejection.causes:
                if isinstance(cause, (DevicesElsewhere, DeviceNotReady, OptionalOperationsMissing)):
                    unavailable.add(cause.claim)

        unused_by_others: set[str] = set()
        for allocated in self.allocated_claims:
            reserved_for = allocated.claim.status.reserved_for
            is_for_pod = all(user.uid == pod.pod.metadata.uid for user in reserved_for)
            if is_for_pod and len(reserved_for) <= 1:
                unused_by_others.add(allocated.key)

        if qualifying := unavailable & unused_by_others:
            return tuple(sorted(qualifying))
        leftover = (
            self.extended_resources.leftover_claim if self.extended_resources is not None else None
        )
        return () if leftover is None else (f"{leftover.namespace}/{leftover.name}",)
