"""The process that runs the watches for the server of `kschedx shell`, and sends it their changes.

The server sends a `WatchRequest`, or the set of watches to stop. The relay sends each `Change`, and
answers a set with the list of the current watches, behind all changes that have arrived.
"""

import os
from collections.abc import Callable, Collection
from contextlib import suppress
from multiprocessing.connection import Connection, Pipe
from threading import Lock

from kschedx.cli.shell.background import as_background_process
from kschedx.input.live.client import ClusterConnection
from kschedx.input.live.watches import Change, Watches, WatchRequest


class Relay:
    """The server's `Feed`. Its methods raise EOFError or OSError if the relay has ended."""

    def __init__(
        self, connect: Callable[[], ClusterConnection], deliver: Callable[[Change], None]
    ) -> None:
        """Fork the relay, which ends when this end of its pipe is closed."""
        self._deliver = deliver
        self.pipe, far_end = Pipe()
        self.pid = os.fork()
        if self.pid == 0:
            with as_background_process():
                self.pipe.close()
                _run(far_end, connect)
        far_end.close()

    def start(self, request: WatchRequest) -> bool:
        self.pipe.send(request)
        return True

    def settle(self, stopped: Collection[int]) -> Collection[int]:
        self.pipe.send(set(stopped))
        while isinstance(message := self.pipe.recv(), Change):
            self._deliver(message)
        return list(message)

    def deliver_next(self) -> None:
        """Wait for one change, and deliver it."""
        self._deliver(self.pipe.recv())


def _run(server: Connection, connect: Callable[[], ClusterConnection]) -> None:
    one_at_a_time = Lock()

    def send(message: object) -> None:
        with one_at_a_time, suppress(OSError):  # the loop below ends if the server has gone
            server.send(message)

    watches = Watches(connect, send)
    while True:
        if isinstance(message := server.recv(), WatchRequest):
            watches.start(message)
        else:
            send(watches.settle(message))
