"""Merging of a manifest into a stored object, and removal of the fields that it has dropped.

Upstream: apimachinery pkg/util/strategicpatch/patch.go, CreateThreeWayMergePatch (v0.35.4);
structured-merge-diff merge/update.go (v6).
Differences: `$patch` and other directives in a manifest are ignored. A server-side apply removes a
field if the manifest now has {} for it; here it stays, empty. The lists of a custom kind are always
replaced, although its definition may let a server-side apply merge them.
"""

from collections import Counter
from collections.abc import Iterable, Iterator, Sequence
from typing import Any, Final

from kschedx.model.api.quantity import is_quantity, to_nano
from kschedx.model.api.schema import Schema
from kschedx.model.snapshot.admission.field_sets import (
    ITSELF,
    Fields,
    fields_of,
    identity,
    paired_parts,
)

_EMPTY_VALUES: Final = {"{}string": "", "{}quantity": "0"}
_KEEPS_ONLY_STATED: Final = frozenset({"retainKeys", "replace"})


def merge_manifest(new: Any, live: Any, schema: Schema, *, client_side: bool) -> Any:
    """Merge the manifest's value `new` into the stored value `live`.

    A null in `new` removes the field. A server-side apply has two exceptions. It ignores the null
    if the field is a map or list that is merged item by item. In a map, it stores an empty value.
    """
    if new is None and not client_side and _has_parts(live, schema):
        return live
    if isinstance(new, dict):
        stored = live if isinstance(live, dict) else {}
        if not client_side and (empty := _EMPTY_VALUES.get(schema.type)) is not None:
            new = {key: empty if part is None else part for key, part in new.items()}
        parts = {
            key: merge_manifest(part, stored.get(key), schema.of(key), client_side=client_side)
            for key, part in new.items()
        }
        if schema.options.isdisjoint(_KEEPS_ONLY_STATED if client_side else ("atomic",)):
            parts = {**stored, **parts}
        return {key: part for key, part in parts.items() if part is not None}
    if not (isinstance(new, list) and isinstance(live, list)):
        return without_idle_nulls(new, None, schema) if client_side else new
    if schema.merges_items(client_side=client_side):
        return _list(new, live, schema, client_side=client_side)
    return _with_others(new, live) if "merge" in schema.options else new


def without_idle_nulls(new: Any, live: Any, schema: Schema) -> Any:
    """Return a manifest's value without the nulls that a client-side apply ignores.

    A null is ignored if it has nothing to remove. But what goes into a stored list, as a new item
    or as the whole list, is stored as it is written.
    """
    if isinstance(new, dict):
        stored = live if isinstance(live, dict) else {}
        return {
            key: without_idle_nulls(part, stored.get(key), schema.of(key))
            for key, part in new.items()
            if part is not None or key in stored
        }
    if not isinstance(new, list):
        return new
    if not isinstance(live, list):
        return [without_idle_nulls(item, None, schema.item) for item in new]
    items = by_merge_key(live, schema) if schema.merges_items(client_side=True) else {}
    return [
        without_idle_nulls(item, items[key], schema.item) if key in items else item
        for key, item in by_merge_key(new, schema).items()
    ]


def merge_strategic(patch: Any, live: Any, schema: Schema) -> Any:
    """Merge a strategic merge patch that has no directives. Unlike an apply, it keeps all keys."""
    if isinstance(patch, dict):
        stored = live if isinstance(live, dict) and "replace" not in schema.options else {}
        parts = {key: merge_strategic(patch[key], stored.get(key), schema.of(key)) for key in patch}
        return {key: part for key, part in {**stored, **parts}.items() if part is not None}
    if not (isinstance(patch, list) and isinstance(live, list) and "merge" in schema.options):
        return patch
    if not schema.keys:
        return _with_others(patch, live)
    by_key = by_merge_key(live, schema)
    items = by_merge_key(patch, schema).items()
    merged = {key: merge_strategic(item, by_key.get(key), schema.item) for key, item in items}
    in_place = [merged.get(key, item) for key, item in by_key.items()]
    return _list(list(merged.values()), in_place, schema, client_side=True)


def _with_others(new: list[Any], live: list[Any]) -> list[Any]:
    return [*new, *(item for item in live if item not in new)]


def _has_parts(value: Any, schema: Schema) -> bool:
    """Return whether a server-side apply merges this value instead of replacing it."""
    return bool(schema.keys) or (isinstance(value, dict) and "atomic" not in schema.options)


def _list(new: Sequence[Any], live: Sequence[Any], schema: Schema, *, client_side: bool) -> Any:
    stored = by_merge_key(live, schema)
    stated: dict[tuple[str, ...], Any] = {}
    for numbered, item in by_merge_key(new, schema).items():
        # A patch cannot add a second item with the same key: the server merges the two.
        key = (*numbered[:-1], "1") if client_side and numbered not in stored else numbered
        before = stated.get(key, stored.get(key))
        if client_side and before is None:
            stated[key] = item  # with its nulls
        else:
            stated[key] = merge_manifest(item, before, schema.item, client_side=client_side)
    if client_side and list(stated.values()) != live:
        # kubectl puts items whose first key is the same next to each other, such as two ports 53.
        first = {key[0]: number for number, key in reversed(list(enumerate(stated)))}
        stated = dict(sorted(stated.items(), key=lambda item: first[item[0][0]]))
    others = [key for key in stored if key not in stated]
    place = {key: number for number, key in enumerate(stored)}
    items = []
    done = 0
    for key, item in stated.items():
        while done < len(others) and place[others[done]] < place.get(key, -1):
            items.append(stored[others[done]])
            done += 1
        items.append(item)
    return [*items, *(stored[key] for key in others[done:])]


def by_merge_key(items: Iterable[Any], schema: Schema) -> dict[tuple[str, ...], Any]:
    """Index list items by their merge key. Duplicate keys are numbered in order."""
    seen: Counter[tuple[str, ...]] = Counter()
    keyed = {}
    for item in items:
        key = identity(item, schema.keys)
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
    for key, part, stated in paired_parts(owned, live, new):
        also = others.get(key)
        inner = _schema_of_part(schema, key)
        # An item of a list stays if others own the item itself, and not only fields in it.
        stays = also is not None and (ITSELF in also or not key.startswith("k:"))
        if key not in owned:
            kept.append((key, part))
        elif stated is not None or stays:
            kept.append((key, remove_dropped_fields(part, owned[key], also or {}, stated, inner)))
        elif isinstance(new, dict) and key[2:] in new and _has_parts(part, inner):
            left = remove_dropped_fields(part, owned[key], also or {}, None, inner)
            if left:
                kept.append((key, left))
    if isinstance(live, dict):
        return {key.removeprefix("f:"): part for key, part in kept}
    return [part for _, part in kept] if isinstance(live, list) else live


def _schema_of_part(schema: Schema, key: str) -> Schema:
    return schema.of(key[2:]) if key.startswith("f:") else schema.item


def with_keys_of_maps(fields: Fields, live: Any, schema: Schema) -> Fields:
    """Expand the atomic maps in `fields`, such as nodeSelector, into their individual keys.

    managedFields lists such a map as a whole, but a client-side apply removes single keys.
    """
    expanded = dict(fields)
    for key, part, _ in paired_parts(fields, live):
        inner = _schema_of_part(schema, key)
        if key in fields and "atomic" in inner.options:
            expanded[key] = fields_of(part, inner)
        elif key in fields:
            expanded[key] = with_keys_of_maps(fields[key], part, inner)
    return expanded


def overwritten_fields(
    fields: Fields, live: Any, new: Any, schema: Schema, path: Sequence[str] = ()
) -> Iterator[str]:
    """Yield the paths in `fields` that the manifest overwrites, such as "spec.replicas".

    `live` holds the stored values, and `new` holds the values in the manifest.
    """
    for key, part, stated in paired_parts(fields, live, new):
        name = key.removeprefix("f:")
        inner = _schema_of_part(schema, key)
        is_stated = isinstance(new, dict) and name in new
        if key not in fields or (stated is None and not is_stated):
            continue
        below = path if name == key else (*path, name)
        if _has_parts(part, inner) or (isinstance(part, list) and fields[key]):
            yield from overwritten_fields(fields[key], part, stated, inner, below)
        elif differs(part, stated):
            yield ".".join(below)


def differs(live: Any, new: Any) -> bool:
    """Return whether two values differ. Quantities are compared by their amount."""
    if all(isinstance(each, str | int | float) and is_quantity(each) for each in (live, new)):
        return to_nano(live) != to_nano(new)
    return bool(live != new)
