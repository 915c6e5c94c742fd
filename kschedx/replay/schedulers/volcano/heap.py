"""A priority queue that behaves like Go's, even if the sort keys of queued items change.

Volcano keeps its queues and PodGroups in heaps that are ordered by their share of the cluster.
These shares change while the items are in the heap. To predict which PodGroup goes first, the heap
must therefore make the same comparisons and swaps as Go's.

Upstream: pkg/scheduler/util/priority_queue.go on Go's container/heap.
Differences: none. Python's heapq is not used because it compares items in a different order, which
gives different results once sort keys have changed.
"""

from collections.abc import Callable, Iterable


class Heap[T]:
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
        # Move the new item up until its parent is not greater.
        index = len(items) - 1
        while index > 0:
            parent = (index - 1) // 2
            if not less(items[index], items[parent]):
                break
            items[index], items[parent] = items[parent], items[index]
            index = parent

    def pop(self) -> T:
        """Remove and return the first item. Raises IndexError if the heap is empty."""
        items = self._items
        less = self._less
        end = len(items) - 1
        items[0], items[end] = items[end], items[0]
        # The last item is now at the root. Move it down until none of its children is smaller.
        index = 0
        while (child := 2 * index + 1) < end:
            if child + 1 < end and less(items[child + 1], items[child]):
                child += 1
            if not less(items[child], items[index]):
                break
            items[index], items[child] = items[child], items[index]
            index = child
        return items.pop()
