"""A progress bar in the terminal, or lines in a log, shown only if the wait is long.

A command wraps each slow step in `progress_bar`. The step may then call the yielded function, as in
`on_progress("pods", 300, 1200)`, to show "300 of 1,200". A total of 0 means that it is unknown.
"""

from __future__ import annotations

import threading
import time
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Final, TextIO

from kschedx.base.words import OnProgress

QUIET_SECONDS: Final = 1.0
"""Seconds that a command must run before a progress bar appears."""
_FLICKER_SECONDS: Final = 0.2
"""Seconds that a step must run before its progress bar appears."""
LOG_SECONDS: Final = 30.0
"""Seconds between two lines of progress in a log."""
_BEGAN: Final = time.monotonic()
"""The time at which this module was imported, which counts as the start of the command."""


@contextmanager
def progress_bar(
    stream: TextIO, doing: str, *, quiet: bool = False, in_logs: bool = False
) -> Iterator[OnProgress]:
    """Show a progress bar during the `with` block, if the stream is a terminal.

    `doing` is a label, such as "reading files". It is shown with the elapsed time, even if the
    block reports no progress. With `in_logs`, a stream that is not a terminal gets a line every
    `LOG_SECONDS`.
    """
    if in_logs and not quiet and not stream.isatty():
        yield from _log_progress(stream, doing)
        return
    if quiet or not stream.isatty():
        yield lambda what, done, total: None
        return
    from rich.console import Console
    from rich.progress import BarColumn, Progress, TaskID, TextColumn, TimeElapsedColumn

    progress = Progress(
        TextColumn("{task.description}"),
        BarColumn(),
        TextColumn("{task.fields[count]}"),
        TimeElapsedColumn(),
        console=Console(file=stream),
        transient=True,
    )
    progress.add_task(doing, total=None, count="")
    tasks: dict[str, TaskID] = {}
    lock = threading.Lock()
    finished = False

    def show_bar() -> None:
        with lock:
            if not finished:  # the timer may fire just as the block ends
                progress.start()

    def on_progress(what: str, done: int, total: int) -> None:
        with lock:
            if what not in tasks:
                tasks[what] = progress.add_task(what, total=None, count="")
        count = f"{done:,} of {total:,}" if total else f"{done:,}"
        # An unknown total is passed as 0, because with None rich would keep the previous total.
        progress.update(
            tasks[what], completed=done, total=total, visible=done != total, count=count
        )

    quiet_seconds_left = _BEGAN + QUIET_SECONDS - time.monotonic()
    timer = threading.Timer(max(quiet_seconds_left, _FLICKER_SECONDS), show_bar)
    timer.daemon = True
    timer.start()
    try:
        yield on_progress
    finally:
        timer.cancel()
        with lock:
            finished = True
            progress.stop()


def _log_progress(stream: TextIO, doing: str) -> Iterator[OnProgress]:
    """Yield a progress callback once, and write a line every `LOG_SECONDS` until resumed."""
    finished = threading.Event()
    count = ""

    def on_progress(what: str, done: int, total: int) -> None:
        nonlocal count
        count = f" ({done:,} of {total:,} {what} done)"

    def write() -> None:
        while not finished.wait(LOG_SECONDS):
            stream.write(f"note: still {doing}{count}\n")
            stream.flush()

    thread = threading.Thread(target=write, daemon=True)
    thread.start()
    try:
        yield on_progress
    finally:
        finished.set()
        thread.join()
