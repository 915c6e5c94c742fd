"""The keys of a chart's values that may set a field of a rendered object."""

import re
from collections.abc import Iterator, Sequence
from typing import Any, Final

from kschedx.model.ecosystem.chart_values import VALUE_KEYS
from kschedx.model.repository.builds import mapping_or_empty
from kschedx.model.repository.plain_values import value_in
from kschedx.model.snapshot.files.field_path import Address

_MAX_KEYS: Final = 4


def offered_field(address: Address) -> Address | None:
    """Return the outermost field around a value that charts usually offer as a whole."""
    return next((address[:n] for n, step in enumerate(address, 1) if step in VALUE_KEYS), None)


def likely_keys(values: Any, manifest: Any, field: Address, about: str) -> list[Address]:
    """Return the keys for an offered field, the most likely first. `about` describes the object."""
    usual = VALUE_KEYS[str(field[-1])]
    present = value_in(manifest, field)
    words = _words(f"{about} {value_in(manifest, (*field[:-1], 'name'))}".lower())

    def rank(key: Address) -> tuple[bool, int, int]:
        own = _words(" ".join(map(str, key[:-1])))
        is_source = bool(present) and value_in(values, key) == present
        return not is_source, len(own - words), -len(own & words)

    return sorted(_keys_named(values, usual), key=rank)[:_MAX_KEYS] or [(usual[0],)]


def _words(text: str) -> set[str]:
    return {word.lower() for word in re.findall(r"[A-Z]?[a-z0-9]+", text)}


def _keys_named(values: Any, names: Sequence[str], address: Address = ()) -> Iterator[Address]:
    for key, value in mapping_or_empty(values).items():
        if key in names:
            yield (*address, key)
        else:
            yield from _keys_named(value, names, (*address, key))
