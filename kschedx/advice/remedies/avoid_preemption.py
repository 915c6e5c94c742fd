"""Proposes fixes for a planned change whose new pods would preempt another workload's pods.

The preempting workload may request less or get a PriorityClass that never preempts. The cluster may
get more room, or the victim a higher priority. This is a remedy: it only yields proposals. The goal
is to remove the risk for the victim, and the caller simulates the change again with each proposal.
"""

from collections.abc import Iterator
from itertools import islice
from typing import ClassVar, Final

from kschedx.advice.edits.edit import FixScope, Step
from kschedx.advice.edits.priority import RaisePriority
from kschedx.advice.edits.resources import LowerRequest
from kschedx.advice.remedies.moves import remedy as moves
from kschedx.advice.remedies.new_nodes import remedy as new_nodes
from kschedx.advice.remedies.put_back import had_same_limit
from kschedx.advice.remedies.remedy import Remedy
from kschedx.advice.remedies.stop_old_pod_first import strategies_without_surge
from kschedx.advice.remedy_kinds import RemedyKind
from kschedx.advice.trials.goal import GoalSearch
from kschedx.advice.trials.remedy_search import Proposal
from kschedx.advice.trials.search import ProposedEdits
from kschedx.base.record import replace
from kschedx.changes.detection.detectors.availability import preemptors_of
from kschedx.changes.verdicts.risk import RiskCode
from kschedx.diagnosis.forecasts.higher_priority import (
    MAX_USER_PRIORITY,
    new_class_name,
    priority_for,
)
from kschedx.model.api.pod import Pod
from kschedx.model.api.quantity import CPU, MEMORY, scheduler_amount
from kschedx.model.api.scheduling import PREEMPT_NEVER, PriorityClass
from kschedx.model.api.workloads.rollable import Rollable
from kschedx.model.api.workloads.workload import Workload
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.model.cluster.wording.round_amounts import smallest_amount
from kschedx.model.cluster.workloads.ownership import Owner, pods_of

_FIRST_CUT_DIVISOR: Final = 16
"""A new workload's request is first divided by this number.

If that works, the search raises the request again as far as it can.
"""


class NeverPreempt(RaisePriority):
    """An edit that gives the pod a new class with the same priority, which evicts no other pod."""

    code: ClassVar[str] = "never-preempt"
    usual_kind: ClassVar[RemedyKind] = RemedyKind.PRIORITY
    drawback: ClassVar[str] = "its pods wait if there is no free room"

    @property
    def message(self) -> str:
        return f"use {self.class_text} with preemptionPolicy {PREEMPT_NEVER}"

    def describe(self, scope: FixScope) -> str:
        return f"give {scope.workload_text} a PriorityClass that does not preempt"

    def apply(self, pod: Pod, cluster: ClusterView) -> tuple[Pod, ClusterView]:
        pod, cluster = super().apply(pod, cluster)
        created = cluster.snapshot.all(PriorityClass)[self.class_name]
        return pod, cluster.with_objects([replace(created, preemption_policy=PREEMPT_NEVER)])

    def step(self, pod: Pod, cluster: ClusterView) -> Step:
        step = super().step(pod, cluster)
        return replace(
            step,
            prerequisite=step.prerequisite.with_arguments(f"--preemption-policy={PREEMPT_NEVER}"),
        )


def propose_against_preemption(goal: GoalSearch) -> Iterator[Proposal]:
    """Yield proposals against the first preemption of the goal's workload, if there is one."""
    world = goal.run.world
    preemptors = preemptors_of(goal.owner, world)
    if not preemptors:
        return
    preemptor = world.store.workload_of(preemptors[0])
    priority = preemptors[0].view.priority

    # The preemptor is only edited if the user's change writes it.
    if (
        preemptor in world.target_workloads
        and (workload := goal.workload_after(preemptor)) is not None
    ):
        if preemptor == goal.owner and isinstance(workload, Rollable):
            # The workload's new pods evict its own old pods.
            for strategy in islice(strategies_without_surge(workload), 1):
                yield (strategy,)
        cuts = _smaller_requests(workload, world.initial.store.workloads.get(Owner.of(workload)))
        yield ProposedEdits(tuple(cuts), owner=preemptor)
        # An empty `priority_class` means that the class has to be created.
        name = new_class_name(ObjectName(*preemptor), world.initial.snapshot, "no-preemption")
        never_preempt = NeverPreempt(min(priority, MAX_USER_PRIORITY), "", name)
        yield ProposedEdits((never_preempt,), owner=preemptor)

    # For a permanent loss of pods, the usual remedies for missing pods propose more room.
    if goal.risk.code is not RiskCode.LOSS:
        yield from propose_more_room(goal)

    # A pod only preempts pods of a lower priority, so the same priority protects the victim.
    victim = goal.workload_after()
    if isinstance(victim, Rollable) and priority <= MAX_USER_PRIORITY:
        snapshot = world.initial.snapshot
        if pods := pods_of(snapshot, victim):
            higher = priority_for(pods[0], priority, snapshot, is_exact=True)
            yield (
                RaisePriority(higher.priority, higher.priority_class, higher.new_name, priority),
            )


def _smaller_requests(workload: Workload, stored: Workload | None) -> Iterator[LowerRequest]:
    """Yield edits that undo raised requests, and that cut the requests of new containers.

    `workload` is the version of the user's change, and `stored` the cluster's, if it has one.
    """
    old_containers = {old.name: old for old in stored.template.spec.containers} if stored else {}
    for container in workload.template.spec.containers:
        old = old_containers.get(container.name)
        for resource in (CPU, MEMORY):
            request = scheduler_amount(resource, container.resources.requests.get(resource, 0))
            if old is not None:
                lower = scheduler_amount(resource, old.resources.requests.get(resource, 0))
            else:
                unit = smallest_amount(resource)
                lower = request // _FIRST_CUT_DIVISOR // unit * unit
            if not 0 < lower < request:
                continue
            cut = LowerRequest(resource, request, lower, container.name)
            if stored and old is not None:
                had_limit = had_same_limit(container, stored.template.spec, resource)
                cut = replace(cut, request_before_increase=lower, had_same_limit=had_limit)
            yield cut


REMEDY: Final[Remedy] = Remedy(
    propose_by_risk=dict.fromkeys(
        (RiskCode.LOSS, RiskCode.OUTAGE, RiskCode.PREEMPTION), propose_against_preemption
    )
)


def propose_more_room(goal: GoalSearch) -> Iterator[ProposedEdits]:
    """Yield proposals that make room before the change: by moving pods, and then with new nodes."""
    yield from moves.propose_moves_before_change(goal)
    yield from new_nodes.propose_nodes_before_change(goal)
