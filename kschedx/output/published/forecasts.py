"""The published form of what would help a Pending pod: an autoscaler, or pods that leave."""

from collections.abc import Mapping
from typing import Self

from kschedx.base.record import Record
from kschedx.diagnosis.autoscaling.report import GroupReport, NewNode, ScaleUpEvent, ScaleUpReport
from kschedx.diagnosis.forecasts.if_pods_leave import (
    AfterTerminating,
    ByHand,
    Deadlock,
    Outdated,
    PreemptionSummary,
    PreemptionVerdict,
    Victim,
    WhatIf,
)
from kschedx.model.cluster.wording.references import ObjectName, PodReference, TerminatingPod
from kschedx.output.markers import NodeNames
from kschedx.output.published.forms import published_form_of


@published_form_of(ScaleUpEvent)
class ScaleUpEventJson(Record):
    """The newest event of an autoscaler on the pod."""

    reason: str
    """The event's reason, such as "NotTriggerScaleUp"."""
    message: str
    """What the event says that the autoscaler did, such as "has failed to add a node"."""
    adds: bool
    """Whether the event says that a node is on its way."""

    @classmethod
    def convert(cls, event: ScaleUpEvent) -> Self:
        return cls(reason=event.reason, message=event.message, adds=event.adds)


@published_form_of(NewNode)
class NewNodeJson(Record):
    """The node that the autoscaler would add."""

    group: str
    instance_types: tuple[str, ...]
    """The possible instance types, cheapest first; empty if the node group determines the type."""
    price: float
    """The hourly on-demand price of the cheapest instance type in US dollars; 0 if unknown."""
    pods: tuple[str, ...]
    """Other pending pods that would run on the same new node."""
    starting: str
    """The name of the NodeClaim or node if it is already starting; otherwise empty."""

    @classmethod
    def convert(cls, node: NewNode) -> Self:
        return cls(
            group=node.group,
            instance_types=node.instance_types,
            price=node.price,
            pods=node.pods,
            starting=node.starting,
        )


@published_form_of(GroupReport)
class GroupReportJson(Record):
    """The autoscaler's result for the pod in one NodePool or node group."""

    name: str
    reason: str
    """The reason why this group adds no node for the pod; empty if it adds one."""
    decided: bool
    """Whether the snapshot has enough information about the group to decide."""
    remedy: str
    """A change, verified by simulation, that makes the group add a node; empty if none is known."""

    @classmethod
    def convert(cls, report: GroupReport) -> Self:
        return cls(
            name=report.name, reason=report.reason, decided=report.decided, remedy=report.remedy
        )


@published_form_of(ScaleUpReport)
class ScaleUpReportJson(Record):
    """The expected reaction of the cluster's autoscaler to a pod that fits no node."""

    event: ScaleUpEvent | None
    """The autoscaler's event on the pod, if it corrects or adds to the prediction; else null."""
    autoscaler: str
    """The autoscaler's name: "Karpenter" or "Cluster Autoscaler"."""
    reported: bool
    """Whether the snapshot shows which node groups the autoscaler may scale up."""
    node: NewNode | None
    """The node that the autoscaler would add; null if it adds none, or if that is unknown."""
    trouble: str
    """The reason why the new node may never run the pod; usually empty."""
    answers: tuple[GroupReport, ...]
    """The result for each NodePool or node group, the pod's own first; empty with a node."""
    reason: str
    """The reason why the autoscaler considers no group at all for the pod; usually empty."""
    notes: tuple[str, ...]
    """Notes on the data behind this prediction, and on autoscaler messages that may mislead."""
    adds: bool | None
    """Whether the autoscaler would add a node that runs the pod; null if that is uncertain."""
    message: str
    """One sentence that says whether the autoscaler would add a node."""

    @classmethod
    def convert(cls, report: ScaleUpReport) -> Self:
        return cls(
            event=report.event,
            autoscaler=report.autoscaler,
            reported=report.reported,
            node=report.node,
            trouble=report.trouble,
            answers=report.answers,
            reason=report.reason,
            notes=report.notes,
            adds=report.adds,
            message=report.message,
        )


@published_form_of(Victim)
class VictimJson(Record):
    """A pod that preemption would evict."""

    pod: PodReference
    budgets_violated: tuple[str, ...]
    """The PodDisruptionBudgets ("namespace/name") that evicting the pod would violate."""
    terminating: bool
    """Whether the pod is already terminating."""

    @classmethod
    def convert(cls, victim: Victim) -> Self:
        return cls(
            pod=victim.pod, budgets_violated=victim.budgets_violated, terminating=victim.terminating
        )


@published_form_of(PreemptionSummary)
class PreemptionSummaryJson(Record):
    """The result of a preemption dry run: whether evicting pods would let the pod fit."""

    verdict: PreemptionVerdict
    why_not: str
    """The scheduler's reason why preemption is not possible, or the rules that were not checked."""
    nodes: NodeNames
    """Names of the best nodes on which to evict pods. If they tie, the scheduler may choose any."""
    victims: tuple[Victim, ...]
    """The pods that preemption would evict on the first of `nodes`, most important first."""
    equals: tuple[PodReference, ...]
    """Pods that may be evicted instead of `victims`, as their priority and start time are equal."""
    decided_by: str
    """The criterion that makes the chosen node better than the other candidates."""
    candidate_count: int
    budgets_read: bool
    """Whether PodDisruptionBudgets were read. If not, the evictions may violate one."""
    not_helpful_count: int
    """The number of nodes where evicting pods cannot help."""
    nothing_to_evict_count: int
    """The number of nodes that have no lower-priority pod to evict."""
    still_rejected: Mapping[str, int]
    """The number of nodes for each cause that remains if all lower-priority pods are evicted."""
    message: str
    """The result of the preemption dry run, in one sentence."""

    @classmethod
    def convert(cls, summary: PreemptionSummary) -> Self:
        return cls(
            verdict=summary.verdict,
            why_not=summary.why_not,
            nodes=summary.nodes,
            victims=summary.victims,
            equals=summary.equals,
            decided_by=summary.decided_by,
            candidate_count=summary.candidate_count,
            budgets_read=summary.budgets_read,
            not_helpful_count=summary.not_helpful_count,
            nothing_to_evict_count=summary.nothing_to_evict_count,
            still_rejected=summary.still_rejected,
            message=summary.message,
        )


@published_form_of(AfterTerminating)
class AfterTerminatingJson(Record):
    """A what-if result: the pod fits once the pods that are already terminating are gone."""

    pods: tuple[TerminatingPod, ...]
    nodes: NodeNames
    """The node that the pod gets afterwards; several if the scheduler may choose any of them."""

    @classmethod
    def convert(cls, forecast: AfterTerminating) -> Self:
        return cls(pods=forecast.pods, nodes=forecast.nodes)


@published_form_of(Deadlock)
class DeadlockJson(Record):
    """A rollout deadlock, in which a new pod and the old pods wait for each other.

    The new pod fits only if old pods are deleted. The old pods stay until the new pod is Ready.
    """

    workload: ObjectName
    """The Deployment whose rollout is stuck."""
    max_unavailable: int
    """The Deployment's `maxUnavailable` as a number of pods, rounded as its controller does."""
    pods: tuple[PodReference, ...]
    """The Deployment's running pods of older revisions."""
    nodes: NodeNames
    """The node that the pod would get without the older pods; several if they tie."""
    message: str
    """The rollout deadlock, described in one sentence."""
    command: str
    """The kschedx command that simulates the rollout step by step."""

    @classmethod
    def convert(cls, deadlock: Deadlock) -> Self:
        return cls(
            workload=deadlock.workload,
            max_unavailable=deadlock.max_unavailable,
            pods=deadlock.pods,
            nodes=deadlock.nodes,
            message=deadlock.message,
            command=deadlock.command,
        )


@published_form_of(Outdated)
class OutdatedJson(Record):
    """A pending StatefulSet pod that has an old revision and is not replaced automatically."""

    workload: ObjectName
    """The StatefulSet that owns the pod."""
    revision: str
    current_revision: str
    """The revision that the pod gets if it is recreated."""
    nodes: NodeNames
    """The node that the recreated pod would get; several if they tie."""
    rollout_completes: bool
    """Whether the whole rollout completes once the pod is recreated."""
    partition: int
    """The StatefulSet's partition, if that keeps the pod at the old revision; otherwise 0."""
    message: str
    """One sentence on why the pod keeps its old revision, and where the new one would fit."""
    command: str
    """The kschedx command that simulates the rollout step by step."""

    @classmethod
    def convert(cls, outdated: Outdated) -> Self:
        return cls(
            workload=outdated.workload,
            revision=outdated.revision,
            current_revision=outdated.current_revision,
            nodes=outdated.nodes,
            rollout_completes=outdated.rollout_completes,
            partition=outdated.partition,
            message=outdated.message,
            command=outdated.command,
        )


@published_form_of(ByHand)
class ByHandJson(Record):
    """A what-if result: the pod fits without lower-priority pods that are not evicted."""

    pods: tuple[str, ...]
    """The pods ("namespace/name") that would have to be deleted."""
    nodes: NodeNames
    """The node that the pod would get after the deletions; several if they tie."""
    near: tuple[str, ...]
    """The pods that satisfy the pending pod's required pod affinity on the node.

    Preemption cannot help, because it would evict these pods too.
    """

    @classmethod
    def convert(cls, forecast: ByHand) -> Self:
        return cls(pods=forecast.pods, nodes=forecast.nodes, near=forecast.near)


@published_form_of(WhatIf)
class WhatIfJson(Record):
    """Results of scheduling the pod without certain other pods; each is null if not applicable."""

    after_terminating: AfterTerminating | None
    deadlock: Deadlock | None
    outdated: Outdated | None
    by_hand: ByHand | None

    @classmethod
    def convert(cls, forecast: WhatIf) -> Self:
        return cls(
            after_terminating=forecast.after_terminating,
            deadlock=forecast.deadlock,
            outdated=forecast.outdated,
            by_hand=forecast.by_hand,
        )
