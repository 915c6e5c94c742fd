"""An index that quickly finds the items whose selectors may match a set of labels.

For example, the items can be local volumes that each select one node. A lookup with a node's labels
then returns only that node's volume, so the others need not be checked.
"""

import heapq
from collections.abc import Iterable, Iterator, Mapping

from kschedx.model.api.selectors import IN, Selector

RequiredLabel = tuple[str, frozenset[str]]
"""A label requirement, as (label key, allowed values)."""


def narrowest(requirements: Iterable[RequiredLabel]) -> RequiredLabel | None:
    """Return the label requirement with the fewest values, or None if there are none."""
    # Among requirements with equally many values, the first label key in the alphabet wins.
    return min(requirements, key=lambda label: (len(label[1]), label[0]), default=None)


def required_label_of(selector: Selector) -> RequiredLabel | None:
    """Return the selector's `=` or `in` requirement with the fewest values, or None."""
    requirements = [(key, frozenset((value,))) for key, value in selector.exact]
    requirements += [
        (rule.key, rule.values) for rule in selector.requirements or () if rule.operator == IN
    ]
    return narrowest(requirements)


class LabelIndex[T]:
    """An ordered collection of items that have label selectors, for fast lookup by labels.

    Each item is indexed by one label that its selector requires. An item without such a label is
    returned by every lookup.
    """

    def __init__(self, items: Iterable[tuple[T, RequiredLabel | None]]) -> None:
        self._items: list[T] = []
        self._unrestricted: list[int] = []
        """The indexes in `_items` of the items that require no label."""
        self._by_label: dict[str, dict[str, list[int]]] = {}
        """The indexes of the other items, by label key and then by label value."""
        for index, (item, required_label) in enumerate(items):
            self._items.append(item)
            if required_label is None:
                self._unrestricted.append(index)
                continue
            key, values = required_label
            by_value = self._by_label.setdefault(key, {})
            for value in values:
                by_value.setdefault(value, []).append(index)

    def __len__(self) -> int:
        return len(self._items)

    def __iter__(self) -> Iterator[T]:
        return iter(self._items)

    def candidates(self, labels: Mapping[str, str]) -> Iterator[T]:
        """Yield in order the items that may match. The caller must check the full selector."""
        index_lists = [self._unrestricted] if self._unrestricted else []
        for key, by_value in self._by_label.items():
            value = labels.get(key)
            if value is not None and value in by_value:
                index_lists.append(by_value[value])
        if not index_lists:
            return iter(())
        # Each list is sorted, so merging them keeps the order of the items.
        indexes = index_lists[0] if len(index_lists) == 1 else heapq.merge(*index_lists)
        return map(self._items.__getitem__, indexes)
