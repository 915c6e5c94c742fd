"""Reads, changes and compares parsed YAML or JSON: nested dicts, lists and scalars.

An *address* is the tuple of keys and list indexes that leads to a value, such as `("spec",
"containers", 0, "image")`. No function modifies its arguments.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import Any, Final

from kschedx.input.repository.builds import as_json, mapping_or_empty
from kschedx.model.api.json_patch import Operation, unescape_key
from kschedx.model.snapshot.custom_resources import list_or_empty
from kschedx.model.snapshot.field_path import Address

ABSENT: Final[Any] = object()
"""Stands for a value that does not exist. None cannot do that, because it stands for null."""
NewValue = tuple[Address, Any]
"""An address and its new value, which is ABSENT for a removal."""


def value_in(value: Any, address: Address) -> Any:
    """Return what `value` holds at `address`; ABSENT if it holds nothing there."""
    for step in address:
        is_valid_index = isinstance(value, list) and isinstance(step, int) and step < len(value)
        if not (is_valid_index or (isinstance(value, dict) and step in value)):
            return ABSENT
        value = value[step]
    return value


def with_value_at(whole: Any, address: Address, value: Any) -> Any:
    """Return a copy of `whole` that has `value` at `address`. Missing parents are added.

    If `value` is ABSENT, the entry at `address` is removed.
    """
    if not address:
        return value
    if value is ABSENT and value_in(whole, address) is ABSENT:
        return whole
    step = address[0]
    child = with_value_at(value_in(whole, address[:1]), address[1:], value)
    if isinstance(step, str):
        entries = {**mapping_or_empty(whole), step: child}
        return {key: entry for key, entry in entries.items() if entry is not ABSENT}
    items = list_or_empty(whole)
    return [item for item in (*items[:step], child, *items[step + 1 :]) if item is not ABSENT]


def with_json_patch(value: Any, operations: Sequence[Operation]) -> Any:
    """Return the manifest `value` after a JSON patch.

    The patch was written for the object in the cluster, which also has the API server's defaults.
    So `test` operations are skipped, and a path that the manifest lacks is no error.
    """
    for operation in operations:
        if operation["op"] == "test":
            continue
        new_value = operation.get("value", ABSENT)
        if operation["op"] == "move":
            source = _address_of(operation["from"], value)
            new_value = value_in(value, source)
            value = with_value_at(value, source, ABSENT)
        address = _address_of(operation["path"], value)
        if operation["op"] in ("add", "move") and isinstance(index := address[-1], int):
            # In a list, these operations insert an item instead of replacing one.
            address = address[:-1]
            items = list_or_empty(value_in(value, address))
            new_value = [*items[:index], new_value, *items[index:]]
        value = with_value_at(value, address, new_value)
    return value


def patched_addresses(patch: Sequence[Operation], value: Any) -> Iterator[Address]:
    """Yield the address of each field that a JSON patch would write in the manifest `value`.

    For an operation on an item of a list, yield the address of the whole list.
    """
    for operation in patch:
        if operation["op"] != "test":
            address = _address_of(operation["path"], value)
            yield address[:-1] if isinstance(address[-1], int) else address


def _address_of(pointer: str, manifest: Any) -> Address:
    """Return the address in `manifest` for a JSON pointer, such as "/spec/tolerations/0"."""
    address: Address = ()
    for key in pointer.split("/")[1:]:
        parent = value_in(manifest, address)
        if key == "-":  # the position after the last item
            address += (len(list_or_empty(parent)),)
        elif key.isdecimal() and not isinstance(parent, dict):
            address += (int(key),)
        else:
            address += (unescape_key(key),)
    return address


def differences(old: Any, new: Any, address: Address = ()) -> Iterator[NewValue]:
    """Yield the smallest changes that make `old` mean the same as `new`.

    3 and "3" count as the same, and so do an absent value, null, {} and []. A list whose length
    differs is replaced as a whole. Within a mapping, the removals come last.
    """
    if isinstance(old, dict) and isinstance(new, dict):
        for key in {**new, **old}:
            yield from differences(old.get(key, ABSENT), new.get(key, ABSENT), (*address, key))
    elif isinstance(old, list) and isinstance(new, list) and len(old) == len(new):
        for index, pair in enumerate(zip(old, new, strict=True)):
            yield from differences(*pair, (*address, index))
    elif format_scalar(old) != format_scalar(new) and not (_is_empty(old) and _is_empty(new)):
        yield address, new


def _is_empty(value: Any) -> bool:
    return value is ABSENT or value in ({}, [], None)


def scalar_addresses(value: Any, address: Address = ()) -> Iterator[Address]:
    """Yield the address of each number, boolean and non-empty string in `value`.

    `address` is the address of `value` itself, with which each result begins.
    """
    if isinstance(value, dict | list):
        children = value.items() if isinstance(value, dict) else enumerate(value)
        for step, child in children:
            yield from scalar_addresses(child, (*address, step))
    elif value not in (None, "") and value is not ABSENT:
        yield address


def format_scalar(value: Any) -> str:
    """Return a scalar as it is usually written, without quotes."""
    return value if isinstance(value, str) else as_json(value).decode()
