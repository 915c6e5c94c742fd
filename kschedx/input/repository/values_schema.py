"""Lets helm check a chart's values against its values.schema.json, as far as that is possible.

Two things stand in the way. A schema can refer to another document, which helm would fetch from
wherever the chart's author likes. And a value may not be known yet, such as "${REPLICAS}". In both
cases the rest is still checked, and what remains open is reported.
"""

import json
import re
from collections.abc import Iterator, Mapping
from typing import Any, Final

from kschedx.base.lazy_regex import lazy_compile
from kschedx.base.nested_values import split_pointer
from kschedx.base.record import Record

SCHEMA_FILE: Final = "values.schema.json"
_REFERENCE_KEYS: Final = ("$ref", "$dynamicRef", "$recursiveRef", "$schema")
"""The keywords of JSON Schema that can refer to another document."""
_NEEDS_NO_DOWNLOAD: Final = lazy_compile(
    r"#.*|https?://json-schema\.org/(draft-0[467]/|draft/(2019-09|2020-12)/)?schema#?"
)
"""Matches a reference within the same schema, or to a standard draft of JSON Schema."""
_NEGATING_KEYS: Final = frozenset({"not", "if", "oneOf"})
"""The keywords with which a schema can refuse a value because a part of it accepts that value."""
_REFUSAL: Final = "values don't meet the specifications of the schema"
_VIOLATION: Final = lazy_compile(r"(?m)^- (?:at '(?P<pointer>.*?)'|(?P<dotted>\S+)): ")
"""Matches the start of a violation with its place: a JSON Pointer, or in older Helms a path."""
_QUOTED_VALUE: Final = lazy_compile(
    r"(?m)(^ *- at '.*?': )['\"].*['\"]( does not match pattern| is not valid [\w-]+(?:: .*)?)"
)
"""Matches a violation that quotes the value. A format's error can quote it a second time."""


class OfflineSchemas(Record):
    """Replacements for the schemas of a chart that refer to other documents, by their paths."""

    lenient: Mapping[str, bytes]
    """The schemas in which each other document accepts all values."""
    strict: Mapping[str, bytes]
    """The schemas in which each other document refuses all values."""
    may_negate: bool
    """Whether `lenient` may refuse values that the real schemas accept."""
    has_unknown_dialect: bool
    """Whether a `$schema` is another document, so that the meaning of all keywords is open."""


def offline_schemas(files: Mapping[str, bytes]) -> OfflineSchemas | None:
    """Return the replacements for a chart's schemas; None if helm would fetch nothing.

    Raises ValueError if a schema is not JSON.
    """
    lenient: dict[str, bytes] = {}
    strict: dict[str, bytes] = {}
    pairs: list[tuple[str, Any]] = []  # the keys and values of all objects, at any depth
    for path, content in files.items():
        if not path.endswith(f"/{SCHEMA_FILE}"):
            continue
        text = content.decode(errors="replace")
        own_pairs: list[tuple[str, Any]] = []
        try:
            json.loads(text, object_pairs_hook=own_pairs.extend)
            if any(_is_foreign(*pair) for pair in own_pairs):
                lenient[path] = json.dumps(json.loads(text, object_pairs_hook=_accepting)).encode()
                strict[path] = json.dumps(json.loads(text, object_pairs_hook=_refusing)).encode()
                pairs += own_pairs
        except RecursionError as error:
            raise ValueError("it is nested too deep") from error
    if not lenient:
        return None
    return OfflineSchemas(
        lenient,
        strict,
        may_negate=any(key in _NEGATING_KEYS for key, _ in pairs),
        has_unknown_dialect=any(key == "$schema" and _is_foreign(key, text) for key, text in pairs),
    )


def _is_foreign(key: str, value: Any) -> bool:
    """Return whether a field of a schema refers to another document."""
    is_reference = key in _REFERENCE_KEYS and isinstance(value, str)
    return is_reference and not _NEEDS_NO_DOWNLOAD.fullmatch(value)


def _accepting(pairs: list[tuple[str, Any]]) -> dict[str, Any]:
    return {key: value for key, value in pairs if not _is_foreign(key, value)}


def _refusing(pairs: list[tuple[str, Any]]) -> dict[str, Any]:
    refusal: dict[str, Any] = {"not": {}} if any(_is_foreign(*pair) for pair in pairs) else {}
    return _accepting(pairs) | refusal


def is_refusal(message: str) -> bool:
    """Return whether an error of helm says that the values break a schema."""
    return _REFUSAL in message


def refused_paths(message: str) -> Iterator[tuple[str, ...]]:
    """Yield the path of each value that helm's error refuses, within its chart or subchart."""
    for violation in _VIOLATION.finditer(message):
        if (pointer := violation["pointer"]) is not None:
            yield split_pointer(pointer)
        else:
            yield tuple(violation["dotted"].split("."))


def without_values(message: str) -> str:
    """Return an error of helm without the values that its violations quote, which may be secret."""

    def reworded(match: re.Match[str]) -> str:
        return f"{match[1]}the value{match[2].partition(':')[0]}"

    return _QUOTED_VALUE.sub(reworded, message)
