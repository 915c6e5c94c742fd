"""Runs commands in a folder where everything that they read has been made before."""

from __future__ import annotations

import os
import pty
import shlex
import shutil
import signal
import subprocess
import sys
from collections.abc import Callable, Mapping
from contextlib import ExitStack, suppress
from dataclasses import dataclass
from pathlib import Path
from resource import struct_rusage
from threading import Timer
from time import perf_counter

from benchmarks.servers import SERVERS, open_shell

VERSION = "1.35.4"
JUDGES = Path(os.environ.get("KSCHEDX_ORACLE_DIR", "~/.cache/kschedx-oracle")).expanduser()
CONTROL_PLANE = Path(os.environ.get("KSCHEDX_CONTROL_PLANE", JUDGES / VERSION)).absolute()
PATIENCE_SECONDS = 900
TERMINAL = "terminal"
"""A command that ends in `> terminal` writes to one, and is stopped after its first line."""
IN_SHELL = " >>> "
"""Stands between a `kschedx shell`, which stays open, and a command that is measured in it."""


class NotMeasuredError(Exception):
    """Says what is missing."""


@dataclass(frozen=True, order=True)
class Used:
    """What a command used. `megabytes` is the peak of its largest process."""

    seconds: float
    processor_seconds: float
    megabytes: float


class Bench:
    """A folder, and servers that run until the `with` block of `servers` ends."""

    def __init__(self, folder: Path, make: Callable[[Bench, str], None]) -> None:
        """`make` is called with every word of a command before it runs."""
        self.folder = folder
        self.servers = ExitStack()
        self._make = make
        self._shells: dict[str, Mapping[str, str] | None] = {}
        """The environment in each open shell, by the command that has started it."""

    def run(self, command: str) -> Used:
        """Raises NotMeasuredError if a part is missing or the command fails."""
        shell, _, command = command.rpartition(IN_SHELL)
        environment = self._environment_in(shell) if shell else None
        arguments = self._prepare(command)
        source = Path(os.devnull)
        if "<" in arguments:
            source = self.folder / arguments.pop()
            arguments.remove("<")
        if arguments[-2:] == [">", TERMINAL]:
            return self._until_first_line(arguments[:-2])
        errors = self.folder / "errors.txt"
        ask = SERVERS.get(arguments[1]) if arguments[1:] else None
        with source.open("rb") as stdin, errors.open("wb") as stderr:
            began = perf_counter()
            process = subprocess.Popen(
                arguments,
                cwd=self.folder,
                env=environment,
                stdin=subprocess.PIPE if ask else stdin,
                stdout=subprocess.PIPE if ask else subprocess.DEVNULL,
                stderr=stderr,
            )
            patience = Timer(PATIENCE_SECONDS, process.kill)
            patience.start()
            try:
                if ask is not None:
                    ask(process)
                _, status, usage = os.wait4(process.pid, 0)
            finally:
                patience.cancel()
            seconds = perf_counter() - began
        process.returncode = os.waitstatus_to_exitcode(status)
        if seconds > PATIENCE_SECONDS:
            raise NotMeasuredError(f"stopped after {PATIENCE_SECONDS} s")
        if process.returncode not in (0, 1):  # 1: kschedx found what it looked for
            said = errors.read_text(errors="replace").strip().splitlines() or ["no message"]
            raise NotMeasuredError(f"exit code {process.returncode}, {said[0]}")
        return _used(seconds, usage)

    def _prepare(self, command: str) -> list[str]:
        """Make what the command reads, and return its arguments."""
        program, *words = shlex.split(command)
        path = program_path(program)
        for word in words:
            self._make(self, word)
        return [path, *words]

    def _environment_in(self, shell: str) -> Mapping[str, str]:
        if shell not in self._shells:
            opened = open_shell(self._prepare(shell), self.folder)
            self._shells[shell] = self.servers.enter_context(opened)
            self.servers.callback(self._shells.pop, shell)
        if (environment := self._shells[shell]) is None:
            raise NotMeasuredError("the shell did not start")
        return environment

    def _until_first_line(self, arguments: list[str]) -> Used:
        screen, output = pty.openpty()
        began = perf_counter()
        process = subprocess.Popen(
            arguments,
            cwd=self.folder,
            stdin=subprocess.DEVNULL,
            stdout=output,
            stderr=subprocess.DEVNULL,
        )
        os.close(output)
        line = b""
        with os.fdopen(screen, "rb") as lines:
            with suppress(OSError):  # how Linux reports the end of a terminal
                line = lines.readline()
            seconds = perf_counter() - began
            os.kill(process.pid, signal.SIGKILL)
        _, status, usage = os.wait4(process.pid, 0)
        process.returncode = os.waitstatus_to_exitcode(status)
        if not line:
            raise NotMeasuredError(f"exit code {process.returncode}, and no output")
        return _used(seconds, usage)


def _used(seconds: float, usage: struct_rusage) -> Used:
    peak = usage.ru_maxrss * (1 if sys.platform == "darwin" else 1024)
    return Used(seconds, usage.ru_utime + usage.ru_stime, peak / 1e6)


def program_path(name: str) -> str:
    """kschedx of this interpreter, the judges from their folders, anything else from PATH."""
    defaults = {
        "kschedx": Path(sys.executable).with_name("kschedx"),
        "oracle": JUDGES / VERSION / "oracle",
    }
    path = defaults.get(name, CONTROL_PLANE / name)
    if path.is_file():
        return str(path)
    found = None if name in defaults else shutil.which(name)
    if found is None:
        raise NotMeasuredError(f"needs {name}, see docs/development/testing.md")
    return found
