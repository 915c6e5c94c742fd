"""Sets of field paths, which say who has set what in an object.

They have the format of managedFields, such as
{"f:containers": {'k:{"name":"app"}': {".": {}, "f:image": {}}}}.
A key "f:NAME" is a field, "k:JSON" is the list item with these merge keys, and "." is the enclosing
value itself. Merge keys are the fields that identify an item in a list, such as a container's name.
A `Schema` describes one value of the API; for a list, its `keys` are the names of the merge keys.
Upstream: structured-merge-diff fieldpath/set.go (v6).
"""

import json
from collections.abc import Iterable, Iterator, Mapping
from contextlib import suppress
from typing import Any, Final

from kschedx.model.api.schema import Schema

Fields = dict[str, Any]
"""A set of field paths, as a tree in the format of managedFields."""

ITSELF: Final = "."


def merge_key_values(item: Any, names: Iterable[str]) -> tuple[str, ...]:
    """Return the values of a list item's merge keys, which are the fields in `names`."""
    if not isinstance(item, dict):
        return (str(item),)
    # Ports are merged by number and protocol, and a port without a protocol is a TCP port.
    return tuple(str(item.get(name, "TCP" if name == "protocol" else None)) for name in names)


def fields_of(value: Any, schema: Schema) -> Fields:
    """Return the set of all field paths in a value."""
    if isinstance(value, dict):
        return {
            f"f:{name}": fields_of(child, schema.field_schema(name))
            for name, child in value.items()
        }
    # A scalar, and a list without merge keys, is owned as a whole and has no paths inside.
    if not isinstance(value, list) or not schema.keys:
        return {}
    fields = {}
    for item in value:
        if isinstance(item, dict):
            merge_keys = dict(zip(schema.keys, merge_key_values(item, schema.keys), strict=True))
            fields[_format_item_key(merge_keys)] = {
                ITSELF: {},
                **fields_of(item, schema.item_schema),
            }
    return fields


def union(sets: Iterable[Fields]) -> Fields:
    """Return the union of several sets of field paths, with list items' keys in canonical form."""
    subtrees_by_key: dict[str, list[Fields]] = {}
    for fields in sets:
        for key, subtree in fields.items():
            if isinstance(subtree, dict):
                merge_keys = _parse_item_key(key)
                canonical_key = key if merge_keys is None else _format_item_key(merge_keys)
                subtrees_by_key.setdefault(canonical_key, []).append(subtree)
    return {key: union(subtrees) for key, subtrees in subtrees_by_key.items()}


def _format_item_key(merge_keys: Mapping[str, Any]) -> str:
    """Return the canonical "k:" key that identifies a list item in managedFields."""
    as_strings = {name: str(merge_keys[name]) for name in sorted(merge_keys)}
    return "k:" + json.dumps(as_strings, separators=(",", ":"))


def _parse_item_key(key: str) -> dict[str, Any] | None:
    """Return the merge keys in a key such as 'k:{"name":"app"}'; None for any other key."""
    with suppress(ValueError, TypeError):
        return dict(json.loads(key[2:])) if key.startswith("k:") else None
    return None


def covers_path(fields: Fields, path: Iterable[str], schema: Schema) -> bool:
    """Return whether the set has the field at `path`, or an enclosing value that is owned whole.

    A list item in the path is its first merge key in brackets: ("containers", "[app]", "image").
    """
    for step in path:
        is_item = step.startswith("[")
        if not fields or (is_item and not schema.keys):
            # The set says nothing below this value. That covers the rest of the path only if the
            # value is written whole: a list that is not merged, or an atomic object.
            return is_item or "atomic" in schema.options
        key = _key_of_list_item(fields, step, schema.keys[0]) if is_item else f"f:{step}"
        if key not in fields:
            return False
        fields = fields[key]
        schema = schema.item_schema if is_item else schema.field_schema(step)
    return True


def _key_of_list_item(fields: Fields, step: str, merge_key: str) -> str:
    """Return the "k:" key in `fields` for a path step such as "[app]"; empty if there is none."""
    key_by_step = {}
    for key in fields:
        merge_keys = _parse_item_key(key) or {}
        key_by_step[f"[{merge_keys.get(merge_key)}]"] = key
    return key_by_step.get(step, "")


def paths_present_in(fields: Fields, value: Any) -> Fields:
    """Return the field paths in `fields` that exist in `value`."""
    present = {
        key: paths_present_in(fields[key], child)
        for key, child, _ in paired_children(fields, value)
        if key in fields
    }
    return {ITSELF: {}, **present} if ITSELF in fields else present


def without_values(fields: Fields, value: Any, values: Mapping[str, Any]) -> Fields:
    """Return the field paths in `fields`, except those whose fields have certain values.

    `value` is the object that the paths refer to, and `values` has the values to look for. For
    example, `values={"replicas": 1}` drops the path "replicas" if the object has 1 replica. An
    ellipsis (...) in `values` matches anything.
    """
    kept = dict(fields)
    for name, unwanted in values.items():
        key = f"f:{name}"
        if key not in fields or not isinstance(value, dict):
            continue
        if isinstance(unwanted, dict):
            kept[key] = without_values(fields[key], value.get(name), unwanted)
            if kept[key].keys() <= {ITSELF}:  # No field is left inside this object.
                del kept[key]
        elif unwanted in (..., value.get(name)):
            del kept[key]
    return kept


def paired_children(fields: Fields, value: Any, twin: Any = None) -> Iterator[tuple[str, Any, Any]]:
    """Pair each field or list item of `value` with its counterpart in another value, `twin`.

    Yield (managedFields key, child of `value`, child of `twin`). The third element is None if
    `twin` has no counterpart. `fields` is needed for lists only: its "k:" keys show which merge
    keys identify the items. The key is empty for a list item that is not in `fields`.
    """
    if isinstance(value, dict):
        twin_fields = twin if isinstance(twin, dict) else {}
        for name, child in value.items():
            yield f"f:{name}", child, twin_fields.get(name)
    elif isinstance(value, list):
        parsed = {key: item for key in fields if (item := _parse_item_key(key)) is not None}
        # All items of a list have the same merge keys, so take their names from the first.
        key_names = tuple(next(iter(parsed.values()), ()))
        key_by_id = {merge_key_values(item, key_names): key for key, item in parsed.items()}
        twin_items = twin if isinstance(twin, list) else []
        twin_by_id = {merge_key_values(item, key_names): item for item in twin_items}
        for item in value:
            item_id = merge_key_values(item, key_names)
            yield key_by_id.get(item_id, ""), item, twin_by_id.get(item_id)
