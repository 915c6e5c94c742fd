"""The structure that an OpenAPI schema gives a custom resource: its fields, defaults and lists.

Upstream: apiextensions-apiserver pkg/apiserver/schema/{pruning,defaulting,listtype} (v0.35.4).
"""

import copy
from collections.abc import Iterator, Mapping
from functools import cached_property
from typing import Any, Final, NamedTuple

from kschedx.base.nested_values import Address
from kschedx.base.record import field
from kschedx.model.api.schema import ANY, Schema, Value, schema_of

NO_VALUE = sentinel("NO_VALUE")
"""Stands for the old value of a field that is new, or that cannot be matched with an old one."""
_EMBEDDED: Final = "x-kubernetes-embedded-resource"
_TYPES: Final = {"string": "string", "integer": "int64", "number": "number", "boolean": "boolean"}
_OF_EACH_OBJECT: Final = {
    "apiVersion": Schema("string"),
    "kind": Schema("string"),
    "metadata": schema_of("v1", "Pod").field_schema("metadata"),
}


class _DefinedSchema(Schema):
    """A list, a map or an object in a custom resource."""

    node: Value = field(default_factory=dict)
    is_resource: bool = False

    @cached_property
    def fields(self) -> Mapping[str, Schema]:
        own = {name: schema_for(part) for name, part in properties_of(self.node).items()}
        return own | _OF_EACH_OBJECT if self.is_resource else own

    @cached_property
    def item_schema(self) -> Schema:
        return schema_for(self.node.get("items" if self.is_list else "additionalProperties"))

    def field_schema(self, key: str) -> Schema:
        return self.fields.get(key) or self.item_schema


def schema_for(node: Any, *, is_resource: bool = False) -> Schema:
    """Return the types that a part of an OpenAPI schema states. `is_resource` marks its root."""
    if not isinstance(node, dict):
        return ANY
    if node.get("x-kubernetes-int-or-string"):
        return Schema("int64-or-string")
    type_name = str(node.get("type"))
    if type_name == "array":
        return _DefinedSchema("[]", node=node)
    if type_name != "object":
        return Schema(_TYPES[type_name]) if type_name in _TYPES else ANY
    takes_any_key = node.get("additionalProperties") not in (None, False) or node.get(
        "x-kubernetes-preserve-unknown-fields"
    )
    is_resource = is_resource or bool(node.get(_EMBEDDED))
    return _DefinedSchema("{}" if takes_any_key else "object", node=node, is_resource=is_resource)


def properties_of(node: Value) -> Mapping[str, Any]:
    """Return the schemas of an object's fields, by their names."""
    properties = node.get("properties")
    return properties if isinstance(properties, dict) else {}


def part_of(node: Value, key: str | int) -> Value:
    """Return the schema of a field, of a value in a map or of an item; empty if there is none."""
    part = node.get("items")
    if isinstance(key, str):
        part = properties_of(node).get(key, node.get("additionalProperties"))
    return part if isinstance(part, dict) else {}


def with_defaults(value: Any, node: Value) -> Any:
    """Return a value with the schema's defaults, and without the nulls that the server drops."""
    if value is None and not node.get("nullable"):
        value = copy.deepcopy(node.get("default"))
    if isinstance(value, list):
        return [with_defaults(item, part_of(node, 0)) for item in value]
    if not isinstance(value, dict) or not node:
        return value
    filled = {}
    with_default = (key for key in properties_of(node) if "default" in part_of(node, key))
    for key in dict.fromkeys((*value, *with_default)):
        part = part_of(node, str(key))
        member = with_defaults(value[key] if key in value else part["default"], part)
        if member is not None or part.get("nullable") or not part:
            filled[key] = member
    return filled


def identity_in_list(item: Any, node: Value) -> object:
    """Return what tells an item from the others of its list; None if items may be repeated."""
    list_type = node.get("x-kubernetes-list-type")
    if list_type == "map" and isinstance(item, dict):
        return repr([item.get(key) for key in node.get("x-kubernetes-list-map-keys") or ()])
    return repr(item) if list_type == "set" else None


class Place(NamedTuple):
    """A value in a custom resource, with its schema and with what the stored object has there."""

    path: Address
    value: Any
    node: Value
    old: Any = NO_VALUE
    is_unchanged: bool = False
    """Whether an update leaves the value as it is, so that most rules do not judge it again."""


def places_in(place: Place) -> Iterator[Place]:
    """Yield a place and all below it that have a schema."""
    path, value, node, old, is_unchanged = place
    is_unchanged = is_unchanged or value == old
    yield place._replace(is_unchanged=is_unchanged)
    members: list[tuple[str | int, Any, Any]] = []
    if isinstance(value, dict):
        before = old if isinstance(old, dict) else {}
        members = [(str(key), part, before.get(key, NO_VALUE)) for key, part in value.items()]
    elif isinstance(value, list):
        # Only the items of a list with keys are matched with their old versions.
        has_keys = node.get("x-kubernetes-list-type") == "map" and isinstance(old, list)
        before = {identity_in_list(item, node): item for item in (old if has_keys else ())}
        members = [
            (index, item, before.get(identity_in_list(item, node), NO_VALUE))
            for index, item in enumerate(value)
        ]
    for key, member, old_member in members:
        if part := part_of(node, key):
            yield from places_in(Place((*path, key), member, part, old_member, is_unchanged))
