"""Hands a command to the server of `kschedx shell`, and waits for its end in its place.

Each command in the shell begins here, so this module imports as little as it can.
"""

import marshal
import os
import signal
import socket
import sys
from contextlib import suppress

import kschedx

VARIABLE = "KSCHEDX_SHELL"
"""The environment variable that has the path of the server's socket."""
PROGRAM = (
    kschedx.__version__,
    kschedx.__file__,
    os.stat(kschedx.__file__).st_mtime_ns,  # noqa: PTH116 - pathlib loads slowly
    sys.version,
    sys.getfilesystemencoding(),
)
"""What a client and a server must have in common. An installation changes the file's time."""
_GREETING_SECONDS = 2.0
"""How long a command waits for a server that is busy reading, before it runs by itself."""
_LONG_RUNNING = frozenset(("shell", "watch", "mcp"))
"""The commands that follow the cluster themselves."""
_OWN_FILES = ("/dev/fd/", "/dev/tty", "/proc/self/")
"""The paths that mean something else in another process, such as that of `<(...)`."""
_FILE_VARIABLES = ("KUBECONFIG", "KUBERC")
_FORWARDED = ("SIGINT", "SIGTERM", "SIGHUP", "SIGQUIT")


def hand_over() -> None:
    """Let the server run this process's command, and exit as it does. Return if it does not."""
    words = sys.argv[1:]
    streams = (sys.stdin, sys.stdout, sys.stderr)
    files = (*words, *(os.environ.get(name, "") for name in _FILE_VARIABLES))
    names_own_file = any(path in file for file in files for path in _OWN_FILES)
    if names_own_file or not all(streams) or _LONG_RUNNING.intersection(words):
        return
    mask = os.umask(0)
    os.umask(mask)
    path = os.environ[VARIABLE]
    try:
        # Under sudo, the server would be that of another user.
        if not hasattr(os, "fork") or os.stat(path).st_uid != os.geteuid():  # noqa: PTH116
            return
        is_unbuffered = getattr(sys.stdout, "write_through", False)  # as with PYTHONUNBUFFERED
        formats = [
            (stream.encoding, stream.errors, stream.line_buffering or is_unbuffered)
            for stream in streams
        ]
        request = (sys.argv, dict(os.environ), os.getcwd(), mask, formats)  # noqa: PTH109
        with socket.socket(socket.AF_UNIX) as server, server.makefile("rb") as replies:
            server.settimeout(_GREETING_SECONDS)
            server.connect(path)
            pid, program = marshal.load(replies)
            if program != PROGRAM:
                return
            server.settimeout(None)
            socket.send_fds(server, [b"."], [0, 1, 2])
            server.sendall(marshal.dumps(request))
            marshal.load(replies)  # a command that cannot begin has done nothing, and runs here
            forwarded = _forward_signals(pid)
            with suppress(OSError, EOFError):
                os._exit(marshal.load(replies))
    except OSError, EOFError:
        return
    except KeyboardInterrupt:
        os._exit(128 + signal.SIGINT)
    # The command was killed: by a signal that it got from here, or else for lack of memory.
    number = forwarded[-1] if forwarded else signal.SIGKILL
    with suppress(OSError):
        signal.signal(number, signal.SIG_DFL)
    signal.raise_signal(number)


def _forward_signals(group: int) -> list[int]:
    """Pass signals on to the command's process group. Return a list that gets their numbers."""
    forwarded: list[int] = []

    def send(number: int) -> None:
        with suppress(OSError):  # the command has just ended
            os.killpg(group, number)

    def forward(number: int, _frame: object) -> None:
        forwarded.append(number)
        send(number)

    def suspend(_number: int, _frame: object) -> None:
        send(signal.SIGSTOP)
        # Unlike SIGSTOP, this signal is ignored if no shell is there to continue the process.
        signal.signal(signal.SIGTSTP, signal.SIG_DFL)
        signal.raise_signal(signal.SIGTSTP)
        signal.signal(signal.SIGTSTP, suspend)
        send(signal.SIGCONT)

    for name, handler in (*((name, forward) for name in _FORWARDED), ("SIGTSTP", suspend)):
        if signal.getsignal(signal.Signals[name]) is not signal.SIG_IGN:  # as under nohup
            signal.signal(signal.Signals[name], handler)
    return forwarded
