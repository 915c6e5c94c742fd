"""The round amounts that a person would write, such as 250m, 1500m or 1536Mi.

When kschedx proposes a new request or limit, it picks a round amount rather than the exact one,
such as 1437m. Amounts are integers: millicores for cpu, and bytes or items for other resources. The
step between two round amounts grows with the amount, and is at most a quarter of it, unless the
resource cannot be divided so finely.
"""

import math
from collections.abc import Iterator
from typing import Final

from kschedx.base.work import Units, charge_work
from kschedx.model.api.quantity import CPU, HUGEPAGES, is_quantity, to_whole_units, unit

_MI: Final = 1 << 20
_GI: Final = 1 << 30
_CPU_STEPS: Final = ((40, 5), (200, 10), (1000, 50), (4000, 100), (8000, 500))
"""Pairs of (bound, step) in millicores: below 40m, round amounts are multiples of 5m.

Amounts beyond the last bound are whole cores.
"""
_STEPS_TO_DOUBLE: Final = 8
"""The number of steps from one power of two bytes to the next, such as 1Gi to 2Gi by 128Mi."""


def smallest_amount(resource: str) -> int:
    """Return the smallest step of a resource: its page size for huge pages, 1Mi for bytes, or 1."""
    page_size = resource.removeprefix(HUGEPAGES)
    if page_size != resource and is_quantity(page_size):
        return max(1, to_whole_units(page_size))
    return _MI if unit(resource) == "bytes" else 1


def _step_at(resource: str, value: int) -> int:
    """Return the distance between the round amounts near `value`."""
    if resource == CPU:
        for bound, step in _CPU_STEPS:
            if value < bound:
                return step
        return 1000 * _two_digit_step(value // 1000)
    if unit(resource) != "bytes":
        return _two_digit_step(value)
    if value >= _STEPS_TO_DOUBLE * _GI:  # from here on, round amounts are whole Gi
        step = _GI * _two_digit_step(value // _GI)
    else:  # the largest power of two that is at most an eighth of the value
        eighth = max(value // _STEPS_TO_DOUBLE, 1)
        step = 1 << (eighth.bit_length() - 1)
    return math.lcm(step, smallest_amount(resource))


def _two_digit_step(count: int) -> int:
    """Return the step that rounds `count` to two significant digits, such as 10 for 437."""
    return int(10 ** max(len(str(count)) - 2, 0))


def round_up(resource: str, value: int) -> int:
    """Return the lowest round amount that is not below the value."""
    return value + -value % _step_at(resource, value)


def round_amounts(resource: str, above: int, below: int) -> Iterator[int]:
    """Yield the round amounts strictly between `above` and `below`, in ascending order."""
    lowest = max(above + 1, 0)  # an amount that has overflowed is negative
    amount = round_up(resource, lowest)
    while amount < below:
        charge_work(Units.NODE_OR_POD_PASSED)  # counts towards the limit on a search's effort
        yield amount
        amount = round_up(resource, amount + 1)
