"""The server of `kschedx shell`, which keeps the cluster in memory and forks for each command.

It has no thread while it waits, and the threads of a read have ended before the next fork. Commands
do not depend on it: one that gets no reply in time reads the cluster itself.
"""

import math
import os
import shutil
import signal
import socket
import tempfile
import time
from contextlib import closing, suppress
from multiprocessing.connection import Connection, Pipe, wait
from pathlib import Path
from typing import Final

from kschedx.base.errors import KschedxError
from kschedx.cli import garbage_collection
from kschedx.cli.arguments.options import Display
from kschedx.cli.shell.background import as_background_process, interrupt_when, stop_looking
from kschedx.cli.shell.command import Reader, run_command
from kschedx.cli.shell.relay import Relay
from kschedx.cli.shell.warm_up import index_cluster, load_program
from kschedx.cli.sources.live_cluster import LiveCluster
from kschedx.cli.sources.needs import Needs
from kschedx.input.live.client import ClusterConnection, Identity, NoAnswerError
from kschedx.input.live.follower import Follower
from kschedx.input.live.own_rights import who_am_i
from kschedx.input.live.threads import in_parallel
from kschedx.input.live.watches import Change
from kschedx.model.snapshot.snapshot import Snapshot

_IDLE_CONNECTIONS: Final = 8
"""The connections that are opened for the next command: enough for its requests for Events."""
_IDLE_SECONDS: Final = 30.0
"""How long such connections are good. Load balancers drop them after a minute, or a few."""
_ACTIVE_SECONDS: Final = 600.0
"""How long after a command they are kept open."""
_OPENING_SECONDS: Final = 1.0
_REREAD_SECONDS: Final = 60.0
"""The time between two looks for further lists to follow, such as those of a new definition."""
_RECOVERY_SECONDS: Final = 5.0
"""The same if a list was lost. Both happen only after a command."""
_MAX_BACKLOG: Final = 2000
"""The most changes that are kept for a running command."""


class _Command:
    """A running command, and the changes that its copy of the follower lacks."""

    def __init__(self, pid: int) -> None:
        self.pid = pid
        self.backlog: list[Change] = []
        self.is_behind = False
        """Whether changes were left out of the backlog."""


class Server:
    """Follows one cluster for the commands of one shell."""

    def __init__(self, cluster: LiveCluster, needs: Needs) -> None:
        """Start the relay. Raises KschedxError if there is no cluster, or no credentials."""
        cluster.access.connect().close()  # so that a plugin prompts once, and not in the relay too
        self._cluster = cluster
        self._needs = needs
        self._relay = Relay(cluster.access.connect, self._deliver)
        load_program()  # after the fork, since the relay needs little of it
        self._follower = cluster.follower = Follower(lambda _: self._relay)
        self._commands: dict[Connection, _Command] = {}
        self._reader: Reader | None = None
        self._read_at = -math.inf
        self._list_count = 0
        """The number of lists that were followed after the last read."""
        self._asked_at = time.monotonic()
        self._idle: tuple[ClusterConnection, Identity] | None = None
        self._opened_at = -math.inf
        """When the idle connections were opened, by the clock that goes on during a sleep."""

    @property
    def follows_pods(self) -> bool:
        return bool(self._follower.lists_of_pods)

    def read(self, display: Display) -> Snapshot:
        """Read what is not followed yet, and follow it. Raises KschedxError."""
        self._read_at = time.monotonic()
        with closing(self._cluster.access.connect()) as connection:
            user = self._cluster.access.resolved_context.user
            is_renewed = user.exec is not None or bool(user.token_file)
            if self._reader is not None and not self._reader.is_user_of(connection):
                self._follower.forget()
            self._reader = Reader(
                connection.identity(), who_am_i(connection) if is_renewed else None
            )
        snapshot = self._cluster.read(display, self._needs)
        self._follower.catch_up()
        self._list_count = len(self._follower.numbers)
        index_cluster(snapshot)
        return snapshot

    def start(self) -> str:
        """Fork the server, which runs until this process ends. Return the path of its socket."""
        shell_pid = os.getpid()
        with socket.socket(socket.AF_UNIX) as listener:
            folder = _bind_in_private_folder(listener)
            try:
                listener.listen()
                if os.fork():
                    return str(listener.getsockname())
            except BaseException:
                shutil.rmtree(folder)
                raise
            with as_background_process():
                try:
                    interrupt_when(lambda: _has_ended(shell_pid))
                    self._serve(listener)
                finally:
                    stop_looking()
                    shutil.rmtree(folder, ignore_errors=True)
                    for command in self._commands.values():
                        with suppress(OSError):  # it has just ended
                            os.killpg(command.pid, signal.SIGCONT)  # one that Ctrl-Z has stopped
        raise AssertionError("the server's process ends with its block")

    def _serve(self, listener: socket.socket) -> None:
        garbage_collection.keep_for_forks()
        while True:
            is_active = time.monotonic() - self._asked_at < _ACTIVE_SECONDS
            if is_active and not self._commands and not self._has_fresh_connections:
                self._open_connections()
            ready = wait([self._relay.pipe, listener, *self._commands], _IDLE_SECONDS / 10)
            if self._relay.pipe in ready:
                self._relay.deliver_next()
            if listener in ready:
                self._fork_command(listener)
            for pipe in self._commands.keys() & ready:
                self._attend_to(pipe)

    def _deliver(self, change: Change) -> None:
        self._follower.apply(change)
        for command in self._commands.values():
            command.is_behind |= len(command.backlog) == _MAX_BACKLOG
            if not command.is_behind:
                command.backlog.append(change)

    def _fork_command(self, listener: socket.socket) -> None:
        pipe, far_end = Pipe()
        with listener.accept()[0] as client, far_end:
            pid = os.fork()
            if pid == 0:
                with as_background_process():
                    listener.close()
                    for inherited in (pipe, self._relay.pipe, *self._commands):
                        inherited.close()
                    idle = self._idle if self._has_fresh_connections else None
                    run_command(client, far_end, self._follower, self._reader, idle)
        self._commands[pipe] = _Command(pid)
        self._asked_at = time.monotonic()
        self._close_connections()  # a TLS connection can serve only one process

    def _attend_to(self, pipe: Connection) -> None:
        """Send a command the changes that it asks for, or note its end."""
        command = self._commands[pipe]
        try:
            stopped = pipe.recv()
        except EOFError, OSError:
            del self._commands[pipe]
            pipe.close()
            self._read_if_due()
            return
        self._follower.forget(stopped)
        self._follower.catch_up()
        with suppress(OSError):
            pipe.send((command.backlog, () if command.is_behind else self._follower.numbers))
        command.backlog = []

    def _read_if_due(self) -> None:
        has_lost_list = len(self._follower.numbers) < self._list_count
        seconds = _RECOVERY_SECONDS if has_lost_list else _REREAD_SECONDS
        if not self._commands and time.monotonic() - self._read_at > seconds:
            with suppress(KschedxError):  # a command reports that itself
                self.read(Display(quiet=True))

    @property
    def _has_fresh_connections(self) -> bool:
        return abs(time.time() - self._opened_at) < _IDLE_SECONDS

    def _open_connections(self) -> None:
        """Open the connections of the next command, which then waits for no handshake."""
        self._close_connections()
        self._opened_at = time.time()
        try:
            connection = self._cluster.access.connect()
            self._idle = connection, connection.identity()
        except KschedxError:
            self._asked_at = -math.inf  # a plugin that needs a login must not run again and again
            return

        def open_one(_: int) -> None:
            with suppress(KschedxError, NoAnswerError):
                connection.get("/version", seconds=_OPENING_SECONDS)

        in_parallel(open_one, range(_IDLE_CONNECTIONS), _IDLE_CONNECTIONS)

    def _close_connections(self) -> None:
        if self._idle is not None:
            self._idle[0].close()
        self._idle = None
        self._opened_at = -math.inf


def _bind_in_private_folder(listener: socket.socket) -> str:
    """Bind a socket in a new folder that only this user can open, and return that folder."""

    def bind_below(parent: str) -> str:
        folder = tempfile.mkdtemp(prefix="kschedx-", dir=parent)
        try:
            listener.bind(str(Path(folder, "socket")))
        except BaseException:
            shutil.rmtree(folder)
            raise
        return folder

    # After `su`, the first is that of another user. A socket's path has only about 100 bytes.
    for parent in filter(None, (os.environ.get("XDG_RUNTIME_DIR"), tempfile.gettempdir())):
        with suppress(OSError):
            return bind_below(parent)
    return bind_below("/tmp")


def _has_ended(shell_pid: int) -> bool:
    """Return whether the shell, which is this process's parent, has ended."""
    with suppress(ChildProcessError):
        os.waitpid(-1, os.WNOHANG)  # collect a command that has ended, on this occasion
    return os.getppid() != shell_pid
