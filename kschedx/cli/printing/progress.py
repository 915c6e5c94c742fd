"""A line of progress in the terminal, or lines in a log, shown only if the wait is long.

A command wraps each slow step in `progress_bar`. The step may then call the yielded function, as in
`on_progress("pods", 300, 1200)`, to show "300 of 1,200 pods". A total of 0 means that it is
unknown. A step that reports nothing shows how many pods its simulations have placed.

All steps share one line, which shows the innermost. A thread draws it with plain characters, so a
quick command imports nothing for it, and a killed one leaves the terminal as it was.
"""

import os
import threading
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from typing import Final, TextIO

from kschedx.base import tally
from kschedx.base.words import OnProgress, inflect, no_progress, printable

QUIET_SECONDS: Final = 1.0
"""Seconds that a command must run before its progress appears."""
_FLICKER_SECONDS: Final = 0.2
"""Seconds that a step must run before its progress appears, and between two updates."""
LOG_SECONDS: Final = 30.0
"""Seconds between two lines of progress in a log."""
_began = time.monotonic()
"""The start of the command: the import of this module, or the last call of `restart_clock`."""
_BAR_WIDTH: Final = 20
_DEFAULT_COLUMNS: Final = 80


def restart_clock() -> None:
    """Take this moment for the start of the command."""
    global _began
    _began = time.monotonic()


class _Step:
    """A slow step of a command, and how far it has come."""

    def __init__(self, doing: str) -> None:
        self._doing = doing
        self._counts: dict[str, tuple[int, int]] = {}
        """The number done and the total, by the name of the items."""
        self._placed_before = tally.placed_pods.count

    def on_progress(self, what: str, done: int, total: int) -> None:
        self._counts[what] = done, total

    def describe(self) -> str:
        """Return the step's line, such as "reading (3s) [###   ] 500 of 1,200 pods"."""
        counts = []
        bar = ""
        for what, (done, total) in self._counts.copy().items():  # other threads may add items
            if not total:
                counts.append(f"{done:,} {what}")
            elif done < total:
                counts.append(f"{done:,} of {total:,} {what}")
                bar = bar or f"[{'#' * (_BAR_WIDTH * done // total):{_BAR_WIDTH}}]"
        if not counts and (placed := tally.placed_pods.count - self._placed_before):
            counts.append(f"{placed:,} simulated {inflect(placed, 'pod', 'pods')} placed")
        heading = f"{self._doing} ({time.monotonic() - _began:.0f}s)"
        return " ".join(filter(None, (heading, bar, printable(", ".join(counts)))))


class _Line:
    """The line of the terminal that shows the progress."""

    def __init__(self) -> None:
        self._lock = threading.Lock()
        self._steps: list[object] = []
        """The running steps, the innermost last."""
        self._stream: TextIO | None = None
        """The terminal on which the line is drawn; None if it is not."""
        self._length = 0

    @contextmanager
    def taken_by(self, step: object) -> Iterator[None]:
        """Let only `step` draw in the `with` block. The line is empty before and after it."""
        with self._lock:
            self._steps.append(step)
            self._erase()
        try:
            yield
        finally:
            with self._lock:
                self._steps.remove(step)
                self._erase()

    def draw(self, step: _Step, stream: TextIO) -> None:
        with self._lock:
            if self._steps[-1] is step:
                # A line that reaches the last column may wrap, and could then not be erased.
                text = step.describe().ljust(self._length)[: _columns(stream) - 1]
                self._stream = stream
                self._length = len(text)
                self._write(f"\r{text}")

    def _erase(self) -> None:
        self._write(f"\r{' ' * self._length}\r")
        self._stream = None
        self._length = 0

    def _write(self, text: str) -> None:
        if self._stream is not None:
            with suppress(OSError):  # the answer may go to a file, and outlive the terminal
                self._stream.write(text)
                self._stream.flush()


_line: Final = _Line()


@contextmanager
def progress_bar(
    stream: TextIO, doing: str, *, quiet: bool = False, in_logs: bool = False
) -> Iterator[OnProgress]:
    """Show the progress of the `with` block, if the stream is a terminal, and erase it in the end.

    `doing` is a label, such as "reading files". It is shown with the elapsed time, even if the
    block reports no progress. With `in_logs`, a stream that is not a terminal gets a line every
    `LOG_SECONDS`.
    """
    if in_logs and not quiet and not stream.isatty():
        yield from _log_progress(stream, doing)
        return
    if quiet or not stream.isatty() or os.environ.get("TERM") == "dumb":
        yield no_progress
        return
    step = _Step(doing)
    delay = max(_began + QUIET_SECONDS - time.monotonic(), _FLICKER_SECONDS)
    with _line.taken_by(step), _repeated(lambda: _line.draw(step, stream), delay, _FLICKER_SECONDS):
        yield step.on_progress


@contextmanager
def hidden_progress() -> Iterator[None]:
    """Keep the progress off the terminal in the `with` block, which may print or prompt."""
    with _line.taken_by(object()):
        yield


def _log_progress(stream: TextIO, doing: str) -> Iterator[OnProgress]:
    """Yield a progress callback once, and write a line every `LOG_SECONDS` until resumed."""
    count = ""

    def on_progress(what: str, done: int, total: int) -> None:
        nonlocal count
        count = f" ({done:,} of {total:,} {what} done)"

    def write() -> None:
        stream.write(f"note: still {doing}{count}\n")
        stream.flush()

    with _repeated(write, LOG_SECONDS, LOG_SECONDS):
        yield on_progress


@contextmanager
def _repeated(action: Callable[[], None], delay: float, interval: float) -> Iterator[None]:
    """Call `action` in a thread during the `with` block, first after `delay` seconds."""
    finished = threading.Event()

    def repeat() -> None:
        seconds = delay
        while not finished.wait(seconds):
            action()
            seconds = interval

    thread = threading.Thread(target=repeat, daemon=True)
    thread.start()
    try:
        yield
    finally:
        finished.set()
        thread.join()


def _columns(stream: TextIO) -> int:
    try:
        return os.get_terminal_size(stream.fileno()).columns or _DEFAULT_COLUMNS
    except OSError:
        return _DEFAULT_COLUMNS
