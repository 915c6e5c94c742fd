"""CEL functions for strings.

Upstream: cel-go ext/strings.go, ext/formatting.go (v0.26.0); apiserver pkg/cel/library/regex.go.
Differences: format() does not write %e; a text of more than ten million characters ends the
evaluation.
"""

from __future__ import annotations

import re
from collections.abc import Callable
from typing import Final

from kschedx.base.lazy_regex import lazy_compile
from kschedx.model.api.label_syntax import go_quote
from kschedx.model.cel import regex, times
from kschedx.model.cel.errors import EvaluationError, NotEvaluatedError
from kschedx.model.cel.values import (
    ESCAPES,
    Duration,
    Timestamp,
    TypeValue,
    go_float,
    show,
    type_name,
)

_MAX_STRING_LENGTH: Final = 10_000_000
_MAX_DECIMALS: Final = 100
_SPACE: Final = (
    "\t\n\v\f\r \x85\xa0\u1680\u2000\u2001\u2002\u2003\u2004\u2005\u2006\u2007\u2008\u2009\u200a"
    "\u2028\u2029\u202f\u205f\u3000"
)
_ASCII: Final = [chr(code) for code in range(128)]
_LOWER: Final = str.maketrans({letter: letter.lower() for letter in _ASCII})
_UPPER: Final = str.maketrans({letter: letter.upper() for letter in _ASCII})
_CLAUSE: Final = lazy_compile(r"%(?:%|(?:\.([0-9]+))?(.?))", re.DOTALL)


def _check_length(length: int) -> None:
    if length > _MAX_STRING_LENGTH:
        raise NotEvaluatedError("the expression makes a text that is too long for kschedx")


def lower_ascii(text: str) -> str:
    return text.translate(_LOWER)


def upper_ascii(text: str) -> str:
    return text.translate(_UPPER)


def trim(text: str) -> str:
    return text.strip(_SPACE)


def matches(text: str, pattern: str) -> bool:
    try:
        return regex.find(pattern, text) is not None
    except regex.PatternError as error:
        raise EvaluationError(str(error)) from None


def find(text: str, pattern: str) -> str:
    try:
        return regex.find(pattern, text) or ""
    except regex.PatternError as error:
        raise EvaluationError(f"Illegal regex: {error}") from None


def find_all(text: str, pattern: str, limit: int = -1) -> list[str]:
    try:
        return regex.find_all(pattern, text, limit)
    except regex.PatternError as error:
        raise EvaluationError(f"Illegal regex: {error}") from None


def _check(position: int, text: str) -> None:
    if not 0 <= position <= len(text):
        raise EvaluationError(f"index out of range: {position}")


def char_at(text: str, position: int) -> str:
    _check(position, text)
    return text[position : position + 1]


def substring(text: str, start: int, end: int | None = None) -> str:
    if end is not None and start > end:
        raise EvaluationError(f"invalid substring range. start: {start}, end: {end}")
    _check(start, text)
    if end is not None:
        _check(end, text)
    return text[start:end]


def index_of(text: str, part: str, start: int = 0) -> int:
    if not part:
        return start
    if start < 0:
        raise EvaluationError(f"index out of range: {start}")
    return text.find(part, start)


def last_index_of(text: str, part: str, start: int | None = None) -> int:
    if not part:
        return len(text) if start is None else start
    if start is None:
        return text.rfind(part)
    if start < 0:
        raise EvaluationError(f"index out of range: {start}")
    return -1 if start >= len(text) else text.rfind(part, 0, start + len(part))


def replace(text: str, old: str, new: str, limit: int = -1) -> str:
    count = text.count(old)
    count = count if limit < 0 else min(count, limit)
    _check_length(len(text) + count * (len(new) - len(old)))
    return text.replace(old, new, count)


def split(text: str, separator: str, limit: int = -1) -> list[str]:
    if limit == 0:
        return []
    if separator:
        return text.split(separator, limit - 1 if limit > 0 else -1)
    if 0 < limit < len(text):
        return [*text[: limit - 1], text[limit - 1 :]]
    return list(text)


def join(items: list[object], separator: str = "") -> str:
    texts = []
    for item in items:
        if not isinstance(item, str):
            raise EvaluationError(f"join: invalid input: {show(item)}")
        texts.append(item)
    _check_length(sum(map(len, texts)) + len(separator) * len(texts))
    return separator.join(texts)


def quote(text: str) -> str:
    return f'"{text.translate(str.maketrans(ESCAPES))}"'


def format_string(text: str, values: list[object]) -> str:
    """Implement `format()`, as in `"%s has %d".format([a, b])`."""
    waiting = iter(values)
    used = 0

    def clause(match: re.Match[str]) -> str:
        nonlocal used
        if match[0] == "%%":
            return "%"
        if used >= len(values):
            raise EvaluationError(f"index {used} out of range")
        used += 1
        return _clause(next(waiting), match[2], match[1])

    result = _CLAUSE.sub(clause, text)
    _check_length(len(result))
    return result


_INTEGERS: Final = ("int", "uint")
_CLAUSES: Final[dict[str, tuple[tuple[str, ...], str]]] = {
    "d": (_INTEGERS, "decimal clause can only be used on integers"),
    "b": ((*_INTEGERS, "bool"), "only integers and bools can be formatted as binary"),
    "o": (_INTEGERS, "octal clause can only be used on integers"),
    "x": (
        (*_INTEGERS, "string", "bytes"),
        "only integers, byte buffers, and strings can be formatted as hex",
    ),
    "f": (("double",), "fixed-point clause can only be used on doubles"),
    "e": (("double",), "scientific clause can only be used on doubles"),
    "s": (
        (
            *("list", "map", "int", "uint", "double", "bool", "string", "bytes", "type"),
            *("null_type", "google.protobuf.Timestamp", "google.protobuf.Duration"),
        ),
        "string clause can only be used on strings, bools, bytes, ints, doubles, maps, lists, "
        "types, durations, and timestamps",
    ),
}


def format_verbs(text: str) -> list[str]:
    """Return the verbs of a format string in order, such as "s" for "%s"."""
    return [match[2] for match in _CLAUSE.finditer(text) if match[0] != "%%"]


def format_error(letter: str, kind: str) -> str:
    """Return the error message if a format verb does not accept the type `kind`.

    `letter` is the verb, such as "d" for `%d`. Return "" if the verb accepts the type.
    """
    if not letter:
        return "unexpected end of string"
    if letter.lower() not in _CLAUSES or letter in "DBOFES":
        return f'could not parse formatting clause: unrecognized formatting clause "{letter}"'
    kinds, problem = _CLAUSES[letter.lower()]
    return "" if kind in kinds else f"error during formatting: {problem}, was given {kind}"


def _clause(value: object, letter: str, precision: str | None) -> str:
    problem = format_error(letter, type_name(value))
    if problem:
        raise EvaluationError(problem)
    if letter == "s":
        return _string(value)
    if letter == "e" or (precision and int(precision[:9]) > _MAX_DECIMALS):
        raise NotEvaluatedError(f"kschedx does not evaluate %{letter} of format()")
    if isinstance(value, str | bytes):
        digits = (value.encode() if isinstance(value, str) else value).hex()
        return digits.upper() if letter == "X" else digits
    return format(value, f",.{precision or 6}f" if letter == "f" else letter)


def _string(value: object) -> str:
    if value is None:
        return "null"
    if isinstance(value, list):
        return f"[{', '.join(map(_member, value))}]"
    if isinstance(value, dict):
        entries = sorted((_member(key), _member(each)) for key, each in value.items())
        return f"{{{', '.join(f'{key}:{each}' for key, each in entries)}}}"
    if isinstance(value, Duration | Timestamp):
        return times.format_time(value)
    if isinstance(value, TypeValue):
        return value.name
    if isinstance(value, bytes):
        return value.decode(errors="replace")
    return go_float(value) if isinstance(value, float) else show(value)


_MEMBERS: Final[dict[type, Callable[[str], str]]] = {
    str: go_quote,
    bytes: lambda text: f"b{go_quote(text)}",
    Duration: lambda text: f"duration({go_quote(text)})",
    Timestamp: lambda text: f"timestamp({go_quote(text)})",
}


def _member(value: object) -> str:
    """Format an item of a list or map as %s does."""
    if isinstance(value, float):
        return f"{value:.6f}"
    wrapped = _MEMBERS.get(type(value), str)
    return wrapped(_string(value))
