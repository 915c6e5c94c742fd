"""The published form of what a simulation does to each workload."""

from collections.abc import Iterable, Iterator
from itertools import starmap
from typing import Self

from kschedx.base.record import Record
from kschedx.model.cluster.clock import Seconds
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.model.cluster.workloads.ownership import Owner
from kschedx.output.published.forms import published_form_of
from kschedx.replay.simulate.effect import Effect, Range, Stop, StopCode
from kschedx.replay.simulate.events import Disruption
from kschedx.replay.simulate.outcome import (
    AdmissionStage,
    DrainEndState,
    Outcome,
    PoolGrowth,
    QueueEndState,
)
from kschedx.replay.simulate.victim import PreemptedPod, Preemptions, VictimsByOrder


@published_form_of(Range)
class RangeJson(Record):
    """The least and the most of a number, over the simulated orders of events."""

    min: int
    max: int

    @classmethod
    def convert(cls, numbers: Range) -> Self:
        return cls(min=numbers.min, max=numbers.max)


@published_form_of(Effect)
class EffectJson(Record):
    """What a change does to one workload. A pod without a controller is a workload of kind Pod."""

    workload: ObjectName
    wanted: int
    """The number of pods that the workload should have in the end."""
    before: int
    """The number of the workload's Ready pods before the change."""
    lowest: Range
    """The lowest number of its Ready pods at any time."""
    after: Range
    """The number of its Ready pods in the end."""
    evicted: Range
    """The number of its pods that something other than its controller has stopped."""
    disruptions: tuple[Disruption, ...]
    """The causes that have stopped the pods counted in `evicted`."""
    broken_budgets: tuple[str, ...]
    """The PodDisruptionBudgets that the workload violates in some order of events."""
    not_checked: str
    """Why it is not known whether lost pods come back; empty if it is known."""
    down_seconds: int
    """The longest total time without a Ready pod, not counting an outage that never ends."""
    expendable: bool
    """Whether expendable pods give up their room to the change, which is no risk."""

    @classmethod
    def convert(cls, effect: Effect) -> Self:
        return cls(
            workload=effect.workload,
            wanted=effect.wanted,
            before=effect.before,
            lowest=effect.lowest,
            after=effect.after,
            evicted=effect.evicted,
            disruptions=effect.disruptions,
            broken_budgets=effect.broken_budgets,
            not_checked=effect.not_checked,
            down_seconds=effect.down_seconds,
            expendable=effect.gives_way,
        )


class WorkloadReadinessJson(Record):
    """The number of a workload's Ready pods over time. Terminating pods do not count."""

    workload: str
    """The workload's kind and name, such as "Deployment prod/web".

    A pod without a controller is its own workload, such as "Pod prod/report".
    """
    before: int
    lowest: int
    """The lowest number of Ready pods at any time."""
    after: int
    pending: tuple[str, ...]
    """The workload's pods that have no node when the simulation ends.

    Pods that were already pending at the start are left out.
    """
    reason: str
    """The reason why pods are pending, or why the workload has fewer Ready pods."""
    recreated: bool
    """Whether the simulation replaces this workload's lost pods.

    It does so only if kschedx models the workload's controller. If false, `after` counts only the
    pods that existed at the start.
    """

    @classmethod
    def convert(
        cls,
        effect: Effect,
        pending: tuple[str, ...] = (),
        reason: str = "",
        *,
        recreated: bool = True,
    ) -> Self:
        return cls(
            workload=str(effect.workload),
            before=effect.before,
            lowest=effect.lowest.min,
            after=effect.after.min,
            pending=pending,
            reason=reason,
            recreated=recreated,
        )


@published_form_of(Stop)
class StopJson(Record):
    """What keeps the rest of a workload's pods from becoming Ready at the wanted revision."""

    code: StopCode
    pod: str
    """The pod that the workload waits for, as "namespace/name"; empty if there is none."""
    reason: str
    """Why the scheduler, API server or kubelet rejects the pod, or what else holds it."""

    @classmethod
    def convert(cls, stop: Stop) -> Self:
        return cls(code=stop.code, pod=stop.pod, reason=stop.reason)


@published_form_of(PoolGrowth)
class PoolGrowthJson(Record):
    """The nodes that an autoscaler adds to one pool."""

    pool: str
    count: int
    autoscaler: str

    @classmethod
    def convert(cls, growth: PoolGrowth) -> Self:
        return cls(pool=growth.pool, count=growth.count, autoscaler=growth.autoscaler)


class EvictionsJson(Record):
    """The running pods that one workload loses."""

    workload: ObjectName
    pods: tuple[str, ...]
    """The pods, as "namespace/name"."""
    of: int
    """The number of the workload's pods that had a node before."""
    returning: int | None
    """The number of their replacements that get a node; null if that is not known."""
    priority: int
    """The highest priority among the pods."""
    is_move: bool
    """Whether the fix itself evicts them. Otherwise, the scheduler preempts them."""

    @classmethod
    def by_owner(cls, victims: Iterable[PreemptedPod], *, is_move: bool) -> Iterator[Self]:
        groups: dict[Owner, list[PreemptedPod]] = {}
        for pod in victims:
            groups.setdefault(pod.owner, []).append(pod)
        for pods in groups.values():
            returns = [pod.returns for pod in pods]
            yield cls(
                workload=pods[0].workload,
                pods=tuple(pod.key for pod in pods),
                of=pods[0].owner_size,
                returning=None if None in returns else returns.count(True),
                priority=max(pod.priority for pod in pods),
                is_move=is_move,
            )


class LossJson(Record):
    """The fewest and the most running pods that preemption takes from one workload."""

    workload: ObjectName
    fewest: int
    most: int
    of: int
    """The number of the workload's pods that had a node before."""
    fewest_pending: int
    most_pending: int
    """The number of evicted pods that are known not to get a node again, at most."""

    @classmethod
    def convert(cls, workload: ObjectName, lost: VictimsByOrder) -> Self:
        return cls(
            workload=workload,
            fewest=lost.count.min,
            most=lost.count.max,
            of=lost.workload_size,
            fewest_pending=lost.left_pending.min,
            most_pending=lost.left_pending.max,
        )


class HarmJson(Record):
    """What preemption costs, over all simulated orders of events."""

    losses: tuple[LossJson, ...]
    fewest: int
    most: int
    """The number of evicted pods of all workloads together, at most."""
    fewest_pending: int
    most_pending: int
    """The number of evicted pods of all workloads that get no node again, at most."""
    broken_budgets: tuple[str, ...]
    """The PodDisruptionBudgets that break in every order of events, as "namespace/name"."""
    budgets_at_risk: tuple[str, ...]
    """The PodDisruptionBudgets that may break, depending on the order of events."""
    may_hit_any: bool
    """Whether more workloads of lower priority may lose pods than `evictedInstead` can name."""

    @classmethod
    def convert(cls, preemptions: Preemptions) -> Self:
        victims = preemptions.victims_by_order
        return cls(
            losses=tuple(starmap(LossJson.convert, victims.by_workload().items())),
            fewest=victims.count.min,
            most=victims.count.max,
            fewest_pending=victims.left_pending.min,
            most_pending=victims.left_pending.max,
            broken_budgets=preemptions.always_broken_budgets,
            budgets_at_risk=preemptions.budgets_at_risk,
            may_hit_any=preemptions.may_hit_any,
        )


@published_form_of(QueueEndState)
class QueueEndStateJson(Record):
    """What Kueue does with a workload, up to the point at which it admits no more."""

    stage: AdmissionStage
    admitted: int
    """The number of waiting pods that get quota."""
    nodes_checked: bool
    """Whether it was also checked that the admitted pods get nodes."""
    rescue: str
    """What may still get a node for a pod that fits none, such as an autoscaler."""
    evicted: tuple[str, ...]
    """The names of the jobs that Kueue evicts to admit the workload."""

    @classmethod
    def convert(cls, state: QueueEndState) -> Self:
        return cls(
            stage=state.stage,
            admitted=state.admitted,
            nodes_checked=state.nodes_checked,
            rescue=state.rescue,
            evicted=state.evicted,
        )


@published_form_of(DrainEndState)
class DrainEndStateJson(Record):
    """How a drain or a node upgrade ends."""

    completes: bool
    seconds: Seconds | None
    """The duration; null if it rests too much on assumed times."""
    cordoned: tuple[str, ...]
    """The nodes that are cordoned in the end. An upgrade has none."""
    workloads: tuple[Outcome, ...]
    """The outcome of each workload that the drain touches."""
    lost_data: tuple[str, ...]
    """The pods whose emptyDir data is lost, as "namespace/name"."""
    lost_claims: tuple[str, ...]
    """The claims whose data is on the local disks of replaced nodes."""

    @classmethod
    def convert(cls, state: DrainEndState) -> Self:
        return cls(
            completes=state.completes,
            seconds=state.seconds,
            cordoned=state.cordoned,
            workloads=state.workloads,
            lost_data=state.lost_data,
            lost_claims=state.lost_claims,
        )


@published_form_of(Outcome)
class OutcomeJson(Record):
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
    ready_after: int
    """The number of Ready pods in the end, of any revision."""
    replaces_pods: bool
    """Whether it takes a rollout, because pods of an older revision had a node."""
    stop: Stop | None
    """What stops the remaining pods; null if all pods are Ready at the wanted revision."""
    added_nodes: tuple[PoolGrowth, ...]
    """The nodes that autoscalers add, and that the workload's or the evicted pods get."""
    evictions: tuple[EvictionsJson, ...]
    evicted_instead: tuple[ObjectName, ...]
    """Further workloads whose pods the scheduler may choose as victims instead."""
    cascades: bool
    """Whether evicted pods preempt in turn."""
    broken_budgets: tuple[str, ...]
    """The PodDisruptionBudgets that the evictions violate, as "namespace/name"."""
    harm_range: HarmJson | None
    """The least and the most that preemption costs; null if the order of events does not matter."""
    others_placed: tuple[str, ...]
    """The waiting pods of other workloads that get a new or changed node."""
    assumptions: tuple[str, ...]
    not_checked: str
    """Why the simulation may differ from the cluster; empty if it is complete."""
    otherwise: Outcome | None
    """The best outcome, if Kubernetes allows several. This outcome is then the worst."""
    next_rollout: Stop | None
    """What would stop a restart afterwards at its first pod; null if nothing is known to."""
    displaced: tuple[str, ...]
    """The pods of other workloads that a simulated rollout leaves Pending."""
    drain: DrainEndState | None
    """The end state of the whole drain, if the fix is for a drain; otherwise null."""
    queue: QueueEndState | None
    """What Kueue does with the workload; null if it does not wait for Kueue."""
    reaches_goal: bool
    """Whether no pod is left waiting, and any rollout goes as far as its settings allow."""

    @classmethod
    def convert(cls, outcome: Outcome) -> Self:
        preemptions = outcome.preemptions
        return cls(
            workload=outcome.workload,
            wanted=outcome.wanted,
            ready=outcome.ready,
            ready_before=outcome.own_effect.before,
            lowest_ready=outcome.own_effect.lowest.min,
            waiting=outcome.waiting,
            placed=outcome.placed,
            ready_after=outcome.own_effect.after.min,
            replaces_pods=outcome.replaces_pods,
            stop=outcome.stop,
            added_nodes=outcome.added_nodes,
            evictions=(
                *EvictionsJson.by_owner(outcome.moved_pods, is_move=True),
                *EvictionsJson.by_owner(preemptions.pods, is_move=False),
            ),
            evicted_instead=preemptions.evicted_instead,
            cascades=preemptions.cascades,
            broken_budgets=preemptions.broken_budgets,
            harm_range=HarmJson.convert(preemptions) if preemptions.by_order else None,
            others_placed=outcome.others_placed,
            assumptions=outcome.assumptions,
            not_checked=outcome.not_checked,
            otherwise=outcome.otherwise,
            next_rollout=outcome.next_rollout,
            displaced=outcome.displaced,
            drain=outcome.drain,
            queue=outcome.queue,
            reaches_goal=outcome.reaches_goal,
        )
