"""The fields of Kubernetes' own kinds, with their types and the way in which they are merged.

`python -m tests.judges.api_fields` generates the table from the API's OpenAPI schemas. It has the
fields of all supported releases.
"""

from __future__ import annotations

import re
from collections.abc import Mapping
from functools import cache
from typing import Any, Final

from kschedx.base.record import Record, cached_property, replace

Value = dict[str, Any]
"""An object with all its fields, as plain JSON values."""


class Schema(Record, dict=True):
    """The type of a value. Nothing is known of a custom kind, so all its values have `ANY`."""

    type: str
    """A scalar such as "int32", an object such as "PodSpec", a list "[]TYPE" or a map "{}TYPE"."""
    keys: tuple[str, ...] = ()
    """The fields that identify an item, if it is a list that a server-side apply merges."""
    options: frozenset[str] = frozenset()
    """The strategies of a patch (merge, replace, retainKeys), and "atomic" for an apply."""

    @property
    def is_list(self) -> bool:
        return self.type.startswith("[]")

    @property
    def is_map(self) -> bool:
        return self.type.startswith("{}")

    @cached_property
    def fields(self) -> Mapping[str, Schema]:
        """The fields of an object; none for other types."""
        pairs = (each.partition(":") for each in _types().get(self.type, "").split())
        return {name: _parsed(text) for name, _, text in pairs}

    @cached_property
    def item(self) -> Schema:
        """The type of the values in a list or a map."""
        if not (self.is_list or self.is_map):
            return ANY
        return replace(_parsed(self.type[2:]), options=self.options & {"retainKeys"})

    def of(self, key: str) -> Schema:
        """Return the type of a field, or of a value in a map."""
        return self.item if self.is_map else self.fields.get(key, ANY)

    def merges_items(self, *, client_side: bool) -> bool:
        """Return whether it is a list that an apply merges item by item."""
        return bool(self.keys) and ("merge" in self.options or not client_side)


ANY: Final = Schema("any")
_BASE64: Final = r"([A-Za-z0-9+/]{4})*([A-Za-z0-9+/]{2}==|[A-Za-z0-9+/]{3}=)?"


def schema_of(api_version: str, kind: str) -> Schema:
    """Return the schema of a kind; `ANY` unless it is built in."""
    name = f"{api_version}/{kind}"
    return _parsed(name) if name in _types() else ANY


def is_base64(text: str) -> bool:
    """Return whether the API server can decode the value of a field of the type "byte"."""
    return re.fullmatch(_BASE64, re.sub("[\r\n]", "", text)) is not None


@cache
def _parsed(text: str) -> Schema:
    name, *options = text.split(";")
    keys = (each.removeprefix("keys=").split(",") for each in options if each.startswith("keys="))
    return Schema(name, tuple(next(keys, ())), frozenset(options))


@cache
def _types() -> dict[str, str]:
    return {row[0]: row[1] for row in read_generated_table(__name__, "api_fields.tsv")}


@cache
def read_generated_table(module: str, table: str) -> list[list[str]]:
    """Return the rows of a generated table that lies beside a module."""
    import pkgutil  # importlib.resources takes longer to import than a table to read

    text = (pkgutil.get_data(module.rpartition(".")[0], table) or b"").decode()
    return [line.split("\t") for line in text.splitlines()]
