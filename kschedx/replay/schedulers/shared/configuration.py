"""What the configurations of all schedulers share: reading parsed YAML or JSON, and extenders."""

from collections.abc import Iterator, Mapping
from typing import Any

from kschedx.base.errors import KschedxError
from kschedx.base.record import Record


class ConfigurationError(Exception):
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
        raise ConfigurationError(f"{place}: expected a mapping, found {type(value).__name__}")
    return value


def _as_list(value: object, place: str) -> list[Any]:
    if value is None:
        return []
    if not isinstance(value, list):
        raise ConfigurationError(f"{place}: expected a list, found {type(value).__name__}")
    return value


def mappings_in(value: object, place: str) -> Iterator[tuple[Mapping[str, Any], str]]:
    """Yield each item of the list at this place, which must be a mapping, with its own place."""
    for index, entry in enumerate(_as_list(value, place)):
        yield as_mapping(entry, f"{place}[{index}]"), f"{place}[{index}]"


def as_name(value: object, place: str) -> str:
    """Return the value at this place, which must be a text that is not empty."""
    if not isinstance(value, str) or not value:
        raise ConfigurationError(f"{place}: a name is missing")
    return value


class Extender(Record):
    """A webhook that the scheduler calls in addition to its plugins. It is not modelled."""

    url: str
    filters: bool = False
    scores: bool = False
    preempts: bool = False
    ignored_resources: tuple[str, ...] = ()

    @property
    def name(self) -> str:
        return f"extender {self.url}"

    @property
    def points(self) -> frozenset[str]:
        """The scheduling steps that the extender takes part in: "filter", "score" or "preempt"."""
        affected = {"filter": self.filters, "score": self.scores, "preempt": self.preempts}
        return frozenset(point for point, is_affected in affected.items() if is_affected)
