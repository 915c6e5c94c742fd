"""Which fields of an object survive in its typed form, and how a manifest completes the others.

A typed object has only what kschedx reads: of a volume that mounts a ConfigMap, just the name. That
is enough for a simulation. But a fix that wrote such a volume back would turn it into an emptyDir.
"""

from typing import Any

import msgspec.inspect as types

from kschedx.base.nested_values import Address
from kschedx.model.api.schema import Schema


def is_kept_whole(cls: type, schema: Schema, path: Address[str]) -> bool:
    """Return whether the typed form `cls` of an API type has all that its field at `path` can hold.

    `schema` is that of the API type.
    """
    if path[-1:] == ("annotations",):  # a snapshot file has only some of them
        return False
    return _keeps_all(types.type_info(cls), schema, path)


def is_kept(cls: type, path: Address[str]) -> bool:
    """Return whether the typed form `cls` has the field at `path`, so that its absence is known."""
    return "annotations" not in path and _has_field(types.type_info(cls), path)


def _has_field(info: types.Type, path: Address[str]) -> bool:
    if not path:
        return True
    match info:
        case types.UnionType(types=options):
            return all(_has_field(option, path) for option in options)
        case types.VarTupleType(item_type=item) | types.DictType(value_type=item):
            return _has_field(item, path[1:])
        case types.StructType(fields=fields):
            named = (field for field in fields if field.encode_name == path[0])
            return any(_has_field(field.type, path[1:]) for field in named)
    return True


def _keeps_all(info: types.Type, schema: Schema, path: Address[str]) -> bool:
    match info:
        case types.UnionType(types=options):
            return all(_keeps_all(option, schema, path) for option in options)
        case types.VarTupleType(item_type=item) | types.DictType(value_type=item):
            return _keeps_all(item, schema.item_schema, path[1:])
        case types.StructType(fields=fields):
            kept = {field.encode_name: field.type for field in fields}
            # The schema of a custom resource has no fields, so nothing shows that none is missing.
            names = path[:1] or tuple(schema.fields)
            return bool(names) and all(
                name in kept and _keeps_all(kept[name], schema.field_schema(name), path[1:])
                for name in names
            )
    return True


def has_fields(value: Any) -> bool:
    """Return whether a value is a mapping or a list of mappings, of which a part can be missing."""
    items = value if isinstance(value, list) else [value]
    return any(isinstance(item, dict) for item in items)


def completed(partial: Any, written: Any) -> Any:
    """Return the plain values of a typed object with the fields that only its manifest has."""
    if partial is None or written is None:
        return written if partial is None else partial
    if isinstance(partial, dict) and isinstance(written, dict):
        fields = ((key, completed(partial.get(key), written.get(key))) for key in written | partial)
        return {key: value for key, value in fields if value is not None}
    if isinstance(partial, list) and isinstance(written, list) and has_fields(written):
        are_same_items = len(partial) == len(written) and all(
            map(_is_same_item, partial, written, strict=False)
        )
        return list(map(completed, partial, written, strict=False)) if are_same_items else written
    return partial


def _is_same_item(partial: Any, written: Any) -> bool:
    """Return whether two items in the same place of a list can be versions of one another."""
    if not (isinstance(partial, dict) and isinstance(written, dict)):
        return False
    return partial.get("name") in (None, written.get("name"))
