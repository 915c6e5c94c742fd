"""The run-time cost of CEL calls. The limit for one evaluation is one million.

Upstream: apiserver pkg/cel/library/cost.go (v0.35.4); cel-go interpreter/runtimecost.go,
ext/lists.go, ext/sets.go (v0.26.0).
Differences: functions for networks and named formats always cost 1. The cost of startsWith() and
endsWith() depends on the length of the string; upstream 1.37 uses the length of the argument.
"""

import math
from typing import Final

from kschedx.model.cel.errors import StoppedError
from kschedx.model.cel.functions import Overload
from kschedx.model.cel.types import Type
from kschedx.model.cel.values import Format, Optional, Quantity, Semver, Url

MAX_COST: Final = 1_000_000
LIST: Final = 10
MAP: Final = 30
_PATTERN: Final = 0.25
_TRAVERSED: Final = frozenset(["isSorted", "sum", "max", "min", "indexOf", "lastIndexOf"])
_READ_ONCE: Final = frozenset(
    [
        "url",
        "lowerAscii",
        "upperAscii",
        "substring",
        "trim",
        "cidr",
        "isIP",
        "isCIDR",
        "ip",
        "quantity",
        "isQuantity",
        "semver",
        "isSemver",
    ]
)
_READ_TWICE: Final = frozenset(["replace", "split", "ip.isCanonical"])
_SIZED: Final = (str, bytes, list, dict)
_CONSTANT_TIME: Final = (Quantity, Semver, Url, Format)
_TEXTS: Final = frozenset((Type("string"), Type("bytes")))


class Meter:
    """A counter for the cost of one evaluation."""

    __slots__ = ("cost",)

    def __init__(self) -> None:
        self.cost = 0

    def add(self, cost: int) -> None:
        self.cost += cost
        if self.cost > MAX_COST:
            raise StoppedError("operation cancelled: actual cost limit exceeded")


def _scan_cost(length: int, times: int = 1) -> int:
    """Return the CEL cost of scanning a string of this length `times` times."""
    return math.ceil(length * times * 0.1)


def _size(value: object) -> int:
    if isinstance(value, Optional) and value.content:
        return _size(value.content[0])
    return len(value) if isinstance(value, _SIZED) else 1


def _traversal(value: object) -> int:
    if isinstance(value, str | bytes):
        return int(len(value.encode() if isinstance(value, str) else value) * 0.1)
    if isinstance(value, list):
        return sum(map(_traversal, value))
    if isinstance(value, dict):
        return sum(_traversal(key) + _traversal(each) for key, each in value.items())
    return 1


def _sort_cost(values: list[object]) -> int:
    """Return the cost of comparing all pairs of items in a list, the worst case of a sort."""
    items = values[-1] if isinstance(values[-1], list) else []
    factor = 2.1 if items and isinstance(items[0], str | bytes) else 2.0
    return int(len(items) ** 2 * factor) + 1 + LIST


def call_cost(function: str, overloads: tuple[Overload, ...], values: list[object]) -> int:
    """Return the cost of a call with these arguments. The cost of join() is computed separately."""
    if function[0] == "_" and type(values[0]) is int and type(values[-1]) is int:
        return 1  # an operator on numbers, which a long loop is mostly made of
    sizes = [_size(value) for value in values]
    if function == "join":
        return 0
    if function in _TRAVERSED:
        return _traversal(values[0])
    if function in _READ_ONCE or function in _READ_TWICE:
        return _scan_cost(sizes[0], 1 if function in _READ_ONCE else 2)
    if function in ("find", "findAll"):
        return _scan_cost(1 + sizes[0]) * math.ceil(sizes[1] * _PATTERN)
    if function in ("sort", "@sortByAssociatedKeys", "distinct"):
        return _sort_cost(values)
    if function.startswith("sets."):
        return 1 + sizes[0] * sizes[1] * (2 if function == "sets.equivalent" else 1)
    if function in ("slice", "reverse", "lists.range", "flatten"):
        return _new_list(function, sizes[0], values)
    if function in ("_==_", "_!=_"):
        constant = function == "_==_" and isinstance(values[0], _CONSTANT_TIME)
        return 1 if constant else _scan_cost(min(sizes))
    return _overload_cost(function, overloads, sizes)


def _new_list(function: str, size: int, values: list[object]) -> int:
    numbers = [value for value in values if isinstance(value, int)]
    length = size
    if function == "lists.range":
        length = max(numbers[0], 0)
    elif function == "slice":
        length = max(min(numbers[1], size) - max(numbers[0], 0), 0)
    elif numbers:
        length = size * max(numbers[0], 0)
    return length + 1 + LIST


def _overload_cost(function: str, overloads: tuple[Overload, ...], sizes: list[int]) -> int:
    """Return the cost of a call to a function whose cost depends on its argument types.

    `sizes` are the sizes of the arguments. The cost is 1 if more than one overload may apply.
    """
    if len(overloads) != 1:
        return 1
    first = overloads[0].args[0] if overloads[0].args else None
    match function:
        case "startsWith" | "endsWith" | "format" | "strings.quote":
            return _scan_cost(sizes[0])
        case "string" | "bytes" if first in _TEXTS and first != overloads[0].result:
            return _scan_cost(sizes[0])
        case "@in" if overloads[0].args[1].name == "list":
            return sizes[1]
        case "_<_" | "_<=_" | "_>_" | "_>=_" if first in _TEXTS:
            return _scan_cost(min(sizes))
        case "_+_" if first in _TEXTS:
            return _scan_cost(sum(sizes))
        case "matches" if overloads[0].method:
            return _scan_cost(1 + sizes[0]) * math.ceil(sizes[1] * _PATTERN)
        case "contains":
            return _scan_cost(sizes[0]) * _scan_cost(sizes[1])
    return 1


def join_cost(result: object) -> int:
    """Return the cost of join(), which depends on its result."""
    return _scan_cost(_size(result), 2)
