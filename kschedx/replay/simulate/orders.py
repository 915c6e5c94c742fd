"""The choices that Kubernetes leaves open in a simulation, and the search through them.

Kubernetes does not define:

* whether the scheduler runs between a pod's stop and the creation of its replacement,
* which of several equally good nodes the scheduler picks,
* which of several equal pending pods the scheduler tried last,
* which of several equal pods a controller deletes first,
* which of several deleted pods stops first,
* which of several nodes gets a free volume,
* how often a quota has rejected a controller's request,
* whether a new pod is tried together with the pending pods or after them,
* how each `Race` ends.

Everything else follows from the rules, so these choices fully describe an order of events.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Callable
from dataclasses import dataclass, field
from enum import Enum, auto
from itertools import islice
from typing import Final, Generic, Protocol, TypeVar

from kschedx.base.record import Record
from kschedx.base.work import extra_work_limit
from kschedx.replay.simulate.shared_results import SharedResults

MAX_RUNS: Final = 8
"""Maximum number of simulations in one search through possible orders of events.

On 167 recorded rollouts, raising the limit from 8 to 60 found no further outcome.
"""
MAX_SAMPLES: Final = 48
"""Maximum number of further orders that are sampled if a `Race` comes up, since races interact."""
_MAX_SAMPLED_CHOICES: Final = 2000
"""The limit for all choices in these orders, so that a large rollout gets fewer."""
MAX_ALTERNATIVES: Final = 100
"""Maximum number of alternative orders derived from one run.

A large rollout has thousands, far more than are ever simulated.
"""
_MANY_NODES: Final = 150
_EACH_TIME: Final = 2


def seed_of(number: int) -> int:
    """Return the seed of the sample with this number."""
    return pow(7, 100 + number**2, 2**31 - 1)


class Race(Enum):
    """A race that may recur in a simulation. `Choices.decide` decides how it ends.

    The races are tried for OpenKruise and LeaderWorkerSet. Each may end the same way throughout a
    rollout, or differently each time. The sampled orders are always the same. `why` proposes a
    change of the template only if it works whichever way each race ends.
    """

    NEW_POD_OVERTAKES = auto()
    """A new pod overtakes a pod that was Pending in the snapshot, even one of higher priority.

    In a busy cluster, the scheduler retries waiting pods so often that they are always in back-off
    when room becomes free.
    """
    BACKOFF_DECIDES = auto()
    """Of the pods that wait for freed room, any may get it first, whatever its priority.

    Each has its own back-off, which no snapshot shows.
    """
    HIGHEST_FIRST = auto()
    """Of numbered pods or groups that are deleted or created together, the highest comes first."""
    WORKERS_LAG = auto()
    """The workers of a group are created later than the leaders of other groups.

    Each group has its own StatefulSet, which another controller creates first. This may differ from
    group to group.
    """
    DELETION_LAGS = auto()
    """A LeaderWorkerSet's new leaders are scheduled before old leaders or workers are deleted.

    The scheduler and the controller act at the same time.
    """


RACING_KINDS: Final = frozenset({"CloneSet", "StatefulSet.apps.kruise.io", "LeaderWorkerSet"})
"""The kinds whose real controllers showed these races. They are not tried for others."""


@dataclass
class Choices:
    """The choices that define one order of events in a simulation.

    An example is which of two equally good nodes a pod gets. In each choice, option 0 is the one
    most likely to make the scenario fail.
    """

    fixed: tuple[int, ...] = ()
    """The preset answers for the first few choices that come up in the simulation.

    Each item is the index of the option to take in one choice.
    """
    last: bool = False
    """Whether to take the last option, instead of the first, by default.

    The default applies to every choice that has no preset answer in `fixed`.
    """
    sample: int = 0
    """If not 0, the state of a Lehmer generator that gives the answers, the same in every run."""
    by_chance: bool = False
    """Whether a sample also varies what only matters to preemption: see `chance.py`."""
    lags_once_in: int = 0
    """How rarely a part of the control plane is late, as on a busy machine; 0 if it never is."""
    made: list[int] = field(default_factory=list)
    options: list[int] = field(default_factory=list)
    """The number of options that each choice had."""
    races: dict[Race, int] = field(default_factory=dict)
    """The races that have come up, with their places in `made`."""

    results: SharedResults = field(default_factory=SharedResults, compare=False)

    def choose(self, options: int) -> int:
        """Pick one of `options` possibilities, record the choice, and return its index."""
        number = len(self.made)
        if number < len(self.fixed) and self.fixed[number] < options:
            choice = self.fixed[number]
        elif self.sample:
            self.sample = self.sample * 48271 % (2**31 - 1)
            choice = self.sample * options >> 31
        else:
            choice = options - 1 if self.last else 0
        self.made.append(choice)
        self.options.append(options)
        self.results.mark_choice()
        return choice

    def decide(self, race: Race, options: int = 2) -> int:
        """Return the index of the option with which a race ends this time.

        The first call chooses the rule: always the first option, always the last, or a choice each
        time.
        """
        if race not in self.races:
            self.races[race] = len(self.made)
            self.choose(3)
        rule = self.made[self.races[race]]
        return self.choose(options) if rule == _EACH_TIME else rule * (options - 1)

    def lags(self) -> bool:
        """Return whether the scheduler or a controller is late this time."""
        return bool(self.lags_once_in) and self.choose(self.lags_once_in) == 0

    def repeat(self) -> Choices:
        """Return new Choices that repeat this order of events in another simulation."""
        return Choices(tuple(self.made), last=self.last)

    @property
    def least_favourable(self) -> bool:
        """Whether every choice took option 0, the one most likely to make the scenario fail."""
        return not self.last and not any(self.made)

    @property
    def sample_count(self) -> int:
        """The number of orders to sample after this one, if it is the first and has a race."""
        is_first = self.races and self.least_favourable and not self.sample
        return min(MAX_SAMPLES, _MAX_SAMPLED_CHOICES // len(self.made)) if is_first else 0

    def with_other_winners(self) -> list[Choices]:
        """Return an order for each race of this one, in which it always ends the other way."""
        open_races = (number for number in self.races.values() if number >= len(self.fixed))
        return [self._changed(number, int(not self.made[number])) for number in open_races]

    def alternatives(self) -> list[Choices]:
        """Return other orders of events that can be simulated next.

        Each repeats this simulation up to one choice, and then takes a different option. Those that
        differ in a race come first, then any samples, and then those that differ at the latest
        choice.
        """
        races = self.with_other_winners()
        samples = (Choices(sample=seed_of(n)) for n in range(self.sample_count))
        changed = (
            self._changed(number, option)
            for number in reversed(range(len(self.fixed), len(self.made)))
            for option in range(self.options[number])
            if option != self.made[number]
        )
        return [*races, *samples, *(c for c in islice(changed, MAX_ALTERNATIVES) if c not in races)]

    def _changed(self, number: int, option: int) -> Choices:
        fixed = (*self.made[:number], option)
        return Choices(fixed, last=self.last, results=self.results.until_choice(number))


class Run(Protocol):
    """The result of one simulation. `explore` only needs to know whether it succeeded."""

    @property
    def succeeds(self) -> bool: ...


R = TypeVar("R", bound=Run)


class Exploration(Record, Generic[R]):
    """The result of a search through orders of events, with its worst and best simulation."""

    worst: R
    """The first simulation that fails.

    If all succeed, it is the one in which every choice took the least favourable option.
    """
    best: R
    """The first simulation that succeeds, or `worst` if all fail."""
    runs: int
    complete: bool
    """Whether all possible orders of events were simulated."""
    all_runs: tuple[R, ...] = ()


def share_for(nodes: int) -> float:
    """Return the multiple of the usual work that the orders of events get in such a cluster.

    Among few nodes, the order decides more often, so even a long simulation gets all its runs.
    """
    return max(1, _MANY_NODES / max(nodes, 1))


def explore(
    simulate: Callable[[Choices], R],
    order: str = "both",
    max_runs: int = MAX_RUNS,
    share: float = 1,
    runs_after: Callable[[R], int] | None = None,
) -> Exploration[R]:
    """Simulate different orders of events to find one that fails and one that succeeds.

    The search stops when it has found both. It also stops when no orders are left, after
    `max_runs`, or after much work, but then reports no failure without a try of the most favourable
    order. If `order` is "worst" or "best", only the least or the most favourable one is simulated.
    `runs_after` gets the first run, and may lower `max_runs`.
    """
    is_enough = extra_work_limit(share)
    first = Choices(last=order == "best")
    worst = best = simulate(first)
    if order == "both" and first.options and runs_after is not None:
        max_runs = min(max_runs, runs_after(worst))
    if order != "both" or not first.options or max_runs == 1:
        return Exploration(worst, best, 1, complete=not first.options)
    seen = {tuple(first.made)}
    made_runs = [worst]
    queue = deque([Choices(last=True), *first.alternatives()])
    runs = 1
    max_runs = max_runs + first.sample_count
    while queue and worst.succeeds == best.succeeds:
        if runs >= max_runs or (is_enough() and (runs > 1 or worst.succeeds)):
            return Exploration(worst, best, runs, complete=False, all_runs=tuple(made_runs))
        choices = queue.popleft()
        fixed = choices.fixed
        if fixed and any(made[: len(fixed)] == fixed for made in seen):
            continue
        made_runs.append(run := simulate(choices))
        runs += not choices.sample or tuple(choices.made) not in seen
        if run.succeeds:
            best = best if best.succeeds else run
        elif worst.succeeds:
            worst = run
        if tuple(choices.made) not in seen:
            seen.add(tuple(choices.made))
            queue.extend(choices.alternatives())
    return Exploration(worst, best, runs, complete=not queue, all_runs=tuple(made_runs))
