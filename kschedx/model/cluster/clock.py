"""Simulated time, in seconds since the snapshot, and the time that pods take to start and stop."""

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
from kschedx.model.snapshot.snapshot import Snapshot

Seconds = Fraction | int
CONTROLLER_SECONDS: Final = 120
"""A controller reacts within seconds. This leaves time for a new leader and a full queue."""
_MAX_HOURS: Final = 72
"""Durations of this many hours or more are shown in days."""
_EPOCH: Final = "2000-01-01T00:00:00Z"


def format_time(seconds: Seconds) -> str:
    """Format a simulated time, such as "12.5s"."""
    return f"{round(float(seconds), 1):.12g}s"


def format_duration(seconds: Seconds) -> str:
    """Format a duration, such as "45s", "12m30s", "3h5m" or "4 days"."""
    whole = round(float(seconds))
    if whole < 60:
        return f"{whole}s"
    hours = whole // 3600
    minutes = whole // 60 % 60
    rest = whole % 60
    if hours >= _MAX_HOURS:
        return f"{hours // 24} days"
    if hours:
        return f"{hours}h{minutes}m" if minutes else f"{hours}h"
    return f"{minutes}m{rest}s" if rest else f"{minutes}m"


def format_roughly(seconds: Seconds) -> str:
    """Format a duration in its largest whole unit, such as "30s", "4h" or "2d"."""
    whole = int(seconds)
    for unit, size in (("d", 86400), ("h", 3600), ("m", 60)):
        if whole >= size:
            return f"{whole // size}{unit}"
    return f"{whole}s"


def format_nearest(seconds: int) -> str:
    """Format a duration as the nearest whole number of one unit, such as "2d" for 47 hours."""
    for unit, size in (("d", 86400), ("h", 3600), ("m", 60)):
        if seconds >= 1.5 * size or 0.9 <= seconds / size <= 1.25:
            return f"{round(seconds / size)}{unit}"
    return f"{seconds}s"


def format_rounded(seconds: Seconds) -> str:
    """Format a simulated duration. It rests on assumed times, so it has few digits."""
    step = 60 if seconds >= 120 else 10 if seconds >= 20 else 1
    return format_duration(max(round(seconds / step) * step, 1))


def format_age(seconds: int) -> str:
    """Format how long something has lasted, without the seconds if it is over two minutes."""
    return format_duration(seconds - seconds % 60 if seconds > 120 else seconds)


class Timing(Record):
    """How long pods take to start and to stop in a simulation, and when that ends."""

    stop_seconds: Seconds | None = None
    """Seconds from deleting a pod until its containers stop; None for its whole grace period."""
    gone_seconds: Seconds = 1
    """Seconds from the stop of a pod's containers until the pod object is removed."""
    start_seconds: Seconds = 10
    """Seconds from binding a pod to a node until the pod is Ready."""
    still_seconds: Seconds | None = None
    """Seconds without a change after which the simulation ends; None to run all events."""

    @property
    def less_favourable(self) -> "Timing":
        """Pods take twice as long to start, and stop at once unless the user has said otherwise."""
        return replace(
            self, start_seconds=2 * self.start_seconds, stop_seconds=self.stop_seconds or 0
        )

    @property
    def assumed_start(self) -> str:
        """The words that follow a predicted time. No object says how long an app needs to start."""
        return f"(assuming that a pod starts in {float(self.start_seconds):.12g}s)"

    def stop(self, pod: Pod) -> Seconds:
        if self.stop_seconds is not None:
            return self.stop_seconds
        return max(grace_period(pod), 1)


DEFAULT_GRACE_SECONDS: Final = 30


def grace_period(pod: Pod) -> int:
    """Return the seconds that a deleted pod may take to stop."""
    grace = pod.spec.termination_grace_period_seconds
    return DEFAULT_GRACE_SECONDS if grace is None else grace


_LATEST: Final = "9999-12-31T23:59:59Z"


class Calendar(Record):
    """Converter between simulated seconds and timestamps."""

    start: datetime
    known: bool
    """Whether the snapshot records when it was taken."""

    @classmethod
    def of(cls, snapshot: Snapshot) -> Self:
        """Return a calendar that starts at the snapshot's time, or else at the pods' latest one."""
        start = snapshot.taken_at or _latest_of(snapshot.all(Pod)) or _EPOCH
        try:
            return cls(datetime.fromisoformat(start), snapshot.taken_at is not None)
        except ValueError:
            return cls(datetime.fromisoformat(_EPOCH), known=False)

    def timestamp(self, now: Seconds) -> str:
        try:
            return (self.start + timedelta(seconds=int(now // 1))).isoformat()[:19] + "Z"
        except OverflowError:  # a grace period can be 292 billion years
            return _LATEST

    def seconds(self, timestamp: str | None) -> int | None:
        """Convert a timestamp to seconds since the start of the simulation.

        The result is negative for an earlier time, and None for an invalid timestamp.
        """
        if timestamp is None:
            return None
        try:
            return int((datetime.fromisoformat(timestamp) - self.start).total_seconds())
        except (ValueError, TypeError):
            return None


def age_of(timestamp: str | None, calendar: Calendar) -> int | None:
    """Return the seconds since a timestamp; None if it is later than an estimated clock."""
    seconds = calendar.seconds(timestamp or None)
    return None if seconds is None or (seconds > 0 and not calendar.known) else max(0, -seconds)


def latest_time(snapshot: Snapshot) -> Calendar:
    """Return a Calendar that starts at the time when the snapshot was taken.

    If that time is unknown, use the newest timestamp of any pod, event, Lease or node heartbeat.
    This is a close estimate, because kubelets report at least every five minutes.
    """
    if snapshot.taken_at:
        return Calendar.of(snapshot)
    beats = (
        condition.last_heartbeat_time or ""
        for node in snapshot.all(Node).values()
        for condition in node.status.conditions
    )
    events = (event.seen_at for event in snapshot.all(Event).values())
    leases = (lease.spec.renew_time for lease in snapshot.all(Lease).values())
    times = (_latest_of(snapshot.all(Pod)), *beats, *events, *leases)
    latest = max(filter(None, times), default=_EPOCH)
    return replace(Calendar.of(replace(snapshot, taken_at=latest)), known=False)


@lru_cache(maxsize=65536)
def start_seconds(timestamp: str | None) -> float:
    """Convert a start time to seconds. A pod that has not started counts as the latest."""
    if timestamp is None:
        return math.inf
    try:
        return datetime.fromisoformat(timestamp).timestamp()
    except ValueError:
        return math.inf


def seconds_between(earlier: str | None, later: str | None) -> float:
    """Return the seconds from one timestamp to another. It is NaN if one of them is unknown."""
    start = start_seconds(earlier or None)
    end = start_seconds(later or None)
    return math.nan if math.inf in (start, end) else end - start


def whole_seconds_between(earlier: str | None, later: str | None) -> int | None:
    """Return the whole seconds from the timestamp `earlier` to the timestamp `later`.

    Return 0 if `later` is before `earlier`, and None if either timestamp is missing or invalid.
    """
    try:
        passed = datetime.fromisoformat(later or "") - datetime.fromisoformat(earlier or "")
    except (ValueError, TypeError):
        return None
    return max(0, int(passed.total_seconds()))


@cached_for_last
def _latest_of(pods: Mapping[str, Pod]) -> str:
    return max(timestamps_of(pods.values()), default="")


def timestamps_of(pods: Iterable[Pod]) -> set[str]:
    """Return the times at which these pods were created and their conditions changed."""
    found: set[str | None] = set()
    for pod in pods:
        found.add(pod.metadata.creation_timestamp)
        for condition in pod.status.conditions:
            found.add(condition.last_transition_time)
    return set(filter(None, found))
