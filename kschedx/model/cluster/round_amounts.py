"""The amounts that a person would write, such as 250m, 1500m or 1536Mi, and the steps between them.

Every amount that a fix proposes is one of these. A step is at most a quarter of the amount, unless
the resource cannot be divided so finely.
"""

import math
from collections.abc import Iterator
from typing import Final

from kschedx.base.work import Units, charge_work
from kschedx.model.api.quantity import CPU, HUGEPAGES, is_quantity, to_whole_units, unit

_MI: Final = 1 << 20
_GI: Final = 1 << 30
_CPU_STEPS: Final = ((40, 5), (200, 10), (1000, 50), (4000, 100), (8000, 500))
"""The step in millicores below each amount. Larger amounts are whole cores."""
_STEPS_TO_DOUBLE: Final = 8


def smallest_amount(resource: str) -> int:
    """Return the amount of which all round ones are multiples: 1Mi, a huge page, or else 1."""
    page = resource.removeprefix(HUGEPAGES)
    if page != resource and is_quantity(page):
        return max(1, to_whole_units(page))
    return _MI if unit(resource) == "bytes" else 1


def _step_at(resource: str, value: int) -> int:
    if resource == CPU:
        fine = (step for below, step in _CPU_STEPS if value < below)
        return next(fine, 1000 * _two_digits(value // 1000))
    if unit(resource) != "bytes":
        return _two_digits(value)
    if value >= _STEPS_TO_DOUBLE * _GI:
        return math.lcm(_GI * _two_digits(value // _GI), smallest_amount(resource))
    power_of_two = 1 << max(value // _STEPS_TO_DOUBLE, 1).bit_length() - 1
    return math.lcm(power_of_two, smallest_amount(resource))


def _two_digits(count: int) -> int:
    """Return the step that leaves a number two significant digits."""
    return int(10 ** max(len(str(count)) - 2, 0))


def round_up(resource: str, value: int) -> int:
    """Return the lowest round amount that is not below the value."""
    return value + -value % _step_at(resource, value)


def round_amounts(resource: str, above: int, below: int) -> Iterator[int]:
    """Yield the round amounts between two amounts, in ascending order and without these two."""
    above = max(above, -1)  # an amount that has overflowed is negative
    while (above := round_up(resource, above + 1)) < below:
        charge_work(Units.NODE_OR_POD_PASSED)
        yield above
