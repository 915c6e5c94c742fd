"""Sets of field paths, which say who has set what in an object.

They have the format of managedFields, such as
{"f:containers": {'k:{"name":"app"}': {".": {}, "f:image": {}}}}.

Upstream: structured-merge-diff fieldpath/set.go (v6).
"""

import json
from collections.abc import Iterable, Iterator, Mapping
from contextlib import suppress
from typing import Any, Final

from kschedx.model.api.schema import Schema

Fields = dict[str, Any]

ITSELF: Final = "."


def identity(item: Any, names: Iterable[str]) -> tuple[str, ...]:
    """Return the values of a list item's merge keys."""
    if not isinstance(item, dict):
        return (str(item),)
    return tuple(str(item.get(name, "TCP" if name == "protocol" else None)) for name in names)


def fields_of(value: Any, schema: Schema) -> Fields:
    """Return the set of all field paths in a value."""
    if isinstance(value, dict):
        return {f"f:{name}": fields_of(part, schema.of(name)) for name, part in value.items()}
    if not isinstance(value, list) or not schema.keys:
        return {}
    fields = {}
    for item in value:
        if isinstance(item, dict):
            key = _key(dict(zip(schema.keys, identity(item, schema.keys), strict=True)))
            fields[key] = {ITSELF: {}, **fields_of(item, schema.item)}
    return fields


def union(sets: Iterable[Fields]) -> Fields:
    """Return the union of several sets of field paths."""
    parts: dict[str, list[Fields]] = {}
    for fields in sets:
        for key, part in fields.items():
            if isinstance(part, dict):
                item = _item_of(key)
                parts.setdefault(key if item is None else _key(item), []).append(part)
    return {key: union(members) for key, members in parts.items()}


def _key(item: Mapping[str, Any]) -> str:
    """Return the canonical "k:" key that identifies a list item in managedFields."""
    return "k:" + json.dumps({k: str(item[k]) for k in sorted(item)}, separators=(",", ":"))


def _item_of(key: str) -> dict[str, Any] | None:
    with suppress(ValueError, TypeError):
        return dict(json.loads(key[2:])) if key.startswith("k:") else None
    return None


def covers(fields: Fields, path: Iterable[str], schema: Schema) -> bool:
    """Return whether the set has a field, or a value around it that is only written whole.

    A list item in the path is its first merge key in brackets, such as "[app]".
    """
    for part in path:
        is_item = part.startswith("[")
        if not fields or (is_item and not schema.keys):
            return is_item or "atomic" in schema.options
        key = f"f:{part}"
        if is_item:
            names = {f"[{(_item_of(each) or {}).get(schema.keys[0])}]": each for each in fields}
            key = names.get(part, "")
        if key not in fields:
            return False
        fields = fields[key]
        schema = schema.item if is_item else schema.of(part)
    return True


def within(fields: Fields, value: Any) -> Fields:
    """Return the field paths in `fields` that exist in `value`."""
    found = {
        key: within(fields[key], part)
        for key, part, _ in paired_parts(fields, value)
        if key in fields
    }
    return {ITSELF: {}, **found} if ITSELF in fields else found


def without_values(fields: Fields, value: Any, values: Mapping[str, Any]) -> Fields:
    """Return the field paths in `fields`, except those that have certain values.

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
            if kept[key].keys() <= {ITSELF}:
                del kept[key]
        elif unwanted in (..., value.get(name)):
            del kept[key]
    return kept


def paired_parts(fields: Fields, value: Any, twin: Any = None) -> Iterator[tuple[str, Any, Any]]:
    """Pair each field or list item of `value` with its counterpart in another value, `twin`.

    Yield (managedFields key, part of `value`, part of `twin`). The third element is None if `twin`
    has no counterpart.
    """
    if isinstance(value, dict):
        twins = twin if isinstance(twin, dict) else {}
        yield from ((f"f:{name}", part, twins.get(name)) for name, part in value.items())
    elif isinstance(value, list):
        items = {key: item for key in fields if (item := _item_of(key)) is not None}
        names = tuple(next(iter(items.values()), ()))
        keys = {identity(item, names): key for key, item in items.items()}
        others = {identity(item, names): item for item in (twin if isinstance(twin, list) else ())}
        for item in value:
            yield keys.get(identity(item, names), ""), item, others.get(identity(item, names))
