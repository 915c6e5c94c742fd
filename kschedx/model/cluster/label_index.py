"""An index that quickly finds the items whose selectors may match a set of labels.

For example, the items can be local volumes that each select one node. A lookup with a node's labels
then returns only that node's volume, so the others need not be checked.
"""

import heapq
from collections.abc import Iterable, Iterator, Mapping
from typing import Generic, TypeVar

from kschedx.model.api.selectors import IN, Selector

T = TypeVar("T")

RequiredLabel = tuple[str, frozenset[str]]
"""A label requirement, as (label key, allowed values)."""


def narrowest(pins: Iterable[RequiredLabel]) -> RequiredLabel | None:
    """Return the label requirement with the fewest values, or None if there are none."""
    return min(pins, key=lambda pin: (len(pin[1]), pin[0]), default=None)


def required_label_of(selector: Selector) -> RequiredLabel | None:
    """Return the selector's `=` or `in` requirement with the fewest values, or None."""
    pins = [(key, frozenset((value,))) for key, value in selector.exact]
    pins += [(r.key, r.values) for r in selector.requirements or () if r.operator == IN]
    return narrowest(pins)


class LabelIndex(Generic[T]):
    """An ordered collection of items that have label selectors, for fast lookup by labels.

    Each item is indexed by one label that its selector requires. An item without such a label is
    returned by every lookup.
    """

    def __init__(self, items: Iterable[tuple[T, RequiredLabel | None]]) -> None:
        self._items: list[T] = []
        self._anywhere: list[int] = []
        self._by_label: dict[str, dict[str, list[int]]] = {}
        for index, (item, pin) in enumerate(items):
            self._items.append(item)
            if pin is None:
                self._anywhere.append(index)
                continue
            key, values = pin
            places = self._by_label.setdefault(key, {})
            for value in values:
                places.setdefault(value, []).append(index)

    def __len__(self) -> int:
        return len(self._items)

    def __iter__(self) -> Iterator[T]:
        return iter(self._items)

    def candidates(self, labels: Mapping[str, str]) -> Iterator[T]:
        """Yield in order the items that may match. The caller must check the full selector."""
        met = [self._anywhere] if self._anywhere else []
        for key, places in self._by_label.items():
            value = labels.get(key)
            if value is not None and value in places:
                met.append(places[value])
        if not met:
            return iter(())
        indexes = met[0] if len(met) == 1 else heapq.merge(*met)
        return map(self._items.__getitem__, indexes)
