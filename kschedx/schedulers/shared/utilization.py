"""UtilizationShape: a score that depends on how full a node would be.

Upstream: plugins/helper/shape_score.go (v1.35.4); 1.11 has the same in
pkg/scheduler/algorithm/priorities/requested_to_capacity_ratio.go.
Differences: none.
"""

from __future__ import annotations

from typing import Final

from kschedx.api.record import Record

MAX_UTILIZATION: Final = 100
"""In percent."""


class UtilizationShape(Record):
    """The score by utilization: straight lines between points, constant before and after them."""

    points: tuple[tuple[int, int], ...]
    """(utilization in percent, score), by rising utilization."""

    def valid(self, most: int) -> bool:
        """Whether utilization rises from 0 to 100 at most, with scores from 0 to `most`."""
        utilizations = [utilization for utilization, _ in self.points]
        return (
            bool(self.points)
            and utilizations == sorted(set(utilizations))
            and 0 <= utilizations[0] <= utilizations[-1] <= MAX_UTILIZATION
            and all(0 <= score <= most for _, score in self.points)
        )

    def at(self, utilization: int) -> int:
        """The score at this utilization in percent, with upstream's rounding."""
        left, low = self.points[0]
        if utilization <= left:
            return low
        for right, high in self.points[1:]:
            if utilization <= right:
                return low + _divide((high - low) * (utilization - left), right - left)
            left, low = right, high
        return low

    def of(self, requested: int, capacity: int) -> int:
        """The score if this much of a capacity is requested."""
        if capacity == 0 or requested > capacity:
            return self.at(MAX_UTILIZATION)
        return self.at(requested * MAX_UTILIZATION // capacity)


def _divide(dividend: int, divisor: int) -> int:
    """Go's integer division: towards zero."""
    quotient = abs(dividend) // divisor
    return quotient if dividend >= 0 else -quotient
