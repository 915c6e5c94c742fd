"""CEL functions for lists, sets and maps.

Upstream: apiserver pkg/cel/library/lists.go (v0.37.3); cel-go ext/lists.go, ext/sets.go,
ext/comprehensions.go (v0.26.0).
Differences: none.
"""

from __future__ import annotations

from collections.abc import Callable
from functools import cmp_to_key
from itertools import pairwise
from typing import Final

from kschedx.model.cel.arithmetic import BINARY
from kschedx.model.cel.errors import EvaluationError
from kschedx.model.cel.values import (
    NO_OVERLOAD,
    Duration,
    Optional,
    Uint,
    compare,
    contains,
    equal,
    find,
    index_of,
    show,
)

ZEROS: Final = {"uint": Uint(0), "double": 0.0, "duration": Duration(0)}


def is_sorted(items: list[object]) -> bool:
    return all(compare(a, b) <= 0 for a, b in pairwise(items))


def sum_from(zero: object) -> Callable[[list[object]], object]:
    def add_all(items: list[object]) -> object:
        total = zero
        for item in items:
            total = BINARY["_+_"](total, item)
        return total

    return add_all


def greatest(items: list[object]) -> object:
    return _best("max", items, -1)


def least(items: list[object]) -> object:
    return _best("min", items, 1)


def _best(name: str, items: list[object], worse: int) -> object:
    if not items:
        raise EvaluationError(f"{name} called on empty list")
    best = items[0]
    for item in items[1:]:
        if compare(best, item) == worse:
            best = item
    return best


def first_index(items: list[object], value: object) -> int:
    return next((at for at, item in enumerate(items) if _same(item, value)), -1)


def last_index(items: list[object], value: object) -> int:
    return max((at for at, item in enumerate(items) if _same(item, value)), default=-1)


def _same(a: object, b: object) -> bool:
    try:
        return equal(a, b)
    except EvaluationError:
        return False


def includes(target: object, value: object) -> bool:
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
        result += flatten(item, depth - 1) if isinstance(item, list) and depth else [item]
    return result


def sort(items: list[object], keys: list[object] | None = None) -> list[object]:
    by = items if keys is None else keys
    if not by:
        return items
    if any(type(key) is not type(by[0]) for key in by):
        raise EvaluationError("list elements must have the same type")
    try:
        compare(by[0], by[0])
    except EvaluationError as error:
        if str(error) == NO_OVERLOAD:
            raise EvaluationError("list elements must be comparable") from None
    order = cmp_to_key(compare)
    return [items[at] for at in sorted(range(len(items)), key=lambda at: order(by[at]))]


def numbers(count: int) -> list[object]:
    return list(range(count))


def distinct(items: list[object]) -> list[object]:
    result: list[object] = []
    for item in items:
        if index_of(result, item) < 0:
            result.append(item)
    return result


def has_all(items: list[object], others: list[object]) -> bool:
    return all(contains(items, other) for other in others)


def same_set(a: list[object], b: list[object]) -> bool:
    return has_all(a, b) and has_all(b, a)


def insert(target: dict[object, object], *entry: object) -> dict[object, object]:
    """Add a key and value, or all entries of another map, to the map `target`."""
    new = entry[0] if len(entry) == 1 else {entry[0]: entry[1]}
    for key, value in new.items() if isinstance(new, dict) else ():
        if find(target, key):
            raise EvaluationError(f"insert failed: key {show(key)} already exists")
        target[key] = value
    return target


def optional_of_non_zero(value: object) -> Optional:
    """Implement `optional.ofNonZeroValue(x)`.

    The result is an empty optional if x is the zero value of its type, such as 0 or "".
    """
    zero = value is None or (
        isinstance(value, int | float | str | bytes | list | dict) and not value
    )
    return Optional() if zero else Optional((value,))
