"""Explains why Volcano, a batch scheduler, does not start a group of pods.

The pods of a PodGroup, a *gang*, start together or not at all. Volcano decides in *sessions* over
all groups: it first admits a group to its queue, and then looks for nodes. kschedx *replays* one
such session, and `explain_group` turns the result into a `GroupExplanation`, with a reason such as
"only 3 of the 4 pods that it needs would start".
"""

import enum
from collections.abc import Iterable, Iterator, Sequence
from typing import Final

from kschedx.base.record import Record, replace
from kschedx.base.words import format_count, inflect, join_few_names, join_names, noun_and_names
from kschedx.diagnosis.evidence import Evidence
from kschedx.diagnosis.forecasts.outlook import Outlook, waiting_outlook
from kschedx.diagnosis.gang_evictions import NoEviction, why_no_eviction
from kschedx.diagnosis.gang_wording import (
    SYMPTOM_CAUSES,
    GangReason,
    actions_reason,
    gang_reason_of,
    no_node_reason,
)
from kschedx.diagnosis.leads.lead import Lead
from kschedx.diagnosis.rejections.blockers import Blocker, ReportedCause, blockers
from kschedx.diagnosis.rejections.predicates import name_or_count
from kschedx.diagnosis.reported.recorded import quoted_reason
from kschedx.diagnosis.topic import Topic, TopicParagraph
from kschedx.model.api.meta import Object
from kschedx.model.api.volcano import PodGroup
from kschedx.model.cluster.clock import format_duration
from kschedx.model.cluster.status.needs import RETRY_SECONDS
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.model.cluster.wording.names import relative_name
from kschedx.model.cluster.wording.statements import Origin
from kschedx.replay.engine.attempt import Attempt
from kschedx.replay.engine.batch import Batch, BatchVictim, Group, GroupMember, VictimSearch
from kschedx.replay.engine.causes.queues import GroupIncomplete, GroupNotAdmitted
from kschedx.rows.row import Label, Row, in_label_order

_MAX_GROUPS_LISTED: Final = 8
"""The maximum number of lines in the list of pods that are protected from eviction."""
_STARTED_STATUSES: Final = ("Running", "Bound", "Succeeded", "Failed", "Releasing")
"""Volcano's statuses of a pod that no longer waits for a node."""


class GroupState(enum.Enum):
    """The state of a PodGroup after one simulated scheduling session."""

    STARTS = "starts"
    """Enough of the group's pods are bound to nodes in this session."""
    RUNS = "runs"
    FINISHED = "finished"
    ADMITTED = "admitted"
    """The group is admitted to its queue, and its job has yet to create the pods."""
    NOT_ADMITTED = "not-admitted"
    """The group is still Pending, because its queue has not admitted it."""
    MAKES_ROOM = "makes-room"
    """The group starts once other pods have been evicted or have terminated."""
    WAITS = "waits"
    """The group is admitted to its queue, but its pods cannot start."""

    @property
    def is_problem(self) -> bool:
        """Whether the group is blocked, which is reported as a problem."""
        return self in (GroupState.NOT_ADMITTED, GroupState.WAITS)

    @property
    def is_waiting(self) -> bool:
        """Whether the group is blocked or waits for other pods to terminate."""
        return self.is_problem or self is GroupState.MAKES_ROOM


_VERBS: Final = frozendict() | {
    GroupState.STARTS: "starts",
    GroupState.RUNS: "runs",
    GroupState.FINISHED: "has finished",
    GroupState.ADMITTED: "is admitted",
    GroupState.NOT_ADMITTED: "waits",
    GroupState.MAKES_ROOM: "waits",
    GroupState.WAITS: "waits",
}
"""The verb for each state, for a sentence such as "PodGroup train has finished"."""


class WaitingMember(Record):
    """A pod of the PodGroup that is not running yet."""

    pod: str
    """The pod's "namespace/name"."""
    node: str
    """The node that the scheduler found for the pod; empty if it found none."""
    causes: tuple[ReportedCause, ...]
    """Causes that keep the pod from starting and are not specific to one node."""
    blockers: tuple[Blocker, ...]
    """The causes that keep the pod off nodes; empty if the scheduler checked no node for it."""

    @classmethod
    def of(cls, member: GroupMember) -> WaitingMember:
        node_blockers: tuple[Blocker, ...] = ()
        if member.traces and not member.has_node:  # An eviction may have found it a node later.
            node_blockers, _combinations = blockers(member.traces)
        causes = tuple(ReportedCause.of("", cause) for cause in member.causes)
        return cls(member.pod, member.node, causes, node_blockers)

    @property
    def message(self) -> str:
        """The reason why the pod is pending, in one sentence."""
        if self.blockers:
            main_blockers = (
                f"{blocker.subject} on {name_or_count(blocker.nodes)}"
                for blocker in self.blockers[:3]
            )
            return f"fits no node: {', '.join(main_blockers)}"
        if self.causes and self.causes[0].code != GroupIncomplete.code:
            return "; ".join(cause.message for cause in self.causes)
        return "placed, waiting for the others" if self.node else "was not tried"


class ProtectedPods(Record):
    """Running pods that hold what a PodGroup needs, and that one rule protects from eviction."""

    reason: str
    pods: tuple[str, ...]


class GroupExplanation(Record):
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
    leads: tuple[Lead, ...] = ()
    """A broken scheduler, and what the group's objects report. Empty in a report on a queue."""
    asked_about: str = ""
    """The job or pod that the user asked about; empty if that was the PodGroup itself."""
    obstacle: GangReason | None = None
    """The explanation of what blocks the whole PodGroup, or else its first blocked pod."""
    terminating_pods: tuple[str, ...] = ()
    """The terminating pods on the nodes on which the group's pods wait for room."""
    overdue: tuple[str, ...] = ()
    """The pods in `terminating_pods` that should have ended minutes ago."""
    stalled_rows: tuple[Row, ...] = ()
    """Rows on how long the group has waited, if Volcano should have acted minutes ago.

    The replay then starts or admits the group, or evicts pods for it, but the real Volcano has not.
    """
    is_refused: bool = False
    """Whether the replay evicts pods, but the real Volcano keeps reporting that no node fits."""
    may_not_admit: tuple[str, ...] = ()
    """Features that are not modelled, and may leave Pending a group that the replay admits."""
    in_vain_reason: str = ""
    """Why the group does not start after the evictions; empty if it does, or nobody has looked."""
    is_held: bool = False
    """Whether the replay admits the group, but Volcano has long left it Pending."""
    victim_search: VictimSearch = VictimSearch()
    """Whom Volcano may evict for the group. It is empty if nobody has searched."""
    no_eviction: NoEviction | None = None
    """Why Volcano evicts nothing for the group; None unless it is blocked, and that is known."""

    @property
    def reason(self) -> str:
        """A short clause that says why the group is pending, or what happens to it now."""
        if self._deciding_obstacle is not None:
            return self._deciding_obstacle.reason
        if self.is_admission_unknown:
            features = join_names(self.may_not_admit)
            return f"whether it is enqueued is not checked, as that depends on {features}"
        if self.state is GroupState.STARTS:
            but = f", but {join_few_names(self.may_refuse)} may refuse" if self.may_refuse else ""
            return f"{format_count(len(self.starts), 'pod')} would get a node now{but}"
        if self.state is GroupState.RUNS:
            return f"it has {format_count(self.pod_count, 'pod')}, and needs {self.min_member}"
        if self.state is GroupState.FINISHED:
            return "its pods have ended"
        if self.state is GroupState.ADMITTED:
            if self.is_held:
                return "its PodGroup is still Pending, although the replay admits it"
            creates = "has yet to create the pods" if self.stalled_rows else "creates the pods next"
            return f"its job {creates}"
        if self.state is GroupState.MAKES_ROOM:
            return self._room_reason
        if self._is_behind_other_groups:
            return f"{join_few_names(self.ahead)} {inflect(len(self.ahead), 'comes', 'come')} first"
        return f"only {self.placed_count} of the {self.min_member} pods that it needs would start"

    @property
    def _room_reason(self) -> str:
        """The `reason` of a group that waits for other pods to be evicted or to terminate."""
        if self.terminating_pods:
            return "the pods in its way are still terminating"
        pods = f"{format_count(len(self.evicted), 'pod')} for it" if self.evicted else "others"
        if self.in_vain_reason:
            return f"Volcano would evict {pods}, but then {self.in_vain_reason}"
        return f"Volcano {'has yet to' if self.stalled_rows else 'would first'} evict {pods}"

    @property
    def is_admission_unknown(self) -> bool:
        """Whether the pods or evictions that come next rest on an admission that is not checked."""
        is_next = self.state in (GroupState.ADMITTED, GroupState.MAKES_ROOM)
        return is_next and bool(self.may_not_admit)

    @property
    def is_blocked(self) -> bool:
        """Whether the group does not start, even after the evictions that are made for it."""
        return self.state.is_problem or bool(self.in_vain_reason)

    @property
    def reason_in_queue(self) -> str:
        """`reason` for a sentence that has named the group's queue already."""
        return (
            self._deciding_obstacle.reason_in_queue if self._deciding_obstacle else ""
        ) or self.reason

    @property
    def _deciding_obstacle(self) -> GangReason | None:
        """The `obstacle` if it is the main reason why the group waits; otherwise None."""
        is_blocked = self.state.is_problem and not self._is_behind_other_groups
        return self.obstacle if is_blocked or self.is_refused else None

    @property
    def _is_behind_other_groups(self) -> bool:
        """Whether the group gets no node while other groups of its queue start ahead of it."""
        return bool(self.ahead) and not self.placed_count and not self.causes

    @property
    def rows(self) -> tuple[Row, ...]:
        """The rows of the answer: what the gang needs, and what its queue or the nodes have."""
        return in_label_order((*self.rows_before_preemption, *self._preemption_rows()))

    @property
    def rows_before_preemption(self) -> tuple[Row, ...]:
        """The `rows`, without those on why Volcano evicts nothing."""
        lead_rows = (row for lead in self.leads for row in lead.rows)
        return *self._rows_of_state(), *self.stalled_rows, *lead_rows

    def _preemption_rows(self) -> Iterator[Row]:
        if (forbidden := self.no_eviction) is not None:
            text = f"cannot help: {forbidden.reason}"
            yield Row(Label.PREEMPTION, text, is_detail=forbidden.is_obvious)
            yield from (row.as_detail() for row in forbidden.rows)

    def _rows_of_state(self) -> Iterator[Row]:
        """Yield the nodes that the group gets, the pods that it waits for, or what blocks it."""
        if self.state is GroupState.STARTS:
            nodes = join_few_names(sorted(set(self.starts)))
            yield Row(Label.NODES, f"Volcano would choose {nodes}, without an eviction")
        elif self.evicted:
            yield Row(Label.NEEDS, f"the room of {self.name_pods(self.evicted)}")
        elif self.terminating_pods:
            nodes = join_few_names(sorted({member.node for member in self.waiting}))
            yield Row(
                Label.NEEDS, f"the room of {self.name_pods(self.terminating_pods)} on {nodes}"
            )
        elif self.state.is_waiting:
            yield from self._rows_of_obstacle()
        if self.overdue:
            yield Row(Label.WHY, f"the grace period of {self.name_pods(self.overdue)} is long over")

    def _rows_of_obstacle(self) -> Iterator[Row]:
        """Yield what blocks the group."""
        is_gang_incomplete = self.min_member > 1 and self.placed_count < self.min_member
        if self.obstacle is not None and self._is_behind_other_groups:
            yield Row(Label.WHY, f"once those pods are placed, {self.obstacle.reason}")
        elif not self.causes and is_gang_incomplete:
            of_all = f" of its {self.pod_count}" if self.pod_count != self.min_member else ""
            placed = f"only {self.placed_count}" if self.placed_count else "none"
            text = f"{self.min_member}{of_all} pods at once, and {placed} would have a place"
            yield Row(Label.NEEDS, text)
        if self.obstacle is not None:
            yield from self.obstacle.rows

    @property
    def outlook(self) -> Outlook | None:
        """What happens if nobody acts; None if that is not known."""
        if lead_outlook := next((lead.outlook for lead in self.leads if lead.outlook), None):
            return lead_outlook
        # If the real Volcano does not act as replayed, nothing can be predicted.
        if self.stalled_rows or self.in_vain_reason or self.is_admission_unknown:
            return None
        if self.state is GroupState.MAKES_ROOM:
            return waiting_outlook("those pods have terminated")
        if self.state is GroupState.STARTS and not self.may_refuse:
            return waiting_outlook("Volcano's next try, which is normally within a second")
        return self.obstacle.outlook if self.obstacle and self.state.is_problem else None

    def name_pods(self, keys: Iterable[str]) -> str:
        """Return words such as "pods a and b" for these keys, without the group's own namespace."""
        namespace = self.name.partition("/")[0]
        return noun_and_names("pod", [relative_name(key, namespace) for key in keys])

    @property
    def message(self) -> str:
        """The group's state and the reason for it, in one sentence."""
        if self.is_held or self.is_admission_unknown:
            verb = "waits"
        elif self.state is GroupState.STARTS and (self.may_refuse or self.stalled_rows):
            verb = "may start"
        else:
            verb = _VERBS[self.state]
        return f"{self.asked_about or f'PodGroup {self.name}'} {verb}: {self.reason}."

    def members_by_reason(self) -> Iterator[tuple[str, str]]:
        """Yield (pod names, reason) for the pending pods, grouping pods with the same reason."""
        pods_by_message: dict[str, list[str]] = {}
        for member in self.waiting:
            is_admitted = all(cause.code != GroupNotAdmitted.code for cause in member.causes)
            if is_admitted and (member.causes or member.blockers or member.node):
                pods_by_message.setdefault(member.message, []).append(member.pod.rpartition("/")[2])
        for message, pods in pods_by_message.items():
            more = f" and {len(pods) - 1} more" if len(pods) > 1 else ""
            yield f"{pods[0]}{more}", message

    def paragraphs(self) -> Iterator[TopicParagraph]:
        """Yield (heading, text) for further details, such as the pods that may not be evicted."""
        for cause in self.causes[1:]:
            yield Topic.ALSO, cause.message
        if self.phase == "Unknown":  # Volcano's phase for a group of which only some pods run
            running = self.pod_count - len(self.waiting)
            needed = f"{running} of the {self.min_member} pods that it needs"
            yield Topic.PHASE, f"Unknown: {needed} {inflect(running, 'runs', 'run')}"
        if self.ahead:
            yield Topic.FIRST, f"{join_names(self.ahead)} of the same queue"
        if self.could_go and self.state is not GroupState.MAKES_ROOM:
            yield Topic.COULD_GO, f"{join_names(self.could_go)} may be evicted for it"
        for group in self.protected[:_MAX_GROUPS_LISTED]:
            yield Topic.STAYS, f"{join_names(group.pods)}: {group.reason}"
        if self.scheduler_message and self.state.is_problem:
            yield Topic.SCHEDULER, self.scheduler_message


def binds_and_evictions(group: Group, batch: Batch) -> tuple[tuple[str, ...], tuple[str, ...]]:
    """Return the nodes that a group's pods get, and the pods that are evicted for them."""
    member_keys = {member.pod for member in group.members}
    bound_nodes = tuple(batch.binds[pod] for pod in batch.binds if pod in member_keys)
    evicted = tuple(eviction.pod for eviction in batch.evictions if eviction.for_pod in member_keys)
    return bound_nodes, evicted


def explain_group(  # noqa: PLR0913
    group: Group,
    batch: Batch,
    cluster: ClusterView,
    search: VictimSearch = VictimSearch(),  # noqa: B008 - immutable
    asked: str = "",
    *,
    leads: tuple[Lead, ...] = (),
    is_real: bool = True,
) -> GroupExplanation:
    """Build the explanation of one PodGroup from `batch`, the result of a scheduling session.

    `search` has the running pods whose eviction could help the group. `asked` is the job or pod
    that the user asked about, if any. `is_real` is False for a state of the cluster that the real
    Volcano has not seen, so that it cannot be late.
    """
    bound_nodes, evicted = binds_and_evictions(group, batch)
    waiting = [
        member
        for member in group.members
        if member.status not in _STARTED_STATUSES and member.pod not in batch.binds
    ]
    could_go, protected = _split_victims(search.victims)
    causes = (*group.not_admitted_causes, *group.waiting_causes)
    state = _classify_group(group, starts=bool(bound_nodes), evicted=bool(evicted), waiting=waiting)

    # If the group waits for room and this session evicts nobody, its room is held by pods that
    # are terminating already.
    seconds_left: dict[str, int | None] = {}
    if state is GroupState.MAKES_ROOM and not evicted:
        seconds_left = _seconds_left_of_terminating(waiting, cluster)

    # Compare the replay with what the real Volcano has done.
    should_have_acted = is_real and (bound_nodes or evicted or state is GroupState.ADMITTED)
    stalled = tuple(_stalled_rows(group, evicted, cluster)) if should_have_acted else ()
    # The replay evicts pods, but the real Volcano has had time to, and reports a reason instead.
    is_refused = bool(stalled and evicted) and any(
        quoted_reason(cluster.waiting[member.pod].pod)
        for member in waiting
        if member.pod in cluster.waiting
    )
    # If the real Volcano does not evict, the nodes that the replay has found do not count.
    blocked = [replace(member, node="") for member in waiting] if is_refused else waiting
    nodeless_first = sorted(waiting, key=lambda member: member.has_node)
    obstacle = gang_reason_of(causes[0]) if causes else _member_obstacle(blocked, group, cluster)
    if obstacle is None and state.is_problem:
        views = (cluster.waiting.get(member.pod) for member in waiting)
        has_requests = all(any(view.spec_requests.values()) for view in views if view)
        obstacle = actions_reason(batch.actions, has_requests=has_requests)

    # The enqueue action asks no plugin about a group without minResources.
    asks_plugins = "enqueue" in batch.actions and group.min_resources is not None
    is_new = group.phase_before == "Pending"
    return GroupExplanation(
        name=group.key,
        queue=group.queue,
        priority=group.priority,
        min_member=group.min_member,
        pod_count=len(group.members),
        placed_count=group.placed_count,
        phase=group.phase,
        state=state,
        causes=tuple(ReportedCause.of("", cause) for cause in causes),
        waiting=tuple(WaitingMember.of(member) for member in nodeless_first),
        starts=bound_nodes,
        ahead=tuple(_describe_groups_ahead(group, batch)) if waiting and not bound_nodes else (),
        evicted=evicted,
        could_go=could_go,
        protected=protected,
        scheduler_message=group.message,
        may_refuse=batch.unmodelled_blocking_features,
        may_not_admit=batch.unmodelled_admitting_features if is_new and asks_plugins else (),
        asked_about=asked,
        obstacle=obstacle,
        terminating_pods=tuple(seconds_left),
        overdue=tuple(pod for pod, left in seconds_left.items() if (left or 0) < -RETRY_SECONDS),
        stalled_rows=stalled,
        is_refused=is_refused,
        is_held=bool(stalled) and state is GroupState.ADMITTED and group.phase_before == "Pending",
        leads=leads,
        victim_search=search,
        no_eviction=why_no_eviction(group, batch, search, cluster) if state.is_problem else None,
    )


def _split_victims(
    victims: Iterable[BatchVictim],
) -> tuple[tuple[str, ...], tuple[ProtectedPods, ...]]:
    """Return the pods that Volcano may evict, and the others grouped by what protects them.

    A pod counts only for its first protection. The largest group comes first.
    """
    evictable = []
    pods_by_protection: dict[str, list[str]] = {}
    for victim in victims:
        if victim.protected_by:
            protection = victim.protected_by[0].pod_independent_sentence()
            pods_by_protection.setdefault(protection, []).append(victim.pod)
        else:
            evictable.append(victim.pod)
    protected = [ProtectedPods(reason, tuple(pods)) for reason, pods in pods_by_protection.items()]
    protected.sort(key=lambda group: -len(group.pods))
    return tuple(evictable), tuple(protected)


def _seconds_left_of_terminating(
    waiting: Iterable[GroupMember], cluster: ClusterView
) -> dict[str, int | None]:
    """Return the seconds of grace period left to each terminating pod on the members' nodes.

    The number is negative if the grace period is over, and None if it is not known.
    """
    nodes = {member.node for member in waiting}
    pods = [view.pod for view in cluster.terminating if view.pod.spec.node_name in nodes]
    return {
        pod.key: cluster.calendar.seconds_from_start(pod.metadata.deletion_timestamp)
        for pod in pods
    }


def _stalled_rows(group: Group, evicted: Sequence[str], cluster: ClusterView) -> Iterator[Row]:
    """Yield rows if the real Volcano has had minutes to do what the replay does for the group.

    The time counts from the creation of the newest of the group's waiting pods and the `evicted`
    pods, or from that of the PodGroup if there are no such pods.
    """
    waiting = [
        cluster.waiting[member.pod].pod for member in group.members if member.pod in cluster.waiting
    ]
    victims = [view.pod for view in map(cluster.find_pod, evicted) if view]
    objects: list[Object] = [*waiting, *victims]
    if not objects and (pod_group := cluster.snapshot.get(PodGroup, group.key)):
        objects = [pod_group]
    # `seconds_from_start` is negative for a time in the past.
    created = (
        cluster.calendar.seconds_from_start(item.metadata.creation_timestamp) or 0
        for item in objects
    )
    age = -max(created, default=0)
    # The real Volcano has not seen the objects that --with and --without add or remove.
    if age > RETRY_SECONDS and not cluster.snapshot.has_what_if_changes:
        waited = format_duration(age)
        yield Row(Label.WHY, f"it has waited for {waited}, and Volcano normally acts in seconds")
        if pod := next(filter(quoted_reason, waiting), None):
            source = Origin.of(pod, "status.conditions[PodScheduled].message")
            yield Row(Label.REPORTED, quoted_reason(pod), source=source)


def _member_obstacle(
    waiting: Iterable[GroupMember], group: Group, cluster: ClusterView
) -> GangReason | None:
    """Describe why the first blocked pod of the PodGroup cannot start; None if there is none."""
    for member in waiting:
        if member.node:
            continue
        name = member.pod.rpartition("/")[2] if len(group.members) > 1 else "the pod"
        # A member has `traces`, the filter results by node, only if Volcano found no node for it.
        if member.traces and member.pod in cluster.waiting:
            view = cluster.waiting[member.pod]
            attempt = Attempt(view, "", node_count=len(cluster.nodes), traces=member.traces)
            evidence = Evidence(attempt, cluster)
            if evidence.funnel.remaining_groups:
                is_alone = group.placed_count >= group.min_member
                return no_node_reason(name, evidence, is_alone=is_alone)
        for cause in member.causes:
            if not isinstance(cause, SYMPTOM_CAUSES):
                return gang_reason_of(cause, name, group.placed_count)
    return None


def _describe_groups_ahead(group: Group, batch: Batch) -> Iterator[str]:
    """Yield a description of each other PodGroup of the same queue that starts in this session."""
    for key, other in batch.groups.items():
        starts = any(member.pod in batch.binds for member in other.members)
        if key != group.key and other.queue == group.queue and starts:
            yield f"PodGroup {key} (priority {other.priority})"


def _classify_group(
    group: Group, *, starts: bool, evicted: bool, waiting: Sequence[GroupMember]
) -> GroupState:
    """Classify the group after the session.

    `starts` is whether the session binds any of its pods, and `evicted` whether it evicts pods for
    it. `waiting` are its pods that are still not bound.
    """
    if starts:
        return GroupState.STARTS
    if group.not_admitted_causes:
        return GroupState.NOT_ADMITTED
    # A Pipelined pod has been given a node, and waits for other pods there to terminate.
    has_pipelined_pod = any(member.status == "Pipelined" for member in waiting)
    if evicted or (has_pipelined_pod and all(member.has_node for member in waiting)):
        return GroupState.MAKES_ROOM
    if not group.members and group.phase == "Inqueue":
        return GroupState.ADMITTED
    if group.phase == "Completed" and not waiting:  # A minMember of 0 is complete at once.
        return GroupState.FINISHED
    running = sum(member.status in _STARTED_STATUSES for member in group.members)
    if running >= group.min_member and not waiting:
        return GroupState.RUNS
    return GroupState.NOT_ADMITTED if group.phase == "Pending" else GroupState.WAITS
