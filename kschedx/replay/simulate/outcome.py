"""The `Outcome` of a simulation: how far a workload gets, and what that costs other workloads.

An outcome says, for example, "all 3 Pending pods get a node, after 2 pods of another Deployment
are preempted". Fixes are judged by their outcomes. Kubernetes leaves the order of many events open,
so several orders are simulated, and `Outcome.worst_of` combines their outcomes.
"""

import enum
from collections.abc import Iterable
from typing import Final

from kschedx.base.record import Record, replace
from kschedx.model.cluster.clock import Seconds
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.replay.simulate.effect import Effect, Stop, StopCode, combine_across_orders
from kschedx.replay.simulate.victim import PreemptedPod, Preemptions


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

    own_effect: Effect
    """The workload's Ready pods, of any revision. Its `after` is that of this order of events."""
    ready: int
    """The number of pods that are Ready at the wanted revision in the end."""
    waiting: int
    """The number of pods that lacked a node before, or were not created."""
    placed: int
    """The number of the waiting pods that get a node."""
    replaces_pods: bool = False
    """Whether it takes a rollout, because pods of an older revision had a node."""
    stop: Stop | None = None
    """What stops the remaining pods; None if all pods are Ready at the wanted revision."""
    added_nodes: tuple[PoolGrowth, ...] = ()
    """The nodes that autoscalers add, and that the workload's or the evicted pods get."""
    preemptions: Preemptions = Preemptions()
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
    """The end state of the whole drain, if the fix is for a drain; otherwise None."""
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
    neighbours: tuple[Effect, ...] = ()
    """The effects on the other workloads that the fix changes, each with its `stop`."""
    moved_pods: tuple[PreemptedPod, ...] = ()
    """The pods that a fix itself evicts."""

    @property
    def workload(self) -> ObjectName:
        return self.own_effect.workload

    @property
    def wanted(self) -> int:
        return self.own_effect.wanted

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
        return tuple(pod.key for pod in self.preemptions.pods)

    @property
    def may_preempt(self) -> bool:
        """Whether a pod is preempted in some order of events."""
        return any(self.preemptions.by_order or self.preemptions.pods)

    @property
    def other_stuck_rollouts(self) -> list[tuple[Effect, Stop]]:
        """The neighbours whose rollouts get stuck, in the order of their names."""
        by_name = sorted(self.neighbours, key=lambda effect: effect.workload)
        return [(effect, effect.stop) for effect in by_name if effect.stop]

    def as_neighbour(self) -> Effect:
        """Return the effect on the workload, with the stop that obstructs its rollout, if any."""
        if self.stop is None or self.stop.code in _HARMLESS_STOPS:
            return self.own_effect
        return replace(self.own_effect, stop=self.stop, is_stop_certain=not self.not_checked)

    def is_matched_by(self, other: Outcome | None) -> bool:
        """Return whether another outcome reaches the goal, at no higher cost."""
        return (
            other is not None
            and other.reaches_goal
            and len(other.victims) <= len(self.victims)
            and other.preemptions.left_pending <= self.preemptions.left_pending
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
        (own_effect,) = combine_across_orders([[run.own_effect] for run in runs])
        return replace(
            worst,
            # The end has to agree with `ready` and `stop`, which are those of the worst run.
            own_effect=replace(own_effect, after=worst.own_effect.after),
            effects=combine_across_orders([run.effects for run in runs]),
            neighbours=combine_across_orders([run.neighbours for run in runs]),
            preemptions=Preemptions.across([run.preemptions for run in runs]),
            otherwise=best if _progress_key(best) != _progress_key(worst) else worst.otherwise,
        )


_HARMLESS_STOPS: Final = (StopCode.NOT_READY, StopCode.HELD)
"""The stops that do not count as a failure: a pod was not Ready before, or a setting holds it."""


def _progress_key(outcome: Outcome) -> tuple[int, ...]:
    """Return a sort key for outcomes, the worst first: by progress, and then by harm."""
    preemptions = outcome.preemptions
    harm = len(preemptions.broken_budgets), len(preemptions.pods), preemptions.left_pending
    progress = outcome.reaches_goal, outcome.placed, outcome.ready
    return *progress, *(-count for count in harm)
