"""FailedScheduling events, which supply the scheduler's message if a pod's status lacks it."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import Final

from kschedx.api.meta import Object, Struct
from kschedx.api.pod import Pod, PodCondition
from kschedx.api.record import replace
from kschedx.snapshot.kinds import Kind

_FAILED: Final = "FailedScheduling"


class Involved(Struct, frozen=True):
    """The object that an Event is about."""

    kind: str = ""
    namespace: str = ""
    name: str = ""


class Series(Struct, frozen=True):
    """The series field of an Event, which records its repetitions."""

    last_observed_time: str | None = None


class Event(Object, frozen=True, kw_only=True):
    """A Kubernetes Event. Upstream: api/core/v1 (v1.35.4)."""

    involved_object: Involved = Involved()
    reason: str = ""
    message: str = ""
    last_timestamp: str | None = None
    event_time: str | None = None
    series: Series | None = None

    @property
    def seen_at(self) -> str:
        """Timestamp of the event's last occurrence."""
        last = self.series.last_observed_time if self.series is not None else None
        return last or self.last_timestamp or self.event_time or ""


EVENT: Final = Kind(Event, ("",), "events", ("ev",))


def with_messages(pods: Mapping[str, Pod], events: Iterable[Event]) -> dict[str, Pod]:
    """Copy the scheduler's message from FailedScheduling events into the status of pods.

    Each pending pod gets the message of its latest event, as a PodScheduled condition. Pods that
    already have this condition are skipped. Only the changed pods are returned.
    """
    found: dict[str, Pod] = {}
    failed = [event for event in events if event.reason == _FAILED]
    for event in sorted(failed, key=lambda event: (event.seen_at, event.name)):
        key = f"{event.involved_object.namespace}/{event.involved_object.name}"
        pod = pods.get(key)
        if pod is None or pod.spec.node_name or pod.condition("PodScheduled") is not None:
            continue
        condition = PodCondition("PodScheduled", "False", "Unschedulable", event.message)
        status = replace(pod.status, conditions=(*pod.status.conditions, condition))
        found[key] = replace(pod, status=status)
    return found
