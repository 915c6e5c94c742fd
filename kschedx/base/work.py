"""Limits how long a command searches for fixes, by counting work instead of measuring time.

A timeout would give different answers on fast and slow machines. So expensive code calls
`charge_work` with a fixed number of `Units`, and searches stop when the count passes a limit. The
diagnosis or verdict itself is never cut short.

A command has one `WorkLimit`. Each search runs in a `with Allowance(...)` block, which gets a part
of what is left, and which `stop_if_out_of_work` leaves early. Loops that only refine an answer use
the separate `extra_work_limit`. "Fix 1" is the first fix that an answer lists.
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
    """A loop looks at one node or pod, for example to add up requests."""
    WORD_EXPANDED: Final = 1
    """The reader of shell scripts handles one item, such as a word or a command."""
    NODE_FILTERED: Final = 10
    NODE_SCORED: Final = 10
    RULES_PREPARED: Final = 150
    POD_DECIDED: Final = 50
    POD_REMOVED_IN_DRY_RUN: Final = 10
    """Preemption takes a pod off its node, sorts it, checks its budgets and puts it back."""
    CLUSTER_CHANGED: Final = 50
    CONTROLLER_SYNCED: Final = 100
    POD_CREATED: Final = 200
    SIMULATION_STEP: Final = 50
    POD_PROVISIONED: Final = 300
    NODE_IN_SCALE_UP: Final = 250
    """An autoscaler looks at one node while it plans a scale-up for a pod."""
    POD_IN_SESSION: Final = 50
    """Volcano begins a session, which reads every pod."""
    WORKLOAD_QUEUED: Final = 100
    MOVE_PRICED: Final = 30
    """A search works out the cost of evicting one pod so that it runs on another node."""
    PODS_CHOSEN_TO_MOVE: Final = 10
    FIX_TRIED: Final = 1000
    FIELD_CHECKED: Final = 50
    """The API server reads and validates a field of a request."""
    FIELD_PASSED: Final = 4
    """A loop over the changed or invalid fields of an object looks at one field."""
    CHART_RENDERED: Final = 200_000


MAX_WORK: Final = 40_000_000
"""The work limit of a command, before the addition for the size of the cluster."""
MAX_WORK_PER_POD: Final = 3000
"""The addition to the work limit for each pod and node, as a larger cluster takes longer anyway."""
MAX_EXTRA_WORK: Final = 1_250_000
"""The limit for each loop that only refines an answer, as by trying more orders of events.

It is not taken from the work limit, so that no verdict depends on the searches before it.
"""
_MAX_WORK_OF_OVERVIEW: Final = 5_000_000
"""The limit for the fixes in the list of all Pending pods. It does not grow with the cluster."""
_SHARE_FOR_FURTHER_FIXES: Final = 1 / 64
"""The fraction of the work limit after which a search that has found fix 1 looks for no more."""
_EFFORT_FOR_LATER_FIX: Final = 1 / 24
"""The factor by which `less_extra_work` multiplies the limits of `extra_work_limit`."""


class SearchKind(enum.StrEnum):
    """A search that the work limit can cut short."""

    FIXES = "fixes"
    FURTHER_FIXES = "further-fixes"
    """The rest of a search for fixes, after it has found fix 1."""
    BLAME = "blame"
    """The search for the part of a change that causes a risk."""
    HELM_VALUES = "helm-values"
    """The search for the values of a chart that make a fix."""
    MOVES = "moves"
    """The search for running pods that could make room by moving to other nodes."""
    NODE_POOL_CHANGES = "node-pool-changes"
    ROLLOUT_OF_FIX = "rollout-of-fix"
    """The simulation of the rollout that a fix would start."""
    COMMANDS_OF_FIX = "commands-of-fix"
    """The simulation of the commands of a fix, as they are printed."""
    BLOCKING_BUDGETS = "blocking-budgets"
    """The search for all disruption budgets that stop a drain."""
    FIXES_OF_OVERVIEW = "fixes-of-overview"
    """The search for fix 1 of the first entries in the list of all Pending pods."""


_SHARES: Final = frozendict() | {
    SearchKind.BLAME: 1 / 2,
    SearchKind.MOVES: 1 / 40,
    SearchKind.NODE_POOL_CHANGES: 1 / 16,
    SearchKind.ROLLOUT_OF_FIX: 1 / 8,
    SearchKind.COMMANDS_OF_FIX: 1 / 8,
}
"""The largest fraction of the work limit that all searches of one kind may use together.

These kinds could otherwise use up any limit.
"""


class WorkLimit:
    """The work that all searches of one command may do together."""

    def __init__(self, pods_and_nodes: int = 0) -> None:
        self.total = MAX_WORK + MAX_WORK_PER_POD * pods_and_nodes
        self.spent = Counter[SearchKind | None]()
        """The work that each kind of search has done. The key None has the total."""
        self.cut_short: set[SearchKind] = set()
        """The kinds of searches that have run out of work."""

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
    """The state of the counting. Each thread has its own, as `watch` and `mcp` use several."""

    done = 0
    """The units that were charged so far."""
    effort = 1.0
    """The factor for the limits of `extra_work_limit`."""
    limit: WorkLimit | None = None
    allowance: Allowance | None = None
    """The allowance of the innermost running search; None outside of any search."""


_meter: Final = _Meter()


def charge_work(units: int) -> None:
    """Count work that was done. Call it behind any cache, so that a cache hit costs nothing."""
    _meter.done += units


@contextmanager
def free_of_charge() -> Iterator[None]:
    """Do not count the work in the `with` block. This is for results that several answers share."""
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


def separate_work_limit() -> AbstractContextManager[WorkLimit]:
    """Return a context with a fresh work limit of the same size as the command's.

    Searches in it, such as those for --all-fixes, leave the command's limit untouched.
    """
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
    """Return a test for whether a loop that only refines an answer should stop.

    The test is true once `times * MAX_EXTRA_WORK` units were charged since this call. Within
    `less_extra_work`, that happens sooner.
    """
    end = _meter.done + times * _meter.effort * MAX_EXTRA_WORK
    return lambda: _meter.done > end


@contextmanager
def less_extra_work() -> Iterator[None]:
    """Lower the limits of `extra_work_limit` in the `with` block, as for a less important fix."""
    before = _meter.effort
    _meter.effort = _EFFORT_FOR_LATER_FIX
    try:
        yield
    finally:
        _meter.effort = before


def extra_work_limit_in_allowance(times: float) -> Callable[[], bool]:
    """Like `extra_work_limit`, but use at most half of what the innermost `Allowance` has left."""
    if _meter.allowance:
        times = min(times, _meter.allowance.left / 2 / MAX_EXTRA_WORK)
    return extra_work_limit(times)


class _OutOfWorkError(Exception):
    """Ends a search. The `with` statement of the innermost `Allowance` catches it."""


def stop_if_out_of_work(needed: int = 0) -> None:
    """Leave the `with` block of the innermost `Allowance` if it has less than `needed` units left.

    This raises an exception, so call it only where no cache is half updated.
    """
    if _meter.allowance is not None and _meter.allowance.left < needed:
        raise _OutOfWorkError


def charge_ahead(units: int) -> None:
    """Count work before doing it, or end the search if its `Allowance` is too small for it."""
    stop_if_out_of_work(units)
    charge_work(units)


class Allowance:
    """The work that one search may do in a `with` block.

    When the work is used up, `stop_if_out_of_work` ends the block early, and `ran_out` is then
    true. A search gets at most half of what is left, so that later searches get something too. A
    nested search takes its work from the enclosing allowance.
    """

    def __init__(self, kind: SearchKind) -> None:
        stop_if_out_of_work()
        self._kind = kind
        self._outer = _meter.allowance
        limit: WorkLimit
        if self._outer:
            limit = self._outer._limit
            available = self._outer.left
        else:
            limit = _meter.limit or WorkLimit()
            available = limit.total - limit.spent[None]
        self._limit: WorkLimit = limit
        if kind in _SHARES:
            available = min(available, int(_SHARES[kind] * limit.total) - limit.spent[kind])
        if kind is SearchKind.FIXES_OF_OVERVIEW:
            available = min(available, _MAX_WORK_OF_OVERVIEW - limit.spent[kind])
        self._start = _meter.done
        self._end = self._start + available // 2
        self.ran_out = False

    @property
    def left(self) -> int:
        """The units that the search may still use; negative if it has exceeded the allowance."""
        return self._end - _meter.done

    def limit_further_fixes(self, patience: int = 1) -> None:
        """Give up the rest of the allowance if further fixes are not worth more work.

        Call this once the search has found fix 1. `patience` multiplies the work that it may do.
        """
        if _meter.done - self._start > patience * _SHARE_FOR_FURTHER_FIXES * self._limit.total:
            self._kind = SearchKind.FURTHER_FIXES
            self._end = self._start  # The next `stop_if_out_of_work` ends the search.

    def __enter__(self) -> Self:
        _meter.allowance = self
        return self

    def __exit__(self, error: type[BaseException] | None, *_: object) -> bool:
        _meter.allowance = self._outer
        work = _meter.done - self._start
        self._limit.spent[self._kind] += work
        if not self._outer:  # The outermost search adds the work of nested ones to the total.
            self._limit.spent[None] += work
        self.ran_out = error is _OutOfWorkError
        if self.ran_out:
            self._limit.cut_short.add(self._kind)
        return self.ran_out  # True suppresses the exception.


@contextmanager
def all_or_nothing(kind: SearchKind) -> Iterator[Allowance]:
    """Return an allowance that counts as run out if any search nested in it is cut short.

    A nested search that has already found its fix 1 does not count.
    """
    with Allowance(kind) as allowance:
        limit = allowance._limit
        cut_short_before = limit.cut_short
        limit.cut_short = set()
        try:
            yield allowance
        finally:
            cut_short_inside = limit.cut_short
            limit.cut_short = cut_short_before
        if cut_short_inside - {SearchKind.FURTHER_FIXES}:
            raise _OutOfWorkError
