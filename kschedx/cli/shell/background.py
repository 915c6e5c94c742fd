"""What the forked processes of `kschedx shell` have in common: how they begin, and how they end."""

import os
import signal
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from typing import Final

_POLL_SECONDS: Final = 0.1


@contextmanager
def as_background_process() -> Iterator[None]:
    """Leave the terminal after a fork, and end the process with the block.

    It then gets no signal that is meant for the user's programs, and holds no pipe of theirs open.
    """
    try:
        os.setsid()
        nowhere = os.open(os.devnull, os.O_RDWR)
        for descriptor in range(3):
            os.dup2(nowhere, descriptor)
        signal.signal(signal.SIGTERM, signal.default_int_handler)
        yield
    finally:
        os._exit(0)


def interrupt_when(is_orphaned: Callable[[], bool]) -> None:
    """Interrupt this process as Ctrl-C does, whatever it waits for, once it serves nobody.

    That takes a timer, because a process that was killed cannot say so.
    """

    def look(_number: int, _frame: object) -> None:
        if is_orphaned():
            stop_looking()
            raise KeyboardInterrupt

    signal.signal(signal.SIGALRM, look)
    signal.setitimer(signal.ITIMER_REAL, _POLL_SECONDS, _POLL_SECONDS)


def stop_looking() -> None:
    """Undo `interrupt_when`."""
    signal.setitimer(signal.ITIMER_REAL, 0)
