"""Guesses which key in a Helm chart's values sets a given field of a rendered object.

A fix for an object from a chart must be written in the values. For example, the `resources` of the
Deployment "shop-worker" are more likely set by `worker.resources` than by `web.resources`. An
`Address` is the path to a value, as a tuple of keys and indexes.
"""

import re
from collections.abc import Iterator, Sequence
from typing import Any, Final

from kschedx.base.nested_values import ABSENT, Address, mapping_or_empty, value_at
from kschedx.model.ecosystem.chart_values import VALUE_KEYS

_MAX_KEYS: Final = 4


def configurable_field(address: Address) -> Address | None:
    """Return the shortest prefix of `address` that charts usually let their values set as a whole.

    For a container's CPU request, that is the address of its `resources`. Return None if there is
    no such prefix.
    """
    for length, step in enumerate(address, 1):
        if step in VALUE_KEYS:
            return address[:length]
    return None


def likely_keys(values: Any, manifest: Any, field: Address, about: str) -> list[Address]:
    """Return the addresses in a chart's `values` that may set `field`, the most likely first.

    `field` is an address in the rendered object `manifest`, as `configurable_field` returns it.
    `about` has words that describe the object, such as its name. If `values` has no suitable key,
    the result is the most common key for such a field, at the top level.
    """
    usual_names = VALUE_KEYS[str(field[-1])]
    rendered_value = value_at(manifest, field, ABSENT)
    parent_name = value_at(manifest, (*field[:-1], "name"), ABSENT)  # such as the container's name
    object_words = _split_words(f"{about} {parent_name}".lower())

    def sort_key(key: Address) -> tuple[bool, int, int]:
        """Prefer a key that has the rendered value, then one whose parents suit the object."""
        parent_words = _split_words(" ".join(map(str, key[:-1])))
        has_rendered_value = (
            bool(rendered_value) and value_at(values, key, ABSENT) == rendered_value
        )
        foreign_words = len(parent_words - object_words)
        shared_words = len(parent_words & object_words)
        return not has_rendered_value, foreign_words, -shared_words

    keys = sorted(_keys_named(values, usual_names), key=sort_key)
    return keys[:_MAX_KEYS] or [(usual_names[0],)]


def _split_words(text: str) -> set[str]:
    """Return the words of a text in lower case, splitting camelCase too."""
    return {word.lower() for word in re.findall(r"[A-Z]?[a-z0-9]+", text)}


def _keys_named(values: Any, names: Sequence[str], address: Address = ()) -> Iterator[Address]:
    """Yield the address of each key in nested `values` that has one of these names."""
    for key, value in mapping_or_empty(values).items():
        if key in names:
            yield (*address, key)
        else:
            yield from _keys_named(value, names, (*address, key))
