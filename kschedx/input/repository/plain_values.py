"""Patches and compares manifests and Helm values as their authors wrote them.

Such values lack the API server's defaults, and may have "3" for 3. So these functions are more
lenient than those of model/api/json_patch.py. No function modifies its arguments.
"""

from collections.abc import Iterator, Sequence
from typing import Any

from kschedx.base.nested_values import (
    ABSENT,
    Address,
    address_of_pointer,
    list_or_empty,
    value_at,
    with_value_at,
)
from kschedx.input.repository.builds import as_json
from kschedx.model.api.json_patch import Operation

NewValue = tuple[Address, Any]
"""An address and its new value, which is ABSENT for a removal."""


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
            source = address_of_pointer(operation["from"], value)
            new_value = value_at(value, source, ABSENT)
            value = with_value_at(value, source, ABSENT)
        address = address_of_pointer(operation["path"], value)
        if operation["op"] in ("add", "move") and isinstance(index := address[-1], int):
            # In a list, these operations insert an item instead of replacing one.
            address = address[:-1]
            items = list_or_empty(value_at(value, address, ABSENT))
            new_value = [*items[:index], new_value, *items[index:]]
        value = with_value_at(value, address, new_value)
    return value


def patched_addresses(patch: Sequence[Operation], value: Any) -> Iterator[Address]:
    """Yield the address of each field that a JSON patch would write in the manifest `value`.

    For an operation on an item of a list, yield the address of the whole list.
    """
    for operation in patch:
        if operation["op"] != "test":
            address = address_of_pointer(operation["path"], value)
            yield address[:-1] if isinstance(address[-1], int) else address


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
