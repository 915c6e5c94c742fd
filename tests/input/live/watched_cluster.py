"""An API server on 127.0.0.1 whose objects change, and whose watches fail as a test tells it to."""

import json
import socket
import threading
import time
from collections.abc import Callable, Iterable, Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import Any, Final, NamedTuple
from urllib.parse import parse_qsl

from tests.input.live.listing_server import LIST, ListingServer, Raw, matches, plural_of
from tests.input.live.tls_server import CERTIFICATE, Handler, tls_server, write_kubeconfig

DATE: Final = "Fri, 01 Jan 2027 00:00:00 GMT"
"""The server's clock stands still, so that two answers have the same ages."""
PATIENCE_SECONDS: Final = 30


def wait_until(condition: Callable[[], object]) -> None:
    deadline = time.monotonic() + PATIENCE_SECONDS
    while not condition():
        assert time.monotonic() < deadline, "the condition never came true"
        time.sleep(0.005)


class Request(NamedTuple):
    plural: str
    query: dict[str, str]
    token: str


class _Event(NamedTuple):
    version: int
    plural: str
    item: Raw | None
    """None for an event that each watch of the kind gets."""
    line: bytes


class _Stream:
    """An open watch."""

    def __init__(self, handler: Handler, request: Request, namespace: str) -> None:
        self.handler = handler
        self.request = request
        self.namespace = namespace
        self.is_silent = False
        self.is_cut = threading.Event()

    def send(self, event: _Event) -> None:
        selector = self.request.query.get("fieldSelector", "")
        is_selected = event.item is None or (
            self.namespace in ("", event.item["metadata"].get("namespace"))
            and matches(event.item, selector)
        )
        if event.plural == self.request.plural and is_selected and not self.is_silent:
            self.write(event.line)

    def write(self, piece: bytes) -> None:
        try:
            self.handler.wfile.write(b"%x\r\n%s\r\n" % (len(piece), piece))
        except OSError:
            self.is_cut.set()


class _Handler(Handler):
    disable_nagle_algorithm = True
    do_POST = Handler.do_GET  # noqa: N815 - the name that http.server calls

    def date_time_string(self, timestamp: float | None = None) -> str:
        return DATE


class WatchedCluster:
    """A change has been sent to each open watch when its method returns.

    The user of a token is its part before a hyphen.
    """

    def __init__(self, items: Iterable[Raw]) -> None:
        self.address = ""
        self.lists: list[Request] = []
        """The requests for lists, without those that only test the right to list pods."""
        self.watches: list[Request] = []
        self.forbidden: set[str] = set()
        """The plurals that nobody may list or begin to watch."""
        self.rejected_tokens: set[str] = set()
        self.watch_status = 200
        self.holds_headers = False
        """Whether a watch gets no response at all, as behind a proxy that buffers."""
        self.late_seconds = 0.0
        """By how much the end of a watch is late."""
        self.dropped_requests = 0
        """The number of the next requests whose connection is closed without a response."""
        self.gate = threading.Event()
        """Requests for the version, with which each question begins, wait until it is set."""
        self.gate.set()
        self._lock = threading.RLock()
        self._items: dict[tuple[str, str], Raw] = {}
        self._events: list[_Event] = []
        self._oldest_version = 0
        self._streams: list[_Stream] = []
        self.put(*items)

    def put(self, *items: Raw) -> None:
        with self._lock:
            for item in items:
                is_new = _key(item) not in self._items
                self._items[_key(item)] = self._announce("ADDED" if is_new else "MODIFIED", item)

    def delete(self, item: Raw) -> None:
        with self._lock:
            self._announce("DELETED", self._items.pop(_key(item)))

    def bookmark(self, plural: str) -> str:
        """Send a bookmark, and return its version."""
        with self._lock:
            version = str(len(self._events) + 1)
            self.send(plural, event_line("BOOKMARK", {"metadata": {"resourceVersion": version}}))
            return version

    def send(self, plural: str, line: bytes, item: Raw | None = None) -> None:
        """Send any bytes to the watches of a kind."""
        with self._lock:
            self._events.append(_Event(len(self._events) + 1, plural, item, line))
            for stream in self._streams:
                stream.send(self._events[-1])

    def compact(self) -> None:
        """Forget the events so far, so that a watch from an older version expires."""
        self._oldest_version = len(self._events)

    def silence(self) -> None:
        """Let the open watches send nothing more, not even their end."""
        with self._lock:
            for stream in self._streams:
                stream.is_silent = True

    def cut(self, *, cleanly: bool = False) -> None:
        """End the open watches: with their connections, or `cleanly` as if their time were up."""
        with self._lock:
            for stream in self._streams:
                if cleanly:
                    stream.write(b"")
                else:
                    stream.handler.close_connection = True
                    with suppress(OSError):  # the client has closed it already
                        stream.handler.connection.shutdown(socket.SHUT_RDWR)
                stream.is_cut.set()
            self._streams.clear()

    def lists_of(self, plural: str) -> int:
        return sum(request.plural == plural for request in self.lists)

    def watches_of(self, plural: str) -> list[dict[str, str]]:
        return [request.query for request in self.watches if request.plural == plural]

    def write_kubeconfig(self, path: Path, user: dict[str, Any] | None = None) -> str:
        server = {"server": self.address, "certificate-authority": str(CERTIFICATE)}
        return str(write_kubeconfig(path, server, user or {"token": "alice"}))

    def reply(self, handler: Handler) -> None:
        path, _, query = handler.path.partition("?")
        token = handler.headers.get("Authorization", "").removeprefix("Bearer ")
        if path == "/version":
            self.gate.wait()
            if self.dropped_requests:
                self.dropped_requests -= 1
                handler.close_connection = True
                return
        if handler.command == "POST":
            handler.rfile.read(int(handler.headers["Content-Length"]))
            user = handler.headers.get("Impersonate-User") or token.partition("-")[0]
            status = {"allowed": False, "userInfo": {"username": user}}
            handler.answer(201, json.dumps({"status": status}).encode())
            return
        place = LIST.fullmatch(path)
        request = Request(place[3] if place else "", dict(parse_qsl(query)), token)
        if token in self.rejected_tokens:
            handler.answer(401, b"{}")
        elif place and "watch" in request.query:
            self._watch(_Stream(handler, request, place[2] or ""))
        else:
            self._list(handler, request)

    def _announce(self, event_type: str, item: Raw) -> Raw:
        version = str(len(self._events) + 1)
        stored = item | {"metadata": item["metadata"] | {"resourceVersion": version}}
        self.send(plural_of(item), event_line(event_type, stored), stored)
        return stored

    def _list(self, handler: Handler, request: Request) -> None:
        with self._lock:
            if request.plural and request.query.get("fieldSelector") != "spec.nodeName=-":
                self.lists.append(request)
            items = [self._items[key] for key in sorted(self._items)]
            answer = ListingServer(items, self.forbidden).get(handler.path)
            body = json.loads(answer.body)
            if request.plural and answer.status == 200:
                body["metadata"]["resourceVersion"] = str(len(self._events))
        handler.answer(answer.status, json.dumps(body).encode())

    def _watch(self, stream: _Stream) -> None:
        handler, request = stream.handler, stream.request
        version = int(request.query["resourceVersion"])
        with self._lock:
            self.watches.append(request)
            status = 403 if request.plural in self.forbidden else self.watch_status
            if status != 200:
                handler.answer(status, b"{}")
                return
            stream.is_silent = self.holds_headers
            if not self.holds_headers:
                handler.send_response(200)
                handler.send_header("Transfer-Encoding", "chunked")
                handler.end_headers()
            if version < self._oldest_version:
                stream.write(event_line("ERROR", {"kind": "Status", "code": 410}))
                stream.write(b"")
                return
            for event in self._events[version:]:
                stream.send(event)
            self._streams.append(stream)
        stream.is_cut.wait(float(request.query["timeoutSeconds"]) + self.late_seconds)
        with self._lock:
            if not (stream.is_silent or stream.is_cut.is_set()):
                self._streams.remove(stream)
                stream.write(b"")
                return
        stream.is_cut.wait()
        with self._lock:
            self._streams = [other for other in self._streams if other is not stream]


def event_line(event_type: str, item: object) -> bytes:
    return json.dumps({"type": event_type, "object": item}).encode() + b"\n"


def _key(item: Raw) -> tuple[str, str]:
    metadata = item["metadata"]
    return plural_of(item), f"{metadata.get('namespace', '')}/{metadata['name']}"


@contextmanager
def watched_cluster(items: Iterable[Raw]) -> Iterator[WatchedCluster]:
    cluster = WatchedCluster(items)
    with tls_server(cluster.reply, handler=_Handler) as (cluster.address, _):
        try:
            yield cluster
        finally:
            cluster.gate.set()
            cluster.watch_status = 503
            cluster.cut(cleanly=True)
