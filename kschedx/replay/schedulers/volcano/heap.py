"""A priority queue that behaves like Go's, even if the sort keys of queued items change.

Upstream: pkg/scheduler/util/priority_queue.go on Go's container/heap.
Differences: none. Python's heapq is not used because it compares items in a different order, which
gives different results once sort keys have changed.
"""

from collections.abc import Callable, Iterable
from typing import Generic, TypeVar

T = TypeVar("T")


class Heap(Generic[T]):
    """A binary heap that pops the smallest item first.

    It is not reordered when the sort keys of its items change.
    """

    def __init__(self, less: Callable[[T, T], bool], items: Iterable[T] = ()) -> None:
        self._less = less
        self._items: list[T] = []
        for item in items:
            self.push(item)

    def __len__(self) -> int:
        return len(self._items)

    def push(self, item: T) -> None:
        items = self._items
        less = self._less
        items.append(item)
        place = len(items) - 1
        while place > 0:
            parent = (place - 1) // 2
            if not less(items[place], items[parent]):
                break
            items[place], items[parent] = items[parent], items[place]
            place = parent

    def pop(self) -> T:
        """Remove and return the first item. Raises IndexError if the heap is empty."""
        items = self._items
        less = self._less
        end = len(items) - 1
        items[0], items[end] = items[end], items[0]
        place = 0
        while (child := 2 * place + 1) < end:
            if child + 1 < end and less(items[child + 1], items[child]):
                child += 1
            if not less(items[child], items[place]):
                break
            items[place], items[child] = items[child], items[place]
            place = child
        return items.pop()
