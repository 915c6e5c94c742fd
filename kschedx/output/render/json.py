"""Renders any report as JSON. The fields of the report's classes become the JSON keys.

Keys are in camelCase. The markers of `kschedx.output.markers` make exceptions: a `Hidden` field is
left out, a `@published` property is included, and a list of `NodeNames` is cut and gets a count.
A record from outside `output` is written in its published form, and is refused if it has none.
"""

import enum
from collections.abc import Callable, Mapping
from fractions import Fraction
from functools import cache
from typing import Any, Final, NamedTuple, get_type_hints

import msgspec

from kschedx.base.record import Record, asdict
from kschedx.base.words import printable_json
from kschedx.output.markers import HIDDEN, NAMED, SHORTENED, published
from kschedx.output.published.forms import form_for

API_VERSION: Final = "kschedx.io/v1"
WHAT_IF_KEY: Final = "whatIf"
MAX_NODE_NAMES: Final = 20
"""Maximum number of node names that a list in JSON shows. The full count is always included."""
_JSON_SCALAR_TYPES: Final = frozenset({str, int, float, bool, type(None)})

type _RecordConverter = Callable[[Any], dict[str, Any]]


def render_json(report: object, what_if: Record | None = None) -> str:
    """Render a report as one indented JSON object with a final newline."""
    encoded = msgspec.json.encode(report_to_dict(report, what_if))
    return printable_json(msgspec.json.format(encoded, indent=2).decode() + "\n")


def report_to_dict(report: object, what_if: Record | None = None) -> dict[str, Any]:
    """Convert a report into plain JSON values. `kind` is the name of the report's class.

    `what_if` has the changes of the cluster that the report assumes; None for the real cluster.
    """
    head = {"apiVersion": API_VERSION, "kind": type(report).__name__}
    assumed = {} if what_if is None else {WHAT_IF_KEY: _convert_record(what_if)}
    return {**head, **assumed, **_convert_record(report)}


class PublishedField(NamedTuple):
    """A member of a record class that appears in the JSON output."""

    name: str
    """The attribute's name, such as "node_count"."""
    key: str
    """The JSON key, such as "nodeCount"."""
    marker: Any
    """A marker of kschedx.output.markers, such as SHORTENED or an enum of words; "" for none."""


@cache
def published_fields(kind: type[Record]) -> tuple[PublishedField, ...]:
    """Return the fields and properties of a record class that appear in the JSON output.

    Fields come before properties. Members of base classes come before those of subclasses.
    """
    hints = get_type_hints(kind, include_extras=True)
    hints = {name: hints[name] for name in kind.__struct_fields__}
    for base in reversed(kind.__mro__):
        for name, value in vars(base).items():
            if isinstance(value, published):
                hints[name] = get_type_hints(value.fget, include_extras=True)["return"]
    fields = []
    for name, hint in hints.items():
        # A marker is the first metadata of an annotation such as Annotated[str, HIDDEN].
        marker = getattr(hint, "__metadata__", ("",))[0]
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


def _convert(value: Any, convert_record: _RecordConverter) -> Any:
    """Convert any part of a report into dicts, lists and JSON scalars."""
    kind = type(value)
    if kind in _JSON_SCALAR_TYPES:
        return value
    if issubclass(kind, Record):
        return convert_record(value)
    if isinstance(value, enum.Enum):
        return code(value)
    if isinstance(value, str):  # a subclass, such as a CommandLine
        return str(value)
    if isinstance(value, Mapping):
        return {str(key): _convert(item, convert_record) for key, item in value.items()}
    if isinstance(value, tuple) and hasattr(value, "_asdict"):  # a named tuple
        return _convert_mapping(value._asdict(), convert_record)
    if isinstance(value, tuple | list):
        return [_convert(item, convert_record) for item in value]
    if isinstance(value, frozenset | set):
        return sorted(_convert(item, convert_record) for item in value)
    if isinstance(value, Fraction):
        return round(float(value), 3)
    return value


def _convert_record(record: Any) -> dict[str, Any]:
    if form := form_for(record.__class__):
        record = form.convert(record)
    published_values: dict[str, Any] = {}
    for name, key, marker in published_fields(record.__class__):
        value = getattr(record, name)
        if marker == SHORTENED:
            published_values[count_key(key)] = len(value)
            published_values[key] = list(value[:MAX_NODE_NAMES])
        elif marker == NAMED:  # a mapping whose keys are snake_case names
            published_values[key] = _convert_mapping(value, _convert_record_in_facts)
        elif marker and value is not None:  # an enum of words
            published_values[key] = marker.of(value).value
        else:
            published_values[key] = _convert(value, _convert_record)
    return published_values


def _convert_record_in_facts(record: Any) -> dict[str, Any]:
    """Convert a record among the facts of a cause, which the schemas leave open."""
    values = record.facts() if hasattr(record, "facts") else asdict(record)
    return _convert_mapping(values, _convert_record_in_facts)


def _convert_mapping(values: Mapping[str, Any], convert_record: _RecordConverter) -> dict[str, Any]:
    """Convert a mapping whose keys are snake_case names, and turn these into camelCase."""
    return {camel_case(name): _convert(value, convert_record) for name, value in values.items()}
