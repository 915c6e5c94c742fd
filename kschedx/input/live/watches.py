"""The watches with which a `Follower` keeps its lists current, each in a thread of its own.

A watch sends no sign of life, so only its end shows that nothing was held back. Each request asks
the server to end it after a set time. If it ends then:

* the list is *confirmed* up to that moment, and the next request goes on from its last event.

Otherwise:

* If it is cut or does not end, a watch of one second makes up for what was missed. The list is not
  current until that one has ended on time, and is lost if it does not.
* If the server refuses it, or reports that it has expired, the list is lost.
* If the last confirmation is older than `MAX_AGE_SECONDS`, or the machine has slept since, the list
  is lost too.

Upstream: client-go tools/cache/reflector.go (v0.35.4).
Differences: a lost list is requested again only when a question needs it.
"""

import enum
import math
import time
from collections.abc import Callable, Collection
from contextlib import closing
from http import HTTPStatus
from threading import Thread
from typing import Final, Literal, NamedTuple
from urllib.parse import urlencode

import msgspec

from kschedx.base.errors import KschedxError
from kschedx.input.live.client import ClusterConnection, EventStream, NoAnswerError

MAX_AGE_SECONDS: Final = 60
"""The most by which a followed list can lag behind, if its connection goes silent."""
WATCH_SECONDS: Final = 50
_LATE_SECONDS: Final = (MAX_AGE_SECONDS - WATCH_SECONDS) / 2
"""How late the end of a watch may arrive. Both the last one and the running one may be late."""
_PROOF_SECONDS: Final = 1
"""The length of the watch that follows a cut. The server takes only whole seconds."""
_CLOCK_SLACK: Final = 0.98
"""The server's clock may run a little faster than this machine's."""
_SLEEP_SECONDS: Final = 2.0
"""The difference between the two clocks that shows a sleep, in which the monotonic one stops."""
_SETTLE_SECONDS: Final = 3.0
"""How long a question waits for watches that are starting, or that have a backlog."""
_REPLAY_SECONDS: Final = 0.02
"""The time after a response's headers in which the events since the last request begin to come."""
_RETRY_SECONDS: Final = 600.0
"""How long a refused watch is not requested again. That would only fill the audit log."""
_UNANSWERED_SECONDS: Final = 60.0
"""The same for one that got no response, as behind a proxy that buffers. It delays a question."""
_REFUSALS: Final = (HTTPStatus.FORBIDDEN, HTTPStatus.METHOD_NOT_ALLOWED)


class WatchRequest(NamedTuple):
    """A list to watch, from the moment that `resource_version` stands for."""

    number: int
    path: str
    selector: str
    resource_version: str


class Change(NamedTuple):
    """An object that was added, changed or deleted in the list with this number."""

    number: int
    document: bytes
    is_deleted: bool


class _Event(msgspec.Struct, frozen=True):
    type: Literal["ADDED", "MODIFIED", "DELETED", "BOOKMARK", "ERROR"]
    object: msgspec.Raw


class _Metadata(msgspec.Struct, frozen=True, rename="camel"):
    resource_version: str


class _Versioned(msgspec.Struct, frozen=True):
    metadata: _Metadata


_decode_event: Final = msgspec.json.Decoder(_Event).decode
_decode_version: Final = msgspec.json.Decoder(_Versioned).decode


class _End(enum.Enum):
    """How a request has ended."""

    ON_TIME = enum.auto()
    CUT = enum.auto()
    LOST = enum.auto()
    REFUSED = enum.auto()


class _Watch:
    """The requests that follow one list, one after the other."""

    def __init__(
        self, cluster: ClusterConnection, request: WatchRequest, deliver: Callable[[Change], None]
    ) -> None:
        self.request = request
        self.end: _End | None = None
        """Why the watch is over; None while it runs."""
        self.has_got_response = False
        self._cluster = cluster
        self._deliver = deliver
        self._resource_version = request.resource_version
        self._confirmed = time.time(), time.monotonic()
        self._stream: EventStream | None = None
        self._quiet_from = math.inf
        """From when on a silent stream means that nothing has changed; infinite without one."""
        self._lines = 0
        self._is_delivering = False

    def run(self) -> None:
        try:
            while (end := self._watch_for(WATCH_SECONDS)) in (_End.ON_TIME, _End.CUT):
                if end is _End.CUT and self._watch_for(_PROOF_SECONDS) is not _End.ON_TIME:
                    break
            self.end = end
        finally:
            self.stop()

    def stop(self) -> None:
        self.end = self.end or _End.LOST
        if stream := self._stream:
            stream.interrupt()

    def _is_over(self) -> bool:
        """Return whether the watch has been stopped, which another thread may do at any time."""
        return self.end is not None

    @property
    def is_lost(self) -> bool:
        age = time.time() - self._confirmed[0]
        has_slept = abs(age - (time.monotonic() - self._confirmed[1])) > _SLEEP_SECONDS
        return self._is_over() or age > MAX_AGE_SECONDS or has_slept

    @property
    def lines_when_idle(self) -> int | None:
        """The number of lines so far, if the watch waits for the server; else None."""
        stream = self._stream
        if stream is None or self._is_delivering or time.monotonic() < self._quiet_from:
            return None
        return None if stream.has_unread_bytes else self._lines

    def _watch_for(self, seconds: int) -> _End:
        """Send one request, and deliver its changes until it ends."""
        if self._is_over():
            return _End.LOST
        began = time.time(), time.monotonic()
        try:
            stream = self._cluster.watch(self._url(seconds), seconds + _LATE_SECONDS)
            self.has_got_response = True
            with closing(stream):
                if stream.status != HTTPStatus.OK:
                    return _End.REFUSED if stream.status in _REFUSALS else _End.LOST
                self._stream = stream
                if self._is_over():  # `stop` has found no stream to interrupt
                    return _End.LOST
                if seconds == WATCH_SECONDS:
                    self._quiet_from = time.monotonic() + _REPLAY_SECONDS
                if not all(not self._is_over() and self._take(line) for line in stream):
                    return _End.LOST
        except NoAnswerError:
            return _End.CUT
        except KschedxError, msgspec.DecodeError, RecursionError:
            return _End.LOST  # the next question gets this error itself, if it lasts
        finally:
            self._stream = None
            self._quiet_from = math.inf
        if time.monotonic() - began[1] < seconds * _CLOCK_SLACK:
            return _End.CUT
        self._confirmed = began[0] + seconds, began[1] + seconds
        return _End.ON_TIME

    def _url(self, seconds: int) -> str:
        query = {
            "watch": "true",
            "resourceVersion": self._resource_version,
            # Without bookmarks, the version of a list that does not change would expire.
            "allowWatchBookmarks": "true",
            "timeoutSeconds": seconds,
        }
        if self.request.selector:
            query["fieldSelector"] = self.request.selector
        return f"{self.request.path}?{urlencode(query)}"

    def _take(self, line: bytes) -> bool:
        """Deliver the event in a line. Return False if it says that the watch cannot go on."""
        self._is_delivering = True
        self._lines += 1
        event = _decode_event(line)
        if event.type == "ERROR":
            return False
        self._resource_version = _decode_version(event.object).metadata.resource_version
        if event.type != "BOOKMARK":
            self._deliver(Change(self.request.number, bytes(event.object), event.type == "DELETED"))
        self._is_delivering = False
        return True


class Watches:
    """The `Feed` that asks the API server. One thread at a time may call its methods."""

    def __init__(
        self, connect: Callable[[], ClusterConnection], deliver: Callable[[Change], None]
    ) -> None:
        """`deliver` gets each change, in the thread of its watch."""
        self._connect = connect
        self._deliver = deliver
        self._cluster: ClusterConnection | None = None
        self._watches: dict[int, _Watch] = {}
        self._retry_at: dict[tuple[str, str], float] = {}
        """From when on a failed watch may be requested again, by its path and selector."""

    def start(self, request: WatchRequest) -> bool:
        """Begin to watch a list. Return False if that is known to fail."""
        if time.monotonic() < self._retry_at.get((request.path, request.selector), -math.inf):
            return False
        try:
            self._cluster = self._cluster or self._connect()
        except KschedxError:
            return False
        watch = self._watches[request.number] = _Watch(self._cluster, request, self._deliver)
        Thread(target=watch.run, daemon=True).start()
        return True

    def settle(self, stopped: Collection[int]) -> Collection[int]:
        """See `Feed.settle`. A watch that is not current is stopped too."""
        busy = [watch for number, watch in self._watches.items() if number not in stopped]
        deadline = time.monotonic() + _SETTLE_SECONDS
        while busy and time.monotonic() < deadline:
            # A thread may have just taken bytes from its socket. So look twice, and let it run.
            before = [(watch, watch.lines_when_idle) for watch in busy if not watch.is_lost]
            time.sleep(0.001)
            busy = [
                each for each, lines in before if lines is None or lines != each.lines_when_idle
            ]
        for number, watch in list(self._watches.items()):
            if number in stopped or watch in busy or watch.is_lost:
                self._remove(watch, is_unanswered=watch in busy and not watch.has_got_response)
        return list(self._watches)

    def _remove(self, watch: _Watch, *, is_unanswered: bool) -> None:
        request = watch.request
        if watch.end is _End.REFUSED or is_unanswered:
            seconds = _UNANSWERED_SECONDS if is_unanswered else _RETRY_SECONDS
            self._retry_at[request.path, request.selector] = time.monotonic() + seconds
        watch.stop()
        del self._watches[request.number]
        # The kubeconfig may have newer credentials, which only a new connection gets.
        self._cluster = None
