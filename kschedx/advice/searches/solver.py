"""The search whose fixes come from one function, as for a gang or for refused pods."""

from collections.abc import Callable, Iterable, Iterator
from functools import cached_property

from kschedx.advice.edits.edit import FixScope
from kschedx.advice.fix import Fix
from kschedx.advice.pipeline import FixSearch
from kschedx.advice.problem import Problem
from kschedx.advice.trials.in_cluster import InCluster
from kschedx.advice.trials.review import Review
from kschedx.base.record import replace


class SolverSearch(FixSearch):
    """A search whose fixes all concern one pod."""

    solve: Callable[[Review], Iterable[Fix]]
    """The function that yields the candidates. The `Review` tells it which would be dropped."""
    scope: FixScope
    """The pod and its cluster."""
    asks_for_evictions: bool = False

    @cached_property
    def problem(self) -> Problem:
        return Problem(asks_for_evictions=self.asks_for_evictions)

    def propose(self, review: Review) -> Iterator[Fix]:
        context = InCluster(self.scope)
        return (replace(fix, context=context) for fix in self.solve(review))
