"""Sends several requests at once.

Python's pools do not suit: one makes Ctrl-C wait for a slow server, the other is slow to start.
"""

from collections import deque
from collections.abc import Callable, Sequence
from concurrent.futures import Future
from contextlib import suppress
from threading import Thread
from typing import TypeVar

T = TypeVar("T")
R = TypeVar("R")


def in_parallel(read: Callable[[T], R], items: Sequence[T], threads: int) -> list[R]:
    """Return the result for each item. Raises the error of the first item that has one."""
    results: list[Future[R]] = [Future() for _ in items]
    waiting = deque(zip(items, results, strict=True))

    def work() -> None:
        with suppress(IndexError):  # nothing waits any more
            while True:
                item, result = waiting.popleft()
                try:
                    result.set_result(read(item))
                except BaseException as error:
                    result.set_exception(error)

    workers = [Thread(target=work, daemon=True) for _ in items[:threads]]
    try:
        for worker in workers:
            worker.start()
        found = [result.result() for result in results]
    finally:
        waiting.clear()
    for worker in workers:
        worker.join()
    return found
