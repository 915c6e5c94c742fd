"""Details for a failed device allocation: why each device on the node cannot serve a request.

Upstream: dynamic-resource-allocation structured/internal/incubating/allocator_incubating.go
(v0.37.3), allocateDevice.
Differences: selectors are checked first, so a device is reported as in use only if it matches them.
"""

from collections.abc import Iterable, Sequence
from contextlib import suppress
from typing import Final, TypeVar

from kschedx.base.record import replace
from kschedx.model.api.devices import DeviceTaint
from kschedx.model.api.quantity import STORAGE, Quantity, canonical_quantity, format_exact
from kschedx.model.cel.selector import Attribute, Version, compile_selector
from kschedx.model.cluster.node_view import NodeView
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
from kschedx.replay.schedulers.kube.devices.capacity import NANO
from kschedx.replay.schedulers.kube.devices.holdings import shares_of
from kschedx.replay.schedulers.kube.devices.pod_devices import PodDevices, users
from kschedx.replay.schedulers.kube.devices.published import OPTIONAL_OPERATIONS, PublishedDevice
from kschedx.replay.schedulers.kube.devices.requests import (
    AbortedError,
    WantedClaim,
    WantedRequest,
    untolerated_taint,
)
from kschedx.replay.schedulers.kube.devices.search import DeviceSearch, TooLongError

C = TypeVar("C", bound=TooFewDevices)
PARTITIONS: Final = "DRAPartitionableDevices"
_MAX_SEARCH_STEPS: Final = 10_000
"""Maximum number of search steps spent on finding which request makes an allocation fail."""


def with_findings(cause: C, state: PodDevices, node: NodeView) -> C:
    """Return the cause of a failed device allocation, with details for each request added."""
    wanted = state.wanted
    if state.extended is not None and cause.resources:
        wanted = (*wanted, state.extended.claim(cause.resources))
    alone = _Findings(state.search(wanted, node, _MAX_SEARCH_STEPS))
    alone.search.prepare()
    requests = tuple(
        alone.of(place, request)
        for place, claim in enumerate(wanted)
        for alternatives in claim.requests
        for request in alternatives
    )
    unusable = [
        UnusablePool(*pool.id, pool.slices, pool.expected, pool.problem)
        for pool in alone.search.pools
        if not pool.usable or not pool.devices
    ]
    ignored = [UnusablePool(*pool, gate=PARTITIONS) for pool in state.inventory.ignored_pools(node)]
    cause = replace(cause, requests=requests, pools=(*unusable, *ignored))
    if cause.missing:
        return cause
    return replace(cause, stopped_at=_deepest_dead_end(state, node, wanted))


class _Findings:
    """A helper that explains, for each device, why a device request cannot get it."""

    def __init__(self, search: DeviceSearch) -> None:
        self.search = search
        self.holdings = search.holdings

    def of(self, place: int, request: WantedRequest) -> RequestFindings:
        """Group the node's devices by why the request cannot use them.

        `place` is the index of the request's claim.
        """
        groups: dict[tuple[str, str, DeviceObstacle | None], list[str]] = {}
        for device in self.search.candidates:
            if self.search.reaches(device):
                key = (*device.pool, self._obstacle(place, request, device))
                groups.setdefault(key, []).append(device.spec.name)
        return RequestFindings(
            request.claim,
            request.full_name,
            request.spec.device_class_name,
            None if request.takes_all else request.count,
            request.resource,
            tuple(
                DeviceGroup(driver, pool, tuple(names), obstacle)
                for (driver, pool, obstacle), names in groups.items()
            ),
        )

    def _obstacle(
        self, place: int, request: WantedRequest, device: PublishedDevice
    ) -> DeviceObstacle | None:
        features = self.holdings.features
        if device.counters and not features.partitions:
            return FeatureOff(PARTITIONS)
        if device.spec.binding_conditions and not features.binding_conditions:
            return FeatureOff("DRADeviceBindingConditions")
        try:
            if not request.matches(device):
                return _not_selected(request, device)
            short = self._capacity(request, device) if features.shares else None
        except AbortedError:  # of a device in use, which the scheduler never asks
            short = None
        taint = untolerated_taint(device, request) if features.taints else None
        return (
            self._in_use(place, request, device)
            or short
            or self._unsupported(device)
            or self._counter(request, device)
            or (_taint_obstacle(*taint) if taint is not None else None)
            or self._constraint(place, request, device)
        )

    def _in_use(
        self, place: int, request: WantedRequest, device: PublishedDevice
    ) -> DeviceObstacle | None:
        if not self.holdings.busy(place, request, device):
            return None
        for claim, devices in zip(self.search.claims, self.holdings.chosen, strict=True):
            for chosen in devices:
                if chosen.device is device:
                    return TakenByThisPod(claim.key, chosen.request.full_name)
        holder = self.holdings.allocated.holders(device.id)[0]
        return InUse(f"{holder.namespace}/{holder.name}", users(holder))

    def _unsupported(self, device: PublishedDevice) -> DeviceObstacle | None:
        if self.holdings.is_supported(device):
            return None
        on_node = bool(self.holdings.features.allocates_optional_operations)
        return FeatureOff(OPTIONAL_OPERATIONS, on_node)

    def _capacity(self, request: WantedRequest, device: PublishedDevice) -> DeviceObstacle | None:
        needed = shares_of(request, device, self.holdings.features)
        if needed is None:
            amounts = request.capacity_on(device, self.holdings.features)
            name = next(name for name in amounts if name not in device.capacities)
            return CapacityShort(name, canonical_quantity(amounts[name]), None, None)
        for name, share in needed.items():
            left = self.holdings.capacity_left(request, device, name)
            if not share.allowed or share.nano > left:
                total = device.spec.capacity[name].value
                return CapacityShort(
                    name,
                    share.text,
                    _format_amount(left, total),
                    canonical_quantity(total),
                    self._holders([device]),
                    refused=not share.allowed,
                )
        return None

    def _counter(self, request: WantedRequest, device: PublishedDevice) -> DeviceObstacle | None:
        if not self.holdings.needs_counters(request, device):
            return None
        left = self.holdings.counters_left(device.pool)
        pool = next(pool for pool in self.search.pools if pool.id == device.pool)
        for counter, needed in device.counters:
            if needed > left[counter]:
                others = (*pool.devices, *pool.elsewhere)
                sharing = [each for each in others if counter in dict(each.counters)]
                total = pool.counters[counter]
                return CounterShort(
                    *counter,
                    _format_amount(needed),
                    _format_amount(max(left[counter], 0)),
                    _format_amount(total),
                    self._holders(sharing),
                )
        return None

    def _holders(self, devices: Iterable[PublishedDevice]) -> tuple[str, ...]:
        holders = self.holdings.allocated.holders
        claims = (claim for device in devices for claim in holders(device.id))
        return tuple(sorted({f"{claim.namespace}/{claim.name}" for claim in claims}))

    def _constraint(
        self, place: int, request: WantedRequest, device: PublishedDevice
    ) -> DeviceObstacle | None:
        for index, constraint in enumerate(self.holdings.constraints[place]):
            others = tuple(map(_format_attribute, constraint.chosen_values()))
            if constraint.add(request.names, device):
                constraint.remove(request.names)
                continue
            try:
                value = _format_attribute(device.attribute(constraint.attribute))
            except KeyError:
                value = None
            return ConstraintViolated(
                index, constraint.attribute, constraint.distinct, value, others
            )
        return None


def _deepest_dead_end(
    state: PodDevices, node: NodeView, wanted: Sequence[WantedClaim]
) -> RequestFindings | None:
    """Search again to find out which request makes the allocation fail.

    The search backtracks, so it can get stuck at different requests. The result is the request at
    which it got furthest, meaning that it had allocated the most devices.
    """
    found: RequestFindings | None = None
    most = -1

    def look(place: int, request: WantedRequest) -> None:
        nonlocal found, most
        devices = sum(map(len, search.holdings.chosen))
        if devices > most:
            found, most = _Findings(search).of(place, request), devices

    search = state.search(wanted, node, _MAX_SEARCH_STEPS, look)
    with suppress(AbortedError, TooLongError):
        search.run()
    return found


def _not_selected(request: WantedRequest, device: PublishedDevice) -> NotSelected:
    """Describe the first selector of the request that does not match the device."""
    for owner, index, selector in request.selectors():
        expression = selector.cel.expression if selector.cel is not None else ""
        compiled = compile_selector(expression, request.minor)
        if not compiled.matches(device.selectable):
            decision = compiled.decided_by(device.selectable)
            readings = tuple((each.source, each.value) for each in decision.readings)
            return NotSelected(owner, index, expression, decision.part, readings)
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
    if value % NANO:
        return canonical_quantity(f"{value}n")
    binary = str(like).endswith("i")
    return format_exact(STORAGE, value // NANO) if binary else canonical_quantity(value // NANO)
