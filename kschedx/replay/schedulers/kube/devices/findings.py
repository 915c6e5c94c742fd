"""Details for a failed device allocation: why each device on the node cannot serve a request.

The real scheduler says only "cannot allocate all claims". To tell the user more, such as "n1 has 2
devices, all in use by prod/a", this module checks every device against every request of the pod.
An "obstacle" is the first reason why a request cannot get a device. The "findings" of a request
are the node's devices, grouped by their obstacle.

Upstream: dynamic-resource-allocation structured/internal/incubating/allocator_incubating.go
(v0.37.3), allocateDevice.
Differences: selectors are checked first, so a device is reported as in use only if it matches them.
"""

from collections.abc import Iterable, Sequence
from contextlib import suppress
from typing import Final

from kschedx.base.record import replace
from kschedx.model.api.devices import DeviceTaint
from kschedx.model.api.quantity import STORAGE, Quantity, canonical_quantity, format_exact
from kschedx.model.cel.selector import Attribute, Version, compile_selector
from kschedx.model.cluster.views.node_view import NodeView
from kschedx.replay.engine.causes.device_findings import (
    CapacityShort,
    ConstraintViolated,
    CounterShort,
    DeviceGroup,
    DeviceObstacle,
    FeatureOff,
    InUse,
    NotSelected,
    RequestFindings,
    Tainted,
    TakenByThisPod,
    UnusablePool,
)
from kschedx.replay.engine.causes.devices import TooFewDevices
from kschedx.replay.schedulers.kube.devices.capacity import NANO_PER_UNIT
from kschedx.replay.schedulers.kube.devices.holdings import shares_of
from kschedx.replay.schedulers.kube.devices.pod_devices import PodDevices, reserved_pod_names
from kschedx.replay.schedulers.kube.devices.published import (
    OPTIONAL_OPERATIONS_FEATURE,
    PublishedDevice,
)
from kschedx.replay.schedulers.kube.devices.requests import (
    AbortedError,
    WantedClaim,
    WantedRequest,
    untolerated_taint,
)
from kschedx.replay.schedulers.kube.devices.search import DeviceSearch, TooLongError

PARTITIONS_GATE: Final = "DRAPartitionableDevices"
_MAX_SEARCH_STEPS: Final = 10_000
"""Maximum number of search steps spent on finding which request makes an allocation fail."""


def with_findings[C: TooFewDevices](cause: C, state: PodDevices, node: NodeView) -> C:
    """Return the cause of a failed device allocation, with details for each request added."""
    wanted = state.unallocated_claims
    if state.extended_resources is not None and cause.resources:
        wanted = (*wanted, state.extended_resources.claim(cause.resources))

    # This search is prepared but not run, so each request is checked as if it were the only one.
    search = state.new_search(wanted, node, _MAX_SEARCH_STEPS)
    search.prepare()
    finder = _ObstacleFinder(search)
    requests: list[RequestFindings] = []
    for claim_index, claim in enumerate(wanted):
        for alternatives in claim.requests:
            requests += [finder.findings_for(claim_index, request) for request in alternatives]

    unusable = [
        UnusablePool(*pool.id, pool.slice_count, pool.expected_slice_count, pool.invalid_reason)
        for pool in search.pools
        if not pool.usable or not pool.devices
    ]
    ignored = [
        UnusablePool(*pool, gate=PARTITIONS_GATE) for pool in state.inventory.ignored_pools(node)
    ]
    cause = replace(cause, requests=tuple(requests), pools=(*unusable, *ignored))
    if cause.missing:  # some request lacks devices even on its own
        return cause
    # There are enough devices for each request on its own, so only their combination fails.
    return replace(cause, stopped_at=_deepest_dead_end(state, node, wanted))


class _ObstacleFinder:
    """Explains, for each device, why a request cannot get it in the current state of a search.

    `claim_index` is always the position of the request's claim among the claims of the search. The
    methods that look for an obstacle return None if they find none.
    """

    def __init__(self, search: DeviceSearch) -> None:
        self.search = search
        self.holdings = search.holdings

    def findings_for(self, claim_index: int, request: WantedRequest) -> RequestFindings:
        """Group the node's devices by their pool and by why the request cannot use them."""
        groups: dict[tuple[str, str, DeviceObstacle | None], list[str]] = {}
        for device in self.search.candidates:
            if self.search.node_can_access(device):
                key = (*device.pool, self._first_obstacle(claim_index, request, device))
                groups.setdefault(key, []).append(device.spec.name)
        return RequestFindings(
            request.claim,
            request.full_name,
            request.spec.device_class_name,
            None if request.wants_all_devices else request.count,
            request.resource,
            tuple(
                DeviceGroup(driver, pool, tuple(names), obstacle)
                for (driver, pool, obstacle), names in groups.items()
            ),
        )

    def _first_obstacle(
        self, claim_index: int, request: WantedRequest, device: PublishedDevice
    ) -> DeviceObstacle | None:
        features = self.holdings.features
        if device.counters and not features.partitionable_devices:
            return FeatureOff(PARTITIONS_GATE)
        if device.spec.binding_conditions and not features.binding_conditions:
            return FeatureOff("DRADeviceBindingConditions")
        try:
            if not request.matches(device):
                return _selector_obstacle(request, device)
            capacity_obstacle = (
                self._capacity_obstacle(request, device) if features.consumable_capacity else None
            )
        except AbortedError:
            # These checks can fail for a device in use. The scheduler skips such a device before
            # it runs them, so its search never met this error.
            capacity_obstacle = None
        taint = untolerated_taint(device, request) if features.device_taints else None
        return (
            self._in_use_obstacle(claim_index, request, device)
            or capacity_obstacle
            or self._feature_obstacle(device)
            or self._counter_obstacle(request, device)
            or (_taint_obstacle(*taint) if taint is not None else None)
            or self._constraint_obstacle(claim_index, request, device)
        )

    def _in_use_obstacle(
        self, claim_index: int, request: WantedRequest, device: PublishedDevice
    ) -> DeviceObstacle | None:
        """Say who holds the device: another request of this pod, or a claim in the cluster."""
        if not self.holdings.is_busy(claim_index, request, device):
            return None
        for claim, devices in zip(self.search.claims, self.holdings.chosen, strict=True):
            for chosen in devices:
                if chosen.device is device:
                    return TakenByThisPod(claim.key, chosen.request.full_name)
        holder = self.holdings.allocated.holders(device.id)[0]
        return InUse(f"{holder.namespace}/{holder.name}", reserved_pod_names(holder))

    def _feature_obstacle(self, device: PublishedDevice) -> DeviceObstacle | None:
        """Report a device with `skipNodeOperations` that the scheduler or node does not support."""
        if self.holdings.is_supported(device):
            return None
        # If the scheduler has the feature, it is the node that lacks it.
        on_node = bool(self.holdings.features.allocates_optional_operations)
        return FeatureOff(OPTIONAL_OPERATIONS_FEATURE, on_node)

    def _capacity_obstacle(
        self, request: WantedRequest, device: PublishedDevice
    ) -> DeviceObstacle | None:
        """Report the device's first capacity, such as memory, that cannot serve the request."""
        needed = shares_of(request, device, self.holdings.features)
        if needed is None:  # the request names a capacity that the device does not have
            amounts = request.capacity_on(device, self.holdings.features)
            name = next(name for name in amounts if name not in device.capacities)
            return CapacityShort(name, canonical_quantity(amounts[name]), None, None)
        for name, share in needed.items():
            available = self.holdings.capacity_left(request, device, name)
            if not share.is_allowed_by_policy or share.nano > available:
                total = device.spec.capacity[name].value
                return CapacityShort(
                    name,
                    share.text,
                    _format_amount(available, total),
                    canonical_quantity(total),
                    self._holder_keys([device]),
                    refused=not share.is_allowed_by_policy,
                )
        return None

    def _counter_obstacle(
        self, request: WantedRequest, device: PublishedDevice
    ) -> DeviceObstacle | None:
        """Report the first shared counter of the pool that has too little left for the device."""
        if not self.holdings.needs_counters(request, device):
            return None
        available = self.holdings.counters_left(device.pool)
        pool = next(pool for pool in self.search.pools if pool.id == device.pool)
        for counter, needed in device.counters:
            if needed > available[counter]:
                pool_devices = (*pool.devices, *pool.other_nodes_devices)
                sharing = [other for other in pool_devices if counter in dict(other.counters)]
                total = pool.counters[counter]
                return CounterShort(
                    *counter,
                    _format_amount(needed),
                    _format_amount(max(available[counter], 0)),
                    _format_amount(total),
                    self._holder_keys(sharing),
                )
        return None

    def _holder_keys(self, devices: Iterable[PublishedDevice]) -> tuple[str, ...]:
        """Return the sorted "namespace/name" keys of the claims that hold any of the devices."""
        holders = self.holdings.allocated.holders
        claims = (claim for device in devices for claim in holders(device.id))
        return tuple(sorted({f"{claim.namespace}/{claim.name}" for claim in claims}))

    def _constraint_obstacle(
        self, claim_index: int, request: WantedRequest, device: PublishedDevice
    ) -> DeviceObstacle | None:
        """Report the first constraint of the request's claim that the device would violate."""
        for index, constraint in enumerate(self.holdings.constraints[claim_index]):
            chosen_values = tuple(map(_format_attribute, constraint.chosen_values()))
            if constraint.add(request.names, device):
                constraint.remove(request.names)  # only a test: leave the search as it was
                continue
            try:
                value = _format_attribute(device.attribute(constraint.attribute))
            except KeyError:
                value = None
            return ConstraintViolated(
                index, constraint.attribute, constraint.distinct, value, chosen_values
            )
        return None


def _deepest_dead_end(
    state: PodDevices, node: NodeView, wanted: Sequence[WantedClaim]
) -> RequestFindings | None:
    """Search again to find out which request makes the allocation fail.

    The search backtracks, so it can get stuck at different requests. The result describes the
    request at which it had allocated the most devices. It is None if the search never got stuck.
    """
    deepest: RequestFindings | None = None
    most_devices = -1

    def on_dead_end(claim_index: int, request: WantedRequest) -> None:
        nonlocal deepest, most_devices
        device_count = sum(map(len, search.holdings.chosen))
        if device_count > most_devices:
            deepest = _ObstacleFinder(search).findings_for(claim_index, request)
            most_devices = device_count

    search = state.new_search(wanted, node, _MAX_SEARCH_STEPS, on_dead_end)
    with suppress(AbortedError, TooLongError):
        search.run()
    return deepest


def _selector_obstacle(request: WantedRequest, device: PublishedDevice) -> NotSelected:
    """Describe the first selector of the request that does not match the device."""
    for class_name, index, selector in request.selectors():
        expression = selector.cel.expression if selector.cel is not None else ""
        compiled = compile_selector(expression, request.minor)
        if not compiled.matches(device.cel_device):
            decision = compiled.decided_by(device.cel_device)
            readings = tuple((reading.source, reading.value) for reading in decision.readings)
            return NotSelected(class_name, index, expression, decision.part, readings)
    raise AssertionError(f"{device} matches {request.full_name}")


def _taint_obstacle(taint: DeviceTaint, rule: str) -> Tainted:
    return Tainted(taint.key, taint.value, taint.effect, rule)


def _format_attribute(value: Attribute) -> str:
    if isinstance(value, tuple):
        return f"[{', '.join(map(_format_attribute, value))}]"
    if isinstance(value, bool):
        return str(value).lower()
    return value.text if isinstance(value, Version) else str(value)


def _format_amount(value: int, like: Quantity = "1Gi") -> str:
    """Format `value` as a Kubernetes quantity, such as "2Gi".

    `value` is an integer in units of 10^-9. A whole amount uses binary suffixes if the quantity
    `like` has one, and decimal suffixes otherwise.
    """
    if value % NANO_PER_UNIT:
        return canonical_quantity(f"{value}n")
    binary = str(like).endswith("i")
    return (
        format_exact(STORAGE, value // NANO_PER_UNIT)
        if binary
        else canonical_quantity(value // NANO_PER_UNIT)
    )
