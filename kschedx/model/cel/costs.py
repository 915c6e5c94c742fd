"""The run-time cost of function calls in a CEL expression.

Kubernetes counts an abstract cost while it evaluates a device selector, and aborts the evaluation
when the cost passes one million. kschedx counts the cost too, so that an expensive selector fails
here as it does in the scheduler. The formulas and factors are upstream's.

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
LIST_CREATION_COST: Final = 10
"""The cost of creating a list."""
MAP_CREATION_COST: Final = 30
"""The cost of creating a map."""
_REGEX_COST_FACTOR: Final = 0.25
"""The cost per character of a regular expression."""
_TRAVERSING_FUNCTIONS: Final = frozenset(
    ["isSorted", "sum", "max", "min", "indexOf", "lastIndexOf"]
)
"""Functions that visit every item of their first argument."""
_ONE_SCAN_FUNCTIONS: Final = frozenset(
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
"""Functions that cost one scan of their first argument, which is a string."""
_TWO_SCAN_FUNCTIONS: Final = frozenset(["replace", "split", "ip.isCanonical"])
"""Functions that cost two scans of their first argument, which is a string."""
_SIZED_TYPES: Final = (str, bytes, list, dict)
_FIXED_COST_TYPES: Final = (Quantity, Semver, Url, Format)
"""The types whose values cost 1 to compare with `==`."""
_TEXT_TYPES: Final = frozenset((Type("string"), Type("bytes")))


class CostMeter:
    """A counter for the cost of one evaluation."""

    __slots__ = ("cost",)

    def __init__(self) -> None:
        self.cost = 0

    def add(self, cost: int) -> None:
        """Add to the cost so far. Raises StoppedError if the total is over the limit."""
        self.cost += cost
        if self.cost > MAX_COST:
            raise StoppedError("operation cancelled: actual cost limit exceeded")


def _scan_cost(length: int, times: int = 1) -> int:
    """Return the CEL cost of scanning a string of this length `times` times."""
    return math.ceil(length * times * 0.1)


def _size(value: object) -> int:
    """Return the length of a string, list or map, also inside an optional. Other values give 1."""
    if isinstance(value, Optional) and value.content:
        return _size(value.content[0])
    return len(value) if isinstance(value, _SIZED_TYPES) else 1


def _traversal_cost(value: object) -> int:
    """Return the cost of visiting a value and everything nested in it."""
    if isinstance(value, str | bytes):
        return int(len(value.encode() if isinstance(value, str) else value) * 0.1)
    if isinstance(value, list):
        return sum(map(_traversal_cost, value))
    if isinstance(value, dict):
        return sum(_traversal_cost(key) + _traversal_cost(item) for key, item in value.items())
    return 1


def _sort_cost(values: list[object]) -> int:
    """Return the cost of comparing all pairs of items in a list, the worst case of a sort."""
    # The last argument holds what is compared: the list itself, or the keys for sortBy().
    items = values[-1] if isinstance(values[-1], list) else []
    factor = 2.1 if items and isinstance(items[0], str | bytes) else 2.0
    return int(len(items) ** 2 * factor) + 1 + LIST_CREATION_COST


def call_cost(function: str, overloads: tuple[Overload, ...], values: list[object]) -> int:
    """Return the cost of calling `function` with the arguments `values`.

    `function` is CEL's internal name, such as "size", or "_==_" for an operator. `overloads` are
    the signatures that the type checker found possible for this call. A method's receiver is the
    first value. join() costs 0 here, because its cost depends on its result: see `join_cost`.
    """
    is_operator = function[0] == "_"
    if is_operator and type(values[0]) is int and type(values[-1]) is int:
        return 1  # A fast path: long loops consist mostly of operators on integers.
    sizes = [_size(value) for value in values]
    if function == "join":
        return 0
    if function in _TRAVERSING_FUNCTIONS:
        return _traversal_cost(values[0])
    if function in _ONE_SCAN_FUNCTIONS or function in _TWO_SCAN_FUNCTIONS:
        return _scan_cost(sizes[0], 1 if function in _ONE_SCAN_FUNCTIONS else 2)
    if function in ("find", "findAll"):
        return _scan_cost(1 + sizes[0]) * math.ceil(sizes[1] * _REGEX_COST_FACTOR)
    if function in ("sort", "@sortByAssociatedKeys", "distinct"):
        return _sort_cost(values)
    if function.startswith("sets."):
        return 1 + sizes[0] * sizes[1] * (2 if function == "sets.equivalent" else 1)
    if function in ("slice", "reverse", "lists.range", "flatten"):
        return _new_list_cost(function, sizes[0], values)
    if function in ("_==_", "_!=_"):
        has_fixed_cost = function == "_==_" and isinstance(values[0], _FIXED_COST_TYPES)
        return 1 if has_fixed_cost else _scan_cost(min(sizes))
    return _overload_cost(function, overloads, sizes)


def _new_list_cost(function: str, size: int, values: list[object]) -> int:
    """Return the cost of slice(), reverse(), lists.range() or flatten(), which build a list.

    `values` are the arguments of the call, and `size` is the size of the first one.
    """
    int_args = [value for value in values if isinstance(value, int)]
    length = size
    if function == "lists.range":
        length = max(int_args[0], 0)
    elif function == "slice":
        length = max(min(int_args[1], size) - max(int_args[0], 0), 0)
    elif int_args:  # flatten(depth)
        length = size * max(int_args[0], 0)
    return length + 1 + LIST_CREATION_COST


def _overload_cost(function: str, overloads: tuple[Overload, ...], sizes: list[int]) -> int:
    """Return the cost of a call to a function whose cost depends on its argument types.

    `sizes` are the sizes of the arguments. The cost is 1 if more than one overload may apply.
    """
    if len(overloads) != 1:
        return 1
    first_type = overloads[0].args[0] if overloads[0].args else None
    match function:
        case "startsWith" | "endsWith" | "format" | "strings.quote":
            return _scan_cost(sizes[0])
        case "string" | "bytes" if first_type in _TEXT_TYPES and first_type != overloads[0].result:
            return _scan_cost(sizes[0])  # a conversion from string to bytes, or back
        case "@in" if overloads[0].args[1].name == "list":
            return sizes[1]
        case "_<_" | "_<=_" | "_>_" | "_>=_" if first_type in _TEXT_TYPES:
            return _scan_cost(min(sizes))
        case "_+_" if first_type in _TEXT_TYPES:
            return _scan_cost(sum(sizes))
        case "matches" if overloads[0].is_method:  # the form matches(text, pattern) costs only 1
            return _scan_cost(1 + sizes[0]) * math.ceil(sizes[1] * _REGEX_COST_FACTOR)
        case "contains":
            return _scan_cost(sizes[0]) * _scan_cost(sizes[1])
    return 1


def join_cost(result: object) -> int:
    """Return the cost of join(), which depends on its result."""
    return _scan_cost(_size(result), 2)
