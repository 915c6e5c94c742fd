"""Samples the chance in preemption, to find all pods that a real cluster might evict.

Which pods a preemption evicts can depend on things that no snapshot shows. The scheduler takes
equally important victims in the order of its cache. Pods take different times to stop, and the
first free room goes to whoever waits for it. So the simulation is repeated with pseudo-random
choices and timings. Each repetition is a sample: one possible order of events.

The "harm" of an outcome is what its preemptions cost, and its `losses` are the workloads that lose
pods. `evicted_instead` names further workloads whose pods could be chosen as victims.

Samples can miss a rare victim. So the pods that none of them has hit get directed runs, in which
they lose every tie. A workload that even these runs spare is not named.
"""

from collections import defaultdict
from collections.abc import Callable, Container, Iterable, Iterator, Sequence
from fractions import Fraction
from itertools import islice
from typing import Final

from kschedx.base.record import replace
from kschedx.base.work import extra_work_limit_in_allowance
from kschedx.model.api.pod import Pod
from kschedx.model.api.policy import PodDisruptionBudget
from kschedx.model.cluster.clock import Seconds, Timing
from kschedx.model.cluster.views.pod_view import PodView
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.model.cluster.workloads.ownership import Owner
from kschedx.replay.simulate.initial_state import InitialState
from kschedx.replay.simulate.live_pod import LivePod
from kschedx.replay.simulate.orders import Choices, seed_of
from kschedx.replay.simulate.other_pods import may_run_on
from kschedx.replay.simulate.outcome import Outcome
from kschedx.replay.simulate.victim import PreemptedPod, Preemptions
from kschedx.replay.simulate.victim_reader import victims_by_owner
from kschedx.replay.simulate.world import World

MAX_NODES_FOR_SAMPLING: Final = 50
"""The size of the largest cluster for which orders of events are sampled."""
_MAX_SAMPLES: Final = 160
SAMPLES_WITHOUT_CHANGE: Final = 16
"""The fewest samples in a row that must show no new harm before a search is settled."""
_SAMPLES_PER_OUTCOME: Final = 4
"""The number of samples added to `SAMPLES_WITHOUT_CHANGE` for each distinct harm found."""
_SHARE_OF_WORK: Final = 2.5
"""The computing budget of one search, as a multiple of `MAX_EXTRA_WORK` in `base/work.py`."""
_QUICK_SECONDS: Final = Fraction(1, 2)
_START_SECONDS: Final = (
    _QUICK_SECONDS / 2,
    _QUICK_SECONDS,
    2 * _QUICK_SECONDS,
    Timing().start_seconds,
)
"""The times from binding a pod until it is Ready, of which each sample picks one."""
_LAGS_ONCE_IN: Final = (0, 8, 3, 2)
"""How often the control plane is late: never, or 1 time in 8, 3 or 2. The samples take turns."""
_STOP_TIME_STEPS: Final = 4
"""The number of different times that the pods of one simulation take to stop."""
_MAX_PODS_AT_RISK: Final = 200
_MAX_WORKLOADS_AT_RISK: Final = 3
"""With more possible victims than these two limits, an outcome only says that any may be hit."""
_LAGS_OF_DIRECTED_RUNS: Final = (1, 0)
"""Directed runs try both extremes: a control plane that is always late, and one that never is."""
_LAST_MICROSECOND: Final = 999_999

Simulate = Callable[[Choices], World]
"""A function that repeats a simulation in another order of events, and returns its end state."""


class SampledTiming(Timing, kw_only=True):
    """Times that are sampled for one simulation. A pod may stop before its grace period ends."""

    choices: Choices
    spread: Fraction
    """The share by which a pod's time to stop shrinks with each step. Each pod draws its step."""

    def seconds_to_stop(self, pod: Pod) -> Seconds:
        full_seconds = Timing.seconds_to_stop(self, pod)
        step = self.choices.choose(_STOP_TIME_STEPS)
        return full_seconds * (1 - self.spread * step)


def random_order(number: int) -> Choices:
    """Return the pseudo-random choices of the sample with this number; they are reproducible."""
    lags = _LAGS_ONCE_IN[number % len(_LAGS_ONCE_IN)]
    return Choices(random_state=seed_of(number), varies_preemption=True, lags_once_in=lags)


def timing_for(choices: Choices, given: Timing) -> Timing:
    """Return the timing for one simulation: a random one in a sample, and otherwise `given`.

    A timing that the user has set is never replaced.
    """
    return _sample_timing(choices) if choices.varies_preemption and given == Timing() else given


def _sample_timing(choices: Choices) -> Timing:
    start_seconds = _START_SECONDS[choices.choose(len(_START_SECONDS))]
    # In two of three samples, pods stop quickly. None stands for the whole grace period.
    stop_seconds = (_QUICK_SECONDS, _QUICK_SECONDS, None)[choices.choose(3)]
    gone_seconds = (0, _QUICK_SECONDS / 50)[choices.choose(2)]
    # A step shortens the time to stop by either 1% or 20%.
    spread = Fraction(1, (100, 5)[choices.choose(2)])
    return SampledTiming(stop_seconds, gone_seconds, start_seconds, choices=choices, spread=spread)


def shuffle_equal_pods(world: World) -> None:
    """In a sample, shuffle the pods of each node that have the same priority and start time.

    Preemption ranks victims by priority and then by start time. Adding different microseconds to
    equal start times therefore puts the pods in another order. In a directed run, the pods that
    lose every tie come last, and the others keep their times.
    """
    is_varied = world.choices.varies_preemption or world.choices.tie_losers
    # From Kubernetes 1.38 on, the scheduler breaks such ties by UID.
    if not is_varied or world.server.is_at_least(38):
        return
    for node in list(world.cluster.nodes.values()):
        tied_pods: dict[tuple[int, str], list[LivePod]] = defaultdict(list)
        for view in node.pods:
            start_time = view.pod.status.start_time or ""
            is_in_whole_seconds = start_time.endswith("Z") and "." not in start_time
            if is_in_whole_seconds:
                tied_pods[view.priority, start_time].append(world.store.pods[view.key])
        for (_, start_time), pods in tied_pods.items():
            for live, microseconds in _delays(pods, world):
                new_start_time = f"{start_time[:-1]}.{microseconds:06}Z"
                status = replace(live.pod.status, start_time=new_start_time)
                world.update_pod(live, replace(live.pod, status=status))


def _delays(tied_pods: Sequence[LivePod], world: World) -> Iterator[tuple[LivePod, int]]:
    """Yield the pods whose start time gets later, each with the number of microseconds."""
    if losers := world.choices.tie_losers:
        yield from ((live, _LAST_MICROSECOND) for live in tied_pods if live.key in losers)
        return
    remaining = list(tied_pods)
    for microseconds in range(len(tied_pods) - 1, 0, -1):
        yield remaining.pop(world.choose(len(remaining))), microseconds


class VictimSearch:
    """Collects the outcomes of sampled simulations, until they show no new preemption victims.

    The caller simulates `next_order` and passes the result to `add`, until the search `is_settled`
    or `must_stop`.
    """

    def __init__(self, outcomes: Sequence[Outcome], world: World) -> None:
        """`outcomes` are those known so far, and `world` is the end state of the first one."""
        self._outcomes = list(outcomes)
        self._runs = [outcome.preemptions for outcome in outcomes]
        self._combined = self._runs[0].with_victims_of(self._runs)
        self._distinct_harms = {run.harm_key for run in self._runs}
        self._preemptors = _preemptors(world)
        self._has_several_preemptions = world.evictions.total() > 1
        self._is_large_cluster = len(world.cluster.nodes) > MAX_NODES_FOR_SAMPLING
        self._sample_count = 0
        self._last_sample_with_new_harm = 0
        self._is_out_of_work = extra_work_limit_in_allowance(_SHARE_OF_WORK)

    @property
    def is_settled(self) -> bool:
        """Whether further samples are unlikely to widen the range of the harm."""
        has_alternatives = any(run.evicted_instead for run in self._runs)
        victims_may_vary = self._has_several_preemptions or has_alternatives
        if not (any(self._combined.by_order) and victims_may_vary):
            return True
        needed = SAMPLES_WITHOUT_CHANGE + _SAMPLES_PER_OUTCOME * len(self._distinct_harms)
        return self._sample_count - self._last_sample_with_new_harm >= needed

    def must_stop(self) -> bool:
        """Return whether another sample would cost too much, even if the search is not settled."""
        return (
            self._is_large_cluster or self._sample_count == _MAX_SAMPLES or self._is_out_of_work()
        )

    def next_order(self) -> Choices:
        return random_order(self._sample_count)

    def add(self, outcome: Outcome, world: World) -> None:
        """Record the outcome and the end state of one more sample."""
        self._sample_count += 1
        self._outcomes.append(outcome)
        self._runs.append(outcome.preemptions)
        self._distinct_harms.add(outcome.preemptions.harm_key)
        self._preemptors |= _preemptors(world)
        previous = self._combined
        self._combined = outcome.preemptions.with_victims_of(self._runs)
        if self._combined.harm_key != previous.harm_key:
            self._last_sample_with_new_harm = self._sample_count

    def outcome(self, before: InitialState, simulate: Simulate | None) -> Outcome:
        """Return the worst outcome. If the victims vary, it names every workload that may be hit.

        `before` is the cluster in which to look for possible victims. `simulate` is for the
        directed runs; without it, no workload of lower priority is ruled out.
        """
        outcome = Outcome.worst_of(self._outcomes)
        preemptions = outcome.preemptions
        may_cascade_further = preemptions.cascades and not self.is_settled
        may_have_missed_victims = preemptions.has_varying_victims or may_cascade_further
        if self._has_several_preemptions and may_have_missed_victims:
            preemptions = self._with_all_at_risk(preemptions, before, simulate)
        return replace(outcome, preemptions=preemptions)

    def _with_all_at_risk(
        self, sampled: Preemptions, before: InitialState, simulate: Simulate | None
    ) -> Preemptions:
        """Add the workloads and budgets that may be hit in orders that were not sampled."""
        victims = sampled.victims_by_order
        sampled = replace(sampled, by_order=victims.orders)
        preemptors = list(self._preemptors.values())
        possible_victims = list(islice(_possible_victims(preemptors, before), _MAX_PODS_AT_RISK))
        may_hit_any = replace(sampled, may_hit_any=True)
        if len(possible_victims) == _MAX_PODS_AT_RISK:
            return may_hit_any
        already_hit = {pod.workload for pod in victims.pods}
        groups = victims_by_owner(possible_victims, before).values()
        at_risk = [pods for pods in groups if pods[0].workload not in already_hit]
        # A few runs rule a workload out only after the samples have stopped showing new harm.
        if simulate and self.is_settled and not self._is_large_cluster:
            at_risk = _without_spared(at_risk, sampled.evicted_instead, simulate)
        if len(at_risk) > _MAX_WORKLOADS_AT_RISK:
            return may_hit_any

        workloads = {*sampled.evicted_instead, *(pods[0].workload for pods in at_risk)}
        pod_keys = (pod.key for pods in at_risk for pod in pods)
        budgets = {*sampled.budgets_at_risk, *_budgets_broken_by_evicting(pod_keys, before)}
        budgets.difference_update(sampled.always_broken_budgets)
        return replace(
            sampled,
            evicted_instead=tuple(sorted(workloads)),
            budgets_at_risk=tuple(sorted(budgets)),
        )


def _preemptors(world: World) -> dict[Owner | str, PodView]:
    """Return one pod of each controller whose pods have preempted."""
    events = (event for event in world.events if event.code == "preempts")
    return {event.pod.owner or event.pod.key: event.pod.view for event in events}


def _without_spared(
    groups: Sequence[list[PreemptedPod]], tied: Container[ObjectName], simulate: Simulate
) -> list[list[PreemptedPod]]:
    """Return the groups of pods, one for each workload, that some order of events hits.

    The workloads in `tied` were as good a choice as a victim in a sample, and so need no run. All
    others lose every tie in one run. If it hits none of them, a run for each would be the same
    run. Otherwise it is repeated for the rest, until there are more workloads than can be named.
    If the computing budget ends first, no workload is ruled out.
    """
    is_out_of_work = extra_work_limit_in_allowance(_SHARE_OF_WORK)
    hit = [pods for pods in groups if pods[0].workload in tied]
    spared = [pods for pods in groups if pods[0].workload not in tied]
    for number, lags in enumerate(_LAGS_OF_DIRECTED_RUNS):
        while spared and len(hit) <= _MAX_WORKLOADS_AT_RISK:
            if is_out_of_work():
                return list(groups)
            losers = frozenset(pod.key for pods in spared for pod in pods)
            choices = Choices(
                random_state=seed_of(number),
                varies_preemption=True,
                lags_once_in=lags,
                tie_losers=losers,
            )
            world = simulate(choices)
            preemptions = (event for event in world.events if event.code == "preempts")
            evicted = {key for event in preemptions for key in event.facts["victims"]}
            if evicted.isdisjoint(losers):
                break
            hit += [pods for pods in spared if any(pod.key in evicted for pod in pods)]
            spared = [pods for pods in spared if pods not in hit]
    return hit


def _possible_victims(preemptors: Sequence[PodView], before: InitialState) -> Iterator[LivePod]:
    """Yield the pods that have a lower priority than a preemptor that may run on their node."""
    for node in before.cluster.nodes.values():
        priorities = [pod.priority for pod in preemptors if may_run_on(pod, node)]
        if not priorities:
            continue
        highest_priority = max(priorities)
        for view in node.pods:
            if view.priority < highest_priority and not view.terminating:
                yield before.store.pods[view.key]


def _budgets_broken_by_evicting(pod_keys: Iterable[str], before: InitialState) -> Iterator[str]:
    """Yield the keys of the disruption budgets that do not allow the eviction of all these pods."""
    budgets = before.snapshot.all(PodDisruptionBudget)
    # A budget is listed once for each pod that it covers.
    covering = [
        name for key in pod_keys for name in before.budgets.covering(before.store.pods[key].pod)
    ]
    for name in set(covering):
        if covering.count(name) > budgets[name].status.disruptions_allowed:
            yield name
