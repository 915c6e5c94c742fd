"""Computes how much of a shared device's capacity, such as memory, a request consumes.

Upstream: dynamic-resource-allocation structured/internal/incubating/consumable_capacity.go
(v0.36.8, v0.37.3, v0.38.0-rc.0).
Differences: none.
"""

from collections.abc import Mapping
from typing import Final

from kschedx.base.record import Record
from kschedx.model.api.devices import (
    CapacityRequestPolicy,
    CapacityRequestPolicyRange,
    DeviceCapacity,
)
from kschedx.model.api.numbers import MAX_INT64
from kschedx.model.api.quantity import (
    STORAGE,
    Quantity,
    canonical_quantity,
    format_as_stored,
    format_exact,
    suffix_of,
    to_nano,
    to_whole_units,
    wrap_int64,
)
from kschedx.replay.schedulers.kube.devices.features import Features

NANO: Final = 10**9
_MILLI: Final = 10**6
_MIN_INT64: Final = -(2**63)
_BEYOND: Final = "capacity request cannot be represented in the device's range arithmetic"


class NotCountableError(Exception):
    """The scheduler cannot compute an amount of device capacity, such as on an overflow.

    This error aborts the scheduling attempt. Its message is the same as the real scheduler's.
    """

    def __init__(self, capacity: str, problem: str) -> None:
        super().__init__(problem)
        self.capacity = capacity
        self.problem = problem


class Share(Record):
    """The amount of one device capacity that a request consumes."""

    nano: int
    text: str
    allowed: bool = True
    """Whether the `requestPolicy` of the device's capacity allows this amount."""


def shares(
    requests: Mapping[str, Quantity], capacities: Mapping[str, DeviceCapacity], features: Features
) -> dict[str, Share] | None:
    """Return how much a request consumes of each capacity of a device, such as its memory.

    Returns None if the request asks for a capacity that the device does not have. Raises
    NotCountableError if an amount cannot be computed.
    """
    if any(name not in capacities for name in requests):
        return None
    return {
        name: _share(name, requests.get(name), capacity, features)
        for name, capacity in capacities.items()
    }


def _share(
    name: str, request: Quantity | None, capacity: DeviceCapacity, features: Features
) -> Share:
    policy = capacity.request_policy
    taken: tuple[int, str]
    if request is None:
        default = policy.default if policy is not None else None
        taken = _amount_and_text(capacity.value if default is None else default)
    elif to_nano(request) < 0 and features.capacity_by_domain:
        raise NotCountableError(
            name, f"capacity value is negative: request {canonical_quantity(request)}"
        )
    elif policy is None:
        taken = _amount_and_text(request)
    elif policy.valid_range is not None and policy.valid_range.min is not None:
        taken = _round_into_range(name, request, policy.valid_range, features)
    else:
        enough = (value for value in policy.valid_values if to_nano(value) >= to_nano(request))
        taken = _amount_and_text(next(enough, request))
    if taken[0] < 0 and features.counts_strictly:
        raise NotCountableError(name, "capacity value is negative")
    return Share(*taken, allowed=policy is None or _allows(policy, taken[0], features))


def _amount_and_text(quantity: Quantity) -> tuple[int, str]:
    return to_nano(quantity), canonical_quantity(quantity)


def _round_into_range(
    name: str, request: Quantity, valid: CapacityRequestPolicyRange, features: Features
) -> tuple[int, str]:
    """Round a requested amount of device capacity up to a value that the range `valid` allows.

    An amount below the range's `min` becomes `min`. Any other amount is rounded up to the next
    `step`, if the range has one. Returns the result as a pair: an integer in units of 10^-9, and
    the same amount as text.
    """
    least = valid.min or 0
    if to_nano(request) < to_nano(least):
        return _amount_and_text(least)
    if valid.step is None:
        return _amount_and_text(request)
    if features.thousandths and _in_thousandths(valid):
        if to_nano(request) % _MILLI or to_nano(request) // _MILLI > MAX_INT64:
            raise NotCountableError(
                name,
                f"{_BEYOND}: request {canonical_quantity(request)} "
                "is not a representable milli value",
            )
        value = _round_up_to_step(
            to_nano(request) // _MILLI, to_nano(least) // _MILLI, to_nano(valid.step) // _MILLI
        )
        if value > MAX_INT64:
            raise NotCountableError(
                name,
                f"{_BEYOND}: rounding request {canonical_quantity(request)} "
                "up to the next step passes the "
                "milli-value range",
            )
        return value * _MILLI, format_as_stored(value, suffix_of(valid.step))
    if features.counts_strictly and to_nano(request) > MAX_INT64 * NANO:
        raise NotCountableError(
            name, f"{_BEYOND}: request {canonical_quantity(request)} exceeds MaxInt64"
        )
    value = _round_up_to_step(
        *(wrap_int64(to_whole_units(amount)) for amount in (request, least, valid.step))
    )
    if features.counts_strictly and value > MAX_INT64:
        raise NotCountableError(
            name,
            f"{_BEYOND}: rounding request {canonical_quantity(request)} "
            "up to the next step passes MaxInt64",
        )
    value = wrap_int64(value)
    binary = not features.counts_strictly or str(valid.step).endswith("i")
    return value * NANO, _whole_text(value, binary=binary)


def _round_up_to_step(request: int, least: int, step: int) -> int:
    return least + -(-(request - least) // max(step, 1)) * step


def _whole_text(value: int, *, binary: bool) -> str:
    if value == _MIN_INT64:
        return str(value)
    return format_exact(STORAGE, value) if binary else canonical_quantity(value)


def _in_thousandths(valid: CapacityRequestPolicyRange) -> bool:
    """Return whether the range's `min`, `max` and `step` can be counted in thousandths.

    Each must be a whole number of thousandths, and that number must fit an int64.
    """
    given = [to_nano(value) for value in (valid.min, valid.max, valid.step) if value is not None]
    return all(value % _MILLI == 0 and abs(value) // _MILLI <= MAX_INT64 for value in given)


def _allows(policy: CapacityRequestPolicy, taken: int, features: Features) -> bool:
    """Return whether a capacity's `requestPolicy` allows the amount `taken`.

    Upstream: violatesPolicy.
    """
    if policy.default is not None and to_nano(policy.default) == taken:
        return True
    valid = policy.valid_range
    if valid is None:
        return not policy.valid_values or taken in map(to_nano, policy.valid_values)
    if valid.max is not None and taken > to_nano(valid.max):
        return False
    if valid.step is None:
        return True
    unit = _MILLI if features.thousandths and _in_thousandths(valid) else NANO
    above = -(-taken // unit) - -(-to_nano(valid.min or 0) // unit)
    return above % max(-(-to_nano(valid.step) // unit), 1) == 0
