"""The published form of a simulated drain or node upgrade."""

from typing import Self

from kschedx.base.record import Record
from kschedx.changes.scenarios.drain.report import (
    BlockedPod,
    BudgetUse,
    DrainedNodeRun,
    DrainEvent,
    DrainRun,
    why_short,
)
from kschedx.model.cluster.clock import Seconds
from kschedx.output.published.forms import published_form_of
from kschedx.output.published.outcomes import WorkloadReadinessJson
from kschedx.output.reports.outcome_words import DrainOutcome
from kschedx.replay.simulate.outcome import Outcome


@published_form_of(BlockedPod)
class BlockedPodJson(Record):
    """A pod that does not leave its node."""

    pod: str
    """The pod, as "namespace/name"."""
    node: str
    why: str
    """A code for the reason why the pod stays on its node.

    `no-controller`, `local-data` and `daemonset` mean that kubectl refuses to evict the pod.
    `budget`, `not-counted` (the budget's status is not up to date) and `several-budgets` mean that
    the API server refuses. `terminating` means that the pod is deleted, but not gone.
    `comes-back` means that it is a new pod on a node that a managed service expects to be empty.
    """
    budgets: tuple[str, ...]
    """The PodDisruptionBudgets that cover the pod, as "namespace/name"."""
    message: str
    """The reason in words, such as "PodDisruptionBudget prod/web allows no eviction"."""

    @classmethod
    def convert(cls, pod: BlockedPod) -> Self:
        return cls(
            pod=pod.pod, node=pod.node, why=pod.why, budgets=pod.budgets, message=pod.message
        )


@published_form_of(DrainedNodeRun)
class DrainedNodeRunJson(Record):
    """The result of draining one node."""

    node: str
    drained: bool
    began_seconds: Seconds
    seconds: Seconds
    """Duration of the drain, in seconds.

    For a drain that did not finish, this is the time until the cluster stopped changing.
    """
    left: int
    """Number of pods that left the node."""

    @classmethod
    def convert(cls, run: DrainedNodeRun) -> Self:
        return cls(
            node=run.node,
            drained=run.drained,
            began_seconds=run.began_seconds,
            seconds=run.seconds,
            left=run.left,
        )


@published_form_of(BudgetUse)
class BudgetUseJson(Record):
    """A PodDisruptionBudget that covers pods on the drained nodes."""

    budget: str
    """The PodDisruptionBudget, as "namespace/name"."""
    rule: str
    """The budget's rule in words, such as "maxUnavailable 1"."""
    pods: int
    """Number of pods that the PodDisruptionBudget expects to exist (`expectedPods`)."""
    healthy: int
    """Number of Ready pods before the first eviction."""
    needed: int
    """Number of pods that must stay Ready."""
    refused: int
    """Number of pods whose eviction the budget delayed or prevented."""
    allowed: int
    """Number of Ready pods that could be evicted at the start."""

    @classmethod
    def convert(cls, usage: BudgetUse) -> Self:
        return cls(
            budget=usage.budget,
            rule=usage.rule,
            pods=usage.pods,
            healthy=usage.healthy,
            needed=usage.needed,
            refused=usage.refused,
            allowed=usage.allowed,
        )


@published_form_of(DrainEvent)
class DrainEventJson(Record):
    """One entry in the timeline of a drain.

    It concerns either a node or pods. Similar events of several pods at the same moment share one
    entry.
    """

    at_seconds: Seconds
    event: str
    """A code for the kind of event.

    For nodes, it is `added`, `cordoned`, `uncordoned`, `removed`, `drained`, `refused` (kubectl
    does not start the drain), `waits` (kubectl waits forever) or `not-drained` (kubectl times out).

    For pods, it is `evicted`, `refused` (the eviction is denied), `preempts`, `pending`, `ready`,
    `not-ready`, `rejected` (by the kubelet), `not-created` (the API server refuses it) or
    `volume-in-use` (on another node). `operator` is an operator's reaction, such as a switchover.
    """
    pods: tuple[str, ...]
    nodes: tuple[str, ...]
    message: str
    detail: str

    @classmethod
    def convert(cls, event: DrainEvent) -> Self:
        return cls(
            at_seconds=event.at_seconds,
            event=event.event,
            pods=event.pods,
            nodes=event.nodes,
            message=event.message,
            detail=event.detail,
        )


@published_form_of(DrainRun)
class DrainRunJson(Record):
    """The result of a drain or node upgrade in one order of events."""

    outcome: DrainOutcome
    stopped_at: str
    """The first node that could not be drained; empty if the run completes."""
    nodes: tuple[DrainedNodeRun, ...]
    blocked: tuple[BlockedPod, ...]
    held_by: tuple[str, ...]
    """Sentences that explain why disruption budgets do not let the blocked pods be evicted."""
    budgets: tuple[BudgetUse, ...]
    came_back: tuple[str, ...]
    """New pods that were scheduled onto the drained nodes because they tolerate the cordon."""
    preempted: tuple[str, ...]
    """Pods on other nodes that were preempted to make room for replacements of evicted pods."""
    timeline: tuple[DrainEvent, ...]
    not_checked: tuple[str, ...]
    seconds: Seconds
    """Time until the last node was drained or, in an upgrade, replaced.

    For a run that did not finish, this is the time until the cluster stopped changing.
    """
    workloads: tuple[WorkloadReadinessJson, ...]
    """The workloads that the drain affects.

    A workload is affected if one of its pods left a drained node, could not leave it, or was
    preempted.
    """
    workload_outcomes: tuple[Outcome, ...]
    """The outcome of each of the `workloads`, in the same order."""
    lost_claims: tuple[str, ...]
    """Claims whose data is on the own disks of nodes that the upgrade replaces."""
    reason: str
    """The reason why the drain stops; empty if it completes."""

    @classmethod
    def convert(cls, run: DrainRun) -> Self:
        return cls(
            outcome=DrainOutcome.of(run.outcome),
            stopped_at=run.stopped_at,
            nodes=run.nodes,
            blocked=run.blocked,
            held_by=run.held_by,
            budgets=run.budgets,
            came_back=run.came_back,
            preempted=run.preempted,
            timeline=run.timeline,
            not_checked=run.not_checked,
            seconds=run.seconds,
            workloads=tuple(
                WorkloadReadinessJson.convert(
                    outcome.own_effect,
                    outcome.pending_replacements,
                    why_short(outcome),
                    recreated=not outcome.not_checked,
                )
                for outcome in run.workloads
            ),
            workload_outcomes=run.workloads,
            lost_claims=run.lost_claims,
            reason=run.reason,
        )
