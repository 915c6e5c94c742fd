"""Renders any report as JSON. The fields of the report's classes become the JSON keys.

Keys are in camelCase. The markers of `kschedx.base.published` make exceptions: a `Hidden` field is
left out, a `@published` property is included, and a list of `NodeNames` is cut and gets a count.
A fix is written by `fix_json`.
"""

import enum
from collections.abc import Mapping
from fractions import Fraction
from functools import cache
from typing import Any, Final, NamedTuple, get_type_hints

import msgspec

from kschedx.advice.fix import Fix
from kschedx.base.published import HIDDEN, NAMED, SHORTENED, published
from kschedx.base.record import Record
from kschedx.base.words import printable_json
from kschedx.output.render.fix_json import fix_json

API_VERSION: Final = "kschedx.io/v1"
WHAT_IF_KEY: Final = "whatIf"
MAX_NODE_NAMES: Final = 20
"""Maximum number of node names that a list in JSON shows. The full count is always included."""
_JSON_SCALAR_TYPES: Final = frozenset({str, int, float, bool, type(None)})


def render_json(report: object, what_if: Record | None = None) -> str:
    """Render a report as one indented JSON object with a final newline."""
    encoded = msgspec.json.encode(report_to_dict(report, what_if))
    return printable_json(msgspec.json.format(encoded, indent=2).decode() + "\n")


def report_to_dict(report: object, what_if: Record | None = None) -> dict[str, Any]:
    """Convert a report into plain JSON values. `kind` is the name of the report's class.

    `what_if` has the changes of the cluster that the report assumes; None for the real cluster.
    """
    head = {"apiVersion": API_VERSION, "kind": type(report).__name__}
    assumed = {} if what_if is None else {WHAT_IF_KEY: _convert(what_if)}
    return {**head, **assumed, **_convert(report)}


class PublishedField(NamedTuple):
    """A member of a record class that appears in the JSON output."""

    name: str
    """The attribute's name, such as "node_count"."""
    key: str
    """The JSON key, such as "nodeCount"."""
    marker: str
    """One of the markers in kschedx.base.published, such as SHORTENED; "" for none."""


@cache
def published_fields(kind: type[Record]) -> tuple[PublishedField, ...]:
    """Return the fields and properties of a record class that appear in the JSON output.

    Fields come before properties. Members of base classes come before those of subclasses.
    """
    hints = get_type_hints(kind, include_extras=True)
    names = list(kind.__struct_fields__)
    for base in reversed(kind.__mro__):
        names += [name for name, value in vars(base).items() if isinstance(value, published)]
    fields = []
    for name in dict.fromkeys(names):  # an overridden property occurs twice
        # A marker is the first metadata of an annotation such as Annotated[str, HIDDEN].
        metadata: tuple[str, ...] = getattr(hints.get(name), "__metadata__", ())
        marker = metadata[0] if metadata else ""
        if marker != HIDDEN:
            fields.append(PublishedField(name, camel_case(name), marker))
    return tuple(fields)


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


def _convert(value: Any) -> Any:
    """Convert any part of a report into dicts, lists and JSON scalars."""
    kind = type(value)
    if kind in _JSON_SCALAR_TYPES:
        return value
    if issubclass(kind, Record):
        return _convert_record(value)
    if isinstance(value, enum.Enum):
        return code(value)
    if isinstance(value, str):  # a subclass, such as a CommandLine
        return str(value)
    if isinstance(value, Mapping):
        return {str(key): _convert(item) for key, item in value.items()}
    if isinstance(value, tuple) and hasattr(value, "_asdict"):  # a named tuple
        return _convert_mapping(value._asdict())
    if isinstance(value, tuple | list):
        return [_convert(item) for item in value]
    if isinstance(value, frozenset | set):
        return sorted(map(_convert, value))
    if isinstance(value, Fraction):
        return round(float(value), 3)
    return value


def _convert_record(record: Any) -> dict[str, Any]:
    if type(record) is Fix:
        record = fix_json(record)
    published_values: dict[str, Any] = {}
    for name, key, marker in published_fields(record.__class__):
        value = getattr(record, name)
        if marker == SHORTENED:
            published_values[count_key(key)] = len(value)
            published_values[key] = list(value[:MAX_NODE_NAMES])
        elif marker == NAMED:  # a mapping whose keys are snake_case names
            published_values[key] = _convert_mapping(value)
        else:
            published_values[key] = _convert(value)
    return published_values


def _convert_mapping(values: Mapping[str, Any]) -> dict[str, Any]:
    """Convert a mapping whose keys are snake_case names, and turn these into camelCase."""
    return {camel_case(name): _convert(value) for name, value in values.items()}
