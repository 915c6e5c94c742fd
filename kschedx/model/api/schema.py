"""The fields of Kubernetes' built-in kinds, with their types and how an apply merges them.

kschedx imitates the API server when it checks and applies a manifest, so it has to know every
field, and not only those that affect scheduling. `schema_of` returns the type of a whole object,
from which `Schema.field_schema` and `Schema.item_schema` lead to the types of its parts.

The data is in `api_fields.tsv`, which has the fields of all supported releases. `python -m
tests.judges.api_fields` generates that table from the API's OpenAPI schemas. `gitops_fields.tsv`
has the fields of the objects of Argo CD and Flux, in the same format.
"""

import re
from collections.abc import Mapping
from functools import cache, cached_property
from typing import Any, Final
lazy import pkgutil

from kschedx.base.record import Record, replace

Value = dict[str, Any]
"""An object with all its fields, as plain JSON values."""
GITOPS_TYPE: Final = "gitops/"
"""The start of the names of the types in `gitops_fields.tsv`."""


class Schema(Record, dict=True):
    """The type of a value in a manifest. All values in a custom resource have the type `ANY`."""

    type: str
    """A scalar such as "int32", an object such as "PodSpec", a list "[]TYPE" or a map "{}TYPE"."""
    keys: tuple[str, ...] = ()
    """For a list that a server-side apply merges, the fields that identify an item; else empty."""
    options: frozenset[str] = frozenset()
    """How the value is merged when it is changed.

    "merge", "replace" and "retainKeys" are the strategies of a strategic merge patch. "atomic"
    means that a server-side apply replaces the value as a whole. "since=35" and "until=35" name the
    first and the last release that has a field.
    """

    def why_absent_in(self, minor: int) -> str:
        """Return a clause if a release lacks the field that has this type; else empty."""
        for option in self.options:
            name, _, bound = option.partition("=")
            if name == "since" and minor < int(bound):
                return f"exists only since Kubernetes 1.{bound}"
            if name == "until" and minor > int(bound):
                return f"exists only up to Kubernetes 1.{bound}"
        return ""

    @cached_property
    def is_list(self) -> bool:
        return self.type.startswith("[]")

    @cached_property
    def is_map(self) -> bool:
        return self.type.startswith("{}")

    @cached_property
    def fields(self) -> Mapping[str, Schema]:
        """The type of each field of an object; empty for other types."""
        fields: dict[str, Schema] = {}
        table = _gitops_fields_by_type if self.type.startswith(GITOPS_TYPE) else _fields_by_type
        for entry in table().get(self.type, "").split():
            name, _, field_type = entry.partition(":")
            fields[name] = _parse_schema(field_type)
        return fields

    @cached_property
    def item_schema(self) -> Schema:
        """The type of the values in a list or a map."""
        if not (self.is_list or self.is_map):
            return ANY
        item_type = self.type[2:]  # without "[]" or "{}"
        # retainKeys is declared on a list, but it applies to each of the items.
        return replace(_parse_schema(item_type), options=self.options & {"retainKeys"})

    def field_schema(self, key: str) -> Schema:
        """Return the type of a field, or of a value in a map."""
        return self.item_schema if self.is_map else self.fields.get(key, ANY)

    def merges_items(self, *, client_side: bool) -> bool:
        """Return whether this is a list that an apply merges item by item, and does not replace.

        A client-side apply sends a strategic merge patch, so it also needs the strategy "merge".
        """
        return bool(self.keys) and ("merge" in self.options or not client_side)


ANY: Final = Schema("any")
"""The type of a value of which nothing is known."""
_BASE64: Final = r"([A-Za-z0-9+/]{4})*([A-Za-z0-9+/]{2}==|[A-Za-z0-9+/]{3}=)?"


def schema_of(api_version: str, kind: str) -> Schema:
    """Return the schema of a kind; `ANY` unless it is built in."""
    name = f"{api_version}/{kind}"
    return _parse_schema(name) if name in _fields_by_type() else ANY


def gitops_schema_of(api_version: str, kind: str) -> Schema:
    """Return the schema of a kind of Argo CD or Flux; `ANY` for another kind or version."""
    name = f"{GITOPS_TYPE}{api_version}/{kind}"
    return _parse_schema(name) if name in _gitops_fields_by_type() else ANY


def is_base64(text: str) -> bool:
    """Return whether the API server can decode the value of a field of the type "byte"."""
    return re.fullmatch(_BASE64, re.sub("[\r\n]", "", text)) is not None


@cache
def _parse_schema(text: str) -> Schema:
    """Parse a type as the table writes it, such as "[]Container;keys=name;merge"."""
    name, *options = text.split(";")
    keys: tuple[str, ...] = ()
    for option in options:
        if option.startswith("keys="):
            keys = tuple(option.removeprefix("keys=").split(","))
            break
    return Schema(name, keys, frozenset(options))


@cache
def _fields_by_type() -> dict[str, str]:
    """Return the fields of each object type, as text such as "name:string optional:boolean"."""
    return {row[0]: row[1] for row in read_generated_table(__name__, "api_fields.tsv")}


@cache
def _gitops_fields_by_type() -> dict[str, str]:
    return {row[0]: row[1] for row in read_generated_table(__name__, "gitops_fields.tsv")}


@cache
def read_generated_table(module: str, table: str) -> list[list[str]]:
    """Return the rows of the tab-separated file `table`, which is in the folder of `module`."""
    package = module.rpartition(".")[0]
    text = (pkgutil.get_data(package, table) or b"").decode()
    return [line.split("\t") for line in text.splitlines()]
