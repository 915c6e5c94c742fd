"""Computes how much of a shared device's capacity, such as memory, a request consumes.

With the feature DRAConsumableCapacity, several claims can share one device. The capacity's
`requestPolicy` may round a request up: with a minimum of 1Gi and a step of 1Gi, a request for
1500Mi consumes 2Gi. Amounts are integers in units of 10^-9 ("nano"), so that fractions are exact.
Upstream rounds in int64, so this module also mirrors its overflows and its errors.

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

NANO_PER_UNIT: Final = 10**9
"""The number of nano units in one whole unit."""
_NANO_PER_MILLI: Final = 10**6
_MIN_INT64: Final = -(2**63)
_OVERFLOW_TEXT: Final = "capacity request cannot be represented in the device's range arithmetic"
"""The beginning of upstream's message for a request that cannot be rounded in an int64."""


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
    """The amount in units of 10^-9."""
    text: str
    """The amount as a Kubernetes quantity, such as "2Gi"."""
    is_allowed_by_policy: bool = True
    """Whether the `requestPolicy` of the device's capacity allows this amount."""


def capacity_shares(
    requests: Mapping[str, Quantity], capacities: Mapping[str, DeviceCapacity], features: Features
) -> dict[str, Share] | None:
    """Return how much a request consumes of each capacity of a device, such as its memory.

    Returns None if the request asks for a capacity that the device does not have. Raises
    NotCountableError if an amount cannot be computed.
    """
    if any(name not in capacities for name in requests):
        return None
    return {
        name: _share_of_capacity(name, requests.get(name), capacity, features)
        for name, capacity in capacities.items()
    }


def _share_of_capacity(
    name: str, request: Quantity | None, capacity: DeviceCapacity, features: Features
) -> Share:
    """Return how much a request consumes of the device capacity with this name.

    `request` is the requested amount, or None if the request does not mention the capacity.
    """
    policy = capacity.request_policy
    if request is None:
        # The request gets the policy's default, or else the whole capacity.
        default = policy.default if policy is not None else None
        nano, text = _amount_and_text(capacity.value if default is None else default)
    elif to_nano(request) < 0 and features.capacity_by_domain:
        # The releases with that feature (from 1.38 on) refuse a negative request before rounding.
        raise NotCountableError(
            name, f"capacity value is negative: request {canonical_quantity(request)}"
        )
    elif policy is None:
        nano, text = _amount_and_text(request)
    elif policy.valid_range is not None and policy.valid_range.min is not None:
        nano, text = _round_into_range(name, request, policy.valid_range, features)
    else:
        # Round up to the first of `validValues` that is large enough, if there is one.
        enough = (value for value in policy.valid_values if to_nano(value) >= to_nano(request))
        nano, text = _amount_and_text(next(enough, request))
    if nano < 0 and features.rejects_invalid_capacity:
        raise NotCountableError(name, "capacity value is negative")
    return Share(
        nano, text, is_allowed_by_policy=policy is None or _policy_allows(policy, nano, features)
    )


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
    minimum = valid.min or 0
    if to_nano(request) < to_nano(minimum):
        return _amount_and_text(minimum)
    if valid.step is None:
        return _amount_and_text(request)
    if features.fractional_capacity and _is_countable_in_thousandths(valid):
        return _round_in_thousandths(name, request, minimum, valid.step)
    return _round_in_whole_units(name, request, minimum, valid.step, features)


def _round_in_thousandths(
    name: str, request: Quantity, minimum: Quantity, step: Quantity
) -> tuple[int, str]:
    """Round a request up to the next step, in thousandths. Return it as (nano units, text)."""
    if to_nano(request) % _NANO_PER_MILLI or to_nano(request) // _NANO_PER_MILLI > MAX_INT64:
        raise NotCountableError(
            name,
            f"{_OVERFLOW_TEXT}: request {canonical_quantity(request)} "
            "is not a representable milli value",
        )
    value = _round_up_to_step(
        to_nano(request) // _NANO_PER_MILLI,
        to_nano(minimum) // _NANO_PER_MILLI,
        to_nano(step) // _NANO_PER_MILLI,
    )
    if value > MAX_INT64:
        raise NotCountableError(
            name,
            f"{_OVERFLOW_TEXT}: rounding request {canonical_quantity(request)} "
            "up to the next step passes the "
            "milli-value range",
        )
    return value * _NANO_PER_MILLI, format_as_stored(value, suffix_of(step))


def _round_in_whole_units(
    name: str, request: Quantity, minimum: Quantity, step: Quantity, features: Features
) -> tuple[int, str]:
    """Round a request up to the next step, in whole units. Return it as (nano units, text).

    Releases that do not check for an overflow let the amount wrap around, as an int64 does.
    """
    if features.rejects_invalid_capacity and to_nano(request) > MAX_INT64 * NANO_PER_UNIT:
        raise NotCountableError(
            name, f"{_OVERFLOW_TEXT}: request {canonical_quantity(request)} exceeds MaxInt64"
        )
    value = _round_up_to_step(
        wrap_int64(to_whole_units(request)),
        wrap_int64(to_whole_units(minimum)),
        wrap_int64(to_whole_units(step)),
    )
    if features.rejects_invalid_capacity and value > MAX_INT64:
        raise NotCountableError(
            name,
            f"{_OVERFLOW_TEXT}: rounding request {canonical_quantity(request)} "
            "up to the next step passes MaxInt64",
        )
    value = wrap_int64(value)
    # Older releases always use binary suffixes, such as Gi. Newer ones follow the step's suffix.
    binary = not features.rejects_invalid_capacity or str(step).endswith("i")
    return value * NANO_PER_UNIT, _format_whole_units(value, binary=binary)


def _round_up_to_step(request: int, minimum: int, step: int) -> int:
    """Return `minimum` plus the fewest whole steps that reach `request`."""
    return minimum + _divide_rounding_up(request - minimum, max(step, 1)) * step


def _divide_rounding_up(dividend: int, divisor: int) -> int:
    return -(-dividend // divisor)


def _format_whole_units(value: int, *, binary: bool) -> str:
    """Format a number of whole units as a quantity, with a suffix such as Gi if `binary`."""
    if value == _MIN_INT64:  # the one int64 that cannot be negated; it is printed without a suffix
        return str(value)
    return format_exact(STORAGE, value) if binary else canonical_quantity(value)


def _is_countable_in_thousandths(valid: CapacityRequestPolicyRange) -> bool:
    """Return whether the range's `min`, `max` and `step` can be counted in thousandths.

    Each must be a whole number of thousandths, and that number must fit an int64.
    """
    amounts = [to_nano(value) for value in (valid.min, valid.max, valid.step) if value is not None]
    return all(
        value % _NANO_PER_MILLI == 0 and abs(value) // _NANO_PER_MILLI <= MAX_INT64
        for value in amounts
    )


def _policy_allows(policy: CapacityRequestPolicy, consumed: int, features: Features) -> bool:
    """Return whether a capacity's `requestPolicy` allows the amount `consumed`, in nano units.

    Upstream: violatesPolicy.
    """
    if policy.default is not None and to_nano(policy.default) == consumed:
        return True
    valid_range = policy.valid_range
    if valid_range is None:
        return not policy.valid_values or consumed in map(to_nano, policy.valid_values)
    if valid_range.max is not None and consumed > to_nano(valid_range.max):
        return False
    if valid_range.step is None:
        return True
    in_thousandths = features.fractional_capacity and _is_countable_in_thousandths(valid_range)
    unit = _NANO_PER_MILLI if in_thousandths else NANO_PER_UNIT
    # The amount must be a whole number of steps above the minimum, after rounding each to `unit`.
    amount = _divide_rounding_up(consumed, unit)
    minimum = _divide_rounding_up(to_nano(valid_range.min or 0), unit)
    step = _divide_rounding_up(to_nano(valid_range.step), unit)
    return (amount - minimum) % max(step, 1) == 0
