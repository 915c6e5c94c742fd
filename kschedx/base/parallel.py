"""Splitting work into independent parts that can run in parallel.

Code with many pods or workloads to process takes a `ParallelMap` as a parameter. The command line
passes one that uses several processes, and the default is `map_sequentially`.
"""

from collections.abc import Callable, Sequence
from typing import Final, Protocol

from kschedx.base.words import OnProgress

PARTS: Final = 4
"""The number of parts. It is fixed, so that results do not depend on the number of CPUs."""

type Work[Part, Result] = Callable[[Part, OnProgress], Result]
"""A function that processes one part, and reports its progress to a callback."""


class ParallelMap(Protocol):
    """A function that runs `work` on each part and returns the results in the same order."""

    def __call__[Part, Result](
        self, work: Work[Part, Result], parts: Sequence[Part], on_progress: OnProgress
    ) -> list[Result]: ...


def split_into_parts[Item](items: Sequence[Item], min_items: int) -> list[Sequence[Item]]:
    """Split the items evenly into `PARTS` lists, or into one if they are fewer than `min_items`."""
    count = PARTS if len(items) >= min_items else 1
    return [items[part::count] for part in range(count)]


def map_sequentially[Part, Result](
    work: Work[Part, Result], parts: Sequence[Part], on_progress: OnProgress
) -> list[Result]:
    """Run `work` on each part, one after the other, in the current process."""
    return [work(part, on_progress) for part in parts]
