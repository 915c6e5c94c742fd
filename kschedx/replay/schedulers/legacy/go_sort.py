"""The unstable sort of Go 1.10, which decides how kube-scheduler 1.11 orders equal elements.

Upstream: Go 1.10, src/sort/sort.go, Sort.
Differences: Go's fallback to heapsort is left out. Only input that is crafted to cause bad pivots
would trigger it.
"""

from collections.abc import Callable, Iterable
from typing import Final, Generic, TypeVar

T = TypeVar("T")

_SHORT: Final = 12
"""Maximum length of a range that is sorted by insertion sort."""
_GAP: Final = 6
"""The gap of the single Shell sort pass that precedes insertion sort."""
_LONG: Final = 40
"""The range length above which the pivot is the median of nine elements."""

_FEW: Final = 5
"""A threshold for detecting many duplicates during quicksort.

If fewer than this many elements of a range are greater than the pivot, many elements are assumed to
equal the pivot.
"""


def go_sorted(items: Iterable[T], rank: Callable[[T], int]) -> list[T]:
    """Sort the items by ascending rank, leaving ties in the order that Go's sort gives."""
    sorting = _Sorting([(rank(item), item) for item in items])
    sorting.sort(0, len(sorting.pairs))
    return [item for _, item in sorting.pairs]


class _Sorting(Generic[T]):
    """An in-place quicksort of (rank, item) pairs. Index ranges exclude their end."""

    def __init__(self, pairs: list[tuple[int, T]]) -> None:
        self.pairs = pairs

    def less(self, one: int, other: int) -> bool:
        return self.pairs[one][0] < self.pairs[other][0]

    def swap(self, one: int, other: int) -> None:
        self.pairs[one], self.pairs[other] = self.pairs[other], self.pairs[one]

    def sort(self, start: int, end: int) -> None:
        while end - start > _SHORT:
            below, above = self.partition(start, end)
            if below - start < end - above:
                self.sort(start, below)
                start = above
            else:
                self.sort(above, end)
                end = below
        for place in range(start + _GAP, end):
            if self.less(place, place - _GAP):
                self.swap(place, place - _GAP)
        for place in range(start + 1, end):
            while place > start and self.less(place, place - 1):
                self.swap(place, place - 1)
                place -= 1

    def partition(self, start: int, end: int) -> tuple[int, int]:
        """Partition a range around a pivot.

        Returns the index where the lower part ends and the index where the upper part begins.
        """
        middle = (start + end) // 2
        self.choose_pivot(start, middle, end)
        low = start + 1
        high = end - 1
        while low < high and self.less(low, start):
            low += 1
        split, high = self.exchange(low, high, start)
        above = end - high
        equal = 0
        if _FEW <= above < (end - start) // 4:
            if not self.less(start, end - 1):
                self.swap(high, end - 1)
                high = high + 1
                equal = equal + 1
            if not self.less(split - 1, start):
                split = split - 1
                equal = equal + 1
            if not self.less(middle, start):
                self.swap(middle, split - 1)
                split = split - 1
                equal = equal + 1
        if above < _FEW or equal > 1:
            split = self.gather_equals(low, split, start)
        self.swap(start, split - 1)
        return split - 1, high

    def choose_pivot(self, start: int, middle: int, end: int) -> None:
        """Choose the pivot of a range and move it to index `start`."""
        last = end - 1
        if end - start > _LONG:
            step = (end - start) // 8
            self.median(start, start + step, start + 2 * step)
            self.median(middle, middle - step, middle + step)
            self.median(last, last - step, last - 2 * step)
        self.median(start, middle, last)

    def median(self, target: int, one: int, other: int) -> None:
        """Move the median of the elements at three indexes to index `target`."""
        if self.less(target, one):
            self.swap(target, one)
        if self.less(other, target):
            self.swap(other, target)
            if self.less(target, one):
                self.swap(target, one)

    def exchange(self, low: int, high: int, pivot: int) -> tuple[int, int]:
        """Move elements greater than the pivot to the end of the range.

        Returns the index where the other elements end and the index where the greater ones begin.
        """
        while True:
            while low < high and not self.less(pivot, low):
                low += 1
            while low < high and self.less(pivot, high - 1):
                high -= 1
            if low >= high:
                return low, high
            self.swap(low, high - 1)
            low = low + 1
            high = high - 1

    def gather_equals(self, low: int, high: int, pivot: int) -> int:
        """Reorder a range so that elements equal to the pivot come after the smaller ones.

        Returns the index of the first equal element.
        """
        while True:
            while low < high and not self.less(high - 1, pivot):
                high -= 1
            while low < high and self.less(low, pivot):
                low += 1
            if low >= high:
                return high
            self.swap(low, high - 1)
            low = low + 1
            high = high - 1
