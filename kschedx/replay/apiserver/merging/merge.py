"""Merging of a manifest into a stored object, and removal of the fields that it has dropped.

These are the two halves of `kubectl apply`, on plain JSON values. A client-side and a server-side
apply differ in details, such as the meaning of null and the order of list items. Throughout, `new`
is a value of the manifest, and `live` is the stored value at the same place.

`Fields` is a set of field paths in the format of managedFields. In its keys, "f:NAME" is a field
and "k:..." is a list item. `schema.keys` names the fields that identify the items of a merged list.
`schema.options` has the merge strategies: an "atomic" value is replaced as a whole in a server-side
apply.

Upstream: apimachinery pkg/util/strategicpatch/patch.go, CreateThreeWayMergePatch (v0.35.4);
structured-merge-diff merge/update.go (v6).
Differences: `$patch` and other directives in a manifest are ignored. A server-side apply removes a
field if the manifest now has {} for it; here it stays, empty. The lists of a custom kind are always
replaced, although its definition may let a server-side apply merge them.
"""

from collections import Counter, deque
from collections.abc import Iterable, Iterator, Sequence
from typing import Any, Final

from kschedx.model.api.quantity import is_quantity, to_nano
from kschedx.model.api.schema import Schema
from kschedx.model.snapshot.admission.field_sets import (
    ITSELF,
    Fields,
    fields_of,
    merge_key_values,
    paired_children,
)

_EMPTY_VALUES: Final = frozendict() | {"{}string": "", "{}quantity": "0"}
"""What a server-side apply stores for a null, in a map of strings and in a map of quantities."""
_KEEPS_ONLY_STATED: Final = frozenset({"retainKeys", "replace"})
"""The patch strategies with which a client-side apply drops the keys that the manifest lacks."""


def merge_manifest(new: Any, live: Any, schema: Schema, *, client_side: bool) -> Any:
    """Merge the manifest's value `new` into the stored value `live`.

    A null in `new` removes the field. A server-side apply has two exceptions. It ignores the null
    if the field is a map or list that is merged item by item. In a map, it stores an empty value.
    """
    if new is None and not client_side and _is_merged_by_parts(live, schema):
        return live
    if isinstance(new, dict):
        stored = live if isinstance(live, dict) else {}
        if not client_side and (empty := _EMPTY_VALUES.get(schema.type)) is not None:
            new = {key: empty if value is None else value for key, value in new.items()}
        merged = {
            key: merge_manifest(
                value, stored.get(key), schema.field_schema(key), client_side=client_side
            )
            for key, value in new.items()
        }
        keeps_stored_keys = schema.options.isdisjoint(
            _KEEPS_ONLY_STATED if client_side else ("atomic",)
        )
        if keeps_stored_keys:
            merged = {**stored, **merged}
        return {key: value for key, value in merged.items() if value is not None}
    if not (isinstance(new, list) and isinstance(live, list)):
        return without_ignored_nulls(new, None, schema) if client_side else new
    if schema.merges_items(client_side=client_side):
        return _merge_keyed_list(new, live, schema, client_side=client_side)
    # A list without merge keys is replaced, unless it is merged as a set, like `finalizers`.
    return _merge_as_set(new, live) if "merge" in schema.options else new


def without_ignored_nulls(new: Any, live: Any, schema: Schema) -> Any:
    """Return a manifest's value without the nulls that a client-side apply ignores.

    A null is ignored if it has nothing to remove. But what goes into a stored list, as a new item
    or as the whole list, is stored as it is written.
    """
    if isinstance(new, dict):
        stored = live if isinstance(live, dict) else {}
        return {
            key: without_ignored_nulls(value, stored.get(key), schema.field_schema(key))
            for key, value in new.items()
            if value is not None or key in stored
        }
    if not isinstance(new, list):
        return new
    if not isinstance(live, list):
        return [without_ignored_nulls(item, None, schema.item_schema) for item in new]
    stored_items = by_merge_key(live, schema) if schema.merges_items(client_side=True) else {}
    return [
        without_ignored_nulls(item, stored_items[key], schema.item_schema)
        if key in stored_items
        else item
        for key, item in by_merge_key(new, schema).items()
    ]


def merge_strategic(patch: Any, live: Any, schema: Schema) -> Any:
    """Merge a strategic merge patch that has no directives, such as `$patch`, into `live`.

    Unlike an apply, this ignores the strategy retainKeys, and keeps the keys that the patch lacks.
    """
    if isinstance(patch, dict):
        stored = live if isinstance(live, dict) and "replace" not in schema.options else {}
        merged = {
            key: merge_strategic(value, stored.get(key), schema.field_schema(key))
            for key, value in patch.items()
        }
        return {key: value for key, value in {**stored, **merged}.items() if value is not None}
    if not (isinstance(patch, list) and isinstance(live, list) and "merge" in schema.options):
        return patch
    if not schema.keys:
        return _merge_as_set(patch, live)
    stored_items = by_merge_key(live, schema)
    patched_items = {
        key: merge_strategic(item, stored_items.get(key), schema.item_schema)
        for key, item in by_merge_key(patch, schema).items()
    }
    # The items are merged already. The last step only puts them in the order of an apply.
    patched_live = [patched_items.get(key, item) for key, item in stored_items.items()]
    return _merge_keyed_list(list(patched_items.values()), patched_live, schema, client_side=True)


def _merge_as_set(new: list[Any], live: list[Any]) -> list[Any]:
    return [*new, *(item for item in live if item not in new)]


def _is_merged_by_parts(value: Any, schema: Schema) -> bool:
    """Return whether a server-side apply merges this value instead of replacing it."""
    return bool(schema.keys) or (isinstance(value, dict) and "atomic" not in schema.options)


def _merge_keyed_list(
    new: Sequence[Any], live: Sequence[Any], schema: Schema, *, client_side: bool
) -> Any:
    """Merge two lists whose items are identified by merge keys, such as a container's name."""
    stored = by_merge_key(live, schema)
    merged: dict[tuple[str, ...], Any] = {}
    for numbered_key, item in by_merge_key(new, schema).items():
        key = numbered_key
        if client_side and numbered_key not in stored:
            # A patch cannot add a second item with the same key: it is merged into the first.
            key = (*numbered_key[:-1], "1")
        existing = merged.get(key, stored.get(key))
        if client_side and existing is None:
            merged[key] = item  # A new item is stored as it is written, even with its nulls.
        else:
            merged[key] = merge_manifest(
                item, existing, schema.item_schema, client_side=client_side
            )
    if client_side and list(merged.values()) != live:
        merged = _group_by_first_key(merged)
    return _with_unmentioned_items(merged, stored)


def _group_by_first_key(items: dict[tuple[str, ...], Any]) -> dict[tuple[str, ...], Any]:
    """Move the items with the same first merge key next to each other, as kubectl does.

    An example are the two ports 53 for TCP and UDP.
    """
    first_position: dict[str, int] = {}
    for position, key in enumerate(items):
        first_position.setdefault(key[0], position)
    ordered_keys = sorted(items, key=lambda item_key: first_position[item_key[0]])
    return {key: items[key] for key in ordered_keys}


def _with_unmentioned_items(
    merged: dict[tuple[str, ...], Any], stored: dict[tuple[str, ...], Any]
) -> list[Any]:
    """Return the `merged` items in their order, with the other `stored` items in between.

    A stored item that the manifest does not mention goes before the first merged item that it
    preceded in the stored list, or else at the end.
    """
    unmentioned = deque(key for key in stored if key not in merged)
    stored_position = {key: position for position, key in enumerate(stored)}
    items = []
    for key, item in merged.items():
        while unmentioned and stored_position[unmentioned[0]] < stored_position.get(key, -1):
            items.append(stored[unmentioned.popleft()])
        items.append(item)
    return [*items, *(stored[key] for key in unmentioned)]


def by_merge_key(items: Iterable[Any], schema: Schema) -> dict[tuple[str, ...], Any]:
    """Index list items by the values of their merge keys, such as a container's name.

    Each key ends with a counter that tells duplicates apart: ("app", "1"), then ("app", "2").
    """
    seen: Counter[tuple[str, ...]] = Counter()
    keyed = {}
    for item in items:
        key = merge_key_values(item, schema.keys)
        seen[key] += 1
        keyed[*key, str(seen[key])] = item
    return keyed


def remove_dropped_fields(
    live: Any, owned: Fields, others: Fields, new: Any, schema: Schema
) -> Any:
    """Return the stored value `live` without the fields that the manifest `new` has dropped.

    A field is dropped if the last apply set it (`owned`) and `new` omits it. It stays if another
    manager also owns it (`others`). A map that `new` sets to null loses only the keys in `owned`.
    """
    kept = []
    for key, live_part, new_part in paired_children(owned, live, new):
        if key not in owned:
            kept.append((key, live_part))
            continue
        part_schema = _schema_of_part(schema, key)
        shared = others.get(key)
        # An item of a list stays if others own the item itself, and not only fields in it.
        is_shared = shared is not None and (ITSELF in shared or not key.startswith("k:"))
        if new_part is not None or is_shared:
            rest = remove_dropped_fields(live_part, owned[key], shared or {}, new_part, part_schema)
            kept.append((key, rest))
            continue
        is_explicit_null = isinstance(new, dict) and key[2:] in new
        if is_explicit_null and _is_merged_by_parts(live_part, part_schema):
            rest = remove_dropped_fields(live_part, owned[key], shared or {}, None, part_schema)
            if rest:
                kept.append((key, rest))
    if isinstance(live, dict):
        return {key.removeprefix("f:"): part for key, part in kept}
    return [part for _, part in kept] if isinstance(live, list) else live


def _schema_of_part(schema: Schema, key: str) -> Schema:
    """Return the schema of the field or the list item that a key of managedFields names."""
    return schema.field_schema(key[2:]) if key.startswith("f:") else schema.item_schema


def expand_atomic_maps(fields: Fields, live: Any, schema: Schema) -> Fields:
    """Expand the atomic maps in `fields`, such as nodeSelector, into their individual keys.

    managedFields lists such a map as a whole, but a client-side apply removes single keys.
    """
    expanded = dict(fields)
    for key, part, _ in paired_children(fields, live):
        part_schema = _schema_of_part(schema, key)
        if key in fields and "atomic" in part_schema.options:
            expanded[key] = fields_of(part, part_schema)
        elif key in fields:
            expanded[key] = expand_atomic_maps(fields[key], part, part_schema)
    return expanded


def overwritten_fields(
    fields: Fields, live: Any, new: Any, schema: Schema, path: Sequence[str] = ()
) -> Iterator[str]:
    """Yield the paths in `fields` that the manifest overwrites, such as "spec.replicas".

    `live` holds the stored values, and `new` holds the values in the manifest.
    """
    for key, live_part, new_part in paired_children(fields, live, new):
        name = key.removeprefix("f:")
        is_in_manifest = new_part is not None or (isinstance(new, dict) and name in new)
        if key not in fields or not is_in_manifest:
            continue
        part_schema = _schema_of_part(schema, key)
        is_list_item = name == key  # only the key of a field has the prefix "f:"
        part_path = path if is_list_item else (*path, name)
        has_owned_items = isinstance(live_part, list) and fields[key]
        if _is_merged_by_parts(live_part, part_schema) or has_owned_items:
            yield from overwritten_fields(fields[key], live_part, new_part, part_schema, part_path)
        elif values_differ(live_part, new_part):
            yield ".".join(part_path)


def values_differ(live: Any, new: Any) -> bool:
    """Return whether two values differ. Quantities are compared by their amount."""
    if all(isinstance(value, str | int | float) and is_quantity(value) for value in (live, new)):
        return to_nano(live) != to_nano(new)
    return bool(live != new)
