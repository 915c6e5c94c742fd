"""Writes a chart value as arguments of a helm command, such as `--set nodeSelector.pool=general`.

A fix for a Helm command tells the user which arguments to add. One value can be set in several
ways, with --set, --set-string or --set-json, and none may show a secret. A key is an `Address`: a
tuple of map keys and list indexes, such as ("tolerations", 0, "key").

Upstream: Helm pkg/strvals/parser.go (v4.2.0).
"""

import re
from collections.abc import Callable, Iterator
from typing import Any, Final

from kschedx.base.nested_values import ABSENT, Address, value_at, with_value_at
from kschedx.input.repository.plain_values import format_scalar
from kschedx.model.cluster.wording.printed_commands import compact_json

Arguments = tuple[str, ...]
"""Flags and their values in turn, such as ("--set", "a=1", "--set", "b=2")."""
MayPrint = Callable[[Address, Any], bool]
"""A function that takes a key and its value, and returns True if the value is surely no secret."""
_MAX_SINGLE_VALUES: Final = 4
"""With more values than this, one --set-json is preferred to a --set for each."""
_NON_STRING_LITERAL: Final = r"(?i)true|false|null|-?\d+"
"""Matches the strings that --set would turn into a boolean, a null or a number."""


def key_text(key: Address) -> str:
    """Return a key as --set takes it, such as "tolerations[0].key"."""
    text = ""
    for segment in key:
        if isinstance(segment, int):
            text += f"[{segment}]"
        else:
            # Escape the characters that have a meaning to Helm's parser.
            text += "." + re.sub(r"[\\.,=\[]", r"\\\g<0>", segment)
    return text.removeprefix(".")


def ways_to_set(key: Address, value: Any, values: Any, may_print: MayPrint) -> Iterator[Arguments]:
    """Yield up to three alternative arguments that set `key` to `value`, the simplest first.

    `values` are the chart's current values. No way shows a secret. Which way works depends on how
    the command gives its other values, because Helm ranks flags by their kind, and not by position.
    """
    single_values = list(_single_values(key, value, value_at(values, key, ABSENT)))
    one_by_one: list[Arguments] = []
    if may_print(key, value):
        for flag in ("--set", "--set-string"):
            arguments: Arguments = ()
            for address, single_value in single_values:
                arguments += _set_scalar(address, single_value, flag)
            one_by_one.append(arguments)

    # Helm does not merge lists. So for a key within a list, --set-json sets that whole list.
    json_key = _key_of_outermost_list(key)
    json_value = _none_if_absent(value_at(with_value_at(values, key, value), json_key, ABSENT))
    as_json: Arguments = "--set-json", f"{key_text(json_key)}={compact_json(json_value)}"
    at_once = [as_json] if may_print(json_key, json_value) else []

    has_list = any(isinstance(segment, int) for address, _ in single_values for segment in address)
    is_simple = len(single_values) <= _MAX_SINGLE_VALUES and not has_list
    ways = one_by_one + at_once if is_simple else at_once + one_by_one
    yield from dict.fromkeys(ways)


def _key_of_outermost_list(key: Address) -> Address:
    """Return `key` up to its first list index, or all of it if it has none."""
    for position, segment in enumerate(key):
        if isinstance(segment, int):
            return key[:position]
    return key


def without_repeats(arguments: Arguments) -> Arguments:
    """Return the arguments with each pair of a flag and its value only once.

    Of equal pairs, the last stays, because it overrides the arguments before it.
    """
    pairs = list(zip(arguments[::2], arguments[1::2], strict=True))
    kept: list[str] = []
    for position, pair in enumerate(pairs):
        if pair not in pairs[position + 1 :]:
            kept.extend(pair)
    return tuple(kept)


def _none_if_absent(value: Any) -> Any:
    return None if value is ABSENT else value


def _single_values(key: Address, new: Any, old: Any) -> Iterator[tuple[Address, Any]]:
    """Yield the key and value of each scalar to set, so that `old` at `key` becomes `new`.

    A key that only `old` has gets the value None, because Helm removes a key that is set to null.
    """
    if isinstance(new, dict) and (new or isinstance(old, dict)):
        old_map = old if isinstance(old, dict) else {}
        for name in {**new, **old_map}:
            yield from _single_values((*key, name), new.get(name), value_at(old, (name,), ABSENT))
    elif isinstance(new, list) and new:
        for index, item in enumerate(new):
            yield from _single_values((*key, index), item, None)
    elif new in ({}, []):
        yield key, None
    else:
        yield key, _none_if_absent(new)


def _set_scalar(key: Address, value: Any, flag: str) -> Arguments:
    """Return the two arguments that set one scalar. `flag` is the preferred flag for a string."""
    if not isinstance(value, str):
        return "--set", f"{key_text(key)}={format_scalar(value)}"
    if re.fullmatch(_NON_STRING_LITERAL, value):
        flag = "--set-string"
    # To Helm's parser, a comma would end the value, and a brace would begin a list.
    escaped = re.sub(r"[\\,{]", r"\\\g<0>", value)
    return flag, f"{key_text(key)}={escaped}"
