"""The published form of a PodGroup and its members."""

from typing import Self

from kschedx.base.record import Record
from kschedx.diagnosis.gangs import GroupExplanation, GroupState, ProtectedPods, WaitingMember
from kschedx.diagnosis.leads.lead import Lead
from kschedx.diagnosis.rejections.blockers import Blocker, ReportedCause
from kschedx.output.published.forms import published_form_of


@published_form_of(WaitingMember)
class WaitingMemberJson(Record):
    """A pod of the PodGroup that is not running yet."""

    pod: str
    """The pod's "namespace/name"."""
    node: str
    """The node that the scheduler found for the pod; empty if it found none."""
    causes: tuple[ReportedCause, ...]
    """Causes that keep the pod from starting and are not specific to one node."""
    blockers: tuple[Blocker, ...]
    """The causes that keep the pod off nodes; empty if the scheduler checked no node for it."""
    message: str
    """The reason why the pod is pending, in one sentence."""

    @classmethod
    def convert(cls, member: WaitingMember) -> Self:
        return cls(
            pod=member.pod,
            node=member.node,
            causes=member.causes,
            blockers=member.blockers,
            message=member.message,
        )


@published_form_of(ProtectedPods)
class ProtectedPodsJson(Record):
    """Running pods that hold what a PodGroup needs, and that one rule protects from eviction."""

    reason: str
    pods: tuple[str, ...]

    @classmethod
    def convert(cls, pods: ProtectedPods) -> Self:
        return cls(reason=pods.reason, pods=pods.pods)


@published_form_of(GroupExplanation)
class GroupExplanationJson(Record):
    """The explanation of one PodGroup's scheduling state."""

    name: str
    """The PodGroup's "namespace/name"."""
    queue: str
    priority: int
    min_member: int
    """The number of pods that must start together."""
    pod_count: int
    placed_count: int
    """The number of pods in the PodGroup that are running or have been assigned a node."""
    phase: str
    """The group's phase after the scheduling session, such as Pending, Inqueue or Running."""
    state: GroupState
    causes: tuple[ReportedCause, ...]
    """The causes that block the whole group."""
    waiting: tuple[WaitingMember, ...]
    """The group's pods that are not running yet; those without a node come first."""
    starts: tuple[str, ...]
    """The nodes to which the PodGroup's pods are bound in this session, one entry per pod."""
    ahead: tuple[str, ...]
    """Other PodGroups of the same queue that start in this session, ahead of this group."""
    evicted: tuple[str, ...]
    """The pods that are evicted for this group in this session."""
    could_go: tuple[str, ...]
    """The pods that the preempt or reclaim action may evict for this group."""
    protected: tuple[ProtectedPods, ...]
    """The pods that block this group and cannot be evicted, grouped by the reason."""
    scheduler_message: str
    """The scheduler's message about the group."""
    may_refuse: tuple[str, ...]
    """Features that kschedx does not model and that may keep the group from starting."""
    leads: tuple[Lead, ...]
    """A broken scheduler, and what the group's objects report. Empty in a report on a queue."""
    reason: str
    """A short clause that says why the group is pending, or what happens to it now."""
    message: str
    """The group's state and the reason for it, in one sentence."""

    @classmethod
    def convert(cls, explanation: GroupExplanation) -> Self:
        return cls(
            name=explanation.name,
            queue=explanation.queue,
            priority=explanation.priority,
            min_member=explanation.min_member,
            pod_count=explanation.pod_count,
            placed_count=explanation.placed_count,
            phase=explanation.phase,
            state=explanation.state,
            causes=explanation.causes,
            waiting=explanation.waiting,
            starts=explanation.starts,
            ahead=explanation.ahead,
            evicted=explanation.evicted,
            could_go=explanation.could_go,
            protected=explanation.protected,
            scheduler_message=explanation.scheduler_message,
            may_refuse=explanation.may_refuse,
            leads=explanation.leads,
            reason=explanation.reason,
            message=explanation.message,
        )
