"""Runs work in forked processes, because one Python process uses only one core."""

from __future__ import annotations

import os
import pickle
import signal
import sys
import warnings
from collections.abc import Sequence
from contextlib import suppress
from typing import IO, Any

from kschedx.base.parallel import Part, Result, Work
from kschedx.base.words import OnProgress


def map_in_processes(
    work: Work[Part, Result], parts: Sequence[Part], on_progress: OnProgress
) -> list[Result]:
    """Run `work` on all parts in forked processes, and return the results in order.

    If a child process fails, its parts are run again in this process, so that the error can be
    reported.
    """
    workers = min(len(parts), _processors())
    copies: list[tuple[int, IO[bytes]]] = []
    results: dict[int, Result] = {}

    def on_own_progress(what: str, done: int, total: int) -> None:
        on_progress(what, min(workers * done, total), total)  # the copies are about as fast

    try:
        with suppress(OSError):  # a container may limit its processes
            for number in range(1, workers):
                copies.append(_fork_worker(work, parts[number::workers]))
        for index in range(0, len(parts), workers):
            results[index] = work(parts[index], on_own_progress)
        for number, (_, pipe) in enumerate(copies, start=1):
            with suppress(EOFError, pickle.UnpicklingError):  # the copy has failed
                found = pickle.load(pipe)
                results.update(zip(range(number, len(parts), workers), found, strict=True))
    finally:
        for pid, pipe in copies:
            pipe.close()
            os.kill(pid, signal.SIGKILL)
            os.waitpid(pid, 0)
    return [
        results[index] if index in results else work(part, on_progress)
        for index, part in enumerate(parts)
    ]


def _processors() -> int:
    """Return the number of usable cores.

    Outside Linux it is 1, because forking is not safe there.
    """
    return len(os.sched_getaffinity(0)) if sys.platform == "linux" else 1


def _fork_worker(work: Work[Any, Any], parts: Sequence[Any]) -> tuple[int, IO[bytes]]:
    """Fork a worker, and return its process ID and the pipe to which it writes its results."""
    original = os.getpid()

    def end_with_original(what: str, done: int, total: int) -> None:
        if os.getppid() != original:  # nobody waits for the results
            raise SystemExit

    reading, writing = os.pipe()
    with warnings.catch_warnings():
        # Python 3.12 warns of threads. Ours draw progress or serve clients, which no copy does.
        warnings.simplefilter("ignore", DeprecationWarning)
        pid = os.fork()
    if pid == 0:
        try:
            os.close(reading)  # so that writing fails if this process has ended
            with os.fdopen(writing, "wb") as pipe:
                pickle.dump([work(part, end_with_original) for part in parts], pipe)
        finally:
            os._exit(0)  # without what this process does at its end
    os.close(writing)
    return pid, os.fdopen(reading, "rb")
