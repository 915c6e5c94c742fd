"""Makes control characters in a report visible, for all formats that people read.

An object's name or an event's message could otherwise send escape sequences to the terminal. A
report is an immutable tree of records, so `replace_parts` copies the parts that have to change.
"""

import enum
from collections.abc import Callable, Mapping
from contextlib import suppress
from typing import Any, Final

from kschedx.base.record import Record, replace
from kschedx.base.words import printable
from kschedx.model.cluster.wording.command_line import (
    Call,
    CommandLine,
)

_SCALAR_TYPES: Final = frozenset({type(None), bool, int, float})
"""The types whose values are always returned unchanged."""


def printable_report[Value](report: Value) -> Value:
    """Return the report with every control character in its texts made visible.

    Names, labels and messages are untrusted, because anyone who can create objects in the cluster
    can set them.
    """
    return replace_parts(report, str, _printable_text)


def _printable_text(text: str) -> str:
    """Escape a text. A command stays a `CommandLine`, whose arguments are escaped."""
    escaped = printable(text)
    if escaped is text or not isinstance(text, CommandLine):
        return escaped
    return text.with_calls(lambda call: Call(call.program, tuple(map(printable, call.arguments))))


def replace_parts[Value, Part](
    report: Value, kind: type[Part], change: Callable[[Part], Part]
) -> Value:
    """Return the report with `change` applied to every value of type `kind`, at any depth."""
    unchanged_texts: set[str] = set()

    def apply_change(value: Any) -> Any:
        """Apply the change recursively. Return the same object if nothing in it changes."""
        if type(value) in _SCALAR_TYPES or isinstance(value, enum.Enum):
            return value
        if isinstance(value, kind):
            return change(value)
        if isinstance(value, Record):
            fields = ((name, getattr(value, name)) for name in value.__struct_fields__)
            changed = {name: new for name, old in fields if (new := apply_change(old)) is not old}
            return replace(value, **changed) if changed else value
        if isinstance(value, Mapping):
            items = {apply_change(key): apply_change(item) for key, item in value.items()}
            return value if items == value else items
        if isinstance(value, tuple | list | frozenset):
            # The same thousands of node names recur in every group of pods, so skip a collection
            # whose texts are all known to stay as they are.
            with suppress(TypeError):  # an item is not hashable
                begins_with_text = type(next(iter(value), "")) is str
                if begins_with_text and unchanged_texts.issuperset(value):
                    return value
            parts = list(map(apply_change, value))
            if parts == list(value):
                unchanged_texts.update(part for part in parts if type(part) is str)
                return value
            # A named tuple is built with `_make`, because its constructor takes no iterable.
            return value._make(parts) if hasattr(value, "_make") else type(value)(parts)
        return value

    return apply_change(report)  # type: ignore[no-any-return]
