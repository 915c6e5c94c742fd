"""Lets a simulation reuse the decisions of an earlier one, for as long as the two are the same.

To try another order of events, a simulation repeats an earlier one up to one choice, such as which
of two equal nodes a pod gets, and then takes another option. Until that choice, it asks the
scheduler and the autoscaler the same questions about the same cluster. So it takes their answers
from the earlier simulation's list instead of computing them again.
"""

from collections.abc import Callable, Hashable, Sequence
from typing import Any, Final

_MAX_SIZE: Final = 4_000_000
"""The limit for the results that one simulation keeps, times the nodes of its cluster."""


class SharedResults:
    """The questions and results of one simulation, in the order in which it needs them."""

    def __init__(self, earlier: Sequence[tuple[Hashable, Any]] = (), shared: int = 0) -> None:
        """`earlier` has another simulation's (question, result) pairs; the first `shared` apply."""
        self._earlier = earlier
        self._reusable_count = shared
        self._results: list[tuple[Hashable, Any]] = []
        self._size = 0
        self._count_at_choice: list[int] = []
        """For each choice of this simulation, the number of results that came before it."""

    def get[T](self, question: Hashable, compute: Callable[[], T], nodes: int) -> T:
        """Return the earlier simulation's result for `question` if it applies, or else `compute()`.

        `compute` must not call this method or make a choice. `nodes` is the number of nodes in the
        cluster, which stands for the size of the result.
        """
        position = len(self._results)
        if position < self._reusable_count and self._earlier[position][0] == question:
            result: T = self._earlier[position][1]
        else:
            result = compute()
            self._reusable_count = 0  # the two simulations have diverged
        if self._size < _MAX_SIZE:
            self._size += nodes
            self._results.append((question, result))
        else:
            # The list stops growing, so its length no longer is the position of the next question.
            self._reusable_count = 0
        return result

    def mark_choice(self) -> None:
        """Note that the simulation makes a choice now."""
        self._count_at_choice.append(len(self._results))

    def until_choice(self, number: int) -> SharedResults:
        """Return the results for a simulation that repeats this one up to choice `number`."""
        return SharedResults(self._results, self._count_at_choice[number])
