"""The JSON patch (RFC 6902) that turns one API value into another."""

import copy
from collections.abc import Iterable, Iterator, Mapping
from typing import Any, TypeVar

import msgspec

from kschedx.model.api.meta import Struct

Operation = Mapping[str, Any]
T = TypeVar("T", bound=Struct)


def json_patch(before: Struct, after: Struct, path: str = "") -> tuple[Operation, ...]:
    """Return the JSON patch that turns `before` into `after`.

    `path` is the location of the value in the patched document. Lists are patched item by item,
    because items may have fields that kschedx does not read.
    """
    return tuple(operations(as_document(before), as_document(after), path))


def as_document(value: Struct) -> Any:
    """Return an API value as plain JSON data."""
    return msgspec.json.decode(msgspec.json.encode(value))


def operations(before: Any, after: Any, path: str = "") -> Iterator[Operation]:
    """Yield the JSON patch that turns one plain JSON value into another."""
    if before == after:
        return
    if isinstance(before, dict) and isinstance(after, dict):
        for key in [key for key in before if key not in after]:
            yield {"op": "remove", "path": f"{path}/{escape_key(key)}"}
        for key, value in after.items():
            place = f"{path}/{escape_key(key)}"
            if key in before:
                yield from operations(before[key], value, place)
            else:
                yield {"op": "add", "path": place, "value": value}
    elif isinstance(before, list) and isinstance(after, list):
        yield from _list_operations(list(before), after, path)
    else:
        yield {"op": "replace", "path": path, "value": after}


def _list_operations(items: list[Any], after: list[Any], path: str) -> Iterator[Operation]:
    if len(after) < len(items):
        kept = len(after)
        # From the last: each removal shifts the items behind it.
        for index in reversed(range(len(items))):
            if kept and items[index] == after[kept - 1]:
                kept -= 1
            else:
                del items[index]
                yield {"op": "remove", "path": f"{path}/{index}"}
    elif sorted(items, key=repr) == sorted(after, key=repr):
        for index, item in enumerate(after):
            position = items.index(item, index)
            if position != index:
                items.insert(index, items.pop(position))
                yield {"op": "move", "from": f"{path}/{position}", "path": f"{path}/{index}"}
    for index, (old, new) in enumerate(zip(items, after, strict=False)):
        yield from operations(old, new, f"{path}/{index}")
    for item in after[len(items) :]:
        yield {"op": "add", "path": f"{path}/-", "value": item}


def as_merge_patch(patch: Iterable[Operation]) -> dict[str, Any] | None:
    """Return the merge patch (RFC 7386) with the same effect; None if there may be none."""
    merged: dict[str, Any] = {}
    for operation in patch:
        *parents, last = keys = [unescape_key(key) for key in operation["path"].split("/")[1:]]
        in_list = any(key == "-" or key.isdigit() for key in keys)
        value = operation.get("value")
        if in_list or isinstance(value, Mapping) or operation["op"] in ("move", "test"):
            return None
        place = merged
        for key in parents:
            place = place.setdefault(key, {})
        place[last] = value
    return merged


def unescape_key(key: str) -> str:
    """Return the key that a part of a JSON pointer stands for."""
    return key.replace("~1", "/").replace("~0", "~")


def escape_key(key: str) -> str:
    """Escape a key for a JSON pointer."""
    return key.replace("~", "~0").replace("/", "~1")


def patched(document: Any, patch: Iterable[Operation]) -> Any:
    """Return a copy of the JSON data with the patch applied; None if a path does not exist.

    Operations of the kind "test" are skipped.
    """
    document = copy.deepcopy(document)
    try:
        for operation in patch:
            kind = operation["op"]
            value = copy.deepcopy(operation.get("value"))
            if kind in ("move", "remove", "replace"):
                parent, key = _locate(document, operation.get("from", operation["path"]))
                removed = parent.pop(key)
                value = removed if kind == "move" else value
            if kind in ("add", "move", "replace"):
                parent, key = _locate(document, operation["path"])
                if isinstance(parent, list):
                    parent.insert(key, value)
                else:
                    parent[key] = value
    except (LookupError, ValueError):
        return None
    return document


def apply_patch(value: T, patch: Iterable[Operation]) -> T:
    """Return a copy of an API value with the patch applied; unchanged if a path is missing."""
    document = patched(as_document(value), patch)
    return value if document is None else msgspec.convert(document, type(value))


def _locate(document: Any, pointer: str) -> tuple[Any, Any]:
    """Return the object or list that holds the value at a JSON pointer, and the key or index."""
    name, slash, rest = pointer[1:].partition("/")
    key: Any = unescape_key(name)
    if isinstance(document, list):
        key = len(document) if key == "-" else int(key)
    return _locate(document[key], slash + rest) if slash else (document, key)
