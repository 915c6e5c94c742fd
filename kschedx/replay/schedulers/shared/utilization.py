"""Node scores that depend on how high a node's utilization would be.

A scheduler configuration can give such a function as a `shape`, which is a list of points. For
example, the points (0, 0) and (100, 10) prefer full nodes, and give the score 5 to a node that
would be half full.

Upstream: plugins/helper/shape_score.go (v1.35.4); 1.11 has the same in
pkg/scheduler/algorithm/priorities/requested_to_capacity_ratio.go.
Differences: none.
"""

from typing import Final

from kschedx.base.record import Record

MAX_UTILIZATION: Final = 100


class UtilizationShape(Record):
    """A function from utilization to score, linear between its points and flat outside them."""

    points: tuple[tuple[int, int], ...]
    """Pairs of (utilization in percent, score), in order of rising utilization."""

    def is_valid(self, max_score: int) -> bool:
        """Return whether the points form a valid shape.

        There must be at least one point. Utilizations must increase and lie between 0 and 100.
        Scores must lie between 0 and `max_score`.
        """
        utilizations = [utilization for utilization, _ in self.points]
        return (
            bool(self.points)
            and utilizations == sorted(set(utilizations))
            and 0 <= utilizations[0] <= utilizations[-1] <= MAX_UTILIZATION
            and all(0 <= score <= max_score for _, score in self.points)
        )

    def score_at(self, utilization: int) -> int:
        """Return the score at this utilization in percent, with upstream's rounding."""
        left, left_score = self.points[0]
        if utilization <= left:
            return left_score
        # Find the two points to the left and right of `utilization`, and interpolate between them.
        for right, right_score in self.points[1:]:
            if utilization <= right:
                rise = right_score - left_score
                return left_score + _divide_towards_zero(rise * (utilization - left), right - left)
            left = right
            left_score = right_score
        return left_score

    def score_usage(self, requested: int, capacity: int) -> int:
        """Return the score for using `requested` of `capacity`. No capacity counts as full."""
        if capacity == 0 or requested > capacity:
            return self.score_at(MAX_UTILIZATION)
        return self.score_at(requested * MAX_UTILIZATION // capacity)


def _divide_towards_zero(dividend: int, divisor: int) -> int:
    """Divide integers and round towards zero, as Go does."""
    quotient = abs(dividend) // divisor
    return quotient if dividend >= 0 else -quotient
