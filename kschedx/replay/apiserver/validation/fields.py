"""Checks an object against its schema for unknown fields, wrong types and repeated list items.

These are the mistakes that the API server finds while it decodes a manifest, such as `replicas:
"3"`. For an unknown field, the check also guesses what was meant: a field with a similar name, or
the same field at another level, as for `resources` that is indented as a field of the pod and not
of its container.
"""

import json
import re
from collections.abc import Callable, Iterator, Mapping
from functools import partial
from typing import Any, Final, NamedTuple

from kschedx.base.nested_values import Address
from kschedx.base.similar import likely_intended_name
from kschedx.base.words import join_all
from kschedx.model.api.numbers import MAX_INT32
from kschedx.model.api.quantity import bare_suffix_as_zero, is_quantity
from kschedx.model.api.schema import ANY, Schema, Value, is_base64, schema_of
from kschedx.model.api.validation import format_path
from kschedx.model.snapshot.admission.field_sets import merge_key_values
from kschedx.replay.apiserver.validation.rules import RuleViolation

_METADATA: Final = schema_of("v1", "Pod").field_schema("metadata")
_ACCEPTED_TYPES: Final[Mapping[str, tuple[str, tuple[type, ...]]]] = frozendict() | {
    "string": ("a string", (str,)),
    "byte": ("a string", (str,)),
    "boolean": ("true or false", (bool,)),
    "int32": ("a whole number", (int,)),
    "int64": ("a whole number", (int,)),
    "number": ("a number", (int, float)),
    "quantity": ("a quantity", (str, int, float)),
    "integer-or-string": ("a whole number or a string", (str, int)),
    "int64-or-string": ("a whole number or a string", (str, int)),
    "[]": ("a list", (list, tuple)),
}
"""For each type of a schema, its description in messages and the Python types that it accepts.

Any other type is an object.
"""
_MAX_BY_TYPE: Final = frozendict() | {
    "int32": MAX_INT32,
    "integer-or-string": MAX_INT32,
    "int64": 2**63 - 1,
}

_MAX_DISTANCE: Final = 3
"""How many levels a field may be off. From a Deployment's spec to its container, there are 3."""


class _Place(NamedTuple):
    """A place in a manifest to which a misplaced field may belong."""

    segments: Address
    value: Any
    """The value at this path; None if the manifest does not have it."""
    schema: Schema


class SchemaCheck:
    """The result of comparing one object with its schema. The constructor runs the check.

    For a custom kind without a definition, only the metadata is checked.
    """

    def __init__(self, document: Value, schema: Schema, minor: int | None = None) -> None:
        """With `minor`, a field is unknown if that release of Kubernetes lacks it."""
        self._minor = minor
        self.unknown: list[RuleViolation] = []
        """The fields that the schema lacks."""
        self.wrong_types: list[RuleViolation] = []
        """The values whose type is not the one in the schema."""
        self.repeated: list[RuleViolation] = []
        """The list items that have the same merge key, such as the name, as a later item."""
        self._document = document
        self._schema = schema
        self.pruned: Value = dict(self._checked_members(document, schema, ()))
        """The object without its unknown fields, and with None for values of a wrong type."""

    def _checked_members(
        self, value: Value, schema: Schema, segments: Address
    ) -> Iterator[tuple[str, Any]]:
        """Yield the known keys of a mapping with their pruned values, and record the problems."""
        for key, member in value.items():
            path = *segments, str(key)
            if schema is ANY:  # no schema is known, as for a custom kind
                yield key, self._check(member, _METADATA if key == "metadata" else ANY, path)
            elif why := self._minor and schema.field_schema(key).why_absent_in(self._minor):
                self.unknown.append(RuleViolation(path, f"is an unknown field: it {why}", key))
            elif schema.is_map or key in schema.fields:
                yield key, self._check(member, schema.field_schema(key), path)
            else:
                self.unknown.append(self._unknown_field(path, member, schema))

    def _unknown_field(self, path: Address, value: Any, schema: Schema) -> RuleViolation:
        """Describe the unknown field at `path`. `schema` is that of the mapping which has it."""
        key = str(path[-1])
        why = "is an unknown field"
        place = _find_intended_place(self._document, self._schema, path, partial(_fits, value))
        if place:
            return RuleViolation(
                path,
                f"{why}, and probably belongs in {format_path(place)}",
                key,
                intended_segments=(*place, key),
            )
        parent_key = str(path[-2]) if len(path) > 1 else ""
        name = likely_intended_name(key, schema.fields) or _synonym_of(key, parent_key, schema)
        if name:
            return RuleViolation(
                path,
                f"{why}, and {name} was probably meant",
                key,
                intended_segments=(*path[:-1], name),
            )
        return RuleViolation(path, why, key)

    def _check(self, value: Any, schema: Schema, segments: Address) -> Any:
        """Record the problems in the value at the path `segments`, and return the pruned value."""
        if value is None or schema.type == ANY.type:
            return value
        if schema.type == "quantity":
            value = bare_suffix_as_zero(value)
        if why := _describe_wrong_type(value, schema):
            # If `intended_segments` is the value's own path, only the value's quotes are wrong.
            meant = segments if why.endswith(" quotes") else ()
            self.wrong_types.append(RuleViolation(segments, why, value, intended_segments=meant))
            # A string that is not base64 is still a string, so the later checks can handle it.
            return value if schema.type == "byte" and isinstance(value, str) else None
        if schema.is_list:
            self.repeated += _repeated_items(value, schema, segments)
            return [
                self._check(item, schema.item_schema, (*segments, index))
                for index, item in enumerate(value)
            ]
        if isinstance(value, dict):
            return dict(self._checked_members(value, schema, segments))
        return value


def _repeated_items(items: list[Any], schema: Schema, segments: Address) -> Iterator[RuleViolation]:
    """Yield a violation for each item of a merged list that has the same key as a later item.

    They come in reverse order, so that removing one item does not change the index of the next.
    """
    # A list is merged by the `keys` of its items, or as a set of plain values.
    is_merged = schema.keys or "merge" in schema.options
    if not is_merged:
        return
    keys = [merge_key_values(item, schema.keys) for item in items]
    last_index_by_key = {key: index for index, key in enumerate(keys)}
    for index, key in reversed(list(enumerate(keys))):
        last_index = last_index_by_key[key]
        if index == last_index:
            continue
        key_names = join_all(schema.keys) if schema.keys else "value"
        why = f"has the same {key_names} as item {last_index}, which a server-side apply refuses"
        # Of two variables with one name, a container gets the later one.
        is_superfluous = schema.item_schema.type == "EnvVar" or items[index] == items[last_index]
        yield RuleViolation((*segments, index), why, is_superfluous=is_superfluous)


def with_other_quotes(value: Any) -> Any:
    """Return the value as if its quotes in YAML were added or removed: 3 for "3", and "3" for 3.

    This works for numbers and booleans. For any other value, the result is None.
    """
    if isinstance(value, str):
        return json.loads(value) if re.fullmatch("true|false|0|-?[1-9][0-9]*", value) else None
    return json.dumps(value) if isinstance(value, bool | float | int) else None


def _synonym_of(key: str, parent_key: str, schema: Schema) -> str:
    """Return the field of `schema` that other places call `key`; empty if there is none.

    References are spelt differently from place to place. What is `secretRef` with a `name` in
    `envFrom`, is `secret` with a `secretName` in a volume.
    """
    for field in schema.fields:
        noun = field.removesuffix("Name")
        names_parent = noun != field and parent_key.lower().endswith(noun.lower())
        if key == f"{field}Ref" or (key == "name" and names_parent):
            return field
    return ""


def with_known_keys(value: Any, field: str, schema: Schema) -> Any:
    """Return a value that moves to `field`, with the keys that the field's `schema` has for it."""
    if not isinstance(value, dict) or schema.is_map:
        return value
    renamed = {}
    for key, member in value.items():
        known_key = key if key in schema.fields else _synonym_of(str(key), field, schema)
        renamed[known_key if known_key and known_key not in value else key] = member
    return renamed


def _fits(value: Any, schema: Schema) -> bool:
    """Return whether a value has the type `schema`, and has no unknown field at its top level."""
    if _describe_wrong_type(value, schema):
        return False
    if schema.is_list:
        return all(_fits(item, schema.item_schema) for item in value)
    return not isinstance(value, dict) or schema.is_map or value.keys() <= set(schema.fields)


def _describe_wrong_type(value: Any, schema: Schema) -> str:
    """Return why a value does not have the type `schema`, as in "must be a list"; else empty."""
    type_name = "[]" if schema.is_list else schema.type
    description, accepted = _ACCEPTED_TYPES.get(type_name) or ("an object", (dict,))
    actual = int if isinstance(value, float) and value.is_integer() else type(value)
    if actual not in accepted:
        if str in accepted and actual in (bool, float, int):
            return f"must be {description}, so it needs quotes"
        if _is_needlessly_quoted(value, accepted):
            return f"must be {description} without quotes"
        return f"must be {description}"
    if actual is int and type_name in _MAX_BY_TYPE:
        highest = _MAX_BY_TYPE[type_name]
        if not -highest - 1 <= value <= highest:
            return f"must be at most {highest}" if value > 0 else "is too far below 0"
    if type_name == "quantity" and not is_quantity(value):
        return "must be a quantity, such as 500m or 2Gi"
    if type_name == "byte" and not is_base64(value):
        return "must be encoded in base64"
    return ""


def _is_needlessly_quoted(value: Any, accepted: tuple[type, ...]) -> bool:
    """Return whether a string such as "3" or "true" stands where a number or a boolean belongs."""
    is_literal = isinstance(value, str) and re.fullmatch("true|false|-?[0-9]+", value)
    return bool(is_literal) and (bool in accepted or int in accepted)


def _find_intended_place(
    document: Any, schema: Schema, path: Address, fits: Callable[[Schema], bool]
) -> Address:
    """Return the path of the mapping in which the unknown field at `path` probably belongs.

    This is the nearest mapping that can have such a field, does not have it yet, and accepts its
    value according to `fits`. The result is empty if there is none, or if several are equally near.
    """
    *ancestors, parent = _mappings_on_path(document, schema, path[:-1])
    key = str(path[-1])
    # A field may belong in a mapping of the same name further up: a field in a container's
    # securityContext may be one of the pod's securityContext.
    namesakes: list[_Place] = []
    for ancestor in ancestors:
        for child in _child_places(ancestor, may_add=True):
            has_same_name = child.segments[-1:] == parent.segments[-1:]
            if has_same_name and child.segments[-1] != 0:  # 0 is the index of an item, not a name
                namesakes.append(child)

    descendants = [parent]
    for distance in range(1, _MAX_DISTANCE + 1):
        descendants = [
            child for place in descendants for child in _child_places(place, may_add=distance == 1)
        ]
        candidates = list(descendants)
        if distance <= len(ancestors):
            candidates.append(ancestors[-distance])
        if distance == 1:
            candidates += namesakes
        matches = [place for place in candidates if _has_room_for(key, place, fits)]
        if matches:
            return matches[0].segments if len(matches) == 1 else ()
    return ()


def _mappings_on_path(document: Any, schema: Schema, path: Address) -> list[_Place]:
    """Return the mappings from the document's root down to the one at `path`, skipping lists."""
    place = _Place((), document, schema)
    places = [place]
    for segment in path:
        child_schema = (
            place.schema.item_schema
            if place.schema.is_list
            else place.schema.field_schema(str(segment))
        )
        place = _Place((*place.segments, segment), place.value[segment], child_schema)
        places.append(place)
    return [place for place in places if not place.schema.is_list]


def _has_room_for(key: str, place: _Place, fits: Callable[[Schema], bool]) -> bool:
    """Return whether a place has an unset field `key` whose type fits the misplaced value."""
    if key not in place.schema.fields or key in (place.value or ()):
        return False
    return fits(place.schema.field_schema(key))


def _child_places(place: _Place, *, may_add: bool) -> Iterator[_Place]:
    """Yield the mappings directly below a place. With `may_add`, also yield its unset fields.

    A list stands for its item if it has exactly one. Otherwise it is unclear which item is meant.
    """
    if not isinstance(place.value, dict):
        return
    for key in place.schema.fields:
        child = place.value.get(key)
        child_schema = place.schema.field_schema(key)
        if child_schema.is_list:
            if isinstance(child, list) and len(child) == 1 and isinstance(child[0], dict):
                yield _Place((*place.segments, key, 0), child[0], child_schema.item_schema)
        elif isinstance(child, dict) or (may_add and child is None):
            yield _Place((*place.segments, key), child, child_schema)
