"""The device requests in a pod's claims, and the matching of their selectors and tolerations.

This is the demand side of the search for DRA devices. A `WantedClaim` is a ResourceClaim that still
needs devices. Each `WantedRequest` in it answers whether a given device suits it: whether the CEL
selectors match, and how much of the device's capacity the request would consume.

Upstream: dynamic-resource-allocation structured/internal/incubating/allocator_incubating.go
(v0.37.3), requestAccessor, isSelectable, selectorsMatch; resourceclaim/devicetoleration.go
(v0.37.2), ToleratesTaint.
Differences: none.
"""

from collections.abc import Iterator, Mapping
from functools import cached_property
from typing import Final

from kschedx.base.record import Record, field
from kschedx.model.api.devices import (
    ALL_DEVICES,
    DeviceCapacity,
    DeviceClass,
    DeviceConstraint,
    DeviceRequest,
    DeviceSelector,
    DeviceSubRequest,
    DeviceTaint,
    DeviceToleration,
    ExactDeviceRequest,
    ResourceClaim,
)
from kschedx.model.api.node import NO_EXECUTE, NO_SCHEDULE
from kschedx.model.api.quantity import Quantity
from kschedx.model.cel.errors import CompileError, EvaluationError, NotEvaluatedError
from kschedx.model.cel.selector import compile_selector
from kschedx.replay.engine.causes.cause import Cause, NotModelled
from kschedx.replay.engine.causes.devices import SelectorFailed
from kschedx.replay.schedulers.kube.devices.capacity import Share, capacity_shares
from kschedx.replay.schedulers.kube.devices.features import Features
from kschedx.replay.schedulers.kube.devices.published import PublishedDevice


class AbortedError(Exception):
    """An error that makes the scheduler abort the whole scheduling attempt."""

    def __init__(self, cause: Cause) -> None:
        super().__init__(cause.code)
        self.cause = cause


class WantedRequest(Record, eq=False, dict=True):
    """A device request or one of its subrequests, with a cache of the devices that match."""

    claim: str
    """The key of the request's claim, "namespace/name"."""
    name: str
    parent: str
    """The name of the parent request if this is a subrequest, otherwise empty."""
    spec: ExactDeviceRequest | DeviceSubRequest
    device_class: DeviceClass | None
    minor: int
    """The scheduler's minor version, which decides the CEL features that selectors can use."""
    resource: str = ""
    """The extended resource, such as "example.com/gpu", that this request stands for.

    Empty for an ordinary device request.
    """
    _matches: dict[PublishedDevice, bool | AbortedError] = field(default_factory=dict)
    """A cache for `matches`: the result for each device, or the error that it raised."""
    _shares: dict[PublishedDevice, dict[str, Share] | None] = field(default_factory=dict)
    """A cache of the results of `capacity_shares`."""

    @property
    def full_name(self) -> str:
        return f"{self.parent}/{self.name}" if self.parent else self.name

    @property
    def names(self) -> tuple[str, str]:
        """The names by which a claim's constraints refer to this request.

        The pair is (parent name, own name) for a subrequest, and (own name, "") otherwise.
        """
        return (self.parent, self.name) if self.parent else (self.name, "")

    @property
    def wants_all_devices(self) -> bool:
        """Whether the request has `allocationMode: All`, and so needs every matching device."""
        return self.spec.allocation_mode == ALL_DEVICES

    @property
    def count(self) -> int:
        """The number of devices requested. It does not apply to a request for all devices."""
        return self.spec.count or 1

    @property
    def asks_admin_access(self) -> bool:
        """Whether the request sets the adminAccess field, to either true or false."""
        return isinstance(self.spec, ExactDeviceRequest) and self.spec.admin_access is not None

    @cached_property
    def admin_access(self) -> bool:
        return isinstance(self.spec, ExactDeviceRequest) and bool(self.spec.admin_access)

    @property
    def tolerations(self) -> tuple[DeviceToleration, ...]:
        return self.spec.tolerations

    @property
    def capacity(self) -> Mapping[str, Quantity]:
        """The amount of each capacity that the request needs from every device."""
        return {} if self.spec.capacity is None else self.spec.capacity.requests

    def selectors(self) -> Iterator[tuple[str, int, DeviceSelector]]:
        """Yield the selectors of the DeviceClass and of the request as (class, index, selector).

        The class name is "" for the request's own selectors.
        """
        if self.device_class is not None:
            for index, selector in enumerate(self.device_class.spec.selectors):
                yield self.device_class.name, index, selector
        for index, selector in enumerate(self.spec.selectors):
            yield "", index, selector

    def shares(self, device: PublishedDevice, features: Features) -> dict[str, Share] | None:
        """Return how much the request consumes of each capacity of the device, such as its memory.

        Returns None if the request asks for a capacity that the device does not have. Raises
        NotCountableError if an amount cannot be computed.
        """
        if device not in self._shares:
            amounts = self.capacity_on(device, features)
            capacities = device.spec.capacity
            if self.consumes_nothing(features):
                # Such a request only needs the device to have the amounts that it names. Other
                # capacities and the `requestPolicy` are left out.
                named = capacities.keys() & amounts.keys()
                capacities = {
                    name: DeviceCapacity(capacities[name].value) for name in sorted(named)
                }
            self._shares[device] = capacity_shares(amounts, capacities, features)
        return self._shares[device]

    def capacity_on(self, device: PublishedDevice, features: Features) -> Mapping[str, Quantity]:
        """Return the requested amounts by capacity, named as the device names its capacities.

        For example, a device may list "gpu.example.com/memory" as "memory". Raises AbortedError if
        the request uses both names, which kschedx does not model.
        """
        if not features.capacity_by_domain:
            return self.capacity
        amounts = {}
        for name, amount in self.capacity.items():
            on_device = (
                spelling for spelling in device.spellings(name) if spelling in device.capacities
            )
            amounts[next(on_device, name)] = amount
        if len(amounts) < len(self.capacity):
            raise AbortedError(NotModelled(f"request {self.name} with two names for one capacity"))
        return amounts

    def consumes_nothing(self, features: Features) -> bool:
        """Return whether the request consumes neither capacity nor shared counters."""
        return self.admin_access and features.admin_access_is_free

    def matches(self, device: PublishedDevice) -> bool:
        """Return whether all selectors match the device.

        Raises AbortedError on a selector error.
        """
        result = self._matches.get(device)
        if result is None:
            try:
                result = self._evaluate_selectors(device)
            except AbortedError as error:
                result = error
            self._matches[device] = result
        if isinstance(result, AbortedError):
            raise result
        return result

    def _evaluate_selectors(self, device: PublishedDevice) -> bool:
        for class_name, index, selector in self.selectors():
            expression = selector.cel.expression if selector.cel is not None else ""
            # An error names the object that has the selector: either the class or the claim.
            claim = "" if class_name else self.claim
            try:
                if not device.matches(compile_selector(expression, self.minor)):
                    return False
            except CompileError as error:
                cause = SelectorFailed(claim, class_name, index, expression, str(error))
                raise AbortedError(cause) from error
            except NotEvaluatedError as error:  # CEL that kschedx cannot evaluate
                raise AbortedError(
                    NotModelled(f"device selector {expression!r} ({error})")
                ) from error
            except EvaluationError as error:
                decision = compile_selector(expression, self.minor).decided_by(device.cel_device)
                # The parts of the expression that read something that the device does not have.
                missing_parts = (
                    reading.source for reading in decision.readings if reading.value is None
                )
                cause = SelectorFailed(
                    claim,
                    class_name,
                    index,
                    expression,
                    str(error),
                    str(device),
                    self.full_name,
                    next(missing_parts, ""),
                )
                raise AbortedError(cause) from error
        return True


class WantedClaim(Record, eq=False):
    """A ResourceClaim that is not allocated yet."""

    key: str
    """The claim's key, "namespace/name"."""
    requests: tuple[tuple[WantedRequest, ...], ...]
    """The claim's device requests. Each is a tuple of options, the most preferred first.

    The options are the subrequests in `firstAvailable`. A request without that field has exactly
    one option.
    """
    constraints: tuple[DeviceConstraint, ...] = ()


def prepare_wanted_claim(
    claim: ResourceClaim,
    classes: Mapping[str, DeviceClass],
    minor: int,
    resources: Mapping[str, str] | None = None,
) -> WantedClaim:
    """Prepare an unallocated ResourceClaim for the device search.

    Some device requests stand for an extended resource, such as "example.com/gpu". `resources` maps
    the names of those requests to their extended resources.
    """
    key = f"{claim.namespace}/{claim.name}"
    resource_by_request = resources or {}
    requests = []
    for request in claim.spec.devices.requests:
        alternatives = []
        for name, parent, spec in _alternatives(request):
            device_class = classes.get(spec.device_class_name)
            resource = resource_by_request.get(name, "")
            alternatives.append(
                WantedRequest(key, name, parent, spec, device_class, minor, resource)
            )
        requests.append(tuple(alternatives))
    return WantedClaim(key, tuple(requests), claim.spec.devices.constraints)


def _alternatives(
    request: DeviceRequest,
) -> Iterator[tuple[str, str, ExactDeviceRequest | DeviceSubRequest]]:
    """Yield (name, parent's name, spec) for each subrequest, or else for the request itself."""
    if request.exactly is not None:
        yield request.name, "", request.exactly
        return
    for alternative in request.first_available:
        yield alternative.name, request.name, alternative


_BLOCKING_EFFECTS: Final = (NO_SCHEDULE, NO_EXECUTE)
EXISTS: Final = "Exists"
EQUAL: Final = "Equal"


def tolerates(toleration: DeviceToleration, taint: DeviceTaint) -> bool:
    """Return whether a toleration matches a device taint.

    A toleration with an empty key matches every key. Likewise, an empty effect matches every
    effect.
    """
    return (
        toleration.effect in ("", taint.effect)
        and toleration.key in ("", taint.key)
        and (
            toleration.operator == EXISTS
            or (toleration.operator in ("", EQUAL) and toleration.value == taint.value)
        )
    )


def untolerated_taint(
    device: PublishedDevice, request: WantedRequest
) -> tuple[DeviceTaint, str] | None:
    """Return the first taint that keeps the request from using the device, or None.

    The result is (taint, name of the DeviceTaintRule that adds the taint).
    """
    for taint, rule in device.taints:
        if taint.effect in _BLOCKING_EFFECTS and not any(
            tolerates(toleration, taint) for toleration in request.tolerations
        ):
            return taint, rule
    return None
