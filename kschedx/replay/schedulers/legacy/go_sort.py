"""The unstable sort of Go 1.10, which decides how kube-scheduler 1.11 orders equal elements.

Preemption in 1.11 sorts a node's pods by priority alone. Among pods of equal priority, the order
that the sort happens to leave decides which are evicted. To name the same victims, this port makes
the same swaps as Go, so Python's stable `sorted` cannot replace it.

Upstream: Go 1.10, src/sort/sort.go, Sort.
Differences: Go's fallback to heapsort is left out. Only input that is crafted to cause bad pivots
would trigger it.
"""

from collections.abc import Callable, Iterable
from typing import Final

_MAX_INSERTION_SORT_LENGTH: Final = 12
"""Maximum length of a range that is sorted by insertion sort."""
_SHELL_SORT_GAP: Final = 6
"""The gap of the single Shell sort pass that precedes insertion sort."""
_MEDIAN_OF_NINE_THRESHOLD: Final = 40
"""The range length above which the pivot is the median of nine elements."""

_DUPLICATES_THRESHOLD: Final = 5
"""A threshold for detecting many duplicates during quicksort.

If fewer than this many elements of a range are greater than the pivot, many elements are assumed to
equal the pivot.
"""


def go_sorted[T](items: Iterable[T], rank: Callable[[T], int]) -> list[T]:
    """Sort the items by ascending rank, leaving ties in the order that Go's sort gives."""
    sorting = _Sorting([(rank(item), item) for item in items])
    sorting.sort(0, len(sorting.pairs))
    return [item for _, item in sorting.pairs]


class _Sorting[T]:
    """An in-place quicksort of (rank, item) pairs. Index ranges exclude their end."""

    def __init__(self, pairs: list[tuple[int, T]]) -> None:
        self.pairs = pairs

    def less(self, i: int, j: int) -> bool:
        """Return whether the element at index `i` has a lower rank than the one at index `j`."""
        rank_i, _ = self.pairs[i]
        rank_j, _ = self.pairs[j]
        return rank_i < rank_j

    def swap(self, i: int, j: int) -> None:
        self.pairs[i], self.pairs[j] = self.pairs[j], self.pairs[i]

    def sort(self, start: int, end: int) -> None:
        """Sort a range in place. Upstream: quickSort."""
        while end - start > _MAX_INSERTION_SORT_LENGTH:
            lower_end, upper_start = self.partition(start, end)
            # Recursing only into the smaller part keeps the stack shallow.
            if lower_end - start < end - upper_start:
                self.sort(start, lower_end)
                start = upper_start
            else:
                self.sort(upper_start, end)
                end = lower_end
        # The range that remains is short. It gets one pass of Shell sort, and then insertion sort.
        for index in range(start + _SHELL_SORT_GAP, end):
            if self.less(index, index - _SHELL_SORT_GAP):
                self.swap(index, index - _SHELL_SORT_GAP)
        for index in range(start + 1, end):
            while index > start and self.less(index, index - 1):
                self.swap(index, index - 1)
                index -= 1

    def partition(self, start: int, end: int) -> tuple[int, int]:
        """Partition a range around a pivot. Upstream: doPivot.

        Returns the index where the lower part ends and the index where the upper part begins. The
        elements between the two equal the pivot.
        """
        middle = (start + end) // 2
        self.choose_pivot(start, middle, end)
        pivot = start
        low = start + 1
        high = end - 1
        while low < high and self.less(low, pivot):
            low += 1
        split, high = self.move_greater_to_end(low, high, pivot)

        # A small upper part suggests many duplicates of the pivot, so Go tests three elements.
        upper_size = end - high
        duplicates = 0
        if _DUPLICATES_THRESHOLD <= upper_size < (end - start) // 4:
            if not self.less(pivot, end - 1):
                self.swap(high, end - 1)
                high += 1
                duplicates += 1
            if not self.less(split - 1, pivot):
                split -= 1
                duplicates += 1
            if not self.less(middle, pivot):
                self.swap(middle, split - 1)
                split -= 1
                duplicates += 1
        if upper_size < _DUPLICATES_THRESHOLD or duplicates > 1:
            split = self.gather_equals(low, split, pivot)
        self.swap(pivot, split - 1)
        return split - 1, high

    def choose_pivot(self, start: int, middle: int, end: int) -> None:
        """Choose the pivot of a range and move it to index `start`."""
        last = end - 1
        if end - start > _MEDIAN_OF_NINE_THRESHOLD:
            step = (end - start) // 8
            self.median(start, start + step, start + 2 * step)
            self.median(middle, middle - step, middle + step)
            self.median(last, last - step, last - 2 * step)
        self.median(start, middle, last)

    def median(self, target: int, i: int, j: int) -> None:
        """Move the median of the elements at three indexes to index `target`."""
        if self.less(target, i):
            self.swap(target, i)
        if self.less(j, target):
            self.swap(j, target)
            if self.less(target, i):
                self.swap(target, i)

    def move_greater_to_end(self, low: int, high: int, pivot: int) -> tuple[int, int]:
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
