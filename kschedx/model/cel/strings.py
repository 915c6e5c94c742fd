"""CEL functions for strings.

These are the implementations of calls such as `"A100".lowerAscii()` in a device selector. A public
function has the name of the CEL function, and its first parameter is the receiver. The edge cases
and the messages of EvaluationError are upstream's. NotEvaluatedError means that kschedx gives up,
although Kubernetes may be able to evaluate the call.

Upstream: cel-go ext/strings.go, ext/formatting.go (v0.26.0); apiserver pkg/cel/library/regex.go.
Differences: format() does not write %e; a text of more than ten million characters ends the
evaluation.
"""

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
    format_for_error,
    go_float,
    type_name,
)

_MAX_STRING_LENGTH: Final = 10_000_000
_MAX_DECIMALS: Final = 100
_WHITE_SPACE: Final = (
    "\t\n\v\f\r \x85\xa0\u1680\u2000\u2001\u2002\u2003\u2004\u2005\u2006\u2007\u2008\u2009\u200a"
    "\u2028\u2029\u202f\u205f\u3000"
)
"""The characters that Go treats as white space. Python's str.strip() removes a few more."""
_ASCII: Final = [chr(code) for code in range(128)]
_TO_LOWER_ASCII: Final = str.maketrans({letter: letter.lower() for letter in _ASCII})
_TO_UPPER_ASCII: Final = str.maketrans({letter: letter.upper() for letter in _ASCII})
_CLAUSE: Final = lazy_compile(r"%(?:%|(?:\.([0-9]+))?(.?))", re.DOTALL)
"""Matches "%%", or a clause of a format string such as "%.2f", with its precision and verb."""


def _check_length(length: int) -> None:
    """Raise NotEvaluatedError if a result of this length would take too much memory."""
    if length > _MAX_STRING_LENGTH:
        raise NotEvaluatedError("the expression makes a text that is too long for kschedx")


def lower_ascii(text: str) -> str:
    return text.translate(_TO_LOWER_ASCII)


def upper_ascii(text: str) -> str:
    return text.translate(_TO_UPPER_ASCII)


def trim(text: str) -> str:
    return text.strip(_WHITE_SPACE)


def matches(text: str, pattern: str) -> bool:
    try:
        return regex.find(pattern, text) is not None
    except regex.PatternError as error:
        raise EvaluationError(str(error)) from None


def find(text: str, pattern: str) -> str:
    """Return the first match of the regular expression, or "" if there is none."""
    try:
        return regex.find(pattern, text) or ""
    except regex.PatternError as error:
        raise EvaluationError(f"Illegal regex: {error}") from None


def find_all(text: str, pattern: str, limit: int = -1) -> list[str]:
    try:
        return regex.find_all(pattern, text, limit)
    except regex.PatternError as error:
        raise EvaluationError(f"Illegal regex: {error}") from None


def _check_position(position: int, text: str) -> None:
    if not 0 <= position <= len(text):
        raise EvaluationError(f"index out of range: {position}")


def char_at(text: str, position: int) -> str:
    _check_position(position, text)
    return text[position : position + 1]


def substring(text: str, start: int, end: int | None = None) -> str:
    if end is not None and start > end:
        raise EvaluationError(f"invalid substring range. start: {start}, end: {end}")
    _check_position(start, text)
    if end is not None:
        _check_position(end, text)
    return text[start:end]


def index_of(text: str, part: str, start: int = 0) -> int:
    if not part:  # the empty string is found at once, even if `start` is out of range
        return start
    if start < 0:
        raise EvaluationError(f"index out of range: {start}")
    return text.find(part, start)


def last_index_of(text: str, part: str, start: int | None = None) -> int:
    """Return the index of the last `part` that begins at or before `start`, or -1."""
    if not part:
        return len(text) if start is None else start
    if start is None:
        return text.rfind(part)
    if start < 0:
        raise EvaluationError(f"index out of range: {start}")
    return -1 if start >= len(text) else text.rfind(part, 0, start + len(part))


def replace(text: str, old: str, new: str, limit: int = -1) -> str:
    """Replace the first `limit` occurrences of `old`, or all of them if `limit` is negative."""
    count = text.count(old)
    if limit >= 0:
        count = min(count, limit)
    _check_length(len(text) + count * (len(new) - len(old)))
    return text.replace(old, new, count)


def split(text: str, separator: str, limit: int = -1) -> list[str]:
    """Split a text into at most `limit` parts, or into all parts if `limit` is negative.

    An empty separator splits the text into characters, as in Go.
    """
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
            raise EvaluationError(f"join: invalid input: {format_for_error(item)}")
        texts.append(item)
    _check_length(sum(map(len, texts)) + len(separator) * len(texts))
    return separator.join(texts)


def quote(text: str) -> str:
    return f'"{text.translate(str.maketrans(ESCAPES))}"'


def format_string(text: str, values: list[object]) -> str:
    """Implement `format()`, as in `"%s has %d".format([a, b])`."""
    next_index = 0

    def replace_clause(match: re.Match[str]) -> str:
        nonlocal next_index
        if match[0] == "%%":
            return "%"
        if next_index >= len(values):
            raise EvaluationError(f"index {next_index} out of range")
        value = values[next_index]
        next_index += 1
        precision, verb = match.groups()
        return _format_clause(value, verb, precision)

    result = _CLAUSE.sub(replace_clause, text)
    _check_length(len(result))
    return result


_INTEGER_TYPES: Final = ("int", "uint")
_VERBS: Final[frozendict[str, tuple[tuple[str, ...], str]]] = frozendict() | {
    "d": (_INTEGER_TYPES, "decimal clause can only be used on integers"),
    "b": ((*_INTEGER_TYPES, "bool"), "only integers and bools can be formatted as binary"),
    "o": (_INTEGER_TYPES, "octal clause can only be used on integers"),
    "x": (
        (*_INTEGER_TYPES, "string", "bytes"),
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
"""For each verb of a format string, the types that it accepts and the error for other types."""


def format_verbs(text: str) -> list[str]:
    """Return the verbs of a format string in order, such as "s" for "%s"."""
    return [match[2] for match in _CLAUSE.finditer(text) if match[0] != "%%"]


def format_verb_error(verb: str, kind: str) -> str:
    """Return the error message if a format verb does not accept values of the type named `kind`.

    `verb` is a letter, such as "d" for `%d`, or empty if the format string ends with "%". Return ""
    if the verb accepts the type.
    """
    if not verb:
        return "unexpected end of string"
    # "X" is the only verb that may be a capital letter.
    if verb.lower() not in _VERBS or verb in "DBOFES":
        return f'could not parse formatting clause: unrecognized formatting clause "{verb}"'
    accepted_types, problem = _VERBS[verb.lower()]
    return "" if kind in accepted_types else f"error during formatting: {problem}, was given {kind}"


def _format_clause(value: object, verb: str, precision: str | None) -> str:
    """Format a value for one clause. For "%.2f", `verb` is "f" and `precision` is "2"."""
    problem = format_verb_error(verb, type_name(value))
    if problem:
        raise EvaluationError(problem)
    if verb == "s":
        return _format_as_string(value)
    # The precision is cut short because int() refuses thousands of digits.
    # Neither %e nor a huge number of decimals is implemented.
    if verb == "e" or (precision and int(precision[:9]) > _MAX_DECIMALS):
        raise NotEvaluatedError(f"kschedx does not evaluate %{verb} of format()")
    if isinstance(value, str | bytes):  # The verb is "x" or "X".
        digits = (value.encode() if isinstance(value, str) else value).hex()
        return digits.upper() if verb == "X" else digits
    return format(value, f",.{precision or 6}f" if verb == "f" else verb)


def _format_as_string(value: object) -> str:
    """Format a value as the clause "%s" does."""
    if value is None:
        return "null"
    if isinstance(value, list):
        return f"[{', '.join(map(_format_nested_value, value))}]"
    if isinstance(value, dict):
        entries = sorted(
            (_format_nested_value(key), _format_nested_value(item)) for key, item in value.items()
        )
        joined_entries = ", ".join(f"{key}:{item}" for key, item in entries)
        return f"{{{joined_entries}}}"
    if isinstance(value, Duration | Timestamp):
        return times.format_time(value)
    if isinstance(value, TypeValue):
        return value.name
    if isinstance(value, bytes):
        return value.decode(errors="replace")
    return go_float(value) if isinstance(value, float) else format_for_error(value)


_LITERAL_FORMS: Final[frozendict[type, Callable[[str], str]]] = frozendict() | {
    str: go_quote,
    bytes: lambda text: f"b{go_quote(text)}",
    Duration: lambda text: f"duration({go_quote(text)})",
    Timestamp: lambda text: f"timestamp({go_quote(text)})",
}
"""How to write a value as a literal, given its plain text, for the types where the two differ."""


def _format_nested_value(value: object) -> str:
    """Format an item of a list or map for the clause "%s", where strings are quoted."""
    if isinstance(value, float):
        return f"{value:.6f}"
    to_literal = _LITERAL_FORMS.get(type(value), str)
    return to_literal(_format_as_string(value))
