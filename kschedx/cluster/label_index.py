"""An index that finds the items whose selectors may match a set of labels.

For example, if each node has a local volume, a node is checked against its own volume only.
"""

from __future__ import annotations

import heapq
from collections.abc import Iterable, Iterator, Mapping
from typing import Generic, TypeVar

from kschedx.api.selectors import IN, Selector

T = TypeVar("T")

RequiredLabel = tuple[str, frozenset[str]]
"""A label key and a set of values. A matching node or pod must have one of these values."""


def narrowest(pins: Iterable[RequiredLabel]) -> RequiredLabel | None:
    """Return the label requirement with the fewest values, or None if there are none."""
    return min(pins, key=lambda pin: (len(pin[1]), pin[0]), default=None)


def required_label_of(selector: Selector) -> RequiredLabel | None:
    """Return the selector's label requirement with the fewest values, for indexing, or None."""
    pins = [(key, frozenset((value,))) for key, value in selector.exact]
    pins += [(r.key, r.values) for r in selector.requirements or () if r.operator == IN]
    return narrowest(pins)


class LabelIndex(Generic[T]):
    """Ordered items, each indexed by one label that it requires, or by None if it needs none."""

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
        """Yield, in order, the items whose indexed label requirement these labels meet."""
        met = [self._anywhere] if self._anywhere else []
        for key, places in self._by_label.items():
            value = labels.get(key)
            if value is not None and value in places:
                met.append(places[value])
        if not met:
            return iter(())
        indexes = met[0] if len(met) == 1 else heapq.merge(*met)
        return map(self._items.__getitem__, indexes)
