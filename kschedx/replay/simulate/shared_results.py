"""The results that one order of events hands to the next, for as long as the two are the same.

Another order repeats a simulation up to one choice. Until then it asks the scheduler and the
autoscaler the same questions about the same cluster, so it takes their answers over.
"""

from __future__ import annotations

from collections.abc import Callable, Hashable, Sequence
from typing import Any, Final, TypeVar

T = TypeVar("T")

_MAX_SIZE: Final = 4_000_000
"""The limit for the results of one simulation, each counted once for every node."""


class SharedResults:
    """The results of one simulation, in the order in which it needs them."""

    def __init__(self, earlier: Sequence[tuple[Hashable, Any]] = (), shared: int = 0) -> None:
        """The first `shared` of the `earlier` results hold for this simulation too."""
        self._earlier = earlier
        self._shared = shared
        self._results: list[tuple[Hashable, Any]] = []
        self._size = 0
        self._at_choice: list[int] = []

    def get(self, question: Hashable, compute: Callable[[], T], nodes: int) -> T:
        """Return the result of `compute`, which must not call this method or make a choice."""
        place = len(self._results)
        if place < self._shared and self._earlier[place][0] == question:
            result: T = self._earlier[place][1]
        else:
            self._shared, result = 0, compute()
        if self._size < _MAX_SIZE:
            self._size += nodes
            self._results.append((question, result))
        else:
            self._shared = 0
        return result

    def mark_choice(self) -> None:
        self._at_choice.append(len(self._results))

    def until_choice(self, number: int) -> SharedResults:
        """Return the results for a simulation that differs from this one first at this choice."""
        return SharedResults(self._results, self._at_choice[number])
