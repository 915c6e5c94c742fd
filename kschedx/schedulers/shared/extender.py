"""Extender: a web hook that helps a scheduler to decide. No extender is replayed."""

from __future__ import annotations

from kschedx.api.record import Record


class Extender(Record):
    """A web hook that the scheduler calls in addition to its plugins."""

    url: str
    filters: bool = False
    scores: bool = False
    preempts: bool = False
    ignored_resources: tuple[str, ...] = ()
    """Resources that it manages and that the scheduler ignores."""

    @property
    def name(self) -> str:
        return f"extender {self.url}"

    @property
    def points(self) -> frozenset[str]:
        """The extension points that it affects; "preempt" exists only for extenders."""
        affected = {"filter": self.filters, "score": self.scores, "preempt": self.preempts}
        return frozenset(point for point, is_affected in affected.items() if is_affected)
