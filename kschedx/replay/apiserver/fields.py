"""SchemaCheck: finds the unknown fields, the wrong types and the repeated keys in one object."""

import json
import re
from collections.abc import Callable, Iterator, Mapping
from functools import partial
from typing import Any, Final

from kschedx.base.similar import likely_intended_name
from kschedx.base.words import join_all
from kschedx.model.api.numbers import MAX_INT32
from kschedx.model.api.quantity import is_quantity, with_number
from kschedx.model.api.schema import ANY, Schema, Value, is_base64, schema_of
from kschedx.model.api.validation import format_path
from kschedx.model.snapshot.admission.field_sets import identity
from kschedx.replay.apiserver.rules import RuleViolation, Steps

_METADATA: Final = schema_of("v1", "Pod").of("metadata")
_TYPES: Final[Mapping[str, tuple[str, tuple[type, ...]]]] = {
    "string": ("a string", (str,)),
    "byte": ("a string", (str,)),
    "boolean": ("true or false", (bool,)),
    "int32": ("a whole number", (int,)),
    "int64": ("a whole number", (int,)),
    "number": ("a number", (int, float)),
    "quantity": ("a quantity", (str, int, float)),
    "integer-or-string": ("a whole number or a string", (str, int)),
    "[]": ("a list", (list, tuple)),
}
_HIGHEST: Final = {"int32": MAX_INT32, "integer-or-string": MAX_INT32, "int64": 2**63 - 1}

_MAX_DISTANCE: Final = 3
"""A pod's field may be as far off as from the Deployment's spec to its only container."""
_Place = tuple[Steps, Any, Schema]
"""A mapping that a manifest has or may have: its path, its value or None, and its schema."""


class SchemaCheck:
    """The comparison of one object with its schema. Of a custom kind, only metadata has one."""

    def __init__(self, document: Value, schema: Schema) -> None:
        self.unknown: list[RuleViolation] = []
        """The fields that the schema lacks."""
        self.wrong: list[RuleViolation] = []
        """The values that have another type."""
        self.repeated: list[RuleViolation] = []
        """The items whose key a later item of their list has too."""
        self._document = document
        self._schema = schema
        self.pruned: Value = dict(self._members(document, schema, ()))
        """The object without those fields and values."""

    def _members(self, value: Value, schema: Schema, steps: Steps) -> Iterator[tuple[str, Any]]:
        for key, member in value.items():
            path = *steps, str(key)
            if schema is ANY:
                yield key, self._check(member, _METADATA if key == "metadata" else ANY, path)
            elif schema.is_map or key in schema.fields:
                yield key, self._check(member, schema.of(key), path)
            else:
                self.unknown.append(self._unknown(path, member, schema))

    def _unknown(self, path: Steps, value: Any, schema: Schema) -> RuleViolation:
        key = str(path[-1])
        why = "is an unknown field"
        place = _right_place(self._document, self._schema, path, partial(_fits, value))
        if place:
            return RuleViolation(
                path,
                f"{why}, and probably belongs in {format_path(place)}",
                key,
                meant=(*place, key),
            )
        if name := likely_intended_name(key, schema.fields):
            return RuleViolation(
                path, f"{why}, and {name} was probably meant", key, meant=(*path[:-1], name)
            )
        return RuleViolation(path, why, key)

    def _check(self, value: Any, schema: Schema, steps: Steps) -> Any:
        if value is None or schema.type == ANY.type:
            return value
        if schema.type == "quantity":
            value = with_number(value)
        if why := _wrong_type(value, schema):
            meant = steps if why.endswith(" quotes") else ()
            self.wrong.append(RuleViolation(steps, why, value, meant=meant))
            return value if schema.type == "byte" and isinstance(value, str) else None
        if schema.is_list:
            self.repeated += _repeated(value, schema, steps)
            return [self._check(each, schema.item, (*steps, n)) for n, each in enumerate(value)]
        return dict(self._members(value, schema, steps)) if isinstance(value, dict) else value


def _repeated(items: list[Any], schema: Schema, steps: Steps) -> Iterator[RuleViolation]:
    """Yield the last item first, so that leaving one out does not move the next."""
    is_merged = schema.keys or "merge" in schema.options
    keys = [identity(item, schema.keys) for item in items] if is_merged else []
    last = {key: number for number, key in enumerate(keys)}
    for number, key in reversed(list(enumerate(keys))):
        if number != last[key]:
            same = join_all(schema.keys) if schema.keys else "value"
            why = f"has the same {same} as item {last[key]}, which a server-side apply refuses"
            # Of two variables with one name, a container gets the later one.
            is_superfluous = schema.item.type == "EnvVar" or items[number] == items[last[key]]
            yield RuleViolation((*steps, number), why, is_superfluous=is_superfluous)


def with_other_quotes(value: Any) -> Any:
    """Return a number or a boolean as a text, or such a text as what it spells; else None."""
    if isinstance(value, str):
        return json.loads(value) if re.fullmatch("true|false|0|-?[1-9][0-9]*", value) else None
    return json.dumps(value) if isinstance(value, bool | float | int) else None


def _fits(value: Any, schema: Schema) -> bool:
    """Return whether a value is of a field's type, with no unknown field at its own level."""
    if _wrong_type(value, schema):
        return False
    if schema.is_list:
        return all(_fits(each, schema.item) for each in value)
    return not isinstance(value, dict) or schema.is_map or value.keys() <= set(schema.fields)


def _wrong_type(value: Any, schema: Schema) -> str:
    name = "[]" if schema.is_list else schema.type
    words, accepted = _TYPES.get(name) or ("an object", (dict,))
    actual = int if isinstance(value, float) and value.is_integer() else type(value)
    if actual not in accepted:
        if str in accepted and actual in (bool, float, int):
            return f"must be {words}, so it needs quotes"
        return f"must be {words}{' without quotes' if _is_quoted(value, accepted) else ''}"
    if actual is int and name in _HIGHEST and not -_HIGHEST[name] - 1 <= value <= _HIGHEST[name]:
        return f"must be at most {_HIGHEST[name]}" if value > 0 else "is too far below 0"
    if name == "quantity" and not is_quantity(value):
        return "must be a quantity, such as 500m or 2Gi"
    if name == "byte" and not is_base64(value):
        return "must be encoded in base64"
    return ""


def _is_quoted(value: Any, accepted: tuple[type, ...]) -> bool:
    is_word = isinstance(value, str) and re.fullmatch("true|false|-?[0-9]+", value)
    return bool(is_word) and not {bool, int}.isdisjoint(accepted)


def _right_place(
    document: Any, schema: Schema, path: Steps, fits: Callable[[Schema], bool]
) -> Steps:
    """Return the only nearest mapping that takes the last key of a path; empty if there is none."""
    line: list[_Place] = [((), document, schema)]
    for step in path[:-1]:
        steps, value, of = line[-1]
        line.append(((*steps, step), value[step], of.item if of.is_list else of.of(str(step))))
    *above, own = (place for place in line if not place[2].is_list)
    key = str(path[-1])
    below = [own]
    # A field of a container's securityContext may be one of the pod's.
    namesakes = [
        c
        for place in above
        for c in _children(place, may_add=True)
        if c[0][-1:] == own[0][-1:] != (0,)
    ]
    for distance in range(1, _MAX_DISTANCE + 1):
        below = [child for place in below for child in _children(place, may_add=distance == 1)]
        near = *below, *above[::-1][distance - 1 : distance], *(namesakes if distance == 1 else ())
        found = [
            steps
            for steps, value, of in near
            if key in of.fields and key not in (value or ()) and fits(of.of(key))
        ]
        if found:
            return () if found[1:] else found[0]
    return ()


def _children(place: _Place, *, may_add: bool) -> Iterator[_Place]:
    """Yield the mappings directly below. Of a list, that is its item if it has only one."""
    steps, value, schema = place
    for key in schema.fields if isinstance(value, dict) else ():
        child = value.get(key)
        of = schema.of(key)
        if (
            of.is_list
            and isinstance(child, list)
            and len(child) == 1
            and isinstance(child[0], dict)
        ):
            yield (*steps, key, 0), child[0], of.item
        elif not of.is_list and (isinstance(child, dict) or (may_add and child is None)):
            yield (*steps, key), child, of
