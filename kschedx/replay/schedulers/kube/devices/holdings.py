"""The bookkeeping of a DRA device search: which devices are in use, and whether one more is free.

A device may be held by a ResourceClaim in the cluster, or by an earlier choice of the same search.
`Holdings` tracks both, and undoes a choice when the search backtracks. A "share" is the part of a
device's capacity that one claim gets if several claims can use the device. "Shared counters" are
amounts that several devices of a pool draw from, such as the memory of a partitioned GPU.

Upstream: plugins/dynamicresources/allocateddevices.go, dra_manager.go (v1.37.2),
GatherAllocatedState; dynamic-resource-allocation structured/internal/incubating/
allocator_incubating.go (v0.34.4, v0.35.4, v0.36.8, v0.37.3, v0.38.0-rc.0), allocateDevice.
Differences: up to and including 1.36.7, upstream mixes up the counters of pools that have the same
name but different drivers. kschedx keeps them apart.
"""

from collections import defaultdict
from collections.abc import Iterable, Mapping, Sequence

from kschedx.base.record import Record, field
from kschedx.model.api.devices import ResourceClaim
from kschedx.model.api.quantity import to_nano
from kschedx.model.cluster.views.node_view import NodeView
from kschedx.replay.engine.causes.devices import CapacityNotCountable, ConstraintBlocksAll
from kschedx.replay.schedulers.kube.devices.capacity import NotCountableError, Share
from kschedx.replay.schedulers.kube.devices.constraints import Constraint
from kschedx.replay.schedulers.kube.devices.features import Features
from kschedx.replay.schedulers.kube.devices.published import (
    OPTIONAL_OPERATIONS_FEATURE,
    CounterId,
    DeviceId,
    DevicePool,
    PoolId,
    PublishedDevice,
)
from kschedx.replay.schedulers.kube.devices.requests import (
    AbortedError,
    WantedRequest,
    untolerated_taint,
)


class DevicesInUse(Record, eq=False):
    """The devices that are allocated to claims in the cluster.

    Allocations with admin access are left out.
    """

    whole: Mapping[DeviceId, ResourceClaim]
    """The claim that holds each exclusively allocated device."""
    shares: Mapping[DeviceId, tuple[ResourceClaim, ...]]
    """The claims that hold a share of each shared device."""
    consumed: Mapping[DeviceId, Mapping[str, int]]
    """The capacity that is already in use, by shared device and by capacity name.

    Amounts are integers in units of 10^-9.
    """

    def holders(self, device: DeviceId) -> tuple[ResourceClaim, ...]:
        """Return the claims that hold the device or a share of it; empty if the device is free."""
        whole = self.whole.get(device)
        return self.shares.get(device, ()) if whole is None else (whole,)


def collect_devices_in_use(claims: Iterable[ResourceClaim], *, shares: bool) -> DevicesInUse:
    """Collect the devices allocated to these claims.

    `shares` says whether the scheduler supports shared devices (DRAConsumableCapacity). If it does
    not, every allocation takes its whole device.
    """
    whole: dict[DeviceId, ResourceClaim] = {}
    holders: dict[DeviceId, tuple[ResourceClaim, ...]] = {}
    consumed: dict[DeviceId, dict[str, int]] = {}
    for claim in claims:
        allocation = claim.status.allocation
        if allocation is None:
            continue
        for result in allocation.devices.results:
            if result.admin_access:  # admin access does not keep other claims from the device
                continue
            device = result.driver, result.pool, result.device
            if not shares or result.share_id is None:
                whole[device] = claim
                continue
            holders[device] = (*holders.get(device, ()), claim)
            if result.consumed_capacity:
                total = consumed.setdefault(device, defaultdict(int))
                for name, quantity in result.consumed_capacity.items():
                    total[name] += to_nano(quantity)
    return DevicesInUse(whole, holders, consumed)


class ChosenDevice(Record):
    """A device that the search has chosen for a request."""

    request: WantedRequest
    device: PublishedDevice
    consumed: Mapping[str, Share] = field(default_factory=dict)
    """The amount of each capacity that the request consumes, if the device is shared."""
    consumes_counters: bool = False
    """Whether choosing the device consumed shared counters of its pool."""
    is_share: bool = False
    """Whether the request holds a share of the device."""


class DeviceSupply(Record, eq=False):
    """The device pools that one node can access, and the cluster's existing allocations."""

    node: NodeView
    pools: Sequence[DevicePool]
    allocated: DevicesInUse
    features: Features


class Holdings:
    """The devices allocated in the cluster and those chosen so far for the pod's claims.

    In the methods, `claim_index` is the position of a request's claim among the claims of the
    search.
    """

    def __init__(self, claim_count: int, supply: DeviceSupply) -> None:
        features = supply.features
        self.allocated = supply.allocated
        self.features = features
        self._node = supply.node
        self.chosen: list[list[ChosenDevice]] = [[] for _ in range(claim_count)]
        """The devices chosen for each claim, by the index of the claim."""
        self.constraints: list[list[Constraint]] = [[] for _ in range(claim_count)]
        """The attribute constraints of each claim, by the claim's index. The search sets them."""
        self._pools = {pool.id: pool for pool in supply.pools}
        self._taken: dict[DeviceId, list[int]] = defaultdict(list)
        """For each device chosen so far, the pod's claims that hold it, as indexes into the claims.

        Devices that can be shared between claims are left out.
        """
        self._taken_as_admin = (
            defaultdict(list) if features.admin_access_not_exclusive else self._taken
        )
        """Indexes of the pod's claims that hold each device with admin access.

        In releases where admin access blocks the pod's other claims, this is `_taken` itself.
        """
        self._shares: dict[DeviceId, list[Mapping[str, Share]]] = defaultdict(list)
        """The shares of each shared device that were chosen so far, each by capacity name."""
        self._counters: dict[PoolId, dict[CounterId, int]] = {}
        """What is left of each pool's shared counters. `counters_left` fills it on first use."""

    def is_busy(self, claim_index: int, request: WantedRequest, device: PublishedDevice) -> bool:
        """Return whether another claim or an earlier request already holds the device."""
        holders = self._taken.get(device.id, ())
        # An ordinary request needs a device that no claim holds, of this pod or in the cluster.
        if not request.admin_access and (holders or self.is_allocated(device)):
            return True
        if not (request.admin_access or self.features.admin_access_not_exclusive):
            return False  # in these releases, `holders` has covered admin access as well
        # Admin access may overlap with other claims, but one claim never gets a device twice.
        return claim_index in holders or claim_index in self._taken_as_admin.get(device.id, ())

    def is_allocated(self, device: PublishedDevice) -> bool:
        """Return whether a claim in the cluster holds the device, so that no other can get it."""
        if device.id in self.allocated.whole:
            return True
        # A driver may stop allowing shares of a device while claims still hold some.
        is_blocked_by_shares = self.features.shares_block_whole and not device.shared
        return is_blocked_by_shares and device.id in self.allocated.shares

    def is_supported(self, device: PublishedDevice) -> bool:
        """Return False if the device sets `skipNodeOperations` and that is not supported.

        Both the scheduler and the node must support the field.
        """
        scheduler_supports = self.features.allocates_optional_operations
        # None stands for a release whose device search does not look at the field.
        if scheduler_supports is None or not device.slice.spec.skip_node_operations:
            return True
        return (
            scheduler_supports
            and OPTIONAL_OPERATIONS_FEATURE in self._node.node.status.declared_features
        )

    def has_capacity_for(self, request: WantedRequest, device: PublishedDevice) -> bool:
        """Return whether the device has enough capacity left for the request.

        Raises AbortedError if an amount cannot be computed.
        """
        needed = shares_of(request, device, self.features)
        return needed is not None and all(
            share.is_allowed_by_policy and share.nano <= self.capacity_left(request, device, name)
            for name, share in needed.items()
        )

    def capacity_left(self, request: WantedRequest, device: PublishedDevice, name: str) -> int:
        """Return how much of one capacity of a device the request can get, in units of 10^-9."""
        if request.consumes_nothing(self.features):
            return device.capacities[name]
        spellings = device.spellings(name) if self.features.capacity_by_domain else (name,)
        used_in_cluster = sum(
            self.allocated.consumed.get(device.id, {}).get(spelling, 0) for spelling in spellings
        )
        used_in_search = sum(shares[name].nano for shares in self._shares.get(device.id, ()))
        return device.capacities[name] - used_in_cluster - used_in_search

    def counters_left(self, pool: PoolId) -> dict[CounterId, int]:
        """Return how much is left of each shared counter of a device pool.

        Amounts are integers in units of 10^-9, and can be negative. The result is not a copy: it
        changes as devices are taken and released.
        """
        remaining = self._counters.get(pool)
        if remaining is None:
            device_pool = self._pools[pool]
            remaining = dict(device_pool.counters)
            self._counters[pool] = remaining
            for device in (*device_pool.devices, *device_pool.other_nodes_devices):
                if self.allocated.holders(device.id):
                    for counter, amount in device.counters:
                        remaining[counter] -= amount
        return remaining

    def needs_counters(self, request: WantedRequest, device: PublishedDevice) -> bool:
        """Return whether allocating the device consumes shared counters of its pool.

        A device that several claims share consumes the counters only once, for the first claim.
        """
        if not device.counters or request.consumes_nothing(self.features):
            return False
        is_in_use = device.id in self.allocated.consumed or bool(self._shares.get(device.id))
        if self.features.shares_keep_counters:
            is_in_use = is_in_use or device.id in self.allocated.shares
        return not (device.shared and is_in_use)

    def take(self, claim_index: int, request: WantedRequest, device: PublishedDevice) -> bool:
        """Try to allocate the device to the request, and return whether that worked.

        The caller must have checked that the device is not `is_busy`. Raises AbortedError if the
        request has `allocationMode: All` and a constraint excludes this device.
        """
        features = self.features
        if (device.counters and not features.partitionable_devices) or not self.is_supported(
            device
        ):
            return False
        # Upstream's order is counters, then taints, then constraints. It matters in the releases
        # that do not give the counters back when a later check fails.
        uses_counters = self.needs_counters(request, device)
        if uses_counters and not self._reserve_counters(device):
            return False
        is_acceptable = not (features.device_taints and untolerated_taint(device, request))
        if is_acceptable and not self._add_to_constraints(claim_index, request, device):
            if request.wants_all_devices:
                raise AbortedError(ConstraintBlocksAll(request.claim, request.name, str(device)))
            is_acceptable = False
        if not is_acceptable:
            if uses_counters and features.releases_rejected_counters:
                self._release_counters(device)
            return False

        if device.shared and not request.consumes_nothing(features):
            consumed = shares_of(request, device, features) or {}
            chosen = ChosenDevice(request, device, consumed, uses_counters, is_share=True)
        else:
            chosen = ChosenDevice(request, device, consumes_counters=uses_counters)
        # Only `allocationMode: All` needs this check of the capacity that is left. For other
        # requests, the search has already made it.
        if (
            request.wants_all_devices
            and features.consumable_capacity
            and not self.has_capacity_for(request, device)
        ):
            self._undo_constraints_and_counters(claim_index, chosen)
            return False
        self._hold(claim_index, chosen)
        return True

    def _hold(self, claim_index: int, chosen: ChosenDevice) -> None:
        """Record that a claim holds a device which has passed all checks."""
        device = chosen.device
        if chosen.is_share:
            self._shares[device.id].append(chosen.consumed)
        elif not device.shared:
            holders = self._taken_as_admin if chosen.request.admin_access else self._taken
            holders[device.id].append(claim_index)
        self.chosen[claim_index].append(chosen)

    def release_last(self, claim_index: int) -> None:
        """Undo the last successful `take` for a claim, when the search backtracks."""
        last = self.chosen[claim_index].pop()
        device = last.device
        if last.is_share:
            self._shares[device.id].pop()
        elif not device.shared:
            holders = self._taken_as_admin if last.request.admin_access else self._taken
            holders[device.id].pop()
        self._undo_constraints_and_counters(claim_index, last)

    def _undo_constraints_and_counters(self, claim_index: int, chosen: ChosenDevice) -> None:
        """Remove a device from the claim's constraints, and give back its shared counters."""
        for constraint in self.constraints[claim_index]:
            constraint.remove(chosen.request.names)
        if chosen.consumes_counters:
            self._release_counters(chosen.device)

    def _add_to_constraints(
        self, claim_index: int, request: WantedRequest, device: PublishedDevice
    ) -> bool:
        """Add the device to all constraints of the claim, and return whether all accept it.

        If one refuses the device, the constraints are left as they were.
        """
        constraints = self.constraints[claim_index]
        for index, constraint in enumerate(constraints):
            if not constraint.add(request.names, device):
                for added in constraints[:index]:
                    added.remove(request.names)
                return False
        return True

    def _reserve_counters(self, device: PublishedDevice) -> bool:
        """Consume the device's shared counters and return True, if its pool has enough left."""
        remaining = self.counters_left(device.pool)
        # An overdrawn counter blocks all devices of the pool, even those that do not use it.
        if any(amount < 0 for amount in remaining.values()):
            return False
        for counter, amount in device.counters:
            remaining[counter] -= amount
        if all(remaining[counter] >= 0 for counter, _ in device.counters):
            return True
        self._release_counters(device)
        return False

    def _release_counters(self, device: PublishedDevice) -> None:
        remaining = self._counters[device.pool]
        for counter, amount in device.counters:
            remaining[counter] += amount


def shares_of(
    request: WantedRequest, device: PublishedDevice, features: Features, name: str = ""
) -> Mapping[str, Share] | None:
    """Return how much the request consumes of each capacity of the device, such as its memory.

    Returns None if the request asks for a capacity that the device does not have. Raises
    AbortedError if an amount cannot be computed. That error calls the device `name`, or by
    its full ID if `name` is empty.
    """
    try:
        return request.shares(device, features)
    except NotCountableError as error:
        capacity = error.capacity
        if features.capacity_by_domain:
            # The longest spelling is the one with a domain.
            capacity = max(device.spellings(capacity), key=len)
        cause = CapacityNotCountable(
            request.claim, request.name, name or str(device), capacity, error.problem
        )
        raise AbortedError(cause) from error
