"""Computes and applies JSON patches (RFC 6902) and merge patches (RFC 7386).

kschedx tries a fix on its own copy of an object. The patch between the object before and after the
fix is what the user then gets in a `kubectl patch` command. An "API value" is an instance of a
`Struct`, such as a Pod, and a "document" is the same data as plain dicts and lists.
"""

import copy
from collections.abc import Iterable, Iterator, Mapping
from functools import reduce
from operator import getitem
from typing import Any

import msgspec

from kschedx.base.nested_values import address_of_pointer, escape_key, split_pointer
from kschedx.model.api.facts import FACTS_KEY
from kschedx.model.api.meta import ObjectMeta
from kschedx.model.api.struct import Struct

Operation = Mapping[str, Any]
"""One operation of a patch, such as {"op": "replace", "path": "/spec/replicas", "value": 3}."""


def json_patch(before: Struct, after: Struct, path: str = "") -> tuple[Operation, ...]:
    """Return the JSON patch that turns `before` into `after`.

    `path` is the location of the value in the patched document. Lists are patched item by item,
    because items may have fields that kschedx does not read.
    """
    return tuple(diff_documents(as_document(before), as_document(after), path))


def as_document(value: Struct) -> Any:
    """Return an API value as plain JSON data, without the facts that kschedx knows about it."""
    text = msgspec.json.encode(value)
    document = msgspec.json.decode(text)
    if FACTS_KEY.encode() in text:
        document.pop(FACTS_KEY, None)  # the value may itself be an ObjectMeta
        _remove_facts(document)
    return document


def _remove_facts(document: Any) -> None:
    """Remove the facts from all metadata in a document, and metadata that has nothing else."""
    if isinstance(document, list):
        for item in document:
            _remove_facts(item)
    elif isinstance(document, dict):
        for key, value in list(document.items()):
            if isinstance(value, dict) and isinstance(value.get(FACTS_KEY), dict):
                del value[FACTS_KEY]
                if not value:
                    del document[key]
            else:
                _remove_facts(value)


def diff_documents(before: Any, after: Any, path: str = "") -> Iterator[Operation]:
    """Yield the JSON patch that turns one plain JSON value into another."""
    if before == after:
        return
    if isinstance(before, dict) and isinstance(after, dict):
        removed_keys = [key for key in before if key not in after]
        for key in removed_keys:
            yield {"op": "remove", "path": f"{path}/{escape_key(key)}"}
        for key, value in after.items():
            child_path = f"{path}/{escape_key(key)}"
            if key in before:
                yield from diff_documents(before[key], value, child_path)
            else:
                yield {"op": "add", "path": child_path, "value": value}
    elif isinstance(before, list) and isinstance(after, list):
        yield from _list_operations(list(before), after, path)
    else:
        yield {"op": "replace", "path": path, "value": after}


def _list_operations(items: list[Any], after: list[Any], path: str) -> Iterator[Operation]:
    """Yield the operations that turn the list `items` into `after`. This modifies `items`."""
    if len(after) < len(items):
        yield from _remove_extra_items(items, after, path)
    elif sorted(items, key=repr) == sorted(after, key=repr):  # only the order differs
        yield from _reorder_items(items, after, path)
    for index in insertions(items, after):
        items.insert(index, after[index])
        yield {"op": "add", "path": f"{path}/{index}", "value": after[index]}
    # Patch the remaining items in place, and append those that are still missing.
    for index, (old, new) in enumerate(zip(items, after, strict=False)):
        yield from diff_documents(old, new, f"{path}/{index}")
    for item in after[len(items) :]:
        yield {"op": "add", "path": f"{path}/-", "value": item}


def insertions(before: list[Any], after: list[Any]) -> list[int]:
    """Return the indexes in `after` of the new items that precede an item of `before`.

    The result is empty unless `after` has all items of `before`, unchanged and in their order.
    """
    indexes = []
    kept_count = 0
    for index, item in enumerate(after):
        if kept_count == len(before):
            break
        if item == before[kept_count]:
            kept_count += 1
        else:
            indexes.append(index)
    return indexes if kept_count == len(before) else []


def _remove_extra_items(items: list[Any], after: list[Any], path: str) -> Iterator[Operation]:
    """Delete from `items` until it equals an end part of `after`, and yield each removal."""
    unmatched = len(after)  # the items of `after` that are not found yet are after[:unmatched]
    # Start at the end, because each removal shifts the items behind it.
    for index in reversed(range(len(items))):
        if unmatched and items[index] == after[unmatched - 1]:
            unmatched -= 1
        else:
            del items[index]
            yield {"op": "remove", "path": f"{path}/{index}"}


def _reorder_items(items: list[Any], after: list[Any], path: str) -> Iterator[Operation]:
    """Bring `items` into the order of `after`, which has the same items, and yield each move."""
    for index, item in enumerate(after):
        position = items.index(item, index)
        if position != index:
            items.insert(index, items.pop(position))
            yield {"op": "move", "from": f"{path}/{position}", "path": f"{path}/{index}"}


def merge_patch_between(old: Any, new: Any) -> Any:
    """Return the JSON merge patch that turns `old` into `new`. A null in it removes a field."""
    if not (isinstance(old, dict) and isinstance(new, dict)):
        return new
    changed = (key for key in {**old, **new} if old.get(key) != new.get(key))
    return {key: merge_patch_between(old.get(key), new.get(key)) for key in changed}


def merge_patched(document: Any, patch: Any) -> Any:
    """Apply a merge patch (RFC 7386), which replaces every list as a whole."""
    if not isinstance(patch, dict):
        return patch
    stored = document if isinstance(document, dict) else {}
    merged = {key: merge_patched(stored.get(key), value) for key, value in patch.items()}
    return {key: value for key, value in {**stored, **merged}.items() if value is not None}


def as_merge_patch(patch: Iterable[Operation]) -> dict[str, Any] | None:
    """Convert a JSON patch to a merge patch (RFC 7386); None if that might change its effect."""
    merge_patch: dict[str, Any] = {}
    for operation in patch:
        keys = split_pointer(operation["path"])
        *parent_keys, last_key = keys
        in_list = any(key == "-" or key.isdigit() for key in keys)
        value = operation.get("value")  # None for "remove", and null also removes in a merge patch
        # A merge patch cannot address a list's item, and it merges a map instead of replacing it.
        if in_list or isinstance(value, Mapping) or operation["op"] in ("move", "test"):
            return None
        parent = merge_patch
        for key in parent_keys:
            parent = parent.setdefault(key, {})
        parent[last_key] = value
    return merge_patch


def patched_document(document: Any, patch: Iterable[Operation]) -> Any:
    """Return a copy of the JSON data with the patch applied; None if a path does not exist.

    Operations of the kind "test" are skipped.
    """
    document = copy.deepcopy(document)
    try:
        for operation in patch:
            kind = operation["op"]
            value = copy.deepcopy(operation.get("value"))
            # A "move" or a "replace" is a removal that is followed by an addition.
            if kind in ("move", "remove", "replace"):
                *steps, key = address_of_pointer(operation.get("from", operation["path"]), document)
                parent = reduce(getitem, steps, document)
                removed = parent[key]
                del parent[key]
                if kind == "move":
                    value = removed
            if kind in ("add", "move", "replace"):
                *steps, key = address_of_pointer(operation["path"], document)
                parent = reduce(getitem, steps, document)
                if isinstance(parent, list) and isinstance(key, int):
                    parent.insert(key, value)
                else:
                    parent[key] = value
    except LookupError, TypeError, ValueError:
        return None
    return document


def apply_patch[T: Struct](value: T, patch: Iterable[Operation]) -> T:
    """Return a copy of an API value with the patch applied; unchanged if a path is missing."""
    document = patched_document(as_document(value), patch)
    if document is None:
        return value
    return with_facts_of(value, msgspec.convert(document, type(value)))


def with_facts_of[T: Struct](source: Any, converted: T) -> T:
    """Give back its facts to a value that was converted from the document of `source`."""
    if isinstance(converted, ObjectMeta):
        return msgspec.structs.replace(converted, facts=source.facts)
    restored = {}
    for name in converted.__struct_fields__:
        old = getattr(source, name)
        new = getattr(converted, name)
        if isinstance(new, Struct) and type(old) is type(new):
            part = with_facts_of(old, new)
            if part != new:  # msgspec omits a default only if it is the very same value
                restored[name] = part
    return msgspec.structs.replace(converted, **restored)
