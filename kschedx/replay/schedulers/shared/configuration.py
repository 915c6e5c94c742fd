"""Helpers for reading the configuration file of any scheduler (`--scheduler-config`).

The functions check the shape of parsed YAML or JSON. Their parameter `field_path`, such as
"profiles[0].plugins", tells the user where in the file an error is. `Extender` is the part of a
configuration that kube-scheduler 1.11 and later releases have in common.
"""

from collections.abc import Iterator, Mapping
from typing import Any

from kschedx.base.errors import KschedxError
from kschedx.base.record import Record


class ConfigurationError(Exception):
    """An error in the scheduler configuration. The caller adds the file name."""

    def __init__(self, message: str, hint: str = "") -> None:
        super().__init__(message)
        self.hint = hint

    def in_file(self, source: str, default_hint: str) -> KschedxError:
        """Return the error to show to the user, with the name of the file, `source`, in front."""
        return KschedxError(
            "scheduler-config-unreadable", f"{source}: {self}", hint=self.hint or default_hint
        )


def as_mapping(value: object, field_path: str) -> Mapping[str, Any]:
    """Return `value` if it is a mapping, and {} for None. Otherwise raise ConfigurationError."""
    if value is None:
        return {}
    if not isinstance(value, Mapping):
        raise ConfigurationError(f"{field_path}: expected a mapping, found {type(value).__name__}")
    return value


def _as_list(value: object, field_path: str) -> list[Any]:
    if value is None:
        return []
    if not isinstance(value, list):
        raise ConfigurationError(f"{field_path}: expected a list, found {type(value).__name__}")
    return value


def mappings_in(value: object, field_path: str) -> Iterator[tuple[Mapping[str, Any], str]]:
    """Yield (item, the item's field path) for a list of mappings. None counts as an empty list.

    Raises ConfigurationError if `value` has another shape.
    """
    for index, entry in enumerate(_as_list(value, field_path)):
        entry_path = f"{field_path}[{index}]"
        yield as_mapping(entry, entry_path), entry_path


def as_name(value: object, field_path: str) -> str:
    """Return `value` if it is a string that is not empty. Otherwise raise ConfigurationError."""
    if not isinstance(value, str) or not value:
        raise ConfigurationError(f"{field_path}: a name is missing")
    return value


class Extender(Record):
    """A webhook that the scheduler calls in addition to its plugins.

    kschedx never calls an extender. It only records which steps the extender takes part in, so that
    an answer can say what was not checked.
    """

    url: str
    filters_nodes: bool = False
    scores_nodes: bool = False
    preempts: bool = False
    ignored_resources: tuple[str, ...] = ()
    """The extended resources that the extender manages and the scheduler does not check itself."""

    @property
    def name(self) -> str:
        return f"extender {self.url}"

    @property
    def extension_points(self) -> frozenset[str]:
        """The scheduling steps that the extender takes part in: "filter", "score" or "preempt"."""
        affected = {
            "filter": self.filters_nodes,
            "score": self.scores_nodes,
            "preempt": self.preempts,
        }
        return frozenset(point for point, is_affected in affected.items() if is_affected)
