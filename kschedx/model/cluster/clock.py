"""Simulated time, in seconds since the snapshot, and the time that pods take to start and stop.

A snapshot is the state of a cluster at one moment. A simulation of a rollout or a drain starts
there, at second 0. `Calendar` converts between those seconds and the timestamps in Kubernetes
objects, and `Timing` holds the delays that the simulation assumes. The `format_*` functions word
durations for messages.
"""

import math
from collections.abc import Iterable, Mapping
from datetime import datetime, timedelta
from fractions import Fraction
from functools import lru_cache
from typing import Final, Self

from kschedx.base.caching import cached_for_last
from kschedx.base.record import Record, replace
from kschedx.model.api.event import Event
from kschedx.model.api.lease import Lease
from kschedx.model.api.node import Node
from kschedx.model.api.pod import Pod
from kschedx.model.api.workloads.revision import ControllerRevision
from kschedx.model.snapshot.snapshot import Snapshot

Seconds = Fraction | int
CONTROLLER_SECONDS: Final = 120
"""The time after which a working controller should have reacted to a change.

A controller normally needs seconds. This leaves time for electing a new leader and for a full
queue.
"""
_MIN_HOURS_AS_DAYS: Final = 72
"""Durations of this many hours or more are shown in days."""
_FALLBACK_START: Final = "2000-01-01T00:00:00Z"
"""The start of a simulation if the snapshot contains no usable time."""


def format_time(seconds: Seconds) -> str:
    """Format a simulated time, such as "12.5s"."""
    return f"{round(float(seconds), 1):.12g}s"


def format_duration(seconds: Seconds) -> str:
    """Format a duration, such as "45s", "12m30s", "3h5m" or "4 days"."""
    whole_seconds = round(float(seconds))
    if whole_seconds < 60:
        return f"{whole_seconds}s"
    hours = whole_seconds // 3600
    minutes = whole_seconds // 60 % 60
    extra_seconds = whole_seconds % 60
    if hours >= _MIN_HOURS_AS_DAYS:
        return f"{hours // 24} days"
    if hours:
        return f"{hours}h{minutes}m" if minutes else f"{hours}h"
    return f"{minutes}m{extra_seconds}s" if extra_seconds else f"{minutes}m"


def format_roughly(seconds: Seconds) -> str:
    """Format a duration in its largest whole unit, such as "30s", "4h" or "2d"."""
    whole_seconds = int(seconds)
    for unit, size in (("d", 86400), ("h", 3600), ("m", 60)):
        if whole_seconds >= size:
            return f"{whole_seconds // size}{unit}"
    return f"{whole_seconds}s"


def format_nearest(seconds: int) -> str:
    """Format a duration as the nearest whole number of one unit, such as "2d" for 47 hours."""
    for unit, size in (("d", 86400), ("h", 3600), ("m", 60)):
        # Rounding to a single unit is too coarse unless it is close, so 80 minutes stay "80m".
        if seconds >= 1.5 * size or 0.9 <= seconds / size <= 1.25:
            return f"{round(seconds / size)}{unit}"
    return f"{seconds}s"


def format_rounded(seconds: Seconds) -> str:
    """Format a simulated duration, rounded to a minute, 10 seconds or a second.

    The duration rests on assumed delays, so more digits would suggest a false precision.
    """
    if seconds >= 120:
        step = 60
    elif seconds >= 20:
        step = 10
    else:
        step = 1
    return format_duration(max(round(seconds / step) * step, 1))


def format_age(seconds: int) -> str:
    """Format how long something has lasted, without the seconds if it is over two minutes."""
    return format_duration(seconds - seconds % 60 if seconds > 120 else seconds)


class Timing(Record):
    """How long pods take to start and to stop in a simulation, and when the simulation ends."""

    stop_seconds: Seconds | None = None
    """Seconds from deleting a pod until its containers stop; None for its whole grace period."""
    removal_seconds: Seconds = 1
    """Seconds from the stop of a pod's containers until the pod object is removed."""
    start_seconds: Seconds = 10
    """Seconds from binding a pod to a node until the pod is Ready."""
    idle_limit_seconds: Seconds | None = None
    """Seconds without a change after which the simulation ends; None to run all events."""

    @property
    def less_favourable(self) -> Timing:
        """A pessimistic timing, for checking whether a result depends on the assumed delays.

        Pods take twice as long to start. They stop at once, unless `stop_seconds` is set.
        """
        return replace(
            self, start_seconds=2 * self.start_seconds, stop_seconds=self.stop_seconds or 0
        )

    @property
    def start_time_caveat(self) -> str:
        """The caveat to print after a predicted time, since an app's real start time is unknown."""
        return f"(assuming that a pod starts in {float(self.start_seconds):.12g}s)"

    def seconds_to_stop(self, pod: Pod) -> Seconds:
        """Return the seconds from deleting the pod until its containers stop."""
        if self.stop_seconds is not None:
            return self.stop_seconds
        return max(grace_period(pod), 1)


DEFAULT_GRACE_SECONDS: Final = 30


def grace_period(pod: Pod) -> int:
    """Return the seconds that a deleted pod may take to stop."""
    grace = pod.spec.termination_grace_period_seconds
    return DEFAULT_GRACE_SECONDS if grace is None else grace


_MAX_TIMESTAMP: Final = "9999-12-31T23:59:59Z"


class Calendar(Record):
    """Converter between simulated seconds and timestamps."""

    start: datetime
    """The moment that is second 0."""
    has_known_start: bool
    """Whether the snapshot records when it was taken. If not, `start` is an estimate."""

    @classmethod
    def of(cls, snapshot: Snapshot) -> Self:
        """Return a calendar that starts when the snapshot was taken.

        If that time is unknown, the calendar starts at the newest timestamp in any pod.
        """
        start = snapshot.taken_at or _latest_pod_timestamp(snapshot.all(Pod)) or _FALLBACK_START
        try:
            return cls(datetime.fromisoformat(start), snapshot.taken_at is not None)
        except ValueError:
            return cls(datetime.fromisoformat(_FALLBACK_START), has_known_start=False)

    def timestamp(self, now: Seconds) -> str:
        """Convert seconds since the start to a timestamp such as "2026-01-31T23:59:59Z"."""
        try:
            return (self.start + timedelta(seconds=int(now // 1))).isoformat()[:19] + "Z"
        except OverflowError:  # A grace period can be as long as 292 billion years.
            return _MAX_TIMESTAMP

    def seconds_from_start(self, timestamp: str | None) -> int | None:
        """Convert a timestamp to seconds since the start of the simulation.

        The result is negative for an earlier time, and None for an invalid timestamp.
        """
        if timestamp is None:
            return None
        try:
            return int((datetime.fromisoformat(timestamp) - self.start).total_seconds())
        except ValueError, TypeError:
            return None


def age_of(timestamp: str | None, calendar: Calendar) -> int | None:
    """Return how many seconds before the calendar's start a timestamp lies; 0 if it is later.

    Return None if the timestamp is missing or invalid. Also return None if it is later than a start
    that is only an estimate, because that proves the estimate wrong.
    """
    seconds = calendar.seconds_from_start(timestamp or None)
    if seconds is None or (seconds > 0 and not calendar.has_known_start):
        return None
    return max(0, -seconds)


def calendar_at_latest_time(snapshot: Snapshot) -> Calendar:
    """Return a Calendar that starts at the time when the snapshot was taken.

    If that time is unknown, use the newest timestamp of any pod, event, Lease or node heartbeat.
    This is a close estimate, because kubelets report at least every five minutes.
    """
    if snapshot.taken_at:
        return Calendar.of(snapshot)
    heartbeats = (
        condition.last_heartbeat_time or ""
        for node in snapshot.all(Node).values()
        for condition in node.status.conditions
    )
    event_times = (event.last_seen_at for event in snapshot.all(Event).values())
    renewals = (lease.spec.renew_time for lease in snapshot.all(Lease).values())
    times = (_latest_pod_timestamp(snapshot.all(Pod)), *heartbeats, *event_times, *renewals)
    # The dump of a namespace may have none of these, if its only DaemonSet has lost all pods.
    created = (
        item.metadata.creation_timestamp for item in snapshot.all(ControllerRevision).values()
    )
    latest = max(filter(None, times), default="") or max(
        filter(None, created), default=_FALLBACK_START
    )
    return replace(Calendar.of(replace(snapshot, taken_at=latest)), has_known_start=False)


@lru_cache(maxsize=65536)
def start_time_in_seconds(timestamp: str | None) -> float:
    """Convert a pod's start time to seconds since 1970, for ordering pods.

    A missing or invalid time gives infinity, so a pod that has not started counts as the latest.
    """
    if timestamp is None:
        return math.inf
    try:
        return datetime.fromisoformat(timestamp).timestamp()
    except ValueError:
        return math.inf


def seconds_between(earlier: str | None, later: str | None) -> float:
    """Return the seconds from one timestamp to another. It is NaN if one of them is unknown."""
    start = start_time_in_seconds(earlier or None)
    end = start_time_in_seconds(later or None)
    return math.nan if math.inf in (start, end) else end - start


def whole_seconds_between(earlier: str | None, later: str | None) -> int | None:
    """Return the whole seconds from the timestamp `earlier` to the timestamp `later`.

    Return 0 if `later` is before `earlier`, and None if either timestamp is missing or invalid.
    """
    try:
        elapsed = datetime.fromisoformat(later or "") - datetime.fromisoformat(earlier or "")
    except ValueError, TypeError:
        return None
    return max(0, int(elapsed.total_seconds()))


@cached_for_last
def _latest_pod_timestamp(pods: Mapping[str, Pod]) -> str:
    return max(timestamps_of(pods.values()), default="")


def timestamps_of(pods: Iterable[Pod]) -> set[str]:
    """Return the times at which these pods were created and their conditions changed."""
    timestamps: set[str | None] = set()
    for pod in pods:
        timestamps.add(pod.metadata.creation_timestamp)
        for condition in pod.status.conditions:
            timestamps.add(condition.last_transition_time)
    return set(filter(None, timestamps))
