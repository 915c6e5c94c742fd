"""The process that the server of `kschedx shell` forks for one command.

It becomes what the caller would have been, and runs the usual code. When that reads a live cluster,
it gets the copy of the server's follower, provided that it is the same user of the same server.
"""

import marshal
import os
import signal
import socket
import sys
import tempfile
import time
from collections.abc import Collection
from contextlib import suppress
from multiprocessing.connection import Connection, wait
from typing import Final, NamedTuple

from kschedx.cli import garbage_collection
from kschedx.cli.main import flush_output, run_process
from kschedx.cli.printing.progress import restart_clock
from kschedx.cli.shell.background import interrupt_when, stop_looking
from kschedx.cli.shell.client import PROGRAM
from kschedx.cli.sources.live_cluster import SHARED_FOLLOWER
from kschedx.input.live.client import ClusterConnection, Identity
from kschedx.input.live.follower import Follower
from kschedx.input.live.own_rights import UserInfo, who_am_i
from kschedx.input.live.watches import WatchRequest

_REPLY_SECONDS: Final = 4.0
"""How long a command waits for the server's changes, before it reads the cluster itself."""


class Reader(NamedTuple):
    """Who has read the follower's lists."""

    identity: Identity
    user: UserInfo | None
    """The user whom the server saw, if the token changes, as that of a plugin may each time."""

    def is_user_of(self, cluster: ClusterConnection) -> bool:
        """Return whether a connection would read the same."""
        identity = cluster.identity()
        if identity.server != self.identity.server:
            return False
        return identity == self.identity or (
            self.user is not None and who_am_i(cluster) == self.user
        )


class _ChangesSinceFork:
    """The `Feed` of a command, which asks the server for what has happened since the fork."""

    def __init__(self, server: Connection, follower: Follower) -> None:
        self._server = server
        self._follower = follower

    def start(self, request: WatchRequest) -> bool:
        return False

    def settle(self, stopped: Collection[int]) -> Collection[int]:
        with suppress(OSError, EOFError):
            self._server.send(stopped)
            if self._server.poll(_REPLY_SECONDS):
                changes, current = self._server.recv()
                for change in changes:
                    self._follower.apply(change)
                return list(current)
        self._server.close()  # a late reply must not pass for that to the next question
        return ()


def run_command(
    client: socket.socket,
    server: Connection,
    follower: Follower,
    reader: Reader | None,
    idle: tuple[ClusterConnection, Identity] | None,
) -> None:
    """Run the client's command, and send it the exit code. `idle` has connections to take over."""
    spare = [idle] if idle else []

    def follower_for(cluster: ClusterConnection) -> Follower | None:
        if reader is None or not reader.is_user_of(cluster):
            return None
        for connection, identity in spare:
            own = cluster.identity()
            if (own.server, own.certificate) == (identity.server, identity.certificate):
                cluster.take_over(connection)
        spare.clear()
        return follower

    follower.feed = _ChangesSinceFork(server, follower)
    SHARED_FOLLOWER.set(follower_for)
    garbage_collection.pause_until_read()
    _become_caller(client)
    try:
        code = run_process()
    except SystemExit as end:  # that is how typer ends a completion
        code = end.code if isinstance(end.code, int) else 0
    stop_looking()
    flush_output()
    os.closerange(0, 3)  # the reader of a pipe need not wait until this process is taken apart
    client.sendall(marshal.dumps(code))


def _become_caller(client: socket.socket) -> None:
    """Take over the client's streams, arguments, environment and folder."""
    signal.signal(signal.SIGINT, signal.default_int_handler)
    for ending in (signal.SIGTERM, signal.SIGHUP, signal.SIGQUIT):
        signal.signal(ending, signal.SIG_DFL)
    client.sendall(marshal.dumps((os.getpid(), PROGRAM)))
    _, descriptors, _, _ = socket.recv_fds(client, 1, 3)
    with client.makefile("rb") as request:
        sys.argv, environment, folder, mask, formats = marshal.load(request)
    streams = []
    for number, descriptor in enumerate(descriptors):
        os.dup2(descriptor, number)
        os.close(descriptor)
        encoding, errors, is_by_line = formats[number]
        mode = "w" if number else "r"
        buffering = 1 if is_by_line else -1
        streams.append(open(number, mode, buffering, encoding, errors, "\n", False))  # noqa: SIM115
    sys.stdin, sys.stdout, sys.stderr = streams
    os.environ.clear()
    os.environ.update(environment)
    os.chdir(folder)
    os.umask(mask)
    time.tzset()
    tempfile.tempdir = None
    restart_clock()
    # The client sends nothing after its request, so its socket is ready only when it closes.
    interrupt_when(lambda: bool(wait([client], 0)))
    client.sendall(marshal.dumps(None))  # this fails if the client has been killed already
