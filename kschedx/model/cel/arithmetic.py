"""CEL's operators and type conversions.

Upstream: cel-go common/stdlib/standard.go, common/types (v0.26.0).
Differences: double() does not accept hexadecimal strings.
"""

from __future__ import annotations

import math
import re
from collections.abc import Callable
from typing import Final

from kschedx.base.lazy_regex import lazy_compile
from kschedx.model.api.numbers import parse_integer
from kschedx.model.cel import times
from kschedx.model.cel.errors import EvaluationError
from kschedx.model.cel.values import (
    NO_OVERLOAD,
    Duration,
    Timestamp,
    Uint,
    compare,
    contains,
    equal,
    find,
    fits_int64,
    go_float,
    type_name,
)

_FLOAT: Final = lazy_compile(
    r"[+-]?(?:(?:\d+\.?\d*|\.\d+)(?:[eE][+-]?\d+)?|inf(?:inity)?|nan)", re.ASCII | re.IGNORECASE
)
_TRUE: Final = ("1", "t", "T", "TRUE", "true", "True")
_FALSE: Final = ("0", "f", "F", "FALSE", "false", "False")
_RECEIVERS: Final = (str, Duration, Timestamp)
"""CEL types that have methods: strings, durations and timestamps.

For operands of these types, the "no such overload" error does not name the operator.
"""
_NUMBERS: Final = (int, Uint, float)
_FIRST_OPERAND_TYPES: Final[dict[str, tuple[type, ...]]] = {
    "_+_": (*_NUMBERS, str, bytes, list, Duration, Timestamp),
    "_-_": (*_NUMBERS, Duration, Timestamp),
    "_*_": _NUMBERS,
    "_/_": _NUMBERS,
    "_%_": (int, Uint),
    "-_": (bool, int, float, Duration),
    **dict.fromkeys(
        ("_<_", "_<=_", "_>_", "_>=_"), (bool, *_NUMBERS, str, bytes, Duration, Timestamp)
    ),
    "size": (str, bytes, list, dict),
    "matches": (str,),
    "sort": (list,),
    "@sortByAssociatedKeys": (list,),
}


def check_first_operand(function: str, value: object) -> None:
    """Raise EvaluationError if the operator does not accept this value as its first operand."""
    kinds = _FIRST_OPERAND_TYPES.get(function)
    if kinds is None or type(value) in kinds or (dict in kinds and isinstance(value, dict)):
        return
    known = isinstance(value, _RECEIVERS)
    raise EvaluationError(NO_OVERLOAD if known else f"{NO_OVERLOAD}: {function}")


def _in_range(number: int, kind: type) -> object:
    if kind is Uint:
        if not 0 <= number < 1 << 64:
            raise EvaluationError("unsigned integer overflow")
        return Uint(number)
    if not fits_int64(number):
        raise EvaluationError("integer overflow")
    return kind(number)


def _divide(a: int, b: int) -> int:
    """Divide two integers and round towards zero, as Go does."""
    if b == 0:
        raise EvaluationError("division by zero")
    return abs(a) // abs(b) * (1 if (a < 0) is (b < 0) else -1)


def _remainder(a: int, b: int) -> int:
    if b == 0:
        raise EvaluationError("modulus by zero")
    if a == -(1 << 63) and b == -1:
        raise EvaluationError("integer overflow")
    return a - _divide(a, b) * b


def _divide_floats(a: float, b: float) -> float:
    if b:
        return a / b
    if a == 0 or math.isnan(a):
        return math.nan
    return math.copysign(math.inf, a) * math.copysign(1, b)


_WHOLE: Final[dict[str, Callable[[int, int], int]]] = {
    "_+_": lambda a, b: a + b,
    "_-_": lambda a, b: a - b,
    "_*_": lambda a, b: a * b,
    "_/_": _divide,
    "_%_": _remainder,
}
_FLOATING: Final[dict[str, Callable[[float, float], float]]] = {
    "_+_": lambda a, b: a + b,
    "_-_": lambda a, b: a - b,
    "_*_": lambda a, b: a * b,
    "_/_": _divide_floats,
}


def _arithmetic_operator(function: str) -> Callable[[object, object], object]:
    def calculate(a: object, b: object) -> object:
        check_first_operand(function, a)
        kind = type(a)
        if isinstance(a, Duration | Timestamp) and isinstance(b, Duration | Timestamp):
            return times.calculate(function, a, b)
        if kind is not type(b):
            raise EvaluationError(NO_OVERLOAD)
        if isinstance(a, float) and isinstance(b, float):
            return _FLOATING[function](a, b)
        if isinstance(a, int) and isinstance(b, int):
            return _in_range(_WHOLE[function](int(a), int(b)), kind)
        return a + b  # type: ignore[operator] # two texts or two lists

    return calculate


def _comparison_operator(
    function: str, accept: Callable[[int], bool]
) -> Callable[[object, object], object]:
    def apply_operator(a: object, b: object) -> object:
        check_first_operand(function, a)
        return accept(compare(a, b))

    return apply_operator


def _different(a: object, b: object) -> bool:
    try:
        return not equal(a, b)
    except EvaluationError:
        return True


def _is_member(value: object, box: object) -> bool:
    if isinstance(box, list):
        return contains(box, value)
    if isinstance(box, dict):
        return bool(find(box, value))
    raise EvaluationError(NO_OVERLOAD)


BINARY: Final[dict[str, Callable[[object, object], object]]] = {
    "_==_": equal,
    "_!=_": _different,
    "@in": _is_member,
    "_<_": _comparison_operator("_<_", lambda order: order < 0),
    "_<=_": _comparison_operator("_<=_", lambda order: order <= 0),
    "_>_": _comparison_operator("_>_", lambda order: order > 0),
    "_>=_": _comparison_operator("_>=_", lambda order: order >= 0),
    **{name: _arithmetic_operator(name) for name in _WHOLE},
}


def _negate(value: object) -> object:
    check_first_operand("-_", value)
    if isinstance(value, float):
        return -value
    if isinstance(value, int) and not isinstance(value, bool):
        return _in_range(-int(value), type(value))
    raise EvaluationError(NO_OVERLOAD)


def _opposite(value: object) -> object:
    if not isinstance(value, bool):
        raise EvaluationError(NO_OVERLOAD)
    return not value


UNARY: Final[dict[str, Callable[[object], object]]] = {"-_": _negate, "!_": _opposite}


def convert(value: object, to: str) -> object:
    """Convert a value to another CEL type, as int("5") does. Raises EvaluationError."""
    if type_name(value) == to:
        return value
    result = _convert_or_none(value, to)
    if result is None:
        raise EvaluationError(f"type conversion error from '{type_name(value)}' to '{to}'")
    return result


def _convert_or_none(value: object, to: str) -> object:
    if to == "string":
        return _to_string(value)
    if isinstance(value, str):
        return _from_string(value, to)
    if isinstance(value, Duration | Timestamp):
        return int(value) // (10**9 if isinstance(value, Timestamp) else 1) if to == "int" else None
    if to == "double" and isinstance(value, int):
        return float(value)
    if to == "google.protobuf.Timestamp" and type(value) is int:
        return times.to_timestamp(value * 10**9)
    if to in ("int", "uint") and isinstance(value, int | float):
        kind = Uint if to == "uint" else int
        if isinstance(value, float) and (not math.isfinite(value) or value <= -(2.0**63)):
            return _in_range(-1 if kind is Uint else 1 << 64, kind)
        if isinstance(value, float) and kind is int and value >= 2.0**63:
            return _in_range(1 << 64, kind)
        return _in_range(-1 if kind is Uint and value < 0 else int(value), kind)
    return None


def _to_string(value: object) -> str | None:
    if isinstance(value, bool):
        return "true" if value else "false"
    if isinstance(value, Duration | Timestamp):
        return times.format_time(value)
    if isinstance(value, int):
        return str(int(value))
    if isinstance(value, float):
        return go_float(value)
    if isinstance(value, bytes):
        try:
            return value.decode()
        except UnicodeDecodeError:
            raise EvaluationError("invalid UTF-8 in bytes, cannot convert to string") from None
    return str(value)


def _from_string(text: str, to: str) -> object:
    match to:
        case "int":
            return parse_integer(text)
        case "uint":
            digits = text.isascii() and text.isdecimal() and len(text.lstrip("0")) <= 20  # noqa: PLR2004
            return Uint(text) if digits and int(text) < 1 << 64 else None
        case "double":
            number = float(text) if _FLOAT.fullmatch(text) else None
            too_large = number is not None and math.isinf(number) and text[-1].isdecimal()
            return None if too_large else number
        case "bool":
            return True if text in _TRUE else False if text in _FALSE else None
        case "bytes":
            return text.encode()
        case "google.protobuf.Duration":
            return times.parse_duration(text)
        case "google.protobuf.Timestamp":
            return times.parse_timestamp(text)
    return None
