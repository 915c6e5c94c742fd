"""Markers that control how the fields and properties of a class of `output` appear in JSON reports.

By default, the output of `-o json` includes all fields of a report's class, but none of its
properties. Annotate a field as `Hidden[int]` to leave it out, and decorate a method with
`@published` instead of `@property` to include it. `Annotated[ChangeOutcome, RolloutOutcome]` shows
a value in the words of the second type, which `RolloutOutcome.of` gives.
"""

from collections.abc import Callable, Mapping
from typing import Annotated, Any, Final, TypeVar


class published[Value](property):  # noqa: N801  # used like `property`
    """A decorator like `property`, whose value is also included in JSON reports."""

    # These only tell type checkers the type of the value.
    def __init__(self, getter: Callable[[Any], Value]) -> None:
        super().__init__(getter)

    def __get__(self, instance: Any, owner: type | None = None) -> Value:  # type: ignore[override]
        value: Value = super().__get__(instance, owner)
        return value


T = TypeVar("T")

# The tags by which the JSON encoder recognizes the three annotated types below.
SHORTENED: Final = "shortened"
NAMED: Final = "named"
HIDDEN: Final = "hidden"

NodeNames = Annotated[tuple[str, ...], SHORTENED]
"""A list of node names, of which JSON reports show only the first few and the count."""
Facts = Annotated[Mapping[str, Any], NAMED]
"""A map with snake_case keys. JSON reports convert the keys to camelCase."""
Hidden = Annotated[T, HIDDEN]
"""Type marker for a field that is left out of JSON reports."""
