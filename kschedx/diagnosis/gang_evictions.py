"""Puts into words why Volcano evicts nothing for a gang that waits.

`why` and `preempt` both give this reason. It names the rule and the field that sets it, such as
"the gang plugin protects Volcano Job etl, which would fall below its minAvailable of 2". A *gang*
is the pods of a PodGroup, which start together or not at all.
"""

from collections.abc import Iterable, Iterator, Sequence
from typing import Final

from kschedx.base.record import Record, replace
from kschedx.base.words import inflect, join_few_names, join_names, noun_and_names
from kschedx.model.api.volcano import PodGroup, Queue
from kschedx.model.cluster.scheduling.pod_groups import gang_name, minimum_field
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.model.cluster.wording.names import relative_name
from kschedx.replay.engine.batch import BatchVictim, Group, VictimSearch
from kschedx.replay.engine.causes import evictions, queues
from kschedx.replay.engine.causes.cause import Cause
from kschedx.rows.row import Label, Row

_MAX_FURTHER_ROWS: Final = 3
"""The number of further reasons that are shown without --details."""
_ALTERNATIVE_REASONS: Final = (evictions.PluginRefuses, evictions.NoPluginAllows)
"""Causes that only say that a plugin offers no other way to a pod, if the pod has further ones."""
_PURPOSES: Final = {
    "preempt": "which evicts within a queue",
    "reclaim": "which evicts from other queues",
}


class NoEviction(Record):
    """Why Volcano evicts nothing for a gang."""

    code: str
    """The code of the cause that `reason` describes."""
    reason: str
    """A clause that names the rule and its field."""
    rows: tuple[Row, ...] = ()
    """The rules that protect other pods in the gang's way, or the same pods once more."""
    is_obvious: bool = False
    """Whether the reason why the gang waits makes this one clear as well."""


def why_no_eviction(group: Group, search: VictimSearch, cluster: ClusterView) -> NoEviction | None:
    """Return what keeps Volcano from evicting for a blocked gang; None if nothing is known."""
    words = _Words(group, cluster)
    if group.phase == "Pending":
        return _not_enqueued(group, words)
    for cause in group.waiting_causes:
        if isinstance(cause, queues.TooFewPods):
            reason = f"the gang has fewer pods than {words.minimum(group.key)} asks for"
            return NoEviction(cause.code, reason, is_obvious=True)
    if search.obstacle is not None:
        is_obvious = isinstance(search.obstacle, queues.QueueNotOpen | evictions.NoNodeEvenIfEmpty)
        return NoEviction(search.obstacle.code, words.obstacle(search.obstacle), (), is_obvious)

    evictable = [victim.pod for victim in search.victims if not victim.protected_by]
    protections = _by_protection(search.victims)
    if not protections:
        if not evictable:
            return None
        if search.is_enough:
            reason = f"other gangs come first, although it may evict {words.pods(evictable)}"
            return NoEviction("others-come-first", reason)
        return NoEviction("too-few-victims", words.not_enough(evictable))

    (cause, victims), *others = protections
    further = [words.protection(*other) for other in others]
    if evictable:
        further.insert(0, words.not_enough(evictable))
    rows = [
        Row(Label.PREEMPTION, text, is_detail=index >= _MAX_FURTHER_ROWS, is_from_simulation=True)
        for index, text in enumerate(further)
    ]
    if any(isinstance(other, evictions.PriorityNotLower) for other, _ in protections):
        rows += words.pod_priority_rows()
    return NoEviction(cause.code, words.protection(cause, victims), tuple(rows))


def _not_enqueued(group: Group, words: _Words) -> NoEviction:
    """Return the reason for a gang that the enqueue action has not admitted to its queue."""
    reason = "the gang is not enqueued, and only an enqueued one may evict"
    code = queues.GroupNotAdmitted.code
    match next(iter(group.not_admitted_causes), None):
        case queues.ClusterOvercommitted():
            why = "the overcommit plugin finds no room for its minResources in the cluster"
        case queues.QueueFull(queue=queue):
            limit = words.hard_limit(queue)
            why = f"its minResources do not fit into what queue {queue} has left of {limit}"
        case queues.QueueMissing(queue=queue):
            why = f"its spec.queue names {queue}, which does not exist"
        case queues.QueueNotOpen() as cause:
            why = words.obstacle(cause)
        case _:
            return NoEviction(code, reason, is_obvious=True)
    row = Row(Label.PREEMPTION, f"not enqueued, because {why}", is_from_simulation=True)
    return NoEviction(code, reason, (row,), is_obvious=True)


def _by_protection(victims: Sequence[BatchVictim]) -> list[tuple[Cause, list[BatchVictim]]]:
    """Return each kind of protection with its pods, the one that matters most first.

    That is one that alone keeps a pod from being evicted, and then the one with the most pods.
    """
    by_kind: dict[object, tuple[Cause, list[BatchVictim]]] = {}
    rank: dict[object, int] = {}
    with_spare_pods = {
        victim.group for victim in victims if not any(map(_is_at_minimum, victim.protected_by))
    }
    for victim in victims:
        causes = victim.protected_by
        if victim.group in with_spare_pods and len(causes) > 1:
            # The minimum protects only the gang's last pods, and another rule all of them.
            causes = tuple(cause for cause in causes if not _is_at_minimum(cause))
        is_disabled = bool(causes) and isinstance(causes[0], evictions.ActionNotConfigured)
        deciding = [cause for cause in causes if not isinstance(cause, _ALTERNATIVE_REASONS)]
        for position, cause in enumerate(causes):
            kind = cause if isinstance(cause, evictions.PluginRefuses) else cause.code
            by_kind.setdefault(kind, (cause, []))[1].append(victim)
            if position:
                own_rank = 3
            elif len(deciding) <= 1:
                own_rank = 0
            else:
                own_rank = 2 if is_disabled else 1
            rank[kind] = min(own_rank, rank.get(kind, own_rank))
    kinds = sorted(by_kind, key=lambda kind: (rank[kind], -len(by_kind[kind][1])))
    return [by_kind[kind] for kind in kinds]


def _is_at_minimum(cause: Cause) -> bool:
    return isinstance(cause, evictions.GroupAtMinimum)


class _Words:
    """The clauses about one waiting gang. Names omit its namespace."""

    def __init__(self, group: Group, cluster: ClusterView) -> None:
        self._group = group
        self._cluster = cluster
        self._snapshot = cluster.snapshot
        self._namespace = group.key.partition("/")[0]

    def pods(self, keys: Iterable[str]) -> str:
        return noun_and_names("pod", [relative_name(key, self._namespace) for key in keys])

    def minimum(self, key: str) -> str:
        """Return words such as "its minAvailable of 2" for the PodGroup with this key."""
        group = self._snapshot.all(PodGroup)[key]
        return f"its {minimum_field(group)} of {group.spec.min_member}"

    def hard_limit(self, queue: str) -> str:
        """Return the words for what limits a queue for good."""
        stored = self._snapshot.get(Queue, queue)
        return "its capability" if stored and stored.spec.capability else "the cluster"

    def not_enough(self, evictable: Sequence[str]) -> str:
        too_little = f"evicting {self.pods(evictable)} is allowed, but frees too little"
        if self._group.min_member <= 1:
            return too_little
        return f"{too_little} for this gang, which needs {self.minimum(self._group.key)}"

    def obstacle(self, cause: Cause) -> str:
        """Describe a cause that holds whoever the victims are."""
        match cause:
            case evictions.GroupNotStarving():
                minimum = self.minimum(self._group.key)
                return f"the gang has {minimum}, and the gang plugin lets no further pod evict"
            case queues.QueueNotOpen(queue=queue, state=state):
                return f"the status.state of queue {queue} is {state or 'not Open'}"
            case (
                evictions.NeverPreempts()
                | evictions.NoNodeEvenIfEmpty()
                | evictions.RuleOutlivesVictims()
                | evictions.WaitsForNominatedNode()
            ):
                return replace(cause, pod=relative_name(cause.pod, self._namespace)).sentence()
        return cause.sentence()

    def protection(self, cause: Cause, victims: Sequence[BatchVictim]) -> str:
        """Describe the rule that protects these pods. `cause` is that of the first of them."""
        pods = self.pods(victim.pod for victim in victims)
        have = inflect(len(victims), "has", "have")
        match cause:
            case evictions.ActionNotConfigured():
                actions = sorted({victim.by for victim in victims})
                lack = f"the actions in Volcano's configuration lack {join_names(actions)}"
                return lack if len(actions) > 1 else f"{lack}, {_PURPOSES[actions[0]]}"
            case evictions.NotPreemptable():
                return f'{pods} {have} volcano.sh/preemptable: "false"'
            case evictions.NotInGroup():
                return f"{pods} {have} no PodGroup, and Volcano evicts only pods that have one"
            case evictions.SystemPod():
                return (
                    f"the conformance plugin protects {pods}, like all pods in kube-system or with "
                    "a system priorityClassName"
                )
        return (
            self._protection_of_gangs(cause, victims)
            or self._protection_of_queues(cause, victims)
            or cause.sentence()
        )

    def _protection_of_gangs(self, cause: Cause, victims: Sequence[BatchVictim]) -> str:
        """Describe a rule that protects the victims' gangs; "" for another cause."""
        keys = list(dict.fromkeys(victim.group for victim in victims))
        groups = [self._snapshot.all(PodGroup)[key] for key in keys]
        gangs = join_few_names(
            [gang_name(group, self._snapshot, self._namespace) for group in groups]
        )
        match cause:
            case evictions.GroupAtMinimum():
                minimum = self.minimum(keys[0])
                if len(keys) > 1:
                    minimum = f"their {join_names(sorted(set(map(minimum_field, groups))), 'or')}"
                return f"the gang plugin protects {gangs}, which would fall below {minimum}"
            case evictions.PriorityNotLower(priority=priority, waiting=waiting):
                theirs = f"the {priority}" if len(keys) == 1 else "that"
                own = self._snapshot.all(PodGroup)[self._group.key].spec.priority_class_name
                field = f"priorityClassName {own}" if own else "no priorityClassName"
                return f"its priority of {waiting} ({field}) is not above {theirs} of {gangs}"
            case evictions.PluginRefuses(plugin="drf"):
                return (
                    f"the drf plugin does not offer {gangs}, which would be left with a smaller "
                    "share of the cluster than this gang"
                )
        return ""

    def _protection_of_queues(self, cause: Cause, victims: Sequence[BatchVictim]) -> str:
        """Describe a rule about the gang's queue or those of the victims; "" for another cause."""
        names = list(dict.fromkeys(victim.queue for victim in victims))
        subject = noun_and_names("queue", names)
        its = inflect(len(names), "its", "their")
        match cause:
            case evictions.QueueNotReclaimable():
                return f"{subject} {inflect(len(names), 'has', 'have')} reclaimable: false"
            case evictions.QueueAtGuarantee():
                return f"{subject} would fall below {its} guarantee"
            case evictions.QueueWithinShare(field=field):
                use = inflect(len(names), "has", "have")
                return f"{subject} {use} no more than {its} share (by {field}) to give back"
            case evictions.NoRoomForQueue(queue=queue, field=field):
                limit = "capability" if field == "capability" else f"share (by {field})"
                return f"queue {queue} would exceed its {limit}, and so may not reclaim from others"
        return ""

    def pod_priority_rows(self) -> Iterator[Row]:
        """Yield a note if the gang's pods have a higher priority than its PodGroup."""
        waiting = (self._cluster.waiting.get(member.pod) for member in self._group.members)
        highest = max((view.priority for view in waiting if view), default=self._group.priority)
        if highest > self._group.priority:
            text = f"its pods have priority {highest}, but Volcano compares that of the PodGroups"
            yield Row(Label.PREEMPTION, text)
