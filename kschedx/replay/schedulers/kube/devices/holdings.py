"""The devices that claims hold, in the cluster and in one search, and the checks to take one more.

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
from kschedx.model.cluster.node_view import NodeView
from kschedx.replay.engine.causes.devices import CapacityNotCountable, ConstraintBlocksAll
from kschedx.replay.schedulers.kube.devices.capacity import NotCountableError, Share
from kschedx.replay.schedulers.kube.devices.constraints import Constraint
from kschedx.replay.schedulers.kube.devices.features import Features
from kschedx.replay.schedulers.kube.devices.published import (
    OPTIONAL_OPERATIONS,
    Counter,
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


class Allocated(Record, eq=False):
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
        whole = self.whole.get(device)
        return self.shares.get(device, ()) if whole is None else (whole,)


def collect_allocated(claims: Iterable[ResourceClaim], *, shares: bool) -> Allocated:
    """Collect the devices allocated to these claims."""
    whole: dict[DeviceId, ResourceClaim] = {}
    holders: dict[DeviceId, tuple[ResourceClaim, ...]] = {}
    consumed: dict[DeviceId, dict[str, int]] = {}
    for claim in claims:
        allocation = claim.status.allocation
        for result in allocation.devices.results if allocation is not None else ():
            if result.admin_access:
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
    return Allocated(whole, holders, consumed)


class ChosenDevice(Record):
    """A device that the search has chosen for a request."""

    request: WantedRequest
    device: PublishedDevice
    consumed: Mapping[str, Share] = field(default_factory=dict)
    """The amount of each capacity that the request consumes, if the device is shared."""
    reserved: bool = False
    """Whether choosing the device consumed shared counters of its pool."""
    is_share: bool = False
    """Whether the request holds a share of the device."""


class Supply(Record, eq=False):
    """The device pools that one node can access, and the cluster's existing allocations."""

    node: NodeView
    pools: Sequence[DevicePool]
    allocated: Allocated
    features: Features


class Holdings:
    """The devices allocated in the cluster and those chosen so far for the pod's claims."""

    def __init__(self, claims: int, supply: Supply) -> None:
        features = supply.features
        self.allocated = supply.allocated
        self.features = features
        self._node = supply.node
        self.chosen: list[list[ChosenDevice]] = [[] for _ in range(claims)]
        """The devices chosen for each claim, by the index of the claim."""
        self.constraints: list[list[Constraint]] = [[] for _ in range(claims)]
        self._pools = {pool.id: pool for pool in supply.pools}
        self._taken: dict[DeviceId, list[int]] = defaultdict(list)
        """For each device chosen so far, the pod's claims that hold it, as indexes into the claims.

        Devices that can be shared between claims are left out.
        """
        self._taken_as_admin = (
            defaultdict(list) if features.admin_access_not_exclusive else self._taken
        )
        """Indexes of the pod's claims that hold each device with admin access."""
        self._shares: dict[DeviceId, list[Mapping[str, Share]]] = defaultdict(list)
        self._counters: dict[PoolId, dict[Counter, int]] = {}

    def busy(self, place: int, request: WantedRequest, device: PublishedDevice) -> bool:
        """Return whether another claim or an earlier request already holds the device.

        `place` is the index of the request's claim.
        """
        taken = self._taken.get(device.id, ())
        if not request.admin_access and (taken or self.is_allocated(device)):
            return True
        return (request.admin_access or self.features.admin_access_not_exclusive) and (
            place in taken or place in self._taken_as_admin.get(device.id, ())
        )

    def is_allocated(self, device: PublishedDevice) -> bool:
        """Return whether a claim in the cluster holds the device, so that no other can get it."""
        blocked = self.features.shares_block_whole and not device.shared
        return device.id in self.allocated.whole or (blocked and device.id in self.allocated.shares)

    def is_supported(self, device: PublishedDevice) -> bool:
        """Return whether the scheduler and the node support what the device's slice asks for."""
        allocates = self.features.allocates_optional_operations
        if allocates is None or not device.slice.spec.skip_node_operations:
            return True
        return allocates and OPTIONAL_OPERATIONS in self._node.node.status.declared_features

    def fits(self, request: WantedRequest, device: PublishedDevice) -> bool:
        """Return whether the device has enough capacity left for the request.

        Raises AbortedError if an amount cannot be computed.
        """
        needed = shares_of(request, device, self.features)
        return needed is not None and all(
            share.allowed and share.nano <= self.capacity_left(request, device, name)
            for name, share in needed.items()
        )

    def capacity_left(self, request: WantedRequest, device: PublishedDevice, name: str) -> int:
        """Return how much of one capacity of a device the request can get, in units of 10^-9."""
        if request.is_free(self.features):
            return device.capacities[name]
        names = device.spellings(name) if self.features.capacity_by_domain else (name,)
        consumed = sum(
            self.allocated.consumed.get(device.id, {}).get(spelling, 0) for spelling in names
        )
        shared = sum(taken[name].nano for taken in self._shares.get(device.id, ()))
        return device.capacities[name] - consumed - shared

    def counters_left(self, pool: PoolId) -> dict[Counter, int]:
        """Return how much is left of each shared counter of a device pool.

        Amounts are integers in units of 10^-9, and can be negative.
        """
        left = self._counters.get(pool)
        if left is None:
            known = self._pools[pool]
            left = self._counters[pool] = dict(known.counters)
            for device in (*known.devices, *known.elsewhere):
                if self.allocated.holders(device.id):
                    for counter, amount in device.counters:
                        left[counter] -= amount
        return left

    def needs_counters(self, request: WantedRequest, device: PublishedDevice) -> bool:
        """Return whether allocating the device consumes shared counters of its pool.

        A device that several claims share consumes the counters only once, for the first claim.
        """
        if not device.counters or request.is_free(self.features):
            return False
        used = device.id in self.allocated.consumed or bool(self._shares.get(device.id))
        if self.features.shares_keep_counters:
            used = used or device.id in self.allocated.shares
        return not (device.shared and used)

    def take(self, place: int, request: WantedRequest, device: PublishedDevice) -> bool:
        """Try to allocate the device to the request, and return whether that worked.

        The caller must have checked that the device is not `busy`. `place` is the index of the
        request's claim. Raises AbortedError if the request has `allocationMode: All` and a
        constraint excludes this device.
        """
        features = self.features
        if (device.counters and not features.partitions) or not self.is_supported(device):
            return False
        reserved = self.needs_counters(request, device)
        if reserved and not self._reserve(device):
            return False
        fits = not (features.taints and untolerated_taint(device, request))
        if fits and not self._constrain(place, request, device):
            if request.takes_all:
                raise AbortedError(ConstraintBlocksAll(request.claim, request.name, str(device)))
            fits = False
        if not fits:
            if reserved and features.returns_counters:
                self._release_counters(device)
            return False
        chosen = ChosenDevice(request, device, reserved=reserved)
        if device.shared and not request.is_free(features):
            consumed = shares_of(request, device, features) or {}
            chosen = ChosenDevice(request, device, consumed, reserved, is_share=True)
        if request.takes_all and features.shares and not self.fits(request, device):
            self._release(place, chosen)
            return False
        self._hold(place, chosen)
        return True

    def _hold(self, place: int, chosen: ChosenDevice) -> None:
        request = chosen.request
        device = chosen.device
        if chosen.is_share:
            self._shares[device.id].append(chosen.consumed)
        elif not device.shared:
            (self._taken_as_admin if request.admin_access else self._taken)[device.id].append(place)
        self.chosen[place].append(chosen)

    def drop(self, place: int) -> None:
        """Release the device that was last chosen for the claim with index `place`."""
        last = self.chosen[place].pop()
        device = last.device
        if last.is_share:
            self._shares[device.id].pop()
        elif not device.shared:
            (self._taken_as_admin if last.request.admin_access else self._taken)[device.id].pop()
        self._release(place, last)

    def _release(self, place: int, chosen: ChosenDevice) -> None:
        for constraint in self.constraints[place]:
            constraint.remove(chosen.request.names)
        if chosen.reserved:
            self._release_counters(chosen.device)

    def _constrain(self, place: int, request: WantedRequest, device: PublishedDevice) -> bool:
        constraints = self.constraints[place]
        for index, constraint in enumerate(constraints):
            if not constraint.add(request.names, device):
                for added in constraints[:index]:
                    added.remove(request.names)
                return False
        return True

    def _reserve(self, device: PublishedDevice) -> bool:
        left = self.counters_left(device.pool)
        if any(amount < 0 for amount in left.values()):
            return False
        for counter, amount in device.counters:
            left[counter] -= amount
        if all(left[counter] >= 0 for counter, _ in device.counters):
            return True
        self._release_counters(device)
        return False

    def _release_counters(self, device: PublishedDevice) -> None:
        left = self._counters[device.pool]
        for counter, amount in device.counters:
            left[counter] += amount


def shares_of(
    request: WantedRequest, device: PublishedDevice, features: Features, name: str = ""
) -> Mapping[str, Share] | None:
    """Return how much the request consumes of each capacity of the device, such as its memory.

    Returns None if the request asks for a capacity that the device does not have. Raises
    AbortedError if an amount cannot be computed. `name` is the device's name in that error.
    """
    try:
        return request.shares(device, features)
    except NotCountableError as error:
        where = request.claim, request.name, name or str(device)
        names = device.spellings(error.capacity) if features.capacity_by_domain else ()
        capacity = max(names, key=len, default=error.capacity)
        raise AbortedError(CapacityNotCountable(*where, capacity, error.problem)) from error
