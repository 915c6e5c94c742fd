"""Writes values as the arguments of a helm command.

Upstream: Helm pkg/strvals/parser.go (v4.2.0).
"""

import re
from collections.abc import Callable, Iterator
from typing import Any, Final

from kschedx.model.cluster.printed_commands import compact_json
from kschedx.model.repository.plain_values import ABSENT, format_scalar, value_in, with_part
from kschedx.model.snapshot.files.field_path import Address

Arguments = tuple[str, ...]
MayPrint = Callable[[Address, Any], bool]
"""A function that tells whether a value of a key is certainly no secret."""
_MAX_SINGLE_VALUES: Final = 4
_HAS_OTHER_TYPE: Final = r"(?i)true|false|null|-?\d+"


def key_text(key: Address) -> str:
    """Return a key as --set takes it, such as "tolerations[0].key"."""
    steps = (
        f"[{step}]" if isinstance(step, int) else "." + re.sub(r"[\\.,=\[]", r"\\\g<0>", step)
        for step in key
    )
    return "".join(steps).removeprefix(".")


def ways_to_set(key: Address, value: Any, values: Any, may_print: MayPrint) -> Iterator[Arguments]:
    """Yield arguments that give a key a value and show no secret, the simplest first.

    Which of them works depends on how the command gives its other values, as Helm ranks by kind.
    """
    single = list(_single_values(key, value, value_in(values, key)))
    one_by_one = [
        tuple(word for each in single for word in _setting(*each, flag))
        for flag in ("--set", "--set-string")
        if may_print(key, value)
    ]
    outer = next((key[:n] for n, step in enumerate(key) if isinstance(step, int)), key)
    whole = _or_null(value_in(with_part(values, key, value), outer))
    at_once: list[Arguments] = [("--set-json", f"{key_text(outer)}={compact_json(whole)}")]
    at_once = at_once if may_print(outer, whole) else []
    has_list = any(isinstance(step, int) for address, _ in single for step in address)
    is_simple = len(single) <= _MAX_SINGLE_VALUES and not has_list
    yield from dict.fromkeys(one_by_one + at_once if is_simple else at_once + one_by_one)


def without_repeats(arguments: Arguments) -> Arguments:
    """Return each flag with its value once. The last stays, as it overrides those before it."""
    pairs = list(zip(arguments[::2], arguments[1::2], strict=True))
    return tuple(word for n, pair in enumerate(pairs, 1) if pair not in pairs[n:] for word in pair)


def _or_null(value: Any) -> Any:
    return None if value is ABSENT else value


def _single_values(key: Address, new: Any, old: Any) -> Iterator[tuple[Address, Any]]:
    """Yield the values below a key. Those that only `old` has are set to null."""
    if isinstance(new, dict) and (new or isinstance(old, dict)):
        for name in {**new, **(old if isinstance(old, dict) else {})}:
            yield from _single_values((*key, name), new.get(name), value_in(old, (name,)))
    elif isinstance(new, list) and new:
        for index, item in enumerate(new):
            yield from _single_values((*key, index), item, None)
    else:
        yield key, None if new in ({}, []) else _or_null(new)


def _setting(key: Address, value: Any, flag: str) -> Arguments:
    if not isinstance(value, str):
        return "--set", f"{key_text(key)}={format_scalar(value)}"
    flag = "--set-string" if re.fullmatch(_HAS_OTHER_TYPE, value) else flag
    return flag, key_text(key) + "=" + re.sub(r"[\\,{]", r"\\\g<0>", value)
