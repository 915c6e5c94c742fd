"""Immutable mappings that are cheap to change, to compare and to index.

A simulation makes many versions of a large mapping, such as all pods by key, and each differs from
the last in a few entries. An `Overlay` stores only those differences on top of a shared base. The
time for `updated_mapping`, `changed_keys` and `Grouping.keys_by_group` then depends on the number
of changes, and not on the size of the mapping.

A mapping that is passed to this module must not be modified afterwards. No value may be None.
"""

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
from contextlib import suppress
from functools import cached_property
from itertools import compress, count, filterfalse
from operator import is_not
from typing import Any

from kschedx.base.caching import cached_for_last

MAX_SIZE_TO_COPY = 250
"""A mapping up to this size is copied, as lookups in an Overlay are slower than in a dict."""


class _Version:
    """One call of `updated_mapping`. It identifies an Overlay without keeping its entries alive."""

    __slots__ = ("number", "previous", "updated_keys")

    def __init__(
        self, previous: _Version | None = None, updated_keys: Collection[str] = ()
    ) -> None:
        self.previous = previous
        self.updated_keys = updated_keys
        self.number: int = previous.number + 1 if previous else 0

    def __reduce__(self) -> tuple[type[_Version], tuple[()]]:
        return _Version, ()  # A copy has no history, which may be too deep for `pickle`.


class Overlay[V](Mapping[str, V]):
    """A read-only view of `base` without the `removed` keys, and with the `changed` entries.

    Its order is the one that a dict would have after the same changes. Create it with
    `updated_mapping`.
    """

    def __init__(
        self, base: Mapping[str, V], changed: dict[str, V], removed: frozenset[str], growth: int
    ) -> None:
        self.base = base
        self.changed = changed
        self.removed = removed
        """The removed keys of `base`. A key that was added again is here and in `changed`."""
        self.version = _Version()
        self.last_comparison: tuple[_Version | None, Collection[str]] = None, ()
        """Another version, and the keys that may differ from it. Several indexes ask in turn."""
        self.growth = growth
        """How many more entries there are than in `base`, whose size may be costly to know."""

    def __getitem__(self, key: str) -> V:
        if key in self.changed or key in self.removed:
            return self.changed[key]  # This raises KeyError for a removed key.
        return self.base[key]

    def get(self, key: str, default: Any = None) -> Any:
        if key in self.changed or key in self.removed:
            return self.changed.get(key, default)
        return self.base.get(key, default)

    def __contains__(self, key: object) -> bool:
        return key in self.changed or (key in self.base and key not in self.removed)

    def __len__(self) -> int:
        return len(self.base) + self.growth

    def __bool__(self) -> bool:
        return bool(self.changed or (len(self) if self.removed else self.base))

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

    @cached_property
    def positions_in_changes(self) -> dict[str, int]:
        """The position of each key in `changed`."""
        return _positions(self.changed)

    def applied_to(self, part: Mapping[str, V], prefix: str) -> Mapping[str, V]:
        """Return this mapping's entries whose keys begin with `prefix`.

        `part` must hold the entries of `base` with that prefix. The changes are applied to a copy.
        """
        changed = {key: value for key, value in self.changed.items() if key.startswith(prefix)}
        removed = [key for key in self.removed if key in part]
        return _copy_with(part, changed, removed) if changed or removed else part


def _copy_with[V](
    items: Mapping[str, V], changed: Mapping[str, V], removed: Iterable[str]
) -> dict[str, V]:
    copy = dict(items)
    for key in removed:
        copy.pop(key, None)
    copy.update(changed)
    return copy


def _as_overlay[V](items: Mapping[str, V]) -> Overlay[V]:
    return items if type(items) is Overlay else Overlay(items, {}, frozenset(), 0)


def updated_mapping[V](
    items: Mapping[str, V], changed: Mapping[str, V], removed: Collection[str] = ()
) -> Mapping[str, V]:
    """Return `items` without the `removed` keys, and then with the `changed` entries."""
    if isinstance(items, dict | frozendict) and len(items) <= MAX_SIZE_TO_COPY:
        return _copy_with(items, changed, removed)
    # Overlays are never stacked: the new one has the same base, and all changes so far.
    old = _as_overlay(items)
    deleted = set(filter(items.__contains__, removed))
    replaced_count = sum(map(items.__contains__, changed)) - len(changed.keys() & deleted)
    added_count = len(changed) - replaced_count
    growth = old.growth - len(deleted) + added_count
    removed_from_base = old.removed
    if deleted:
        removed_from_base = old.removed.union(filter(old.base.__contains__, deleted))
    new = Overlay(old.base, _copy_with(old.changed, changed, deleted), removed_from_base, growth)
    if old is items:  # Otherwise, there is no earlier version to compare with.
        new.version = _Version(old.version, tuple(dict.fromkeys([*removed, *changed])))
    return new


def values_for[V](items: Mapping[str, V], keys: Collection[str]) -> Iterator[V | None]:
    """Return the value of each key, or None. For an Overlay, this is faster than `get`."""
    if type(items) is Overlay and items.removed.isdisjoint(keys):
        return map(items.changed.get, keys, map(items.base.get, keys), strict=False)
    return map(items.get, keys)


def _with_other_value[V](
    keys: Collection[str], before: Mapping[str, V], after: Mapping[str, V]
) -> list[str]:
    """Return those of `keys` whose value is not the same object in both mappings."""
    differs = map(is_not, values_for(before, keys), values_for(after, keys), strict=False)
    return list(compress(keys, differs))


def changed_keys[V](before: Mapping[str, V], after: Mapping[str, V]) -> list[str]:
    """Return the keys that were added, removed or given another value.

    Values are compared by identity. Added keys are in the order that they have in `after`.
    """
    if before is after:
        return []
    old = _as_overlay(before)
    new = _as_overlay(after)
    if old.base is not new.base:
        return compare_all_entries(before, after)
    # If `after` was made directly from `before`, only the keys of that one step can differ.
    compared_version, candidates = new.last_comparison
    if new.version.previous is old.version:
        candidates = new.version.updated_keys
    elif compared_version is not old.version:
        removed_in_only_one = sorted(old.removed ^ new.removed)
        candidates = dict.fromkeys(
            [*compare_all_entries(old.changed, new.changed), *removed_in_only_one]
        )
        new.last_comparison = old.version, candidates
    return _with_other_value(candidates, before, after)


def changed_keys_in_any_order[V](before: Mapping[str, V], after: Mapping[str, V]) -> list[str]:
    """Return the same keys as `changed_keys`, but not in the order of `after`.

    If `after` was made from `before` in a few steps, this looks only at the keys of those steps.
    """
    if type(before) is not Overlay or type(after) is not Overlay:
        return changed_keys(before, after)
    step_count = after.version.number - before.version.number
    candidates: list[str] = []
    version = after.version
    if step_count <= len(after.changed):  # Otherwise, it is faster to compare all changes.
        while version.previous and version.number > before.version.number:
            candidates += version.updated_keys
            version = version.previous
    if version is not before.version:
        return changed_keys(before, after)
    return _with_other_value(dict.fromkeys(candidates), before, after)


def compare_all_entries[K, V](before: Mapping[K, V], after: Mapping[K, V]) -> list[K]:
    """Return the removed keys, and then the added or changed keys, by looking at every entry."""
    # `map`, `compress` and `filterfalse` keep these loops over large mappings in C.
    differs = map(is_not, after.values(), map(before.get, after), strict=False)
    added_or_changed = list(compress(after, differs))
    changed_count = sum(map(before.__contains__, added_or_changed))
    unchanged_count = len(after) - len(added_or_changed)
    if len(before) == changed_count + unchanged_count:  # No key was removed.
        return added_or_changed
    return [*filterfalse(after.__contains__, before), *added_or_changed]


class KeyOrder:
    """Sorts a few keys into the order of a large mapping, without iterating over the mapping.

    The positions of the keys are cached, and reused for all overlays with the same base.
    """

    def __init__(self) -> None:
        self._positions = cached_for_last(_positions)

    def sort(self, keys: Collection[str], items: Mapping[str, object]) -> list[str]:
        """Return these keys of `items` in the order that they have there."""
        if len(keys) <= 1:
            return list(keys)
        overlay = _as_overlay(items)
        positions = self._positions(overlay.base)
        if overlay.removed.isdisjoint(keys):
            # Mostly all keys are those of the base, and one pass over them is enough.
            with suppress(KeyError):
                return sorted(keys, key=positions.__getitem__)
        # As in a dict, a key that is new, or was removed and added again, comes at the end.
        appended = set(filterfalse(positions.__contains__, keys))
        appended |= overlay.removed.intersection(keys)
        in_base_order = sorted(filterfalse(appended.__contains__, keys), key=positions.__getitem__)
        if not appended:
            return in_base_order
        later_positions = overlay.positions_in_changes
        added = filter(later_positions.__contains__, appended)
        return [*in_base_order, *sorted(added, key=later_positions.__getitem__)]


def _positions(items: Mapping[str, object]) -> dict[str, int]:
    return dict(zip(items, count()))


class Grouping[G: Hashable, V]:
    """An index of a mapping's keys by group, such as of pod keys by node.

    `groups_of` returns the groups that a value belongs to. The index remembers the last mapping
    that it was asked about, and updates only the entries that differ in the next one.
    """

    def __init__(self, groups_of: Callable[[V], Collection[G]]) -> None:
        self._groups_of = groups_of
        self._last: tuple[Mapping[str, V], Mapping[G, AbstractSet[str]]] = {}, {}

    def keys_by_group(self, items: Mapping[str, V]) -> Mapping[G, AbstractSet[str]]:
        """Return the keys of `items` in each non-empty group, in no particular order."""
        previous_items, groups = self._last
        if toggled := self._find_membership_changes(previous_items, items):
            groups = dict(groups)  # Callers may still hold the previous result.
            for group, keys in toggled.items():
                # The symmetric difference adds the keys that join, and drops those that leave.
                members = groups.pop(group, set()) ^ keys
                if members:
                    groups[group] = members
        self._last = items, groups
        return groups

    def _find_membership_changes(
        self, before: Mapping[str, V], items: Mapping[str, V]
    ) -> Mapping[G, set[str]]:
        """Return the keys that join or leave each group."""
        toggled: dict[G, set[str]] = defaultdict(set)
        if not before:  # On the first call, every key joins its groups.
            for key, item in items.items():
                for group in self._groups_of(item):
                    toggled[group].add(key)
            return toggled
        for key in changed_keys_in_any_order(before, items):
            old_groups = self._groups_of(before[key]) if key in before else ()
            new_groups = self._groups_of(items[key]) if key in items else ()
            if old_groups != new_groups:
                for group in {*old_groups} ^ {*new_groups}:
                    toggled[group].add(key)
        return toggled


class Findings[V, R]:
    """What a function finds in the values of a mapping, such as the defaults that objects lack.

    Like `Grouping`, it remembers the last mapping, and looks only at what differs in the next one.
    """

    def __init__(self, find: Callable[[V], R | None]) -> None:
        self._find = find
        self._last: tuple[Mapping[str, V], Mapping[str, R]] = {}, {}

    def in_values_of(self, items: Mapping[str, V]) -> Mapping[str, R]:
        """Return each result that is not None by the key of its value, in no particular order."""
        previous_items, found = self._last
        if keys := changed_keys_in_any_order(previous_items, items) if previous_items else items:
            found = dict(found)  # Callers may still hold the previous result.
            for key in keys:
                result = self._find(items[key]) if key in items else None
                if result is None:
                    found.pop(key, None)
                else:
                    found[key] = result
        self._last = items, found
        return found
