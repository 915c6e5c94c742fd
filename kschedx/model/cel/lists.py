"""CEL functions for lists, sets and maps.

These are the implementations of calls such as `[3, 1].sort()` in a device selector. The table in
`functions.py` maps CEL's names to them. They compare items with CEL's `equal` and `compare`, since
Python's operators differ: in CEL, `true` is not 1, and some values cannot be compared at all.

Upstream: apiserver pkg/cel/library/lists.go (v0.37.3); cel-go ext/lists.go, ext/sets.go,
ext/comprehensions.go (v0.26.0).
Differences: none.
"""

from collections.abc import Callable
from functools import cmp_to_key
from itertools import pairwise
from typing import Final

from kschedx.model.cel.arithmetic import BINARY_OPERATORS
from kschedx.model.cel.errors import EvaluationError
from kschedx.model.cel.values import (
    NO_OVERLOAD,
    Duration,
    Optional,
    Uint,
    compare,
    contains,
    equal,
    find_in_map,
    format_for_error,
    index_of,
)

ZEROS: Final = frozendict() | {"uint": Uint(0), "double": 0.0, "duration": Duration(0)}
"""The sum of an empty list, for each item type other than int."""


def is_sorted(items: list[object]) -> bool:
    return all(compare(a, b) <= 0 for a, b in pairwise(items))


def sum_from(zero: object) -> Callable[[list[object]], object]:
    """Return the implementation of sum() for the item type whose zero value is `zero`."""

    def add_all(items: list[object]) -> object:
        total = zero
        for item in items:
            total = BINARY_OPERATORS["_+_"](total, item)
        return total

    return add_all


def greatest(items: list[object]) -> object:
    return _min_or_max("max", items, replace_if=-1)


def least(items: list[object]) -> object:
    return _min_or_max("min", items, replace_if=1)


def _min_or_max(function_name: str, items: list[object], replace_if: int) -> object:
    """Implement min() or max().

    An item replaces the best one so far if `compare(best, item)` returns `replace_if`.
    """
    if not items:
        raise EvaluationError(f"{function_name} called on empty list")
    best = items[0]
    for item in items[1:]:
        if compare(best, item) == replace_if:
            best = item
    return best


def first_index(items: list[object], value: object) -> int:
    """Implement `items.indexOf(value)`. Return -1 if the value is not in the list."""
    return next((index for index, item in enumerate(items) if _is_equal(item, value)), -1)


def last_index(items: list[object], value: object) -> int:
    """Implement `items.lastIndexOf(value)`. Return -1 if the value is not in the list."""
    return max((index for index, item in enumerate(items) if _is_equal(item, value)), default=-1)


def _is_equal(a: object, b: object) -> bool:
    """Return whether two values are equal. Values that cannot be compared count as different."""
    try:
        return equal(a, b)
    except EvaluationError:
        return False


def includes(target: object, value: object) -> bool:
    """Return whether `target` is a list that contains the value, or is itself the value."""
    items = target if isinstance(target, list) else [target]
    return first_index(items, value) >= 0


def slice_list(items: list[object], start: int, end: int) -> list[object]:
    problem = ""
    if start < 0 or end < 0:
        problem = "negative indexes not supported"
    elif start > end:
        problem = "start index must be less than or equal to end index"
    elif end > len(items):
        problem = f"list is length {len(items)}"
    if problem:
        raise EvaluationError(f"cannot slice({start}, {end}), {problem}")
    return items[start:end]


def flatten(items: list[object], depth: int = 1) -> list[object]:
    if depth < 0:
        raise EvaluationError("level must be non-negative")
    result: list[object] = []
    for item in items:
        if isinstance(item, list) and depth:
            result += flatten(item, depth - 1)
        else:
            result.append(item)
    return result


def sort(items: list[object], keys: list[object] | None = None) -> list[object]:
    """Sort a list. For CEL's sortBy(), `keys` holds the sort key of each item."""
    sort_keys = items if keys is None else keys
    if not sort_keys:
        return items
    first_key = sort_keys[0]
    if any(type(key) is not type(first_key) for key in sort_keys):
        raise EvaluationError("list elements must have the same type")
    # Comparing a key with itself shows whether its type has an order at all.
    try:
        compare(first_key, first_key)
    except EvaluationError as error:
        if str(error) == NO_OVERLOAD:  # the other error is for NaN, whose type has an order
            raise EvaluationError("list elements must be comparable") from None
    as_sort_key = cmp_to_key(compare)
    sorted_indexes = sorted(range(len(items)), key=lambda index: as_sort_key(sort_keys[index]))
    return [items[index] for index in sorted_indexes]


def range_list(count: int) -> list[object]:
    """Implement `lists.range(count)`."""
    return list(range(count))


def distinct(items: list[object]) -> list[object]:
    result: list[object] = []
    for item in items:
        if index_of(result, item) < 0:
            result.append(item)
    return result


def has_all(items: list[object], others: list[object]) -> bool:
    """Implement `sets.contains(items, others)`."""
    return all(contains(items, other) for other in others)


def same_set(a: list[object], b: list[object]) -> bool:
    """Implement `sets.equivalent(a, b)`."""
    return has_all(a, b) and has_all(b, a)


def insert_into_map(target: dict[object, object], *entry: object) -> dict[object, object]:
    """Add entries to the map `target`, for the macros transformMap() and transformMapEntry().

    `entry` is either a key and a value, or a single map whose entries are all added.
    """
    new_entries = entry[0] if len(entry) == 1 else {entry[0]: entry[1]}
    if not isinstance(new_entries, dict):
        return target
    for key, value in new_entries.items():
        if find_in_map(target, key):
            raise EvaluationError(f"insert failed: key {format_for_error(key)} already exists")
        target[key] = value
    return target


def optional_of_non_zero(value: object) -> Optional:
    """Implement `optional.ofNonZeroValue(x)`.

    The result is an empty optional if x is the zero value of its type, such as 0 or "".
    """
    is_zero = value is None or (
        isinstance(value, int | float | str | bytes | list | dict) and not value
    )
    return Optional() if is_zero else Optional((value,))
