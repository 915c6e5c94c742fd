"""Outcome: how far a workload gets in a simulation, and what that costs others."""

from __future__ import annotations

import enum
from collections.abc import Iterable, Iterator, Sequence
from typing import Final

from kschedx.base.published import Hidden, published
from kschedx.base.record import Record, replace
from kschedx.model.cluster.clock import Seconds
from kschedx.model.cluster.references import ObjectName
from kschedx.replay.simulate.effect import BARE_POD, Effect, combine_across_orders


class StopCode(enum.StrEnum):
    """What keeps a workload from having all its pods Ready at the wanted revision."""

    NO_NODE = "no-node"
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
    """What stops the rest of a workload's pods."""

    code: StopCode
    pod: str = ""
    """The pod that the workload waits for, as "namespace/name"; empty if there is none."""
    reason: str = ""
    """What the scheduler, the API server or the kubelet has against it, or the setting."""


class StuckNeighbour(Record):
    """A rollout of another workload that a fix starts, and that does not complete."""

    workload: ObjectName
    stop: Stop
    ready: int
    """The number of its Ready pods in the end, of any revision."""
    wanted: int
    is_certain: bool

    @classmethod
    def of(cls, outcome: Outcome) -> StuckNeighbour | None:
        if (stop := outcome.stop) is None or stop.code in _NO_OBSTACLES:
            return None
        is_certain = not outcome.not_checked
        return cls(outcome.workload, stop, outcome.ready_after, outcome.wanted, is_certain)

    @classmethod
    def across(cls, runs: Sequence[Outcome]) -> Iterator[StuckNeighbour]:
        """Yield the worst end of each rollout that gets stuck in any order of events."""
        stuck = [each for run in runs for each in run.stuck_neighbours]
        for workload in sorted({each.workload for each in stuck}):
            ends = [each for each in stuck if each.workload == workload]
            is_certain = sum(each.is_certain for each in ends) == len(runs)
            yield replace(min(ends, key=lambda each: each.ready), is_certain=is_certain)


class PoolGrowth(Record):
    """The nodes that an autoscaler adds to one pool."""

    pool: str
    count: int
    autoscaler: str


class Evictions(Record):
    """The running pods that one workload loses."""

    workload: ObjectName
    pods: tuple[str, ...]
    """The pods, as "namespace/name"."""
    of: int
    """The number of the workload's pods that had a node before."""
    returning: int | None
    """The number of their replacements that get a node; null if that is not known."""
    priority: int = 0
    """The highest priority among the pods."""
    is_move: bool = False
    """Whether the fix itself evicts them. Otherwise, the scheduler preempts them."""
    nodes: Hidden[tuple[str, ...]] = ()
    awaited_autoscaler: Hidden[str] = ""
    """The autoscaler that adds a node for a replacement; empty if none needs a new node."""

    @property
    def left_pending(self) -> int:
        """The number of the pods whose replacements are known to get no node."""
        return 0 if self.returning is None else len(self.pods) - self.returning


class Loss(Record):
    """The fewest and the most running pods that preemption takes from one workload."""

    workload: ObjectName
    fewest: int
    most: int
    of: int
    """The number of the workload's pods that had a node before."""
    fewest_pending: int
    most_pending: int
    """The number of evicted pods that are known not to get a node again, at most."""
    is_known: Hidden[bool]
    """Whether it is known what becomes of the evicted pods."""
    priority: Hidden[int]
    pods: Hidden[tuple[str, ...]]
    """The pods that are evicted in any order of events."""
    were_pending: Hidden[bool] = False
    """Whether they are all Pending now, and only get a node during the change."""

    @classmethod
    def across(cls, lost: Sequence[Evictions], runs: int) -> Loss:
        """Combine one workload's evictions. It loses no pod in the rest of the `runs`."""
        spared = [0] * (runs - len(lost))
        counts = [len(each.pods) for each in lost] + spared
        pending = [each.left_pending for each in lost] + spared
        return cls(
            lost[0].workload,
            min(counts),
            max(counts),
            max(each.of for each in lost),
            min(pending),
            max(pending),
            is_known=all(each.returning is not None for each in lost),
            priority=max(each.priority for each in lost),
            pods=tuple(dict.fromkeys(key for each in lost for key in each.pods)),
            were_pending=not any(each.nodes for each in lost),
        )


class Harm(Record):
    """What preemption costs, over all simulated orders of events."""

    losses: tuple[Loss, ...]
    fewest: int
    most: int
    """The number of evicted pods of all workloads together, at most."""
    fewest_pending: int
    most_pending: int
    broken_budgets: tuple[str, ...]
    """The PodDisruptionBudgets that break in every order of events, as "namespace/name"."""
    budgets_at_risk: tuple[str, ...]
    """Those that may break."""
    may_hit_any: bool = False
    """Whether more workloads of lower priority may lose pods than `evictedInstead` can name."""

    @classmethod
    def across(cls, runs: Sequence[Outcome]) -> Harm:
        lost: dict[ObjectName, list[Evictions]] = {}
        for each in (each for run in runs for each in run.preempted):
            lost.setdefault(each.workload, []).append(each)
        counts = [len(run.victims) for run in runs]
        pending = [run.left_pending for run in runs]
        budgets = [set(run.broken_budgets) for run in runs]
        always = set.intersection(*budgets)
        return cls(
            tuple(Loss.across(each, len(runs)) for each in lost.values()),
            min(counts),
            max(counts),
            min(pending),
            max(pending),
            broken_budgets=tuple(sorted(always)),
            budgets_at_risk=tuple(sorted(set.union(*budgets) - always)),
        )

    @property
    def figures(self) -> frozenset[object]:
        """The numbers and workloads that an answer shows, without the names of the pods."""
        losses = (replace(each, pods=()) for each in self.losses)
        return frozenset((*losses, replace(self, losses=())))

    @property
    def of_controllers(self) -> tuple[int, int]:
        """The most evicted pods that have a controller, and the most of them that get no node."""
        owned = [each for each in self.losses if each.workload.kind != BARE_POD]
        bare = sum(each.fewest for each in self.losses if each.workload.kind == BARE_POD)
        return (
            min(self.most - bare, sum(each.most for each in owned)),
            min(self.most_pending - bare, sum(each.most_pending for each in owned)),
        )

    @property
    def priorities(self) -> list[int]:
        return sorted({each.priority for each in self.losses})

    @property
    def bare_pods(self) -> list[str]:
        """The evicted pods that have no controller."""
        return [key for each in self.losses if each.workload.kind == BARE_POD for key in each.pods]

    @property
    def may_break_budget(self) -> bool:
        return bool(self.broken_budgets or self.budgets_at_risk)

    @property
    def is_one_pod(self) -> bool:
        """Whether one pod is evicted in every order of events."""
        return self.fewest == self.most == 1


class AdmissionStage(enum.StrEnum):
    """How far Kueue lets a workload get."""

    WAITS = "waits"
    ADMISSIBLE = "admissible"
    """The queue can admit it once other workloads have left room."""
    QUOTA_RESERVED = "quota-reserved"
    """It waits for admission checks."""
    ADMITTED = "admitted"


class QueueEndState(Record):
    """What Kueue does with a workload. Its replay ends when it admits no more."""

    stage: AdmissionStage
    admitted: int = 0
    """The number of waiting pods that get quota."""
    nodes_checked: bool = False
    """Whether the scheduler was replayed for those pods."""
    rescue: str = ""
    """What may still get a node for a pod that fits none, such as an autoscaler."""
    evicted: tuple[str, ...] = ()
    """The names of the jobs that Kueue evicts for it."""
    preempts: Hidden[bool] = False
    """Whether `rescue` is the scheduler's preemption."""


class DrainEndState(Record):
    """How a drain or a node upgrade ends."""

    completes: bool
    seconds: Seconds | None
    """The duration; null if it rests too much on assumed times."""
    cordoned: tuple[str, ...]
    """The nodes that are cordoned in the end. An upgrade has none."""
    workloads: tuple[Outcome, ...]
    """The outcome of each workload that the drain touches."""
    effects: Hidden[tuple[Effect, ...]] = ()
    lost_data: tuple[str, ...] = ()
    """The pods whose emptyDir data is lost, as "namespace/name"."""
    lost_claims: tuple[str, ...] = ()
    """The claims whose data is on the own disks of replaced nodes."""
    tied_claims: Hidden[tuple[tuple[ObjectName, str], ...]] = ()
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
    """The number of those that get a node."""
    ready_after: int = 0
    """The number of Ready pods in the end, of any revision."""
    replaces_pods: bool = False
    """Whether it takes a rollout, because pods of an older revision had a node."""
    stop: Stop | None = None
    """What stops the rest; null if all pods are Ready at the wanted revision."""
    added_nodes: tuple[PoolGrowth, ...] = ()
    """The nodes that autoscalers add, and that the workload's or the evicted pods get."""
    evictions: tuple[Evictions, ...] = ()
    evicted_instead: tuple[ObjectName, ...] = ()
    """Further workloads whose pods the scheduler may choose as victims instead."""
    cascades: bool = False
    """Whether evicted pods preempt in turn."""
    broken_budgets: tuple[str, ...] = ()
    """The PodDisruptionBudgets that the evictions violate, as "namespace/name"."""
    harm_range: Harm | None = None
    """The least and the most that preemption costs; null if the order of events does not matter."""
    others_placed: tuple[str, ...] = ()
    """The waiting pods of other workloads that get a new or changed node."""
    assumptions: tuple[str, ...] = ()
    not_checked: str = ""
    """Why the simulation may differ from the cluster; empty if it is complete."""
    otherwise: Outcome | None = None
    """The best outcome, if Kubernetes allows several. This outcome is then the worst."""
    next_rollout: Stop | None = None
    """What would stop a restart afterwards at its first pod; null if nothing is known to."""
    displaced: tuple[str, ...] = ()
    """The pods of other workloads that a simulated rollout leaves Pending."""
    drain: DrainEndState | None = None
    """The end state of the whole drain, if that is the goal; otherwise null."""
    queue: QueueEndState | None = None
    """What Kueue does with the workload; null if it does not wait for Kueue."""
    nodes: Hidden[tuple[str, ...]] = ()
    """The nodes that the workload's pods get, in that order."""
    pending: Hidden[tuple[str, ...]] = ()
    """The replacements of drained pods that get no node."""
    effects: Hidden[tuple[Effect, ...]] = ()
    """The effects on the workload itself and on those that lose pods for it, the worst first."""
    stuck_neighbours: Hidden[tuple[StuckNeighbour, ...]] = ()

    @published
    def reaches_goal(self) -> bool:
        """Whether no pod is left waiting, and any rollout goes as far as its settings allow."""
        if self.drain is not None:
            return self.drain.completes
        if self.queue is not None and self.queue.rescue:
            return self.queue.admitted == self.waiting
        is_unrelated = self.stop is not None and self.stop.code in _NO_OBSTACLES
        is_done = self.stop is None or (is_unrelated and self.placed == self.waiting)
        return is_done and not self.not_checked

    @property
    def best(self) -> Outcome:
        return self.otherwise or self

    @property
    def may_fail(self) -> bool:
        """Whether the goal is reached only in some orders of events."""
        return self.best.reaches_goal and not self.reaches_goal

    @property
    def preempted(self) -> tuple[Evictions, ...]:
        return tuple(each for each in self.evictions if not each.is_move)

    @property
    def awaited_autoscalers(self) -> list[str]:
        """The autoscalers for whose new nodes the replacements of preempted pods wait."""
        return sorted({each.awaited_autoscaler for each in self.preempted} - {""})

    @property
    def victims(self) -> tuple[str, ...]:
        return tuple(key for each in self.preempted for key in each.pods)

    @property
    def left_pending(self) -> int:
        """The number of preempted pods whose replacements are known to get no node."""
        return sum(each.left_pending for each in self.preempted)

    @property
    def harm(self) -> Harm:
        return self.harm_range or Harm.across([self])

    @property
    def has_range(self) -> bool:
        """Whether the victims vary by more than which single pod it is."""
        return self.harm_range is not None and not self.harm_range.is_one_pod

    @property
    def named_harm(self) -> Harm:
        """The victims to name. Of a single victim, `evicted_instead` has the alternatives."""
        return self.harm if self.has_range else Harm.across([self])

    @property
    def named_returns(self) -> Harm:
        """The harm from which an answer says how many victims get a node again.

        If that number depends on the order of events, this has its range, even for one victim.
        """
        return self.harm if self.harm.fewest_pending < self.harm.most_pending else self.named_harm

    @property
    def victim_nodes(self) -> list[str]:
        return sorted({node for each in self.preempted for node in each.nodes})

    @property
    def also_at_risk(self) -> list[ObjectName]:
        """The workloads that may lose pods besides those of `named_harm`."""
        known = {each.workload for each in self.named_harm.losses}
        return [name for name in self.evicted_instead if name not in known]

    def is_matched_by(self, other: Outcome | None) -> bool:
        """Return whether another outcome reaches the goal, at no higher cost."""
        return (
            other is not None
            and other.reaches_goal
            and len(other.victims) <= len(self.victims)
            and other.left_pending <= self.left_pending
            and len(other.displaced) <= len(self.displaced)
            and len(other.stuck_neighbours) <= len(self.stuck_neighbours)
            and other.added_count <= self.added_count
        )

    @property
    def added_count(self) -> int:
        return sum(pool.count for pool in self.added_nodes)

    @classmethod
    def worst_of(cls, outcomes: Iterable[Outcome]) -> Outcome:
        """Return the worst outcome that Kubernetes allows, with the best if that differs."""
        worst, *others = runs = sorted(outcomes, key=_progress)
        lost = {each.workload for run in runs for each in run.preempted}
        possible = lost.union(*(run.evicted_instead for run in runs))
        certain = {each.workload for each in worst.preempted}
        instead = tuple(sorted(possible - certain))
        cascades = any(run.cascades for run in runs)
        effects = combine_across_orders([run.effects for run in runs])
        worst = replace(worst, evicted_instead=instead, cascades=cascades, effects=effects)
        harm = Harm.across(runs)
        lowest = min(run.lowest_ready for run in runs)
        varies = harm.figures != worst.harm.figures
        worst = replace(worst, lowest_ready=lowest, harm_range=harm if varies else None)
        worst = replace(worst, stuck_neighbours=tuple(StuckNeighbour.across(runs)))
        differs = others and _progress(others[-1]) != _progress(worst)
        return replace(worst, otherwise=others[-1]) if differs else worst


_NO_OBSTACLES: Final = (StopCode.NOT_READY, StopCode.HELD)


def _progress(outcome: Outcome) -> tuple[int, ...]:
    harm = len(outcome.broken_budgets), len(outcome.victims), outcome.left_pending
    progress = outcome.reaches_goal, outcome.placed, outcome.ready
    return *progress, *(-count for count in harm)
