"""A report whose texts are safe to print: the one place through which all formats for people pass."""

from __future__ import annotations

import enum
from collections.abc import Mapping
from typing import Any, TypeVar

from kschedx.api.record import Record, replace
from kschedx.api.words import printable

Value = TypeVar("Value")


def printable_report(report: Value) -> Value:
    """The same report with every control character in its texts made visible.

    Names, labels and messages come from whoever may create objects in the cluster.
    """
    return _printable(report)  # type: ignore[no-any-return]


def _printable(value: Any) -> Any:
    """The same object if there is nothing to change, which is nearly always so."""
    if isinstance(value, enum.Enum):
        return value
    if isinstance(value, str):
        return printable(value)
    if isinstance(value, Record):
        return _record(value)
    if isinstance(value, Mapping):
        items = {_printable(key): _printable(item) for key, item in value.items()}
        return value if items == value else items
    if isinstance(value, tuple | list | frozenset):
        parts = [printable(item) if type(item) is str else _printable(item) for item in value]
        if parts == list(value):
            return value
        return value._make(parts) if hasattr(value, "_make") else type(value)(parts)
    return value


def _record(value: Record) -> Record:
    changed = {}
    for name in value.__struct_fields__:
        before = getattr(value, name)
        after = _printable(before)
        if after is not before:
            changed[name] = after
    return replace(value, **changed) if changed else value
