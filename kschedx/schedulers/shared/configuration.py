"""Reads the values of a scheduler's configuration, which is given as parsed YAML or JSON."""

from collections.abc import Mapping
from typing import Any

from kschedx.api.errors import KschedxError


class UnreadableError(Exception):
    """An error in the scheduler configuration. The caller adds the file name."""

    def __init__(self, what: str, hint: str = "") -> None:
        super().__init__(what)
        self.hint = hint

    def in_file(self, source: str, default_hint: str) -> KschedxError:
        return KschedxError(
            "scheduler-config-unreadable", f"{source}: {self}", hint=self.hint or default_hint
        )


def as_mapping(value: object, place: str) -> Mapping[str, Any]:
    """Return the value at this place, which must be a mapping or absent."""
    if value is None:
        return {}
    if not isinstance(value, Mapping):
        raise UnreadableError(f"{place}: expected a mapping, found {type(value).__name__}")
    return value


def as_list(value: object, place: str) -> list[Any]:
    """Return the value at this place, which must be a list or absent."""
    if value is None:
        return []
    if not isinstance(value, list):
        raise UnreadableError(f"{place}: expected a list, found {type(value).__name__}")
    return value


def as_name(value: object, place: str) -> str:
    """Return the value at this place, which must be a text that is not empty."""
    if not isinstance(value, str) or not value:
        raise UnreadableError(f"{place}: a name is missing")
    return value
