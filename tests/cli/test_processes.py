"""Work that is shared between processes ends as on one processor."""

import os
import signal
import subprocess
import sys
import tempfile
import time
from unittest.mock import Mock

import pytest

from kschedx.base.parallel import map_sequentially
from kschedx.base.words import OnProgress, no_progress
from kschedx.cli import processes
from kschedx.cli.processes import map_in_processes

PARTS = [range(3), range(0), range(5, 7), range(1)]
HERE = os.getpid()


@pytest.fixture(autouse=True)
def _three_processors(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(processes, "_processors", lambda: 3)


def doubled(part: range, on_progress: OnProgress) -> list[int]:
    return [2 * number for number in part]


def test_results_have_the_order_of_the_parts() -> None:
    assert map_in_processes(doubled, PARTS, no_progress) == map_sequentially(
        doubled, PARTS, no_progress
    )


def test_parts_run_in_several_processes() -> None:
    found = map_in_processes(lambda part, on_progress: os.getpid(), PARTS, no_progress)

    assert len(set(found)) == 3
    assert found[0] == HERE


def test_parent_repeats_the_part_of_a_failed_worker() -> None:
    def fails_elsewhere(part: range, on_progress: OnProgress) -> list[int]:
        if os.getpid() != HERE:
            raise MemoryError
        return doubled(part, on_progress)

    assert map_in_processes(fails_elsewhere, PARTS, no_progress) == [[0, 2, 4], [], [10, 12], [0]]


def test_parent_repeats_the_part_of_a_killed_worker() -> None:
    def is_killed(part: range, on_progress: OnProgress) -> list[int]:
        if os.getpid() != HERE:
            os.kill(os.getpid(), signal.SIGKILL)
        return doubled(part, on_progress)

    assert map_in_processes(is_killed, PARTS, no_progress) == [[0, 2, 4], [], [10, 12], [0]]


def test_results_of_any_length_arrive() -> None:
    parts = [range(100_000)] * 5

    assert map_in_processes(doubled, parts, no_progress) == map_sequentially(
        doubled, parts, no_progress
    )


def test_parent_does_all_work_if_no_process_can_be_started(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(os, "fork", Mock(side_effect=BlockingIOError))

    assert map_in_processes(doubled, PARTS, no_progress) == [[0, 2, 4], [], [10, 12], [0]]


def test_parent_does_all_work_if_no_file_can_be_written(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(tempfile, "TemporaryFile", Mock(side_effect=FileNotFoundError))

    assert map_in_processes(doubled, PARTS, no_progress) == [[0, 2, 4], [], [10, 12], [0]]


def test_progress_includes_the_work_of_workers() -> None:
    shown: list[tuple[int, int]] = []

    def tells(part: range, on_progress: OnProgress) -> None:
        on_progress("parts", len(shown), len(PARTS))

    map_in_processes(tells, PARTS, lambda what, done, total: shown.append((done, total)))

    assert shown == [(0, 4), (3, 4)]


def test_workers_end_if_the_parent_is_killed() -> None:
    program = """
import os, signal, time
from kschedx.cli import processes

def work(part, on_progress):
    if part == "here":
        os.kill(os.getpid(), signal.SIGKILL)
    while True:
        on_progress("parts", 0, 1)
        time.sleep(0.01)

processes._processors = lambda: 2
processes.map_in_processes(work, ["here", "in a copy"], print)
"""
    ended = subprocess.run([sys.executable, "-c", program], stdout=subprocess.PIPE, timeout=30)

    assert ended.returncode == -signal.SIGKILL  # and no copy holds its output any more


def test_interrupt_also_ends_the_workers(monkeypatch: pytest.MonkeyPatch) -> None:
    fork, workers = os.fork, []

    def recording_fork() -> int:
        workers.append(fork())
        return workers[-1]

    monkeypatch.setattr(os, "fork", recording_fork)

    def waits_elsewhere(part: range, on_progress: OnProgress) -> None:
        if os.getpid() == HERE:
            raise KeyboardInterrupt
        time.sleep(60)

    begun = time.monotonic()
    with pytest.raises(KeyboardInterrupt):
        map_in_processes(waits_elsewhere, PARTS, no_progress)

    assert time.monotonic() - begun < 30
    assert workers
    for worker in workers:
        with pytest.raises(ChildProcessError):
            os.waitpid(worker, os.WNOHANG)
