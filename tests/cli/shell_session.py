"""Starts `kschedx shell`, and runs commands with the environment of the program in it."""

import os
import signal
import subprocess
import sys
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import Any, Final, NamedTuple

from kschedx.cli.shell.client import VARIABLE
from tests.input.live.watched_cluster import wait_until

KSCHEDX: Final = (sys.executable, "-m", "kschedx")
_SCRIPT: Final = f'echo "${VARIABLE}"; read code; exit "${{code:-0}}"'
"""Tells the socket, and waits for its exit code."""
_MARK: Final = "KSCHEDX_TEST_SESSION"


class Result(NamedTuple):
    code: int
    out: bytes
    err: bytes


def run_kschedx(words: Sequence[str], environment: Mapping[str, str], **options: Any) -> Result:
    options.setdefault("input", b"")
    done = subprocess.run(
        [*KSCHEDX, *words], env=environment, capture_output=True, timeout=120, **options
    )
    return Result(done.returncode, done.stdout, done.stderr)


def marked_processes(mark: object) -> set[int]:
    """Return the living processes that were started with `marked_environment(mark)`."""
    pids = set()
    for file in Path("/proc").glob("[0-9]*/environ"):
        with suppress(OSError):
            if f"{_MARK}={mark}\0".encode() in file.read_bytes():
                pids.add(int(file.parent.name))
    return pids


def marked_environment(mark: object, kubeconfig: object) -> dict[str, str]:
    environment = {name: value for name, value in os.environ.items() if name != VARIABLE}
    return environment | {_MARK: str(mark), "KUBECONFIG": str(kubeconfig)}


def status_of(pid: int) -> tuple[str, int]:
    """Return the letter of a process's state, and its parent."""
    state, parent, *_ = Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()
    return state, int(parent)


class Session:
    """A running shell."""

    def __init__(self, process: subprocess.Popen[bytes], environment: dict[str, str]) -> None:
        self.process = process
        self.outside = environment
        self.greeting = process.stderr.readline().decode()
        socket = process.stdout.readline().decode().strip()
        assert socket, self.greeting
        self.socket = Path(socket)
        self.inside = environment | {VARIABLE: socket}
        self.own_processes = self.processes()
        """The shell's program, the server and the relay."""

    def processes(self) -> set[int]:
        return marked_processes(self.outside[_MARK])

    def run(self, *words: str, env: Mapping[str, str] | None = None, **options: Any) -> Result:
        return run_kschedx(words, self.inside | dict(env or {}), **options)

    def run_outside(
        self, *words: str, env: Mapping[str, str] | None = None, **options: Any
    ) -> Result:
        return run_kschedx(words, self.outside | dict(env or {}), **options)

    def start(self, *words: str, **options: Any) -> subprocess.Popen[bytes]:
        """Start a command as a job of its own, as an interactive shell does."""
        pipes = {"stdin": subprocess.DEVNULL, "stdout": subprocess.PIPE, "stderr": subprocess.PIPE}
        return subprocess.Popen(
            [*KSCHEDX, *words],
            env=self.inside,
            process_group=0,
            # A shell ignores SIGINT in what it starts in the background, such as these tests.
            preexec_fn=lambda: signal.signal(signal.SIGINT, signal.SIG_DFL),
            **pipes | options,
        )


@contextmanager
def shell_session(
    kubeconfig: object, *options: str, env: Mapping[str, str] | None = None
) -> Iterator[Session]:
    """Run a shell during the block, and then require that it leaves no process and no file."""
    environment = marked_environment(os.urandom(8).hex(), kubeconfig) | dict(env or {})
    command = [*KSCHEDX, "shell", *options, "--", "sh", "-c", _SCRIPT]
    pipes = dict.fromkeys(("stdin", "stdout", "stderr"), subprocess.PIPE)
    with subprocess.Popen(command, env=environment, **pipes) as process:
        session = Session(process, environment)
        yield session
    wait_until(lambda: not session.processes())
    assert not session.socket.parent.exists()
