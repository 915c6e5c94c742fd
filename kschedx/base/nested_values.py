"""Reads and writes plain values, which are nested dicts, lists and scalars, at an address.

An *address* is the steps that lead to a value, such as ("spec", "containers", 0, "image"). The
functions that read and write also take it as a dotted path: "spec.containers.0.image".

A step "[web]" identifies an item of a list by its name. It therefore finds the same container in
two versions of a manifest, even if the order of the containers differs.

No function modifies its arguments.
"""

import re
from collections.abc import Iterable, Iterator
from functools import lru_cache
from typing import Any, Final

type Address[Step = str | int] = tuple[Step, ...]
"""The keys and indexes that lead to one value.

An `Address[str]` has no numbers: it writes an item of a list as "[NAME]" or "[INDEX]".
"""
ABSENT: Final = sentinel("ABSENT")
"""Stands for a value that does not exist. None cannot do that, because it stands for null."""
_ITEM_KEYS: Final = ("name", "containerPort", "port", "mountPath", "devicePath", "topologyKey")
"""The fields that can hold the NAME of a list's item. Kubernetes uses them as merge keys."""


# Dotted paths and JSON pointers.


@lru_cache(maxsize=4096)
def split_path(path: str) -> Address[str]:
    """Split a path at its dots, except those after a backslash."""
    return tuple(segment.replace("\\", "") for segment in re.split(r"(?<!\\)\.", path))


def split_pointer(pointer: str) -> Address[str]:
    """Return the keys of a JSON pointer (RFC 6901), such as "/metadata/labels/example.com~1app"."""
    return tuple(key.replace("~1", "/").replace("~0", "~") for key in pointer.split("/")[1:])


def escape_key(key: str) -> str:
    """Escape a key for a JSON pointer."""
    return key.replace("~", "~0").replace("/", "~1")


def pointer_to(address: Iterable[str | int]) -> str:
    """Return the JSON pointer for an address that has only keys and indexes."""
    return "".join(f"/{escape_key(str(step))}" for step in address)


def address_of_pointer(pointer: str, document: Any) -> Address:
    """Return the address for a JSON pointer, such as "/spec/tolerations/0". It need not exist.

    A number is an index, unless `document` has a map there. As for the API server, a negative
    index counts from the end.
    """
    address: Address = ()
    for key in split_pointer(pointer):
        parent = value_at(document, address)
        if isinstance(parent, dict):
            address += (key,)
        elif key == "-":  # the position after the last item
            address += (len(list_or_empty(parent)),)
        else:
            address += (int(key) if re.fullmatch(r"[+-]?\d{1,18}", key) else key,)
    return address


def path_from_segments(segments: Iterable[str | int]) -> Address[str]:
    """Return a path in which each index of a list is text, such as "[0]" for 0."""
    return tuple(f"[{segment}]" if isinstance(segment, int) else segment for segment in segments)


def is_list_segment(segment: str) -> bool:
    """Return whether a step has the form "[NAME]" or "[INDEX]"."""
    return segment.startswith("[")


# Reading.


def _find_named(items: list[Any], segment: str) -> int | None:
    """Return the index of the item that "[NAME]" refers to; None if there is none."""
    name = segment[1:-1]
    for index, item in enumerate(items):
        if isinstance(item, dict) and any(str(item.get(key)) == name for key in _ITEM_KEYS):
            return index
    return None


def _find_key(value: Any, step: str | int) -> Any:
    """Return the key or index in `value` that a step refers to; ABSENT if `value` lacks it."""
    if isinstance(value, dict):
        return step if step in value else ABSENT
    if not isinstance(value, list):
        return ABSENT
    if isinstance(step, str) and is_list_segment(step):
        # Names come first, because a name can be a number, such as a port.
        if (index := _find_named(value, step)) is not None:
            return index
        step = step[1:-1]
    if isinstance(step, str) and step.isdecimal():
        step = int(step)
    return step if isinstance(step, int) and -len(value) <= step < len(value) else ABSENT


def resolve_path_keys(document: Any, address: Address) -> Address:
    """Turn an address into plain keys and indexes, such as ("spec", "containers", 0, "image").

    The result ends before the first step that the document lacks.
    """
    if not address:
        return ()
    key = _find_key(document, address[0])
    if key is ABSENT:
        return ()
    return key, *resolve_path_keys(document[key], address[1:])


def value_at(document: Any, address: Address | str, default: Any = None) -> Any:
    """Return the value at an address or a dotted path; `default` if the document lacks it."""
    for step in split_path(address) if isinstance(address, str) else address:
        if (key := _find_key(document, step)) is ABSENT:
            return default
        document = document[key]
    return document


def text_at(document: Any, address: Address | str) -> str:
    """Return the scalar at an address as a string; empty if anything else is there."""
    value = value_at(document, address)
    return str(value) if isinstance(value, str | int | float) else ""


def items_at(document: Any, address: Address | str) -> list[dict[str, Any]]:
    """Return the mappings in the list at an address; none if anything else is there."""
    return mappings_in_list(value_at(document, address))


def mapping_or_empty(value: Any) -> dict[str, Any]:
    """Return `value` if it is a dictionary, and otherwise an empty one."""
    return value if isinstance(value, dict) else {}


def list_or_empty(value: Any) -> list[Any]:
    """Return `value` if it is a list, and otherwise an empty list."""
    return value if isinstance(value, list) else []


def mappings_in_list(value: Any) -> list[dict[str, Any]]:
    """Return the items of `value` that are mappings; none if `value` is not a list."""
    return [each for each in list_or_empty(value) if isinstance(each, dict)]


def has_any_value(value: Any) -> bool:
    """Return whether a value is more than nested maps whose values are all empty or false."""
    return any(map(has_any_value, value.values())) if isinstance(value, dict) else bool(value)


def leaves_in(value: Any, path: Address[str] = ()) -> Iterator[tuple[Address[str], Any]]:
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


def items_before(document: Any, path: Address[str]) -> Address[str] | None:
    """Return the segments of the list items that precede the one at `path`, the nearest first.

    Return None unless the document has an item there that a merge key identifies.
    """
    items = value_at(document, path[:-1])
    index = _find_key(items, path[-1]) if path and isinstance(items, list) else ABSENT
    if index is ABSENT:
        return None
    keys = (key for key in _ITEM_KEYS if f"[{value_at(items[index], (key,))}]" == path[-1])
    if (key := next(keys, None)) is None:
        return None
    return tuple(f"[{value_at(item, (key,))}]" for item in reversed(items[:index]))


# Writing.


def with_value_at(document: Any, address: Address | str, value: Any) -> Any:
    """Return a copy of the document that has `value` at the address. Missing parents are added.

    If `value` is ABSENT, the entry at the address is removed.
    """
    steps = split_path(address) if isinstance(address, str) else address
    if not steps:
        return value
    if value is ABSENT and value_at(document, steps, ABSENT) is ABSENT:
        return document
    child = with_value_at(value_at(document, steps[:1]), steps[1:], value)
    if (key := _find_key(document, steps[0])) is ABSENT:
        key = steps[0]
    elif isinstance(document, list):
        key %= len(document)  # a negative index counts from the end
    if isinstance(key, str) or key in mapping_or_empty(document):
        entries = {**mapping_or_empty(document), key: child}
        return {name: entry for name, entry in entries.items() if entry is not ABSENT}
    items = list_or_empty(document)
    return [item for item in (*items[:key], child, *items[key + 1 :]) if item is not ABSENT]


def with_field(document: Any, path: Address[str] | str, value: Any) -> Any:
    """Like `with_value_at`, but for a field of a manifest, where null and absent mean the same.

    A `value` of None removes the field, and also the parents that are then empty. A missing item
    "[NAME]" is appended to its list, but if the field is inside such an item, nothing changes.
    """
    steps = split_path(path) if isinstance(path, str) else path
    if not steps:
        return value
    found = resolve_path_keys(document, steps)
    missing = steps[len(found) :]
    if value is None:
        if not missing:
            document = with_value_at(document, found, ABSENT)
            found = found[:-1]
        return _without_empty_values(document, found)
    if any(map(is_list_segment, missing[:-1])):
        return document
    if missing and is_list_segment(missing[-1]):
        items = list_or_empty(value_at(document, steps[:-1]))
        return with_value_at(document, steps[:-1], [*items, value])
    return with_value_at(document, steps, value)


def _without_empty_values(document: Any, address: Address) -> Any:
    """Remove the value at the address if it is empty, and then each parent that has become so."""
    while address and not value_at(document, address):
        document = with_value_at(document, address, ABSENT)
        address = address[:-1]
    return document


def with_item_after(
    document: Any, path: Address[str], item: Any, predecessors: Address[str]
) -> Any:
    """Like `with_field`, but put a new list item after the first of `predecessors` that is there.

    If the list has none of them, the item becomes its first.
    """
    items = value_at(document, path[:-1])
    if not isinstance(items, list) or _find_named(items, path[-1]) is not None:
        return with_field(document, path, item)
    indexes = (_find_named(items, segment) for segment in predecessors)
    position = next((index + 1 for index in indexes if index is not None), 0)
    return with_field(document, path[:-1], [*items[:position], item, *items[position:]])
