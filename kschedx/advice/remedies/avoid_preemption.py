"""Keep the new pods of a change from preempting others: make them smaller, or make room."""

from collections.abc import Iterator
from itertools import islice
from typing import ClassVar, Final

from kschedx.advice.edits.edit import Step, Wording
from kschedx.advice.edits.priority import RaisePriority
from kschedx.advice.edits.resources import LowerRequest
from kschedx.advice.remedies.moves import remedy as moves
from kschedx.advice.remedies.new_nodes import remedy as new_nodes
from kschedx.advice.remedies.remedy import Remedy
from kschedx.advice.remedies.stop_old_pod_first import strategies_without_surge
from kschedx.advice.remedy_kinds import RemedyKind
from kschedx.advice.trials.goal import Goal
from kschedx.advice.trials.incident import Proposal
from kschedx.advice.trials.search import Trial
from kschedx.base.record import replace
from kschedx.changes.detection.detectors.availability import preemptors_of
from kschedx.changes.verdicts.risk import RiskCode
from kschedx.diagnosis.explain.forecasts.higher_priority import MAX_USER_PRIORITY, priority_for
from kschedx.model.api.pod import Pod
from kschedx.model.api.quantity import CPU, MEMORY, scheduler_amount
from kschedx.model.api.scheduling import PREEMPT_NEVER, PriorityClass
from kschedx.model.api.workloads.rollable import Rollable
from kschedx.model.api.workloads.workload import Workload
from kschedx.model.cluster.ownership import Owner, pods_of
from kschedx.model.cluster.round_amounts import smallest_amount
from kschedx.model.cluster.views import ClusterView

_SMALLEST_SHARE: Final = 16
"""A new workload's request is first tried at this fraction. The search then raises it again."""


class NeverPreempt(RaisePriority):
    """An edit that gives the pod a new class with the same priority, which evicts no other pod."""

    code: ClassVar[str] = "never-preempt"
    usual_kind: ClassVar[RemedyKind] = RemedyKind.PRIORITY
    drawback: ClassVar[str] = "its pods wait if there is no free room"

    @property
    def class_name(self) -> str:
        return f"priority-{self.priority}-no-preemption"

    @property
    def message(self) -> str:
        return f"use {self.class_words} with preemptionPolicy {PREEMPT_NEVER}"

    def describe(self, wording: Wording) -> str:
        return f"give {wording.workload} a PriorityClass that does not preempt"

    def apply(self, pod: Pod, cluster: ClusterView) -> tuple[Pod, ClusterView]:
        pod, cluster = super().apply(pod, cluster)
        created = cluster.snapshot.all(PriorityClass)[self.class_name]
        return pod, cluster.with_objects([replace(created, preemption_policy=PREEMPT_NEVER)])

    def step(self, pod: Pod, cluster: ClusterView) -> Step:
        step = super().step(pod, cluster)
        return replace(
            step, prerequisite=f"{step.prerequisite} --preemption-policy={PREEMPT_NEVER}"
        )


def for_preemption(goal: Goal) -> Iterator[Proposal]:
    """Yield smaller requests or no preemption for the newcomer, and a priority for the victim."""
    world = goal.run.world
    for live in preemptors_of(goal.owner, world)[:1]:
        newcomer = world.store.workload_of(live)
        priority = live.view.priority
        if newcomer in world.subjects and (item := goal.item(newcomer)) is not None:
            if newcomer == goal.owner and isinstance(item, Rollable):  # it evicts its old pods
                yield from ((each,) for each in islice(strategies_without_surge(item), 1))
            cuts = _smaller_requests(item, world.initial.store.workloads.get(Owner.of(item)))
            yield Trial(tuple(cuts), owner=newcomer)
            yield Trial((NeverPreempt(min(priority, MAX_USER_PRIORITY), ""),), owner=newcomer)
        if goal.risk.code is not RiskCode.LOSS:
            yield from more_room(goal)
        if isinstance(victim := goal.item(), Rollable) and priority <= MAX_USER_PRIORITY:
            snapshot = world.initial.snapshot
            for pod in pods_of(snapshot, victim)[:1]:
                higher = priority_for(pod, priority, snapshot)
                yield (RaisePriority(higher.priority, higher.priority_class),)


def _smaller_requests(item: Workload, stored: Workload | None) -> Iterator[LowerRequest]:
    """Yield the edits that undo raised requests, or cut those of a new workload."""
    old = {each.name: each for each in stored.template.spec.containers} if stored else {}
    for new in item.template.spec.containers:
        for name in (CPU, MEMORY):
            now = scheduler_amount(name, new.resources.requests.get(name, 0))
            least = now // _SMALLEST_SHARE // smallest_amount(name) * smallest_amount(name)
            if new.name in old:
                least = scheduler_amount(name, old[new.name].resources.requests.get(name, 0))
            if 0 < least < now:
                yield LowerRequest(name, now, least, new.name)


REMEDY: Final = Remedy(
    against_risk=dict.fromkeys(
        (RiskCode.LOSS, RiskCode.OUTAGE, RiskCode.PREEMPTION), for_preemption
    )
)


def more_room(goal: Goal) -> Iterator[Trial]:
    """Yield the moves, and then the nodes, with which no pod needs to preempt or to wait."""
    yield from moves.before_change(goal)
    yield from new_nodes.before_change(goal)
