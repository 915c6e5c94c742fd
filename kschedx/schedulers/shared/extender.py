"""Scheduler extenders, the webhooks that a scheduler calls. kschedx does not model them."""

from kschedx.api.record import Record


class Extender(Record):
    """A webhook that the scheduler calls in addition to its plugins."""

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
