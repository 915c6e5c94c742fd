"""Runs several requests to the API server at once, in daemon threads.

Python's own pools do not suit: ThreadPoolExecutor makes Ctrl-C wait for a slow server, and the
ThreadPool of multiprocessing is slow to start.
"""

from collections import deque
from collections.abc import Callable, Sequence
from concurrent.futures import Future
from contextlib import suppress
from functools import partial
from threading import Thread


def in_parallel[T, R](read: Callable[[T], R], items: Sequence[T], threads: int) -> list[R]:
    """Call `read` for each item in up to `threads` threads, and return the results in order.

    If calls fail, the error for the earliest of those items is raised.
    """
    futures: list[Future[R]] = [Future() for _ in items]
    queue = deque(zip(items, futures, strict=True))

    def work() -> None:
        with suppress(IndexError):  # `popleft` raises it when the queue is empty
            while True:
                item, future = queue.popleft()
                _settle(future, partial(read, item))

    workers: list[Thread] = []
    try:
        # The first threads may do all the work, as with a follower's lists.
        while queue and len(workers) < min(threads, len(items)):
            workers.append(Thread(target=work, daemon=True))
            workers[-1].start()
        results = [future.result() for future in futures]
    finally:
        queue.clear()  # after an error or Ctrl-C, start no further request
    for worker in workers:
        worker.join()
    return results


def in_background[R](read: Callable[[], R]) -> Future[R]:
    """Begin to call `read` in a thread of its own."""
    future: Future[R] = Future()
    Thread(target=_settle, args=(future, read), daemon=True).start()
    return future


def _settle[R](future: Future[R], read: Callable[[], R]) -> None:
    try:
        future.set_result(read())
    except BaseException as error:
        future.set_exception(error)
