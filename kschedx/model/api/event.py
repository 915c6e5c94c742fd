"""The API type Event, with the fields that help to explain a Pending pod.

Kubernetes has two APIs for events, which record the time, the count and the reporter in different
fields. The properties of `Event` read whichever of these fields is set.

Upstream: api/core/v1/types.go (v1.35.4).
"""

from kschedx.model.api.meta import Object
from kschedx.model.api.numbers import Int32
from kschedx.model.api.storage import ObjectReference
from kschedx.model.api.struct import Struct


class EventSource(Struct, frozen=True):
    component: str = ""


class EventSeries(Struct, frozen=True):
    """The repetitions of an event, as the newer events API records them."""

    count: Int32 = 0
    last_observed_time: str | None = None


class Event(Object, frozen=True, kw_only=True):
    involved_object: ObjectReference = ObjectReference()
    type: str = ""
    reason: str = ""
    message: str = ""
    source: EventSource = EventSource()
    reporting_component: str = ""
    reporting_instance: str = ""
    count: Int32 = 0
    last_timestamp: str | None = None
    event_time: str | None = None
    series: EventSeries | None = None

    @property
    def last_seen_at(self) -> str:
        """Timestamp of the event's last occurrence; empty if it has none."""
        last_in_series = self.series.last_observed_time if self.series is not None else None
        return last_in_series or self.last_timestamp or self.event_time or ""

    @property
    def occurrences(self) -> int:
        """The number of times that the event has occurred; at least 1."""
        return max(self.count, self.series.count if self.series is not None else 0, 1)

    @property
    def component(self) -> str:
        """The program that reported the event, such as "kubelet"."""
        return self.source.component or self.reporting_component
