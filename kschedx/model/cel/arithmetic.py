"""CEL's operators and type conversions.

CEL is the language of device selectors. The results and error messages here follow cel-go, so
integers have 64 bits and an overflow is an error. The tables `BINARY_OPERATORS` and
`UNARY_OPERATORS` hold the operators under cel-go's names, in which "_" marks an operand: "_+_" is
addition and "-_" is negation. `convert` implements conversions such as `int("5")`.

Upstream: cel-go common/stdlib/standard.go, common/types (v0.26.0).
Differences: double() does not accept hexadecimal strings.
"""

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
    find_in_map,
    fits_int64,
    go_float,
    type_name,
)

_FLOAT: Final = lazy_compile(
    r"[+-]?(?:(?:\d+\.?\d*|\.\d+)(?:[eE][+-]?\d+)?|inf(?:inity)?|nan)", re.ASCII | re.IGNORECASE
)
# The strings that bool() accepts, like Go's strconv.ParseBool.
_TRUE_STRINGS: Final = ("1", "t", "T", "TRUE", "true", "True")
_FALSE_STRINGS: Final = ("0", "f", "F", "FALSE", "false", "False")
_TYPES_WITH_METHODS: Final = (str, Duration, Timestamp)
"""CEL types that have methods: strings, durations and timestamps.

For operands of these types, the "no such overload" error does not name the operator.
"""
_NUMBER_TYPES: Final = (int, Uint, float)
_FIRST_OPERAND_TYPES: Final[frozendict[str, tuple[type, ...]]] = frozendict() | {
    "_+_": (*_NUMBER_TYPES, str, bytes, list, Duration, Timestamp),
    "_-_": (*_NUMBER_TYPES, Duration, Timestamp),
    "_*_": _NUMBER_TYPES,
    "_/_": _NUMBER_TYPES,
    "_%_": (int, Uint),
    "-_": (bool, int, float, Duration),
    **dict.fromkeys(
        ("_<_", "_<=_", "_>_", "_>=_"), (bool, *_NUMBER_TYPES, str, bytes, Duration, Timestamp)
    ),
    "size": (str, bytes, list, dict),
    "matches": (str,),
    "sort": (list,),
    "@sortByAssociatedKeys": (list,),
}
"""The types that each operator or function accepts as its first operand."""


def check_first_operand(function: str, value: object) -> None:
    """Raise EvaluationError if the operator does not accept this value as its first operand."""
    accepted = _FIRST_OPERAND_TYPES.get(function)
    if accepted is None:
        return
    # Types must match exactly, as bool and Uint are subclasses of int. Any kind of dict will do.
    if type(value) in accepted or (dict in accepted and isinstance(value, dict)):
        return
    has_methods = isinstance(value, _TYPES_WITH_METHODS)
    raise EvaluationError(NO_OVERLOAD if has_methods else f"{NO_OVERLOAD}: {function}")


def _checked_integer(number: int, integer_type: type) -> object:
    """Return the number as this type, such as int or Uint. Raises an error if it overflows."""
    fits = 0 <= number < 1 << 64 if integer_type is Uint else fits_int64(number)
    if not fits:
        raise _overflow_error(integer_type)
    return integer_type(number)


def _overflow_error(integer_type: type) -> EvaluationError:
    if integer_type is Uint:
        return EvaluationError("unsigned integer overflow")
    return EvaluationError("integer overflow")


def _divide(a: int, b: int) -> int:
    """Divide two integers and round towards zero, as Go does."""
    if b == 0:
        raise EvaluationError("division by zero")
    quotient = abs(a) // abs(b)
    return quotient if (a < 0) is (b < 0) else -quotient


def _remainder(a: int, b: int) -> int:
    if b == 0:
        raise EvaluationError("modulus by zero")
    if a == -(1 << 63) and b == -1:  # the quotient would not fit into 64 bits
        raise EvaluationError("integer overflow")
    return a - _divide(a, b) * b


def _divide_floats(a: float, b: float) -> float:
    """Divide as IEEE 754 does, where a division by zero gives infinity or NaN, and no error."""
    if b:
        return a / b
    if a == 0 or math.isnan(a):
        return math.nan
    return math.copysign(math.inf, a) * math.copysign(1, b)


_INTEGER_OPERATIONS: Final[frozendict[str, Callable[[int, int], int]]] = frozendict() | {
    "_+_": lambda a, b: a + b,
    "_-_": lambda a, b: a - b,
    "_*_": lambda a, b: a * b,
    "_/_": _divide,
    "_%_": _remainder,
}
_FLOAT_OPERATIONS: Final[frozendict[str, Callable[[float, float], float]]] = frozendict() | {
    "_+_": lambda a, b: a + b,
    "_-_": lambda a, b: a - b,
    "_*_": lambda a, b: a * b,
    "_/_": _divide_floats,
}


def _arithmetic_operator(function: str) -> Callable[[object, object], object]:
    """Return the implementation of an operator such as "_+_", for operands of any type."""

    def calculate(a: object, b: object) -> object:
        check_first_operand(function, a)
        operand_type = type(a)
        if isinstance(a, Duration | Timestamp) and isinstance(b, Duration | Timestamp):
            return times.add_or_subtract(function, a, b)
        if operand_type is not type(b):  # CEL does not convert operands, so 1 + 1.0 is an error
            raise EvaluationError(NO_OVERLOAD)
        if isinstance(a, float) and isinstance(b, float):
            return _FLOAT_OPERATIONS[function](a, b)
        if isinstance(a, int) and isinstance(b, int):
            return _checked_integer(_INTEGER_OPERATIONS[function](int(a), int(b)), operand_type)
        return a + b  # type: ignore[operator] # two strings, bytes or lists

    return calculate


def _comparison_operator(
    function: str, accept: Callable[[int], bool]
) -> Callable[[object, object], object]:
    """Return the implementation of an operator such as "_<_".

    `accept` turns the order of the operands, which is -1, 0 or 1, into the operator's result.
    """

    def apply_operator(a: object, b: object) -> object:
        check_first_operand(function, a)
        return accept(compare(a, b))

    return apply_operator


def _not_equal(a: object, b: object) -> bool:
    """Implement "!=". Values that cannot be compared count as different, and raise no error."""
    try:
        return not equal(a, b)
    except EvaluationError:
        return True


def _is_member(value: object, container: object) -> bool:
    """Implement "in": whether the value is an item of a list, or a key of a map."""
    if isinstance(container, list):
        return contains(container, value)
    if isinstance(container, dict):
        return bool(find_in_map(container, value))
    raise EvaluationError(NO_OVERLOAD)


BINARY_OPERATORS: Final[frozendict[str, Callable[[object, object], object]]] = frozendict() | {
    "_==_": equal,
    "_!=_": _not_equal,
    "@in": _is_member,
    "_<_": _comparison_operator("_<_", lambda order: order < 0),
    "_<=_": _comparison_operator("_<=_", lambda order: order <= 0),
    "_>_": _comparison_operator("_>_", lambda order: order > 0),
    "_>=_": _comparison_operator("_>=_", lambda order: order >= 0),
    **{name: _arithmetic_operator(name) for name in _INTEGER_OPERATIONS},
}


def _negate(value: object) -> object:
    check_first_operand("-_", value)
    if isinstance(value, float):
        return -value
    if isinstance(value, int) and not isinstance(value, bool):
        return _checked_integer(-int(value), type(value))
    raise EvaluationError(NO_OVERLOAD)


def _logical_not(value: object) -> object:
    if not isinstance(value, bool):
        raise EvaluationError(NO_OVERLOAD)
    return not value


UNARY_OPERATORS: Final[frozendict[str, Callable[[object], object]]] = frozendict() | {
    "-_": _negate,
    "!_": _logical_not,
}


def convert(value: object, to: str) -> object:
    """Convert a value to the CEL type named `to`, as int("5") does. Raises EvaluationError."""
    if type_name(value) == to:
        return value
    result = _convert_or_none(value, to)
    if result is None:
        raise EvaluationError(f"type conversion error from '{type_name(value)}' to '{to}'")
    return result


def _convert_or_none(value: object, to: str) -> object:
    """Return the converted value, or None if it cannot be converted to the type named `to`."""
    if to == "string":
        return _to_string(value)
    if isinstance(value, str):
        return _from_string(value, to)
    if isinstance(value, Duration | Timestamp):
        if to != "int":
            return None
        # Both hold nanoseconds, but int() of a timestamp gives seconds.
        return int(value) // 10**9 if isinstance(value, Timestamp) else int(value)
    if to == "double" and isinstance(value, int):
        return float(value)
    if to == "google.protobuf.Timestamp" and type(value) is int:
        return times.to_timestamp(value * 10**9)
    if to in ("int", "uint") and isinstance(value, int | float):
        return _to_integer(value, Uint if to == "uint" else int)
    return None


def _to_integer(number: int | float, integer_type: type) -> object:
    """Convert a number to int or Uint, without its fraction. Raises an error if it overflows."""
    # cel-go rejects the double -2**63, although an int64 could hold it.
    if isinstance(number, float) and (not math.isfinite(number) or number <= -(2.0**63)):
        raise _overflow_error(integer_type)
    if integer_type is Uint and number < 0:  # even -0.5, which int() would turn into 0
        raise _overflow_error(integer_type)
    return _checked_integer(int(number), integer_type)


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
    """Parse a string as the CEL type named `to`; None if that is not possible."""
    match to:
        case "int":
            return parse_integer(text)
        case "uint":
            return _parse_uint(text)
        case "double":
            return _parse_double(text)
        case "bool":
            return _parse_bool(text)
        case "bytes":
            return text.encode()
        case "google.protobuf.Duration":
            return times.parse_duration(text)
        case "google.protobuf.Timestamp":
            return times.parse_timestamp(text)
    return None


def _parse_uint(text: str) -> Uint | None:
    if not (text.isascii() and text.isdecimal()):
        return None
    digits = text.lstrip("0") or "0"
    if len(digits) > 20:  # noqa: PLR2004 - the number of digits of 2**64
        return None
    return Uint(digits) if int(digits) < 1 << 64 else None


def _parse_double(text: str) -> float | None:
    if not _FLOAT.fullmatch(text):
        return None
    number = float(text)
    # Python turns "1e999" into infinity, but Go rejects it. Both accept the word "inf".
    is_too_large = math.isinf(number) and text[-1].isdecimal()
    return None if is_too_large else number


def _parse_bool(text: str) -> bool | None:
    if text in _TRUE_STRINGS:
        return True
    if text in _FALSE_STRINGS:
        return False
    return None
