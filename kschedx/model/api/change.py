"""Helpers to hash and merge immutable API values."""

from typing import Any, TypeVar, cast

import msgspec

from kschedx.model.api.meta import Struct

T = TypeVar("T")


def fingerprint(item: Struct) -> str:
    """Return a short hash of the value. Fields that have their default do not affect it."""
    import hashlib  # it loads OpenSSL, which most commands do not need

    return hashlib.sha256(msgspec.json.encode(item, order="sorted")).hexdigest()[:10]


def carry_over(before: T, after: T, current: T) -> T:
    """Return `current` with the changes that lead from `before` to `after`.

    Maps are compared by key, and lists by the names of their items or else as sets.
    """
    if before == after:
        return current
    if current == before:
        return after
    return cast("T", _merge(before, after, current))


def _merge(before: Any, after: Any, current: Any) -> Any:
    if isinstance(current, Struct) and isinstance(after, Struct):
        before = type(current)() if before is None else before
        values = zip(*map(msgspec.structs.astuple, (before, after, current)), strict=True)
        merged = (carry_over(*each) for each in values)
        return type(current)(**dict(zip(current.__struct_fields__, merged, strict=True)))
    if isinstance(current, dict):
        kept = {key: value for key, value in current.items() if key in after or key not in before}
        for key, value in after.items():
            if key in kept:
                kept[key] = carry_over(before.get(key), value, kept[key])
            elif before.get(key) != value:
                kept[key] = value
        return kept
    if not isinstance(current, tuple):
        return after
    if all(getattr(item, "name", "") for item in (*before, *after, *current)):
        old, new, mine = ({item.name: item for item in items} for items in (before, after, current))
        merged_items = _merge(old, new, mine)
        return tuple(item for name, item in merged_items.items() if name in mine or name not in old)
    items = [item for item in current if item in after or item not in before]
    return (*items, *(item for item in after if item not in before and item not in items))
