"""Large mappings that change a little: a change, a comparison and an index cost what differs.

A mapping that is passed to this module must not be modified afterwards. No value may be None.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import (
    Callable,
    Collection,
    Hashable,
    ItemsView,
    Iterable,
    Iterator,
    KeysView,
    Mapping,
    ValuesView,
)
from collections.abc import Set as AbstractSet
from itertools import compress, count, filterfalse
from operator import is_not
from typing import Any, Generic, TypeVar

from kschedx.base.caching import cached_for_last
from kschedx.base.record import cached_property

G = TypeVar("G", bound=Hashable)
V = TypeVar("V")

MAX_COPIED = 250
"""A mapping up to this size is copied, as lookups in an Overlay are slower than in a dict."""


class Overlay(Mapping[str, V]):
    """A mapping that stores its changes to another. It has the order that a dict would have."""

    def __init__(
        self, base: Mapping[str, V], changed: dict[str, V], removed: frozenset[str], size: int
    ) -> None:
        self.base = base
        self.changed = changed
        self.removed = removed
        """The keys of `base` that were removed, even if they were then added at the end."""
        self.last_step: tuple[object, Collection[str]] = None, ()
        """The `changed` of the Overlay that this one was made from, and the keys of that step."""
        self._size = size

    def __getitem__(self, key: str) -> V:
        return (self.changed if key in self.changed or key in self.removed else self.base)[key]

    def get(self, key: str, default: Any = None) -> Any:
        is_own = key in self.changed or key in self.removed
        return (self.changed if is_own else self.base).get(key, default)

    def __contains__(self, key: object) -> bool:
        return key in self.changed or (key in self.base and key not in self.removed)

    def __len__(self) -> int:
        return self._size

    def __eq__(self, other: object) -> bool:
        if not isinstance(other, Mapping):
            return NotImplemented
        return all(self.get(key) == other.get(key) for key in changed_keys(self, other))

    __hash__ = None  # type: ignore[assignment]

    def __repr__(self) -> str:
        return repr(self._merged)

    def __iter__(self) -> Iterator[str]:
        return iter(self._merged)

    def keys(self) -> KeysView[str]:
        return self._merged.keys()

    def values(self) -> ValuesView[V]:
        return self._merged.values()

    def items(self) -> ItemsView[str, V]:
        return self._merged.items()

    @cached_property
    def _merged(self) -> Mapping[str, V]:
        """A plain copy. Only a caller that looks at all entries pays for it."""
        return _copy_with(self.base, self.changed, self.removed)

    def applied_to(self, part: Mapping[str, V], prefix: str) -> Mapping[str, V]:
        """Return the entries whose keys have a prefix, given those of `base`."""
        changed = {key: value for key, value in self.changed.items() if key.startswith(prefix)}
        removed = [key for key in self.removed if key in part]
        return _copy_with(part, changed, removed) if changed or removed else part


def _copy_with(
    items: Mapping[str, V], changed: Mapping[str, V], removed: Iterable[str]
) -> dict[str, V]:
    copy = dict(items)
    for key in removed:
        copy.pop(key, None)
    copy.update(changed)
    return copy


def _as_overlay(items: Mapping[str, V]) -> Overlay[V]:
    return items if type(items) is Overlay else Overlay(items, {}, frozenset(), len(items))


def updated_mapping(
    items: Mapping[str, V], changed: Mapping[str, V], removed: Collection[str] = ()
) -> Mapping[str, V]:
    """Return the mapping without the `removed` keys, and then with the `changed` entries."""
    if type(items) is not Overlay and len(items) <= MAX_COPIED:
        return _copy_with(items, changed, removed)
    old = _as_overlay(items)
    gone = {key for key in removed if key in items}
    size = len(old) - len(gone) + sum([key in gone or key not in old for key in changed])
    of_base = old.removed.union(filter(old.base.__contains__, gone)) if gone else old.removed
    new = Overlay(old.base, _copy_with(old.changed, changed, gone), of_base, size)
    new.last_step = old.changed, dict.fromkeys([*removed, *changed])
    return new


def changed_keys(before: Mapping[str, V], after: Mapping[str, V]) -> list[str]:
    """Return the keys that have another object, or none. New ones are in the order of `after`."""
    if before is after:
        return []
    old = _as_overlay(before)
    new = _as_overlay(after)
    if old.base is not new.base:
        return _compare(before, after)
    source, keys = new.last_step
    if source is not old.changed:
        toggled = sorted(old.removed ^ new.removed)
        keys = dict.fromkeys([*_compare(old.changed, new.changed), *toggled])
    return [key for key in keys if before.get(key) is not after.get(key)]


def _compare(before: Mapping[str, V], after: Mapping[str, V]) -> list[str]:
    changed = list(compress(after, map(is_not, after.values(), map(before.get, after))))
    if len(before) - sum(map(before.__contains__, changed)) == len(after) - len(changed):
        return changed  # nothing was removed
    return [*filterfalse(after.__contains__, before), *changed]


class KeyOrder:
    """Sorts some keys of related mappings, without a look at the others."""

    def __init__(self) -> None:
        self._positions = cached_for_last(_positions)

    def sort(self, keys: Collection[str], items: Mapping[str, object]) -> list[str]:
        """Return these keys of `items` in the order that they have there."""
        if len(keys) <= 1:
            return list(keys)
        overlay = _as_overlay(items)
        positions = self._positions(overlay.base)
        late = {*filterfalse(positions.__contains__, keys), *overlay.removed.intersection(keys)}
        early = sorted(filterfalse(late.__contains__, keys), key=positions.__getitem__)
        return [*early, *filter(late.__contains__, overlay.changed)] if late else early


def _positions(items: Mapping[str, object]) -> dict[str, int]:
    return dict(zip(items, count()))


class Grouping(Generic[G, V]):
    """An index that follows related mappings. It looks only at what differs from the last one."""

    def __init__(self, groups_of: Callable[[V], Collection[G]]) -> None:
        self._groups_of = groups_of
        self._last: tuple[Mapping[str, V], Mapping[G, AbstractSet[str]]] = {}, {}

    def of(self, items: Mapping[str, V]) -> Mapping[G, AbstractSet[str]]:
        """Return the keys in each group that has any. Neither groups nor keys have an order."""
        before, groups = self._last
        if toggled := self._toggled(before, items):
            groups = dict(groups)
            for group, keys in toggled.items():
                if members := groups.pop(group, set()) ^ keys:
                    groups[group] = members
        self._last = items, groups
        return groups

    def _toggled(self, before: Mapping[str, V], items: Mapping[str, V]) -> Mapping[G, set[str]]:
        """Return the keys that join or leave each group."""
        toggled: dict[G, set[str]] = defaultdict(set)
        if not before:  # the first call has nothing to compare
            for key, item in items.items():
                for group in self._groups_of(item):
                    toggled[group].add(key)
            return toggled
        for key in changed_keys(before, items):
            old = self._groups_of(before[key]) if key in before else ()
            new = self._groups_of(items[key]) if key in items else ()
            if old != new:
                for group in {*old} ^ {*new}:
                    toggled[group].add(key)
        return toggled
