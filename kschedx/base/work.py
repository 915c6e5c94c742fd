"""The work limit of a command, and the count of its work. Both are the same on every machine.

Code that does much work calls `charge_work`. The answer itself is never cut short. Searches for
fixes run in an `Allowance`, which they take from what the command's `WorkLimit` has left.
"""

from __future__ import annotations

import copy
import enum
import threading
from collections import Counter
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, contextmanager
from typing import Final, Self


class Units:
    """The units of work of each operation. One unit is about a microsecond of processor time."""

    NODE_OR_POD_PASSED: Final = 1
    """A loop looks at a node or a pod, as for a sum."""
    WORD_EXPANDED: Final = 1
    NODE_FILTERED: Final = 10
    NODE_SCORED: Final = 10
    RULES_PREPARED: Final = 150
    POD_DECIDED: Final = 50
    POD_REMOVED_IN_DRY_RUN: Final = 10
    """It is taken off its node, sorted, checked against its budgets and put back."""
    CLUSTER_CHANGED: Final = 50
    CONTROLLER_SYNCED: Final = 100
    POD_CREATED: Final = 200
    SIMULATION_STEP: Final = 50
    POD_PROVISIONED: Final = 300
    NODE_IN_SCALE_UP: Final = 250
    """An autoscaler plans anew for one more pod, and looks at a node for all that wait."""
    POD_IN_SESSION: Final = 50
    """Volcano begins a session, which reads every pod."""
    WORKLOAD_QUEUED: Final = 100
    MOVE_PRICED: Final = 30
    PODS_CHOSEN_TO_MOVE: Final = 10
    FIX_TRIED: Final = 1000
    FIELD_CHECKED: Final = 50
    """The API server reads and validates a field of a request."""
    FIELD_PASSED: Final = 4
    """A search for one changed field of an object looks at another."""
    CHART_RENDERED: Final = 200_000


MAX_WORK: Final = 40_000_000
MAX_WORK_PER_POD: Final = 3000
"""The work limit has this much more for each pod and node, so that it grows as reading does."""
MAX_EXTRA_WORK: Final = 1_250_000
"""The limit for each loop that only refines an answer, as by trying more orders of events.

It is not taken from the work limit, so that no verdict depends on the searches before it.
"""
_MAX_WORK_OF_OVERVIEW: Final = 5_000_000
"""The work for the fixes in an overview's rows. It does not grow with the cluster."""
_FURTHER_FIXES: Final = 1 / 64
"""The part of the work limit after which a search that has found fix 1 tries no more."""
_EFFORT_FOR_LATER_FIX: Final = 1 / 24


class SearchKind(enum.StrEnum):
    """A search that the work limit can cut short."""

    FIXES = "fixes"
    FURTHER_FIXES = "further-fixes"
    """Fix 1 was found."""
    BLAME = "blame"
    """The search for the part of a change that causes a risk."""
    HELM_VALUES = "helm-values"
    """The search for the values of a chart that make a fix."""
    MOVES = "moves"
    NODE_POOL_CHANGES = "node-pool-changes"
    ROLLOUT_OF_FIX = "rollout-of-fix"
    """The simulation of the rollout that a fix would start."""
    BLOCKING_BUDGETS = "blocking-budgets"
    """The search for all disruption budgets that stop a drain."""
    FIXES_OF_OVERVIEW = "fixes-of-overview"
    """The full answers from which the first rows of an overview take fix 1."""


_SHARES: Final = {
    SearchKind.BLAME: 1 / 2,
    SearchKind.MOVES: 1 / 40,
    SearchKind.NODE_POOL_CHANGES: 1 / 16,
    SearchKind.ROLLOUT_OF_FIX: 1 / 8,
}
"""The part of the work limit for all searches of a kind that could use up any limit."""


class WorkLimit:
    """The work that all searches of one command may do together."""

    def __init__(self, pods_and_nodes: int = 0) -> None:
        self.total = MAX_WORK + MAX_WORK_PER_POD * pods_and_nodes
        self.spent = Counter[SearchKind | None]()
        """The work of each kind of search, and under None that of all."""
        self.cut_short: set[SearchKind] = set()

    @contextmanager
    def applied(self) -> Iterator[Self]:
        """Let the searches in the `with` block share this limit."""
        before = _meter.limit
        _meter.limit = self
        try:
            yield self
        finally:
            _meter.limit = before


class _Meter(threading.local):
    """Each thread counts for itself, as `watch` and `mcp` answer in several."""

    done = 0
    effort = 1.0
    limit: WorkLimit | None = None
    allowance: Allowance | None = None


_meter: Final = _Meter()


def charge_work(units: int) -> None:
    """Count work where it is done, below any cache that could save it."""
    _meter.done += units


@contextmanager
def free_of_charge() -> Iterator[None]:
    """Return a context whose work is not counted, because several answers share its result."""
    done = _meter.done
    try:
        yield
    finally:
        _meter.done = done


def work_done() -> int:
    """Return the units that this thread has been charged so far."""
    return _meter.done


def has_limit() -> bool:
    """Return whether a work limit is applied already."""
    return _meter.limit is not None


def limit_of_its_own() -> AbstractContextManager[WorkLimit]:
    """Return a context whose searches take nothing from the command's, as those of --all-fixes."""
    limit = copy.copy(_meter.limit or WorkLimit())
    limit.spent = Counter()
    return limit.applied()


def work_checkpoint() -> Callable[[], None]:
    """Return a function that gives back to the work limit what was spent since this call."""
    limit = _meter.limit or WorkLimit()
    spent = limit.spent.copy()
    cut_short = limit.cut_short.copy()

    def restore() -> None:
        limit.spent = spent
        limit.cut_short = cut_short

    return restore


def extra_work_limit(times: float = 1) -> Callable[[], bool]:
    """Return a function that says whether `times * MAX_EXTRA_WORK` was done since this call."""
    end = _meter.done + times * _meter.effort * MAX_EXTRA_WORK
    return lambda: _meter.done > end


@contextmanager
def less_extra_work() -> Iterator[None]:
    """Let the loops that refine an answer stop early, as for a fix that comes after others."""
    before = _meter.effort
    _meter.effort = _EFFORT_FOR_LATER_FIX
    try:
        yield
    finally:
        _meter.effort = before


def spare_limit(times: float) -> Callable[[], bool]:
    """Like `extra_work_limit`, but use at most half of the innermost `Allowance`."""
    left = _meter.allowance.left / 2 / MAX_EXTRA_WORK if _meter.allowance else times
    return extra_work_limit(min(times, left))


class _OutOfWorkError(Exception):
    pass


def stop_if_out_of_work(needed: int = 0) -> None:
    """Leave the innermost `Allowance` if it is used up. Call it where no cache is half updated."""
    if _meter.allowance is not None and _meter.allowance.left < needed:
        raise _OutOfWorkError


def charge_ahead(units: int) -> None:
    """Count work that is about to be done, or leave the `Allowance` if it cannot be finished."""
    stop_if_out_of_work(units)
    charge_work(units)


class Allowance:
    """The work that one search may do in a `with` block, which ends when it is used up.

    A search gets at most half of what is left, so that those after it get something too.
    """

    def __init__(self, kind: SearchKind) -> None:
        stop_if_out_of_work()
        self._kind = kind
        self._outer = _meter.allowance
        limit = self._outer._limit if self._outer else _meter.limit or WorkLimit()
        self._limit: WorkLimit = limit
        left = self._outer.left if self._outer else limit.total - limit.spent[None]
        if kind in _SHARES:
            left = min(left, int(_SHARES[kind] * limit.total) - limit.spent[kind])
        if kind is SearchKind.FIXES_OF_OVERVIEW:
            left = min(left, _MAX_WORK_OF_OVERVIEW - limit.spent[kind])
        self._start = _meter.done
        self._end = self._start + left // 2
        self.ran_out = False

    @property
    def left(self) -> int:
        return self._end - _meter.done

    def end_if_late(self, patience: int = 1) -> None:
        """Give up the rest if the search, which has found fix 1, has had the work for others."""
        if _meter.done - self._start > patience * _FURTHER_FIXES * self._limit.total:
            self._kind, self._end = SearchKind.FURTHER_FIXES, self._start

    def __enter__(self) -> Self:
        _meter.allowance = self
        return self

    def __exit__(self, error: type[BaseException] | None, *_: object) -> bool:
        _meter.allowance = self._outer
        for account in (self._kind,) if self._outer else (self._kind, None):
            self._limit.spent[account] += _meter.done - self._start
        self.ran_out = error is _OutOfWorkError
        if self.ran_out:
            self._limit.cut_short.add(self._kind)
        return self.ran_out


@contextmanager
def all_or_nothing(kind: SearchKind) -> Iterator[Allowance]:
    """Return an allowance that runs out with any search in it that has not yet found its fix 1."""
    with Allowance(kind) as allowance:
        limit = allowance._limit
        before = limit.cut_short
        limit.cut_short = set()
        try:
            yield allowance
        finally:
            inner = limit.cut_short
            limit.cut_short = before
        if inner - {SearchKind.FURTHER_FIXES}:
            raise _OutOfWorkError
