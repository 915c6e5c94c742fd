"""Puts into words why Volcano evicts nothing for a gang that waits.

`why` and `preempt` both give this reason. It names the rule and the field that sets it, such as
"the gang plugin protects Volcano Job etl, which would fall below its minAvailable of 2". A *gang*
is the pods of a PodGroup, which start together or not at all.
"""

from collections.abc import Iterable, Iterator, Sequence
from typing import Final

from kschedx.base.record import Record, replace
from kschedx.base.words import inflect, join_few_names, join_names, noun_and_names
from kschedx.model.api.volcano import VICTIM_SWITCHES, PodGroup, Queue
from kschedx.model.cluster.scheduling.pod_groups import gang_name, minimum_field
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.model.cluster.wording.names import relative_name
from kschedx.replay.engine.batch import Batch, BatchVictim, DecidingTier, Group, VictimSearch
from kschedx.replay.engine.causes import evictions, queues
from kschedx.replay.engine.causes.cause import Cause
from kschedx.rows.row import Label, Row

OTHERS_COME_FIRST: Final = "others-come-first"
"""The code for a gang that could evict enough if no other gang waited."""
_MAX_FURTHER_ROWS: Final = 3
"""The number of further reasons that are shown without --details."""
_ALTERNATIVE_REASONS: Final = (evictions.PluginRefuses, evictions.NoPluginAllows)
"""Causes that only say that a plugin offers no other way to a pod, if the pod has further ones."""
_FURTHER_RULE: Final = 3
"""The rank of a rule that protects a pod which an earlier rule protects already."""
_PURPOSES: Final = frozendict() | {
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


def why_no_eviction(
    group: Group, batch: Batch, search: VictimSearch, cluster: ClusterView
) -> NoEviction | None:
    """Return what keeps Volcano from evicting for a blocked gang; None if nothing is known."""
    found = _first_obstacle(group, search, _Words(group, search, cluster))
    code = evictions.ActionNotConfigured.code
    can_evict = batch.unmodelled_evicting_features or _PURPOSES.keys() & batch.actions
    if can_evict or found is None or found.code == code or found.is_obvious:
        return found
    # Lifting the other rule would change nothing, so the actions come first.
    reason = f"the actions in Volcano's configuration lack {join_names(list(_PURPOSES))}"
    return NoEviction(code, reason, (Row(Label.PREEMPTION, found.reason), *found.rows))


def deciding_tier_row(tier: DecidingTier) -> Row:
    """Return the row on which plugins offer the victims."""
    offers = f"{_plugins(tier.plugins)} {inflect(len(tier.plugins), 'offers', 'offer')}"
    if tier.for_further_pods:
        others = _plugins(tier.for_further_pods)
        text = f"{offers} only some of the victims, and {others} in another tier the rest"
        return Row(Label.PREEMPTION, text, is_from_simulation=True)
    text = f"{offers} the victims"
    skipped = [name for name in tier.not_asked if name != "drf"]
    if tier.overruled:
        text += f", as the tier with {join_names(tier.overruled)} offers none"
    elif skipped:
        text += f", so the later tier with {join_names(skipped)} is not asked"
    return Row(Label.PREEMPTION, text, is_from_simulation=True)


def _plugins(names: Sequence[str]) -> str:
    """Return words such as "the gang and drf plugins"."""
    return f"the {join_names(names)} {inflect(len(names), 'plugin', 'plugins')}"


def _first_obstacle(group: Group, search: VictimSearch, words: _Words) -> NoEviction | None:
    """Return the first rule that forbids evictions, in the order in which Volcano checks them."""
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
            return NoEviction(OTHERS_COME_FIRST, reason)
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
    reason = "the gang is not enqueued, which it must be to evict"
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
    row = Row(Label.PREEMPTION, why, is_from_simulation=True)
    return NoEviction(code, reason, (row,))


def _by_protection(victims: Sequence[BatchVictim]) -> list[tuple[Cause, list[BatchVictim]]]:
    """Return each kind of protection with its pods, the one that matters most first.

    That is one that alone keeps a pod from being evicted, and then the one with the most pods.
    """
    found: dict[object, list[tuple[int, Cause, BatchVictim]]] = {}
    for victim in victims:
        causes = victim.protected_by
        deciding = [cause for cause in causes if not isinstance(cause, _ALTERNATIVE_REASONS)]
        for position, cause in enumerate(causes):
            if position:
                rank = _FURTHER_RULE
            elif len(deciding) <= 1:
                rank = 0
            else:
                rank = 2 if isinstance(cause, evictions.ActionNotConfigured) else 1
            kind = cause if isinstance(cause, evictions.PluginRefuses) else cause.code
            found.setdefault(kind, []).append((rank, cause, victim))
    ranked = []
    for entries in found.values():
        best_rank, cause, _ = min(entries, key=lambda entry: entry[0])
        # A rule that comes first for some pods is named only for those.
        pods = [victim for rank, _, victim in entries if rank < _FURTHER_RULE or rank == best_rank]
        ranked.append((best_rank, cause, pods))
    ranked.sort(key=lambda entry: (entry[0], -len(entry[2])))
    return [(cause, pods) for _, cause, pods in ranked]


class _Words:
    """The clauses about one waiting gang. Names omit its namespace."""

    def __init__(self, group: Group, search: VictimSearch, cluster: ClusterView) -> None:
        self._group = group
        self._search = search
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
        """Say that the pods which may be evicted do not make room for the gang."""
        text = f"evicting {self.pods(evictable)} is allowed, but is not enough"
        if (tier := self._search.deciding_tier) is not None and tier.overruled:
            offer = inflect(len(tier.plugins), "offers", "offer")
            offers = f"{_plugins(tier.plugins)} in a later tier {offer}"
            text = f"{offers} {self.pods(evictable)}, but that is not enough"
        if self._group.min_member <= 1:
            return text
        return f"{text} for this gang, which needs {self.minimum(self._group.key)}"

    def obstacle(self, cause: Cause) -> str:
        """Describe a cause that holds whoever the victims are."""
        match cause:
            case evictions.GroupNotStarving():
                minimum = self.minimum(self._group.key)
                return f"{minimum} is met already, and only a gang below its minimum may evict"
            case queues.QueueNotOpen(queue=queue, state=state):
                return f"the status.state of queue {queue} is {state or 'not Open'}"
            case (
                evictions.NeverPreempts()
                | evictions.NoNodeEvenIfEmpty()
                | evictions.ReclaimSkipsFreeNode()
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
        evictable = {victim.group for victim in self._search.victims if not victim.protected_by}
        protected = f"further pods of {gangs}" if evictable & set(keys) else gangs
        switches = join_names(sorted({VICTIM_SWITCHES[victim.by] for victim in victims}))
        match cause:
            case evictions.GroupAtMinimum():
                minimum = self.minimum(keys[0])
                if len(keys) > 1:
                    minimum = f"their {join_names(sorted(set(map(minimum_field, groups))), 'or')}"
                protects = f"the gang plugin ({switches}) protects {protected}"
                return f"{protects}, which would fall below {minimum}"
            case evictions.PriorityNotLower(priority=priority, waiting=waiting):
                theirs = f"the {priority}" if len(keys) == 1 else "that"
                own = self._snapshot.all(PodGroup)[self._group.key].spec.priority_class_name
                field = f"priorityClassName {own}" if own else "no priorityClassName"
                return f"its priority of {waiting} ({field}) is not above {theirs} of {gangs}"
            case evictions.PluginRefuses(plugin="drf"):
                return (
                    f"the drf plugin ({switches}) protects {protected}, which would be left with "
                    "a smaller share of the cluster than this gang"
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
                give = inflect(len(names), "gives", "give")
                return f"{subject} {give} back only what exceeds {its} share (by {field})"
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
