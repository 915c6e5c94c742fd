"""Chance in preemption: what real clusters decide by timing and by the order of equal pods.

The scheduler takes equally important victims in the order of its cache, which no snapshot shows.
Pods take different times to stop, and the first free room goes to whoever waits for it.
"""

from collections import defaultdict
from collections.abc import Iterable, Iterator, Sequence
from fractions import Fraction
from itertools import islice
from typing import Final

from kschedx.base.record import replace
from kschedx.base.work import spare_limit
from kschedx.model.api.pod import Pod
from kschedx.model.api.policy import PodDisruptionBudget
from kschedx.model.cluster.clock import Seconds, Timing
from kschedx.model.cluster.ownership import Owner
from kschedx.model.cluster.pod_view import PodView
from kschedx.replay.simulate.end_state import by_workload
from kschedx.replay.simulate.initial_state import InitialState
from kschedx.replay.simulate.live_pod import LivePod
from kschedx.replay.simulate.orders import Choices, seed_of
from kschedx.replay.simulate.other_pods import may_run_on
from kschedx.replay.simulate.outcome import Harm, Outcome
from kschedx.replay.simulate.world import World

MAX_NODES: Final = 50
"""The size of the largest cluster for which orders of events are sampled."""
_MAX_SAMPLES: Final = 160
_SAMPLES_WITHOUT_CHANGE: Final = 16
"""A search stops after this many samples in a row have shown no new harm."""
_SAMPLES_PER_OUTCOME: Final = 4
"""The more different outcomes a search has found, the longer it waits for a further one."""
_SHARE_OF_WORK: Final = 2.5
"""The work for one search, as a multiple of `MAX_EXTRA_WORK`."""
_QUICK: Final = Fraction(1, 2)
_START_SECONDS: Final = (_QUICK / 2, _QUICK, 2 * _QUICK, Timing().start_seconds)
_LAGS_ONCE_IN: Final = (0, 8, 3, 2)
"""The samples take turns: the control plane is never late, or 1 time in 8, in 3 or in 2."""
_STEPS: Final = 4
"""The number of different times that the pods of one simulation take to stop."""
_MAX_PODS_AT_RISK: Final = 200
_MAX_WORKLOADS_AT_RISK: Final = 3
"""With more pods or workloads that may be hit as well, an outcome does not name them."""


class SampledTiming(Timing, kw_only=True):
    """Times that are sampled for one simulation. A pod may stop before its grace period ends."""

    choices: Choices
    spread: Fraction
    """The share of its time that a pod may save in each of the steps."""

    def stop(self, pod: Pod) -> Seconds:
        return Timing.stop(self, pod) * (1 - self.spread * self.choices.choose(_STEPS))


def order_by_chance(number: int) -> Choices:
    """Return the sample with this number, which is the same in every run."""
    lags = _LAGS_ONCE_IN[number % len(_LAGS_ONCE_IN)]
    return Choices(sample=seed_of(number), by_chance=True, lags_once_in=lags)


def timing_for(choices: Choices, given: Timing) -> Timing:
    """Return the times of one order of events. Those that the user has set are not sampled."""
    return _sample_timing(choices) if choices.by_chance and given == Timing() else given


def _sample_timing(choices: Choices) -> Timing:
    start = _START_SECONDS[choices.choose(len(_START_SECONDS))]
    stop = (_QUICK, _QUICK, None)[choices.choose(3)]
    gone = (0, _QUICK / 50)[choices.choose(2)]
    spread = Fraction(1, (100, 5)[choices.choose(2)])
    return SampledTiming(stop, gone, start, choices=choices, spread=spread)


def shuffle_equal_pods(world: World) -> None:
    """In a sample, shuffle the pods of each node that have the same priority and start time."""
    if not world.choices.by_chance or world.server.since(38):  # from then on, the uids decide
        return
    for node in list(world.cluster.nodes.values()):
        equals: dict[tuple[int, str], list[LivePod]] = defaultdict(list)
        for view in node.pods:
            if (start := view.pod.status.start_time or "").endswith("Z") and "." not in start:
                equals[view.priority, start].append(world.store.pods[view.key])
        for (_, start), pods in equals.items():
            left = list(pods)
            for place in range(len(pods) - 1, 0, -1):
                live = left.pop(world.choose(len(left)))
                status = replace(live.pod.status, start_time=f"{start[:-1]}.{place:06}Z")
                world.update_pod(live, replace(live.pod, status=status))


class VictimSearch:
    """Samples orders of events for one experiment, until they show no new victims."""

    def __init__(self, outcomes: Sequence[Outcome], world: World) -> None:
        """`world` is the simulation of the first outcome."""
        self._outcomes = list(outcomes)
        self._harm = Harm.across(outcomes)
        self._kinds = {outcome.harm.figures for outcome in outcomes}
        self._preemptors = _preemptors(world)
        self._has_several = world.evictions.total() > 1
        self._is_large = len(world.cluster.nodes) > MAX_NODES
        self._samples = self._last_change = 0
        self._is_enough = spare_limit(_SHARE_OF_WORK)

    @property
    def is_settled(self) -> bool:
        """Whether further orders are unlikely to widen the range of the harm."""
        has_choice = self._has_several or any(outcome.evicted_instead for outcome in self._outcomes)
        needed = _SAMPLES_WITHOUT_CHANGE + _SAMPLES_PER_OUTCOME * len(self._kinds)
        return not (self._harm.losses and has_choice) or self._samples - self._last_change >= needed

    def must_stop(self) -> bool:
        return self._is_large or self._samples == _MAX_SAMPLES or self._is_enough()

    def next_order(self) -> Choices:
        return order_by_chance(self._samples)

    def add(self, outcome: Outcome, world: World) -> None:
        self._samples += 1
        self._outcomes.append(outcome)
        self._kinds.add(outcome.harm.figures)
        self._preemptors |= _preemptors(world)
        known = self._harm
        self._harm = Harm.across(self._outcomes)
        if self._harm.figures != known.figures:
            self._last_change = self._samples

    def outcome(self, before: InitialState) -> Outcome:
        """Return the worst outcome. If the victims vary, it names all who may be hit."""
        outcome = Outcome.worst_of(self._outcomes)
        if self._has_several and (outcome.has_range or (outcome.cascades and not self.is_settled)):
            return _with_all_at_risk(outcome, list(self._preemptors.values()), before)
        return outcome


def _preemptors(world: World) -> dict[Owner | str, PodView]:
    """Return one pod of each controller whose pods have preempted."""
    events = (event for event in world.events if event.code == "preempts")
    return {event.pod.owner or event.pod.key: event.pod.view for event in events}


def _with_all_at_risk(outcome: Outcome, pods: Sequence[PodView], before: InitialState) -> Outcome:
    """Add the workloads and budgets that `pods` may hit in orders that were not simulated."""
    harm = outcome.harm
    exposed = list(islice(_exposed(pods, before), _MAX_PODS_AT_RISK))
    unbounded = replace(outcome, harm_range=replace(harm, may_hit_any=True))
    if len(exposed) == _MAX_PODS_AT_RISK:
        return unbounded
    known = {each.workload for each in harm.losses}
    more = [each for each in by_workload(exposed, before).values() if each.workload not in known]
    if len(more) > _MAX_WORKLOADS_AT_RISK:
        return unbounded
    workloads = {*outcome.evicted_instead, *(each.workload for each in more)}
    keys = (key for each in more for key in each.pods)
    budgets = {*harm.budgets_at_risk, *_breakable(keys, before)}.difference(harm.broken_budgets)
    harm = replace(harm, budgets_at_risk=tuple(sorted(budgets)))
    return replace(outcome, evicted_instead=tuple(sorted(workloads)), harm_range=harm)


def _exposed(pods: Sequence[PodView], before: InitialState) -> Iterator[LivePod]:
    """Yield the pods that have a lower priority than one of `pods`, on a node that it may get."""
    for node in before.cluster.nodes.values():
        priorities = [pod.priority for pod in pods if may_run_on(pod, node)]
        lower = (view for view in node.pods if priorities and view.priority < max(priorities))
        yield from (before.store.pods[view.key] for view in lower if not view.terminating)


def _breakable(keys: Iterable[str], before: InitialState) -> Iterator[str]:
    """Yield the budgets that do not allow the eviction of all these pods."""
    budgets = before.snapshot.all(PodDisruptionBudget)
    covering = [name for key in keys for name in before.budgets.of(before.store.pods[key].pod)]
    for name in set(covering):
        if covering.count(name) > budgets[name].status.disruptions_allowed:
            yield name
