"""Renders any report as JSON. The fields of the report's classes become the JSON keys."""

import enum
from collections.abc import Mapping
from fractions import Fraction
from functools import cache
from typing import Any, Final, NamedTuple, get_type_hints

import msgspec

from kschedx.base.published import HIDDEN, NAMED, SHORTENED, published
from kschedx.base.record import Record
from kschedx.base.words import visible_json

API_VERSION: Final = "kschedx.io/v1"
MAX_NODE_NAMES: Final = 20
"""Maximum number of node names that a list in JSON shows. The full count is always included."""
_PLAIN: Final = frozenset({str, int, float, bool, type(None)})


def render_json(report: object) -> str:
    """Render a report as one indented JSON object with a final newline."""
    text = msgspec.json.format(msgspec.json.encode(document(report)), indent=2).decode() + "\n"
    return visible_json(text)


def document(report: object) -> dict[str, Any]:
    """Convert a report into plain JSON values. `kind` is the name of the report's class."""
    return {"apiVersion": API_VERSION, "kind": type(report).__name__, **_value(report)}


class PublishedField(NamedTuple):
    """A member of a record class that appears in the JSON output."""

    name: str
    key: str
    marker: str
    """One of the markers in kschedx.base.published, such as SHORTENED; "" for none."""


@cache
def members(kind: type[Record]) -> tuple[PublishedField, ...]:
    """Return the fields and properties of a record class that appear in the JSON output.

    Fields come before properties. Members of base classes come before those of subclasses.
    """
    hints = get_type_hints(kind, include_extras=True)
    names = list(kind.__struct_fields__)
    names += [
        name
        for base in reversed(kind.__mro__)
        for name, value in vars(base).items()
        if isinstance(value, published)
    ]
    names = list(dict.fromkeys(names))
    markers = {name: next(iter(getattr(hints.get(name), "__metadata__", ())), "") for name in names}
    return tuple(
        PublishedField(n, camel_case(n), markers[n]) for n in names if markers[n] != HIDDEN
    )


@cache
def camel_case(name: str) -> str:
    """Convert a name such as "node_count" to "nodeCount"."""
    first, *others = name.split("_")
    return first + "".join(word.capitalize() for word in others)


def code(value: enum.Enum) -> Any:
    """Return an enum member's JSON value. For an IntEnum, that is its name in kebab-case."""
    if isinstance(value, enum.IntEnum):
        return value.name.lower().replace("_", "-")
    return value.value


def count_key(key: str) -> str:
    """Return the JSON key for the length of a shortened list, such as "nodeCount" for "nodes"."""
    return f"{key.removesuffix('s')}Count"


def _value(value: Any) -> Any:
    kind = type(value)
    if kind in _PLAIN:
        return value
    if issubclass(kind, Record):
        return _object(value)
    if isinstance(value, enum.Enum):
        return code(value)
    if isinstance(value, Mapping):
        return {str(key): _value(item) for key, item in value.items()}
    if isinstance(value, tuple) and hasattr(value, "_asdict"):
        return _convert_mapping(value._asdict())
    if isinstance(value, tuple | list):
        return [_value(item) for item in value]
    if isinstance(value, frozenset | set):
        return sorted(map(_value, value))
    if isinstance(value, Fraction):
        return round(float(value), 3)
    return value


def _object(item: Any) -> dict[str, Any]:
    published_values: dict[str, Any] = {}
    for name, key, marker in members(item.__class__):
        value = getattr(item, name)
        if marker == SHORTENED:
            published_values[count_key(key)] = len(value)
            published_values[key] = list(value[:MAX_NODE_NAMES])
        else:
            published_values[key] = _convert_mapping(value) if marker == NAMED else _value(value)
    return published_values


def _convert_mapping(values: Mapping[str, Any]) -> dict[str, Any]:
    return {camel_case(name): _value(value) for name, value in values.items()}
