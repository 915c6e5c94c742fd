"""Runs work in forked processes, because one Python process uses only one core.

Commands use this for large jobs with independent parts, such as simulating the drain of each node.
A forked child already has the cluster's objects in its memory, so only the results are pickled.
"""

import os
import pickle
import signal
import sys
import warnings
from collections.abc import Sequence
from contextlib import suppress
from typing import IO, Any

from kschedx.base.parallel import Work
from kschedx.base.words import OnProgress


def map_in_processes[Part, Result](
    work: Work[Part, Result], parts: Sequence[Part], on_progress: OnProgress
) -> list[Result]:
    """Run `work` on all parts in parallel, and return the results in the order of the parts.

    This process is worker 0, and the other workers are its children. With 3 workers, worker 1 gets
    the parts 1, 4, 7 and so on. If a child fails, its parts are run again in this process, so that
    the error can be reported.
    """
    worker_count = min(len(parts), _processors())
    children: list[tuple[int, IO[bytes]]] = []
    results: dict[int, Result] = {}

    def on_parent_progress(what: str, done: int, total: int) -> None:
        # The children report no progress. Assume that they are about as fast as the parent.
        on_progress(what, min(worker_count * done, total), total)

    try:
        with suppress(OSError):  # a container may limit the number of processes
            for worker in range(1, worker_count):
                children.append(_fork_worker(work, parts[worker::worker_count]))
        for index in range(0, len(parts), worker_count):
            results[index] = work(parts[index], on_parent_progress)
        for worker, (_, pipe) in enumerate(children, start=1):
            with suppress(EOFError, pickle.UnpicklingError):  # the child has failed
                child_results = pickle.load(pipe)
                indexes = range(worker, len(parts), worker_count)
                results.update(zip(indexes, child_results, strict=True))
    finally:
        for pid, pipe in children:
            pipe.close()
            os.kill(pid, signal.SIGKILL)
            os.waitpid(pid, 0)
    # A part has no result yet if its child has failed or could not be started.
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
    parent_pid = os.getpid()

    def exit_if_orphaned(what: str, done: int, total: int) -> None:
        """Serve as the child's progress callback, and stop the child if its parent has died."""
        if os.getppid() != parent_pid:
            raise SystemExit

    read_fd, write_fd = os.pipe()
    with warnings.catch_warnings():
        # Python warns if a process with threads forks. Our threads draw the progress bar or
        # serve clients, and a child does neither.
        warnings.simplefilter("ignore", DeprecationWarning)
        pid = os.fork()
    if pid == 0:
        try:
            os.close(read_fd)  # so that a write fails, and does not block, if the parent has died
            with os.fdopen(write_fd, "wb") as pipe:
                pickle.dump([work(part, exit_if_orphaned) for part in parts], pipe)
        finally:
            os._exit(0)  # the child must not run the parent's cleanup or flush its buffers
    os.close(write_fd)
    return pid, os.fdopen(read_fd, "rb")
