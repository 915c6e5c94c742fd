"""Runs a fuzz case in a process of its own, with a limit for its time and its memory."""

from __future__ import annotations

import contextlib
import os
import resource
import signal
import sys
import warnings
from dataclasses import dataclass
from pathlib import Path
from typing import Final, NoReturn

from kschedx.cli.main import run
from tests.judges.fuzz.cases import ROOT, Case

MOST_SECONDS: Final = 20
MOST_BYTES: Final = 1 << 30
MOST_WAITING_SECONDS: Final = 300
"""A case that waits without working, on a busy machine."""
CODES: Final = (0, 1, 2, 3)


@dataclass(frozen=True)
class Result:
    """How a case ended."""

    code: int
    """The exit code; negative for a signal."""
    seconds: float
    """Of CPU time."""
    peak_bytes: int
    """On top of what this process had when the case began: a copy of it starts with that."""
    error: str

    @property
    def problem(self) -> str:
        """What is wrong with it, or nothing."""
        if self.code in (-signal.SIGXCPU, -signal.SIGKILL, -signal.SIGALRM):
            return f"more than {MOST_SECONDS} s"
        if self.peak_bytes > MOST_BYTES or "MemoryError" in self.error:
            return "more than 1 GB of memory"
        if self.code not in CODES:
            return f"exit code {self.code}: {self.error.partition(chr(10))[0][:300]}"
        return ""


def _own_memory() -> tuple[int, int]:
    """The address space and the resident memory of this process, in bytes; 0 if not known."""
    try:
        space, resident, *_ = Path("/proc/self/statm").read_text().split()
    except OSError:  # not Linux
        return 0, 0
    return int(space) * resource.getpagesize(), int(resident) * resource.getpagesize()


def _limit() -> None:
    resource.setrlimit(resource.RLIMIT_CPU, (MOST_SECONDS, MOST_SECONDS + 5))
    space = _own_memory()[0] + 3 * MOST_BYTES // 2
    resource.setrlimit(resource.RLIMIT_AS, (space, space))
    signal.alarm(MOST_WAITING_SECONDS)


def _in_copy(case: Case, folder: Path) -> NoReturn:
    """The command in a copy of this process."""
    _limit()
    os.chdir(folder)
    code = 70
    try:
        with (
            Path("stdout").open("w", encoding="utf-8", errors="replace") as out,
            Path("stderr").open("w", encoding="utf-8", errors="backslashreplace") as error,
            contextlib.redirect_stdout(out),
            contextlib.redirect_stderr(error),
        ):
            code = run(case.arguments)
    except SystemExit as end:
        code = end.code if isinstance(end.code, int) else 70
    finally:
        os._exit(code)


def _in_new_interpreter(case: Case, folder: Path) -> NoReturn:
    _limit()
    os.chdir(folder)
    os.environ["PYTHONPATH"] = str(ROOT)
    for number, name in ((1, "stdout"), (2, "stderr")):
        os.dup2(os.open(name, os.O_WRONLY | os.O_CREAT | os.O_TRUNC), number)
    os.execv(sys.executable, [sys.executable, "-m", "kschedx", *case.arguments])


def played(case: Case, folder: Path, *, new_interpreter: bool = False) -> Result:
    """Run a case in a process of its own."""
    for name, content in case.files.items():
        (folder / name).write_bytes(content)
    _, resident = _own_memory()
    with warnings.catch_warnings():
        # A worker of pytest-xdist has a thread that reads its commands. The copy does not use it.
        warnings.simplefilter("ignore", DeprecationWarning)
        process = os.fork()
    if process == 0:
        (_in_new_interpreter if new_interpreter else _in_copy)(case, folder)
    _, status, usage = os.wait4(process, 0)
    error = (folder / "stderr").read_text(errors="replace")
    return Result(
        os.waitstatus_to_exitcode(status),
        usage.ru_utime + usage.ru_stime,
        max(0, usage.ru_maxrss * 1024 - resident),
        error,
    )
