"""Parsing of JSON text, and the error for text that is not JSON.

msgspec does the parsing because it is fast, but it refuses numbers that are out of its range. The
standard library parses such a document instead, so that a huge number is judged by its field and
does not make the whole file unreadable.
"""

import json
import math
import re
from typing import Any, Final

import msgspec

from kschedx.base.errors import KschedxError
from kschedx.base.lazy_regex import lazy_compile
from kschedx.input.files.sources import Document
from kschedx.input.files.value_reader import LIST_KIND
from kschedx.model.api.convert import LongNumber

_MAX_DIGITS: Final = 300
_MSGSPEC_MESSAGE: Final = lazy_compile(r"(.*?)(?: - at `.*`)?(?: \(byte (\d+)\))?", re.DOTALL)
"""Splits a message of msgspec into the problem and, if it has one, the offset in bytes."""


class JsonList(msgspec.Struct, rename="camel"):
    """A JSON List whose items are not decoded yet."""

    items: list[msgspec.Raw]
    api_version: str | None = None
    kind: str | None = None
    metadata: Any = None


def decode_plain(content: bytes | msgspec.Raw) -> Any:
    """Decode JSON to plain values. Raises DecodeError if it is not JSON."""
    try:
        return msgspec.json.decode(content)
    except msgspec.DecodeError as error:
        if "out of range" not in str(error):
            raise
    try:
        return json.loads(
            bytes(content).decode(), parse_int=parse_json_number, parse_float=parse_json_number
        )
    except ValueError as error:
        raise msgspec.DecodeError(str(error)) from error


def parse_json_number(text: str) -> int | float | LongNumber:
    """Parse a JSON number of any size, returning a LongNumber if it is too long or too large."""
    if len(text) > _MAX_DIGITS:
        return LongNumber(text)
    value = int(text) if text.lstrip("-").isdecimal() else float(text)
    return value if abs(value) != math.inf else LongNumber(text)


def decode_json_list(content: bytes) -> JsonList | None:
    """Decode a document that is an array or a List, leaving its items as raw JSON.

    Return None if it is a single object. Raises DecodeError if it is not JSON.
    """
    try:
        if content.lstrip().startswith(b"["):
            return JsonList(msgspec.json.decode(content, type=list[msgspec.Raw]))
        outer = msgspec.json.decode(content, type=JsonList)
    except msgspec.ValidationError:
        return None
    return outer if not outer.kind or outer.kind.endswith(LIST_KIND) else None


def not_json_error(document: Document, error: msgspec.DecodeError) -> KschedxError:
    """Return the error for the user about invalid JSON, with its line and column."""
    content = document.content
    # `error` may come from one item of a List. Decode again to get an offset in the whole text.
    try:
        decode_json_list(content)
        decode_plain(content)
    except msgspec.DecodeError as error_in_document:
        error = error_in_document
    match = _MSGSPEC_MESSAGE.fullmatch(str(error))
    assert match is not None
    problem = match[1]
    offset = int(match[2] or 0)
    hint = None
    if problem == "Input data was truncated":
        problem = "the text ends too early"
        offset = len(content)
        hint = "was the command that wrote it interrupted?"
    line = content.count(b"\n", 0, offset) + 1
    column = offset - content.rfind(b"\n", 0, offset)
    problem = problem.removeprefix("JSON is malformed: ")
    place = f"{document.name}, line {line}, column {column}"
    return KschedxError(
        "not-json", f"{place}: not JSON: {problem[0].lower()}{problem[1:]}", hint=hint
    )
