"""The choices that Kubernetes leaves open in a simulation, and the search through them.

The same rollout can finish on one day and get stuck on another, because Kubernetes does not define:

* whether the scheduler runs between a pod's stop and the creation of its replacement,
* which of several equally good nodes the scheduler picks,
* which of several equal pending pods the scheduler tried last,
* which of several equal pods a controller deletes first,
* which of several deleted pods stops first,
* which of several nodes gets a free volume,
* how often a quota has rejected a controller's request,
* whether a new pod is tried together with the pending pods or after them,
* how each `Race` ends,
* which of several simultaneous events comes first: the `TieOrder`.

Everything else follows from the rules, so these choices fully describe an order of events. At each
such point, the simulation calls `Choices.choose`. `explore` repeats the simulation with other
answers, to find out whether the result depends on them. Ties are too many for that, so one
`TieOrder` decides all of them.
"""

import sys
from collections import deque
from collections.abc import Callable, Iterator
from dataclasses import dataclass, field
from enum import Enum, auto
from itertools import islice
from typing import Final, Protocol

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
"""Maximum number of choices in all samples together, so that a large rollout gets fewer."""
MAX_ALTERNATIVES: Final = 100
"""Maximum number of alternative orders derived from one run.

A large rollout has thousands, far more than are ever simulated.
"""
_MANY_NODES: Final = 150
"""The number of nodes below which a search gets more than the usual computing budget."""
_EACH_TIME: Final = 2
"""The rule by which a `Race` is decided anew each time. See `Choices.decide_race`."""


def seed_of(number: int) -> int:
    """Return the seed for `Choices.random_state` of the sample with this number."""
    return pow(7, 100 + number**2, 2**31 - 1)


class Race(Enum):
    """A race that may recur in a simulation. `Choices.decide_race` decides how it ends.

    The races for quota are tried for all workloads, and the others for OpenKruise and
    LeaderWorkerSet. Each may end the same way throughout a rollout, or differently each time.
    `kschedx why` proposes a change of the template only if it works whichever way each race ends.
    """

    RESTING_CONTROLLER_RETRIES = auto()
    """A controller that has long waited for quota takes what a pod frees, before anyone else."""
    RAISED_QUOTA_IS_TAKEN = auto()
    """The only such controller of a namespace takes what a written quota adds, before others."""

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


_RACES_FOR_QUOTA: Final = frozenset({Race.RESTING_CONTROLLER_RETRIES, Race.RAISED_QUOTA_IS_TAKEN})
RACING_KINDS: Final = frozenset({"CloneSet", "StatefulSet.apps.kruise.io", "LeaderWorkerSet"})
"""The kinds whose real controllers showed the races for room, which others do not get."""


class TieOrder(Enum):
    """The order of simultaneous events, of controllers with work, and of equal Pending pods."""

    USUAL = auto()
    """By name, or in the order in which they were planned or created."""
    REVERSED = auto()
    SHUFFLED = auto()


@dataclass
class Choices:
    """The choices that define one order of events in a simulation.

    An example is which of two equally good nodes a pod gets. In each choice, option 0 is the one
    most likely to make the scenario fail.
    """

    preset: tuple[int, ...] = ()
    """The preset answers for the first few choices that come up in the simulation.

    Each item is the index of the option to take in one choice.
    """
    takes_last_option: bool = False
    """Whether to take the last option, instead of the first, by default.

    The default applies to every choice that has no preset answer in `preset`.
    """
    random_state: int = 0
    """If not 0, choices are pseudo-random, and this is the state of the generator.

    It starts as a seed, so the same value always gives the same order of events.
    """
    varies_preemption: bool = False
    """Whether a sample also varies what only matters to preemption: see `chance.py`."""
    lags_once_in: int = 0
    """The scheduler or a controller is late once in this many times; 0 if they never are."""
    tie_order: TieOrder = TieOrder.USUAL
    tie_losers: frozenset[str] = frozenset()
    """The keys of the pods that preemption picks whenever they are as good a choice as others."""
    made: list[int] = field(default_factory=list)
    """The index of the option that each choice has taken so far."""
    option_counts: list[int] = field(default_factory=list)
    """The number of options that each choice had."""
    races: dict[Race, int] = field(default_factory=dict)
    """The races that have come up, each with the position in `made` of its rule."""

    results: SharedResults = field(default_factory=SharedResults, compare=False)
    """The scheduler's and autoscaler's decisions, which a similar order of events can reuse."""

    def choose(self, options: int) -> int:
        """Pick one of `options` possibilities, record the choice, and return its index."""
        position = len(self.made)
        if position < len(self.preset) and self.preset[position] < options:
            choice = self.preset[position]
        elif self.random_state:
            # A Lehmer generator (MINSTD). The shift scales its 31 bits to the range of options.
            self.random_state = self.random_state * 48271 % (2**31 - 1)
            choice = self.random_state * options >> 31
        else:
            choice = options - 1 if self.takes_last_option else 0
        self.made.append(choice)
        self.option_counts.append(options)
        self.results.mark_choice()
        return choice

    def decide_race(self, race: Race, options: int = 2) -> int:
        """Return the index of the option with which a race ends this time.

        The first call for a race chooses its rule: always the first option (0), always the last
        (1), or a new choice each time (2).
        """
        if race not in self.races:
            self.races[race] = len(self.made)
            self.choose(3)
        rule = self.made[self.races[race]]
        if rule == _EACH_TIME:
            return self.choose(options)
        return 0 if rule == 0 else options - 1

    def decide_if_late(self) -> bool:
        """Return whether the scheduler or a controller is late this time."""
        return bool(self.lags_once_in) and self.choose(self.lags_once_in) == 0

    def tie_key(self, name: str) -> str:
        """Return a key that sorts simultaneous things by `tie_order`, given their usual key."""
        if self.tie_order is TieOrder.USUAL:
            return name
        if self.tie_order is TieOrder.SHUFFLED:
            return f"{self.choose(1000):03}"
        # The last character puts "web" after "web-1", which its end would otherwise precede.
        return "".join(chr(sys.maxunicode - ord(character)) for character in f"{name}\0")

    def repeat(self) -> Choices:
        """Return new Choices that repeat this order of events in another simulation."""
        return Choices(
            tuple(self.made), takes_last_option=self.takes_last_option, tie_order=self.tie_order
        )

    @property
    def least_favourable(self) -> bool:
        """Whether every choice took option 0, the one most likely to make the scenario fail."""
        is_usual = self.tie_order is TieOrder.USUAL
        return is_usual and not self.takes_last_option and not any(self.made)

    @property
    def sample_count(self) -> int:
        """The number of pseudo-random orders to simulate after this one.

        It is 0 unless this is the first order of a search, and a race has come up in it. The race
        for a raised quota does not recur, so it needs no samples.
        """
        is_first_order = self.least_favourable and not self.random_state
        if not (is_first_order and self.races.keys() - {Race.RAISED_QUOTA_IS_TAKEN}):
            return 0
        return min(MAX_SAMPLES, _MAX_SAMPLED_CHOICES // len(self.made))

    def with_other_winners(self) -> list[Choices]:
        """Return one order for each race that came up, in which the race always ends the other way.

        Races whose rule is given by `preset` are left out.
        """
        orders = []
        for position in self.races.values():
            if position >= len(self.preset):
                other_rule = 1 if self.made[position] == 0 else 0
                orders.append(self._branch_at(position, other_rule))
        return orders

    def alternatives(self) -> list[Choices]:
        """Return other orders of events that can be simulated next.

        Each repeats this simulation up to one choice, and then takes a different option. Those that
        differ in a race come first, then any samples, and then those that differ at the latest
        choice.
        """
        other_winners = self.with_other_winners()
        samples = [Choices(random_state=seed_of(number)) for number in range(self.sample_count)]
        branches = islice(self._branches(), MAX_ALTERNATIVES)
        return [
            *other_winners,
            *samples,
            *(order for order in branches if order not in other_winners),
        ]

    def _branches(self) -> Iterator[Choices]:
        """Yield an order for each option that was not taken, from the latest choice backwards."""
        for position in reversed(range(len(self.preset), len(self.made))):
            for option in range(self.option_counts[position]):
                if option != self.made[position]:
                    yield self._branch_at(position, option)

    def _branch_at(self, position: int, option: int) -> Choices:
        """Return the order that repeats this one up to a choice, and takes `option` there."""
        fixed = (*self.made[:position], option)
        return Choices(
            fixed,
            takes_last_option=self.takes_last_option,
            results=self.results.until_choice(position),
        )


class Run(Protocol):
    """The result of one simulation. `explore` only needs to know whether it succeeded."""

    @property
    def succeeds(self) -> bool: ...


class Exploration[R: Run](Record):
    """The result of a search through orders of events, with its worst and best simulation."""

    worst: R
    """The first simulation that fails.

    If all succeed, it is the one in which every choice took the least favourable option.
    """
    best: R
    """The first simulation that succeeds, or `worst` if all fail."""
    runs: int
    """The number of simulations, not counting samples that only repeated an earlier order."""
    complete: bool
    """Whether all possible orders of events were simulated."""
    all_runs: tuple[R, ...] = ()
    """Every simulation of the search; empty if no search followed the first one."""
    ran_out_of_work: bool = False
    """Whether the computing budget has ended the search before its usual number of orders."""

    def with_run(self, run: R) -> Exploration[R]:
        """Return the search with one more simulation, whose order it would not have tried."""
        return Exploration(
            worst=run if self.worst.succeeds and not run.succeeds else self.worst,
            best=run if run.succeeds and not self.best.succeeds else self.best,
            runs=self.runs + 1,
            complete=False,
            all_runs=(*(self.all_runs or [self.worst]), run),
            ran_out_of_work=self.ran_out_of_work,
        )


def work_share_for_cluster(nodes: int) -> float:
    """Return the factor for the computing budget of `explore` in a cluster of this many nodes.

    In a small cluster, the order of events decides more often, so even a long simulation gets all
    its runs.
    """
    return max(1, _MANY_NODES / max(nodes, 1))


def explore[R: Run](
    simulate: Callable[[Choices], R],
    order: str = "both",
    max_runs: int = MAX_RUNS,
    share: float = 1,
    runs_after: Callable[[R], int] | None = None,
) -> Exploration[R]:
    """Simulate different orders of events to find one that fails and one that succeeds.

    The search stops when it has found both, when no orders are left, after `max_runs`, or when it
    has used `share` times the usual computing budget. If `order` is "worst" or "best", only the
    least or the most favourable order is simulated. `runs_after` is called with the first
    simulation, and may return a lower value for `max_runs`.
    """
    is_out_of_work = extra_work_limit(share)
    first = Choices(takes_last_option=order == "best")
    worst = best = simulate(first)
    had_choices = bool(first.option_counts)
    # One order would name the winner of such a race as certain, even in a run that succeeds.
    races_for_quota = not _RACES_FOR_QUOTA.isdisjoint(first.races)
    if order == "both" and had_choices and runs_after is not None:
        max_runs = min(max_runs, max(runs_after(worst), 2 if races_for_quota else 1))
    if order != "both" or not had_choices or max_runs == 1:
        return Exploration(worst, best, 1, complete=not had_choices)

    seen_orders = {tuple(first.made)}
    all_runs = [worst]
    queue = deque([Choices(takes_last_option=True), *first.alternatives()])
    run_count = 1
    max_runs += first.sample_count
    while queue and worst.succeeds == best.succeeds:  # until one order fails and one succeeds
        # Even without budget, a failure is reported only after the most favourable order was tried.
        may_stop = run_count > 1 or (worst.succeeds and not races_for_quota)
        if run_count >= max_runs or (is_out_of_work() and may_stop):
            return Exploration(
                worst,
                best,
                run_count,
                complete=False,
                all_runs=tuple(all_runs),
                ran_out_of_work=run_count < max_runs,
            )
        choices = queue.popleft()
        prefix = choices.preset
        if prefix and any(made[: len(prefix)] == prefix for made in seen_orders):
            continue  # an earlier simulation has begun with the same choices
        run = simulate(choices)
        all_runs.append(run)
        is_new_order = tuple(choices.made) not in seen_orders
        if is_new_order or not choices.random_state:
            run_count += 1
        if run.succeeds:
            best = best if best.succeeds else run
        elif worst.succeeds:
            worst = run
        if tuple(choices.made) not in seen_orders:
            seen_orders.add(tuple(choices.made))
            queue.extend(choices.alternatives())
    return Exploration(worst, best, run_count, complete=not queue, all_runs=tuple(all_runs))
