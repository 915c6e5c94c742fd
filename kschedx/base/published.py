"""Markers that control how a type appears in JSON reports.

By default, a report includes all fields of a class, but none of its properties.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import TYPE_CHECKING, Annotated, Any, Final, TypeVar

if TYPE_CHECKING:
    published = property  # type checkers only know this one
else:

    class published(property):  # noqa: N801  # used like `property`
        """A decorator like `property`, whose value is also included in JSON reports."""


T = TypeVar("T")

SHORTENED: Final = "shortened"
NAMED: Final = "named"
HIDDEN: Final = "hidden"

NodeNames = Annotated[tuple[str, ...], SHORTENED]
"""A list of node names, of which JSON reports show only the first few and the count."""
Facts = Annotated[Mapping[str, Any], NAMED]
"""A map with snake_case keys. JSON reports convert the keys to camelCase."""
Hidden = Annotated[T, HIDDEN]
"""Type marker for a field that is left out of JSON reports."""
