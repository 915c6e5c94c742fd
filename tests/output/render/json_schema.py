"""Generates the JSON schemas of the reports from their classes.

The docstrings of classes and fields become the descriptions. Python does not keep the docstrings of
fields, so they are read from the source files. Schemas are therefore generated only during
development, never by a kschedx command.
"""

from __future__ import annotations

import ast
import enum
import inspect
import sys
import types
from collections.abc import Mapping
from fractions import Fraction
from functools import cache
from typing import Any, Final, Literal, Union, get_args, get_origin, get_type_hints

from kschedx.base.record import Record
from kschedx.changes.verdicts.risk import ChangeOutcome
from kschedx.model.cluster.wording.command_line import (
    CommandLine,
)
from kschedx.output.markers import SHORTENED, published
from kschedx.output.published.forms import form_for
from kschedx.output.render.json import (
    API_VERSION,
    MAX_NODE_NAMES,
    WHAT_IF_KEY,
    code,
    count_key,
    published_fields,
)
from kschedx.output.reports.assumed_cluster import AssumedCluster

Schema = dict[str, Any]

_PLAIN: Final[Mapping[Any, Schema]] = {
    str: {"type": "string"},
    CommandLine: {"type": "string"},
    int: {"type": "integer"},
    float: {"type": "number"},
    Fraction: {"type": "number"},
    bool: {"type": "boolean"},
    type(None): {"type": "null"},
    Any: {},
}


def json_schema(name: str, *reports: type) -> Schema:
    """Return the JSON Schema (2020-12) for the output of a command.

    `reports` are the report classes that the command can print. `name` is used in the schema's
    `$id`.
    """
    parts: dict[str, Schema] = {}
    _add(AssumedCluster, parts)
    for report in reports:
        _add(report, parts)
        head = {"apiVersion": {"const": API_VERSION}, "kind": {"const": report.__name__}}
        body = parts[report.__name__]
        body["properties"] = head | {WHAT_IF_KEY: _reference(AssumedCluster)} | body["properties"]
        body["required"] = [*head, *body["required"]]
    references = [_reference(report) for report in reports]
    return {
        "$schema": "https://json-schema.org/draft/2020-12/schema",
        "$id": f"https://kschedx.io/schema/v1/{name}.json",
        "title": " or ".join(report.__name__ for report in reports),
        "$comment": "Within kschedx.io/v1 fields and codes are only added: ignore unknown ones.",
        **(references[0] if len(references) == 1 else {"anyOf": references}),
        "$defs": dict(sorted(parts.items())),
    }


def _name(kind: type) -> str:
    return kind.__name__.removesuffix("Json")


def _reference(kind: type) -> Schema:
    return {"$ref": f"#/$defs/{_name(kind)}"}


def _add(kind: type, parts: dict[str, Schema]) -> None:
    """Add the JSON schema of the record class `kind` to the collection `parts`."""
    if _name(kind) in parts:
        return
    parts[_name(kind)] = {}  # a type may refer to itself
    hints, texts = _hints(kind), _docstrings(kind)
    properties: dict[str, Schema] = {}
    for name, key, marker in published_fields(kind):
        described = {"description": texts[name]} if name in texts else {}
        if marker == SHORTENED:
            properties[count_key(key)] = {"type": "integer", **described}
            described = {"description": f"Up to {MAX_NODE_NAMES} of their names"}
        hint = hints[name]
        if isinstance(marker, enum.EnumType):
            hint = marker | None if type(None) in get_args(hint) else marker
        properties[key] = _schema(hint, parts) | described
    parts[_name(kind)] = {
        "title": _name(kind),
        "description": _text(kind.__doc__ or ""),
        "type": "object",
        "properties": properties,
        "required": list(properties),
    }


def _hints(kind: type) -> dict[str, Any]:
    """Return the types of a record's fields, and of the properties that it writes to JSON."""
    hints = get_type_hints(kind)
    for base in kind.__mro__:
        for name, value in vars(base).items():
            if isinstance(value, published):
                hints[name] = get_type_hints(value.fget)["return"]
    return hints


def _schema(hint: Any, parts: dict[str, Schema]) -> Schema:
    """Return the JSON schema of the type `hint`."""
    if hint in _PLAIN:
        return dict(_PLAIN[hint])
    origin, arguments = get_origin(hint), get_args(hint)
    if origin is Literal:
        return {"enum": list(arguments)}
    if origin in (Union, types.UnionType):
        options = [_schema(argument, parts) for argument in arguments]
        return {"anyOf": [option for i, option in enumerate(options) if option not in options[:i]]}
    if origin is tuple:
        return {"type": "array", "items": _schema(arguments[0], parts)}
    if origin is Mapping:
        names = _schema(arguments[0], parts)
        named = {} if names == _PLAIN[str] else {"propertyNames": names}
        return {"type": "object", **named, "additionalProperties": _schema(arguments[1], parts)}
    if issubclass(hint, enum.Enum):
        assert hint is not ChangeOutcome, "publish it in the words of outcome_words.py"
        return {"enum": [code(value) for value in hint]}
    assert issubclass(hint, Record), f"{hint} has no schema"
    form = form_for(hint) or hint
    _add(form, parts)
    return _reference(form)


def _text(docstring: str) -> str:
    return " ".join(docstring.split()).removesuffix(".")


def _docstrings(kind: type) -> dict[str, str]:
    """Return the docstrings of a record's fields and properties, by name."""
    texts: dict[str, str] = {}
    for base in reversed(kind.__mro__[: kind.__mro__.index(Record)]):
        texts |= _field_docstrings(base.__module__).get(base.__name__, {})
        for name, value in vars(base).items():
            if isinstance(value, published) and value.__doc__:
                texts[name] = _text(value.__doc__)
    return texts


@cache
def _field_docstrings(module: str) -> dict[str, dict[str, str]]:
    """Read the docstrings of all fields from a module's source, by class and field name."""
    tree = ast.parse(inspect.getsource(sys.modules[module]))
    texts: dict[str, dict[str, str]] = {}
    for definition in ast.walk(tree):
        if isinstance(definition, ast.ClassDef):
            known = texts.setdefault(definition.name, {})
            for field, below in zip(definition.body, definition.body[1:], strict=False):
                match field, below:
                    case (
                        ast.AnnAssign(target=ast.Name(id=name)),
                        ast.Expr(value=ast.Constant(value=str(text))),
                    ):
                        known[name] = _text(text)
    return texts
