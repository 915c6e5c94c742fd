"""Reads, changes and compares mappings, lists and scalars by their addresses."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import Any, Final

from kschedx.model.api.json_patch import Operation, unescape_key
from kschedx.model.repository.builds import as_json, mapping_or_empty
from kschedx.model.snapshot.custom_resources import list_or_empty
from kschedx.model.snapshot.files.field_path import Address

ABSENT: Final[Any] = object()
NewValue = tuple[Address, Any]
"""An address and its new value, which is ABSENT for a removal."""


def value_in(value: Any, address: Address) -> Any:
    """Return the part at an address, or ABSENT."""
    for step in address:
        is_item = isinstance(value, list) and isinstance(step, int) and step < len(value)
        if not (is_item or (isinstance(value, dict) and step in value)):
            return ABSENT
        value = value[step]
    return value


def with_part(whole: Any, address: Address, value: Any) -> Any:
    """Return a copy with one part set, or removed if it is ABSENT. Missing parents are added."""
    if not address or (value is ABSENT and value_in(whole, address) is ABSENT):
        return whole if address else value
    step = address[0]
    part = with_part(value_in(whole, address[:1]), address[1:], value)
    if isinstance(step, str):
        return {k: v for k, v in {**mapping_or_empty(whole), step: part}.items() if v is not ABSENT}
    items = list_or_empty(whole)
    return [item for item in (*items[:step], part, *items[step + 1 :]) if item is not ABSENT]


def with_operations(value: Any, operations: Sequence[Operation]) -> Any:
    """Return a manifest after a JSON patch for the stored object, which also has defaults."""
    for operation in (each for each in operations if each["op"] != "test"):
        part = operation.get("value", ABSENT)
        if operation["op"] == "move":
            source = _address_of(operation["from"], value)
            part = value_in(value, source)
            value = with_part(value, source, ABSENT)
        address = _address_of(operation["path"], value)
        if operation["op"] in ("add", "move") and isinstance(index := address[-1], int):
            items = list_or_empty(value_in(value, address := address[:-1]))
            part = [*items[:index], part, *items[index:]]
        value = with_part(value, address, part)
    return value


def fields_of(patch: Sequence[Operation], value: Any) -> Iterator[Address]:
    """Yield what a JSON patch would write in a manifest. For an item, that is its whole list."""
    for operation in (each for each in patch if each["op"] != "test"):
        address = _address_of(operation["path"], value)
        yield address[:-1] if isinstance(address[-1], int) else address


def _address_of(pointer: str, value: Any) -> Address:
    address: Address = ()
    for key in pointer.split("/")[1:]:
        here = value_in(value, address)
        if key == "-" or (key.isdecimal() and not isinstance(here, dict)):
            address += (len(list_or_empty(here)) if key == "-" else int(key),)
        else:
            address += (unescape_key(key),)
    return address


def differences(old: Any, new: Any, address: Address = ()) -> Iterator[NewValue]:
    """Yield the smallest changes that make `old` mean the same as `new`. Removals come last."""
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
    """Yield the address of each string, number and boolean."""
    if isinstance(value, dict | list):
        for step, part in value.items() if isinstance(value, dict) else enumerate(value):
            yield from scalar_addresses(part, (*address, step))
    elif value not in (None, "") and value is not ABSENT:
        yield address


def format_scalar(value: Any) -> str:
    """Return a scalar as it is usually written, without quotes."""
    return value if isinstance(value, str) else as_json(value).decode()
