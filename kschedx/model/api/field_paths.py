"""Reads and changes one field of a manifest, given as plain dicts and lists, by the field's path.

A path such as ("spec", "containers", "[web]", "image") identifies an item of a list by its name
where it can. It therefore finds the same container in two versions of a manifest, even if the order
of the containers differs.
"""

from collections.abc import Iterator
from typing import Any, Final

Path = tuple[str, ...]
"""A field's path. A segment is a map's key, or "[NAME]" or "[INDEX]" in a list."""
_ITEM_KEYS: Final = ("name", "containerPort", "port", "mountPath", "devicePath", "topologyKey")
"""The fields that can hold the NAME of a list's item. Kubernetes uses them as merge keys."""


def is_list_segment(segment: str) -> bool:
    """Return whether a segment of a path stands for an item of a list."""
    return segment.startswith("[")


def _find_named(items: list[Any], segment: str) -> int | None:
    """Return the index of the item that "[NAME]" refers to; None if there is none."""
    name = segment[1:-1]
    for index, item in enumerate(items):
        if isinstance(item, dict) and any(str(item.get(key)) == name for key in _ITEM_KEYS):
            return index
    return None


def _find_index(items: list[Any], segment: str) -> int | None:
    """Return the index of the item that "[NAME]" or "[INDEX]" refers to; None if there is none."""
    # Names come first, because a name can be a number, such as a port.
    if (index := _find_named(items, segment)) is not None:
        return index
    name = segment[1:-1]
    return int(name) if name.isdecimal() and int(name) < len(items) else None


def _find_key(value: Any, segment: str) -> Any:
    """Return the key or index in `value` that a segment refers to; None if `value` lacks it."""
    if isinstance(value, list) and is_list_segment(segment):
        return _find_index(value, segment)
    return segment if isinstance(value, dict) and segment in value else None


def resolve_path_keys(document: Any, path: Path) -> tuple[str | int, ...]:
    """Turn a path into plain keys and indexes, such as ("spec", "containers", 0, "image").

    The result ends before the first segment that the document lacks.
    """
    if not path:
        return ()
    key = _find_key(document, path[0])
    if key is None:
        return ()
    return key, *resolve_path_keys(document[key], path[1:])


def field_at(document: Any, path: Path) -> Any:
    """Return the value of a field; None if the document lacks it."""
    for segment in path:
        if (key := _find_key(document, segment)) is None:
            return None
        document = document[key]
    return document


def with_field(document: Any, path: Path, value: Any) -> Any:
    """Return a copy of the document in which the field at `path` has this value.

    Missing parent maps are created, but if the field is inside a list item that is missing, nothing
    changes. A `value` of None removes the field, and also the parents that are then empty.
    """
    if not path:
        return value
    segment = path[0]
    key = _find_key(document, segment)
    if key is None:
        is_inside_missing_item = is_list_segment(segment) and len(path) > 1
        if value is None or is_inside_missing_item:
            return document

    old_child = None if key is None else document[key]
    new_child = with_field(old_child, path[1:], value)
    removes_child = value is None and not new_child
    if is_list_segment(segment):
        items = document if isinstance(document, list) else []
        index = len(items) if key is None else key
        replacement = [] if removes_child else [new_child]
        return [*items[:index], *replacement, *items[index + 1 :]]

    fields = dict(document) if isinstance(document, dict) else {}
    fields[segment] = new_child
    if removes_child:
        del fields[segment]
    return fields


def items_before(document: Any, path: Path) -> Path | None:
    """Return the segments of the list items that precede the one at `path`, the nearest first.

    Return None unless the document has an item there that a merge key identifies.
    """
    items = field_at(document, path[:-1])
    index = _find_key(items, path[-1]) if path and isinstance(items, list) else None
    if index is None:
        return None
    keys = (key for key in _ITEM_KEYS if f"[{field_at(items[index], (key,))}]" == path[-1])
    if (key := next(keys, None)) is None:
        return None
    return tuple(f"[{field_at(item, (key,))}]" for item in reversed(items[:index]))


def with_item_after(document: Any, path: Path, item: Any, predecessors: Path) -> Any:
    """Like `with_field`, but put a new list item after the first of `predecessors` that is there.

    If the list has none of them, the item becomes its first.
    """
    items = field_at(document, path[:-1])
    if not isinstance(items, list) or _find_named(items, path[-1]) is not None:
        return with_field(document, path, item)
    indexes = (_find_named(items, segment) for segment in predecessors)
    position = next((index + 1 for index in indexes if index is not None), 0)
    return with_field(document, path[:-1], [*items[:position], item, *items[position:]])


def leaves_in(value: Any, path: Path = ()) -> Iterator[tuple[Path, Any]]:
    """Yield (path, value) for each string, number and boolean in a document, at any depth.

    `path` is the location of `value` itself, with which all yielded paths begin.
    """
    if isinstance(value, dict):
        for key, child in value.items():
            yield from leaves_in(child, (*path, str(key)))
    elif isinstance(value, list):
        for index, item in enumerate(value):
            # An item that has nothing but a name is identified by its index.
            has_several_fields = isinstance(item, dict) and len(item) > 1
            name = item.get("name", index) if has_several_fields else index
            yield from leaves_in(item, (*path, f"[{name}]"))
    elif value is not None:
        yield path, value
