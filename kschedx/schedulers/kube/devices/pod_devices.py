"""The state of the DynamicResources plugin: a pod's claims and the cluster's devices.

Upstream: plugins/dynamicresources/dynamicresources.go (v1.37.2), stateData, PostFilter.
Differences: none.
"""

from collections.abc import Iterable, Sequence
from functools import cached_property

from kschedx.api.devices import ResourceClaim
from kschedx.api.node import Node
from kschedx.api.pod import Pod
from kschedx.api.record import Record, field
from kschedx.cluster.node_view import NodeView
from kschedx.cluster.pod_view import PodView
from kschedx.engine.causes.cause import Cause
from kschedx.engine.causes.devices import (
    DeviceNotReady,
    DevicesElsewhere,
    OptionalOperationsMissing,
)
from kschedx.engine.traces import NodeTrace
from kschedx.schedulers.kube.devices.allocated import Allocated
from kschedx.schedulers.kube.devices.extended_resources import ExtendedResources
from kschedx.schedulers.kube.devices.features import Features
from kschedx.schedulers.kube.devices.holdings import ChosenDevice, Supply
from kschedx.schedulers.kube.devices.placed_claims import AllocatedClaim
from kschedx.schedulers.kube.devices.published import Inventory
from kschedx.schedulers.kube.devices.requests import WantedClaim
from kschedx.schedulers.kube.devices.search import DeviceSearch, OnDeadEnd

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
        whole, shares = self.allocated.whole, self.allocated.shares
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
