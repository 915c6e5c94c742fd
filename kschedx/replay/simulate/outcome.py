"""The `Outcome` of a simulation: how far a workload gets, and what that costs other workloads.

An outcome says, for example, "all 3 Pending pods get a node, after 2 pods of another Deployment
are preempted". Fixes are judged by their outcomes. Kubernetes leaves the order of many events open,
so several orders are simulated, and `Outcome.worst_of` combines their outcomes.
"""

from __future__ import annotations

import enum
from collections.abc import Iterable, Iterator, Sequence
from typing import Final

from kschedx.base.record import Record, replace
from kschedx.model.cluster.clock import Seconds
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.replay.simulate.effect import Effect, Range, combine_across_orders
from kschedx.replay.simulate.victim import (
    PreemptedPod,
    VictimsByOrder,
    count_left_pending,
    victims_across,
)


class StopCode(enum.StrEnum):
    """What keeps a workload from having all its pods Ready at the wanted revision."""

    NO_NODE = "no-node"
    """A pod stays Pending, because the scheduler gives it no node."""
    REFUSED = "refused"
    """The API server refuses the next pod, as for a quota."""
    CANNOT_START = "cannot-start"
    """A pod gets a node, but no volume or no kubelet."""
    NOT_READY = "not-ready"
    """A pod that was not Ready on its node before stays so."""
    HELD = "held"
    """A setting keeps old pods on purpose, such as a partition."""
    STALLED = "stalled"
    """The controller replaces or creates no more pods."""
    QUEUED = "queued"
    """Kueue does not admit the pods."""


class Stop(Record):
    """What keeps the rest of a workload's pods from becoming Ready at the wanted revision."""

    code: StopCode
    pod: str = ""
    """The pod that the workload waits for, as "namespace/name"; empty if there is none."""
    reason: str = ""
    """Why the scheduler, API server or kubelet rejects the pod, or what else holds it."""
    blocked_object_noun: str = "pod"
    """What cannot be created or started. A quota may also refuse a ReplicaSet."""


class StuckNeighbour(Record):
    """A rollout of another workload that a fix starts, and that does not complete."""

    workload: ObjectName
    stop: Stop
    ready: int
    """The number of its Ready pods in the end, of any revision."""
    wanted: int
    is_certain: bool
    """Whether the rollout is known to get stuck in every simulated order of events."""

    @classmethod
    def of(cls, outcome: Outcome) -> StuckNeighbour | None:
        """Return the stuck rollout that an outcome describes; None if nothing obstructs it."""
        stop = outcome.stop
        if stop is None or stop.code in _HARMLESS_STOPS:
            return None
        is_certain = not outcome.not_checked
        return cls(outcome.workload, stop, outcome.ready_after, outcome.wanted, is_certain)

    @classmethod
    def across(cls, runs: Sequence[Outcome]) -> Iterator[StuckNeighbour]:
        """Yield the worst end of each rollout that gets stuck in any order of events."""
        stuck = [neighbour for run in runs for neighbour in run.other_stuck_rollouts]
        for workload in sorted({neighbour.workload for neighbour in stuck}):
            ends = [neighbour for neighbour in stuck if neighbour.workload == workload]
            is_certain = sum(end.is_certain for end in ends) == len(runs)
            yield replace(min(ends, key=lambda end: end.ready), is_certain=is_certain)


class PoolGrowth(Record):
    """The nodes that an autoscaler adds to one pool."""

    pool: str
    count: int
    autoscaler: str


class AdmissionStage(enum.StrEnum):
    """How far Kueue lets a workload get."""

    WAITS = "waits"
    ADMISSIBLE = "admissible"
    """The queue can admit the workload once other workloads have left room."""
    QUOTA_RESERVED = "quota-reserved"
    """The workload has its quota, and waits for admission checks."""
    ADMITTED = "admitted"


class QueueEndState(Record):
    """What Kueue does with a workload, up to the point at which it admits no more."""

    stage: AdmissionStage
    admitted: int = 0
    """The number of waiting pods that get quota."""
    nodes_checked: bool = False
    """Whether it was also checked that the admitted pods get nodes."""
    rescue: str = ""
    """What may still get a node for a pod that fits none, such as an autoscaler."""
    evicted: tuple[str, ...] = ()
    """The names of the jobs that Kueue evicts to admit the workload."""
    is_rescue_by_preemption: bool = False
    """Whether `rescue` is the scheduler's preemption."""
    waits_for_turn: bool = False
    """Whether the queue has enough quota for the workload, and other jobs only use it for now."""


class DrainEndState(Record):
    """How a drain or a node upgrade ends."""

    completes: bool
    seconds: Seconds | None
    """The duration; None if it rests too much on assumed times."""
    cordoned: tuple[str, ...]
    """The nodes that are cordoned in the end. An upgrade has none."""
    workloads: tuple[Outcome, ...]
    """The outcome of each workload that the drain touches."""
    effects: tuple[Effect, ...] = ()
    lost_data: tuple[str, ...] = ()
    """The pods whose emptyDir data is lost, as "namespace/name"."""
    lost_claims: tuple[str, ...] = ()
    """The claims whose data is on the local disks of replaced nodes."""
    local_claims_by_workload: tuple[tuple[ObjectName, str], ...] = ()
    """Each claim, with its workload, whose local volume keeps a replaced pod Pending."""


class Outcome(Record):
    """How far a workload gets in a simulation that runs until nothing changes."""

    workload: ObjectName
    wanted: int
    ready: int
    """The number of pods that are Ready at the wanted revision in the end."""
    ready_before: int
    lowest_ready: int
    """The lowest number of Ready pods of any revision, at any time and in any order of events."""
    waiting: int
    """The number of pods that lacked a node before, or were not created."""
    placed: int
    """The number of the waiting pods that get a node."""
    ready_after: int = 0
    """The number of Ready pods in the end, of any revision."""
    replaces_pods: bool = False
    """Whether it takes a rollout, because pods of an older revision had a node."""
    stop: Stop | None = None
    """What stops the remaining pods; None if all pods are Ready at the wanted revision."""
    added_nodes: tuple[PoolGrowth, ...] = ()
    """The nodes that autoscalers add, and that the workload's or the evicted pods get."""
    evicted_instead: tuple[ObjectName, ...] = ()
    """Further workloads whose pods the scheduler may choose as victims instead."""
    cascades: bool = False
    """Whether evicted pods preempt in turn."""
    broken_budgets: tuple[str, ...] = ()
    """The PodDisruptionBudgets that the evictions violate, as "namespace/name"."""
    budgets_at_risk: tuple[str, ...] = ()
    """The PodDisruptionBudgets that may break or not, depending on the order of events."""
    others_placed: tuple[str, ...] = ()
    """The waiting pods of other workloads that get a new or changed node."""
    assumptions: tuple[str, ...] = ()
    not_checked: str = ""
    """Why the simulation may differ from the cluster; empty if it is complete."""
    otherwise: Outcome | None = None
    """The best outcome, if Kubernetes allows several. This outcome is then the worst."""
    next_rollout: Stop | None = None
    """What would stop a restart afterwards at its first pod; None if nothing is known to."""
    displaced: tuple[str, ...] = ()
    """The pods of other workloads that a simulated rollout leaves Pending."""
    drain: DrainEndState | None = None
    """The end state of the whole drain, if that is the goal; otherwise None."""
    queue: QueueEndState | None = None
    """What Kueue does with the workload; None if it does not wait for Kueue."""
    nodes: tuple[str, ...] = ()
    """The nodes that the workload's pods get, in that order."""
    only_swaps_pods: bool = False
    """Whether a pod gets a node, another is left Pending, and no more pods have one than before."""
    pending_replacements: tuple[str, ...] = ()
    """The replacements of drained pods that get no node."""
    effects: tuple[Effect, ...] = ()
    """The effects on this workload and on those that lose pods to it, the worst first."""
    other_stuck_rollouts: tuple[StuckNeighbour, ...] = ()
    """The rollouts of other workloads that the fix starts, and that get stuck."""
    preempted_pods: tuple[PreemptedPod, ...] = ()
    """Each victim of preemption in this order of events."""
    preempted_by_order: tuple[tuple[PreemptedPod, ...], ...] = ()
    """The victims in each order of events; empty if the order does not change the harm."""
    moved_pods: tuple[PreemptedPod, ...] = ()
    """The pods that a fix itself evicts."""
    may_hit_any: bool = False
    """Whether more workloads of lower priority may lose pods than `evicted_instead` can name."""
    possible_victims: frozenset[str] = frozenset()
    """The pods that are preempted in any order of events, or are as good a choice as those."""

    @property
    def reaches_goal(self) -> bool:
        """Whether no pod is left waiting, and any rollout goes as far as its settings allow."""
        if self.drain is not None:
            return self.drain.completes
        if self.queue is not None and self.queue.rescue:
            # Something, such as an autoscaler, may still find nodes, so Kueue's admission suffices.
            return self.queue.admitted == self.waiting
        has_harmless_stop = self.stop is not None and self.stop.code in _HARMLESS_STOPS
        is_done = self.stop is None or (has_harmless_stop and self.placed == self.waiting)
        return is_done and not self.not_checked

    @property
    def best_case(self) -> Outcome:
        """The outcome in the most favourable order of events that was simulated."""
        return self.otherwise or self

    @property
    def needs_no_help(self) -> bool:
        """Whether the goal is reached, and no pod is preempted in any order of events."""
        return self.reaches_goal and not self.may_preempt

    @property
    def has_only_start_left(self) -> bool:
        """Whether all waiting pods get a node without a rollout, but one of them cannot start."""
        cannot_start = self.stop is not None and self.stop.code is StopCode.CANNOT_START
        return cannot_start and not self.replaces_pods and 0 < self.waiting == self.placed

    @property
    def may_fail(self) -> bool:
        """Whether the goal is reached only in some orders of events."""
        return self.best_case.reaches_goal and not self.reaches_goal

    @property
    def victims(self) -> tuple[str, ...]:
        """The preempted pods, as "namespace/name"."""
        return tuple(pod.key for pod in self.preempted_pods)

    @property
    def left_pending(self) -> int:
        """The number of preempted pods whose replacements are known to get no node."""
        return count_left_pending(self.preempted_pods)

    @property
    def victims_by_order(self) -> VictimsByOrder:
        return VictimsByOrder(self.preempted_by_order or (self.preempted_pods,))

    @property
    def may_preempt(self) -> bool:
        """Whether a pod is preempted in some order of events."""
        return any(self.preempted_by_order or self.preempted_pods)

    @property
    def has_varying_victims(self) -> bool:
        """Whether the victims depend on the order of events, and are not always a single pod."""
        return bool(self.preempted_by_order) and self.victims_by_order.count != Range.of(1)

    @property
    def always_broken_budgets(self) -> tuple[str, ...]:
        """The PodDisruptionBudgets that break in every order of events."""
        return tuple(sorted(set(self.broken_budgets).difference(self.budgets_at_risk)))

    @property
    def harm_key(self) -> object:
        """A key that is equal for outcomes whose preemptions cost the same."""
        budgets = self.always_broken_budgets, self.budgets_at_risk
        return self.victims_by_order.summary_key, budgets, self.may_hit_any

    def with_victims_of(self, runs: Sequence[Outcome]) -> Outcome:
        """Return this outcome with the preemptions of all `runs`, of which it is one."""
        budgets = [set(run.broken_budgets) for run in runs]
        return replace(
            self,
            preempted_by_order=tuple(run.preempted_pods for run in runs),
            budgets_at_risk=tuple(sorted(set.union(*budgets) - set.intersection(*budgets))),
        )

    def is_matched_by(self, other: Outcome | None) -> bool:
        """Return whether another outcome reaches the goal, at no higher cost."""
        return (
            other is not None
            and other.reaches_goal
            and len(other.victims) <= len(self.victims)
            and other.left_pending <= self.left_pending
            and len(other.displaced) <= len(self.displaced)
            and len(other.other_stuck_rollouts) <= len(self.other_stuck_rollouts)
            and other.added_node_count <= self.added_node_count
        )

    @property
    def added_node_count(self) -> int:
        return sum(pool.count for pool in self.added_nodes)

    @classmethod
    def worst_of(cls, outcomes: Iterable[Outcome]) -> Outcome:
        """Combine the outcomes of several orders of events into the worst one.

        The result also covers the victims and the lowest numbers of all the other orders. If the
        best outcome gets further or does less harm, it is attached as `otherwise`.
        """
        runs = sorted(outcomes, key=_progress_key)
        worst = runs[0]
        best = runs[-1]
        hit_in_any_run = {pod.workload for run in runs for pod in run.preempted_pods}
        possibly_hit = hit_in_any_run.union(*(run.evicted_instead for run in runs))
        hit_in_worst_run = {pod.workload for pod in worst.preempted_pods}
        worst = replace(
            worst,
            evicted_instead=tuple(sorted(possibly_hit - hit_in_worst_run)),
            cascades=any(run.cascades for run in runs),
            effects=combine_across_orders([run.effects for run in runs]),
            preempted_pods=tuple(victims_across([run.preempted_pods for run in runs])),
            possible_victims=frozenset().union(*(run.possible_victims for run in runs)),
            lowest_ready=min(run.lowest_ready for run in runs),
            other_stuck_rollouts=tuple(StuckNeighbour.across(runs)),
        )
        with_all_victims = worst.with_victims_of(runs)
        if with_all_victims.harm_key != worst.harm_key:
            worst = with_all_victims
        if len(runs) > 1 and _progress_key(best) != _progress_key(worst):
            return replace(worst, otherwise=best)
        return worst


_HARMLESS_STOPS: Final = (StopCode.NOT_READY, StopCode.HELD)
"""The stops that do not count as a failure: a pod was not Ready before, or a setting holds it."""


def _progress_key(outcome: Outcome) -> tuple[int, ...]:
    """Return a sort key for outcomes, the worst first: by progress, and then by harm."""
    harm = len(outcome.broken_budgets), len(outcome.victims), outcome.left_pending
    progress = outcome.reaches_goal, outcome.placed, outcome.ready
    return *progress, *(-count for count in harm)
