"""Puts into words why Volcano does not start a gang of pods.

A *gang* is the pods of a PodGroup, which start together or not at all. Each cause becomes a
`GangReason`: a clause for the headline, such as "queue q1 has too few GPUs left to admit it",
labelled rows with the numbers, and an *outlook*, which says what happens if nobody acts. The
outlook `STAYS` means "It will not fix itself."
"""

from collections.abc import Iterable, Iterator, Sequence
from typing import Final

from kschedx.base.record import Record
from kschedx.base.words import format_count, inflect, join_few_names, noun_and_names
from kschedx.diagnosis.evidence import Evidence
from kschedx.diagnosis.forecasts.outlook import STAYS, Outlook, waiting_outlook
from kschedx.diagnosis.rejections.funnel import FunnelStage, RejectionGroup
from kschedx.diagnosis.rejections.predicates import describe_rejection
from kschedx.model.api.quantity import CPU
from kschedx.model.cluster.wording.units import Unit
from kschedx.replay.engine.causes import queues
from kschedx.replay.engine.causes.cause import Cause
from kschedx.replay.engine.causes.never_tried import SchedulingGated
from kschedx.replay.engine.causes.room import InsufficientResource
from kschedx.rows.row import Label, Row

SYMPTOM_CAUSES: Final = (queues.GroupIncomplete, queues.GroupNotAdmitted, queues.OtherMemberFailed)
"""Causes that are only symptoms of another problem in the PodGroup, such as a failed member."""
_UNTIL_QUEUE_HAS_ROOM: Final = waiting_outlook("its queue has room for the whole gang")
_MAX_OTHER_CAUSES: Final = 2
"""The maximum number of rows on why further groups of nodes reject a pod."""


class GangReason(Record):
    """One reason why a gang of pods does not start, in the words of the answer."""

    reason: str
    """A short clause for the headline, such as "its queue q1 does not exist"."""
    rows: tuple[Row, ...] = ()
    outlook: Outlook | None = None
    """What happens if nobody acts; None if that is not known."""
    reason_in_queue: str = ""
    """`reason` for a sentence that has named the queue already; empty if it is the same."""

    @classmethod
    def of_queue(
        cls, queue: str, state: str, rows: tuple[Row, ...], outlook: Outlook
    ) -> GangReason:
        """Return a reason about a queue. `state` is a predicate, such as "has too few GPUs"."""
        return cls(f"queue {queue} {state}", rows, outlook, f"the queue {state}")


def gang_reason_of(cause: Cause, pod: str = "the pod", placed: int = 0) -> GangReason:
    """Return the reason, the rows and the outlook for a cause that is not about a single node.

    `pod` is the name by which the text refers to the blocked pod. `placed` is the number of the
    gang's pods that were placed before it.
    """
    return (
        _shortage_reason(cause, pod, placed) or _queue_reason(cause) or _member_reason(cause, pod)
    )


def actions_reason(actions: Sequence[str], *, has_requests: bool) -> GangReason | None:
    """Return why Volcano's `actions` never bind a pod that has room; None if they do.

    `has_requests` is whether all waiting pods of the gang request resources.
    """
    lacks = "the actions in Volcano's configuration lack"
    if not has_requests and "backfill" not in actions:
        return GangReason(f"{lacks} backfill, which places pods without requests", outlook=STAYS)
    if "allocate" not in actions:
        return GangReason(f"{lacks} allocate, which gives pods their nodes", outlook=STAYS)
    for action in actions[: actions.index("allocate")]:
        # These reserve even room that is free, and allocate takes only pods without any.
        if action in ("preempt", "reclaim"):
            order = f"{action} comes before allocate in Volcano's actions"
            return GangReason(f"{order}, and only reserves its room", outlook=STAYS)
    return None


def no_node_reason(pod: str, evidence: Evidence, *, is_alone: bool = False) -> GangReason:
    """Return why one pod of a gang fits no node. `pod` is the name to use for it in the text.

    `is_alone` is whether the gang has its minimum, so that the pod needs no other to start.
    The outlook is never STAYS, because no autoscaler is simulated for a gang.
    """
    # The groups of nodes are ordered by how far they get: the last one passes the most checks.
    groups = evidence.funnel.groups
    causes_by_node = evidence.causes.by_node
    shortage_by_node = evidence.funnel.main_causes(
        InsufficientResource, evidence.funnel.remaining_groups
    )
    # The closest nodes do not just lack a resource. A stage that `is_permanent`, such as that of
    # labels, does not pass by waiting.
    if not shortage_by_node or groups[-1].stage is not FunnelStage.CAPACITY:
        *other_groups, closest = groups
        reason = (
            f"{pod} fits no node, as {join_few_names(closest.nodes)} "
            f"{describe_rejection(closest, evidence)}"
        )
        outlook = None if closest.stage.is_permanent else waiting_outlook(f"a node can take {pod}")
        return GangReason(reason, tuple(_node_rows(other_groups, evidence)), outlook)

    def is_too_small(node: str) -> bool:
        return any(
            isinstance(cause, InsufficientResource) and cause.requested > cause.allocatable
            for cause in causes_by_node[node]
        )

    def distance_from_fitting(node: str) -> tuple[bool, int, float]:
        shortage = shortage_by_node[node]
        missing_share = shortage.missing_amount() / max(1, shortage.requested)
        return is_too_small(node), len(causes_by_node[node]), missing_share

    node = min(shortage_by_node, key=distance_from_fitting)
    cause = shortage_by_node[node]
    other_groups = [group for group in groups if node not in group.causes]
    unit = evidence.display_unit(cause.resource)
    usable = " that it may use" if other_groups else ""
    free = unit.format_with_noun(max(0, cause.allocatable - cause.used))
    rows = (
        Row(Label.NEEDS, f"{unit.format_with_noun(cause.requested, needed=True)} for {pod}"),
        Row(Label.FREE, f"{free} would be left for it on {node}, which comes closest"),
        *_node_rows(other_groups, evidence),
    )
    reason = f"no node{usable} has enough free {unit.noun} for {pod}"
    if any(not group.stage.is_permanent for group in other_groups):
        # Other nodes that the pod may use have another main cause, so "no node" may be untrue.
        reason = f"{pod} finds too {'few' if unit.is_gpu else 'little'} free {unit.noun}"
    room = f"a node has room for {pod}" if is_alone else "the nodes have room for the whole gang"
    until_room = waiting_outlook(room)
    return GangReason(reason, rows, None if is_too_small(node) else until_room)


def _node_rows(groups: Sequence[RejectionGroup], evidence: Evidence) -> Iterator[Row]:
    """Yield why the last few of these groups of nodes reject the pod."""
    for group in groups[-_MAX_OTHER_CAUSES:]:
        text = f"{evidence.nodes_in_words(group.nodes)} {describe_rejection(group, evidence)}"
        yield Row(Label.NODES, text, is_from_simulation=True)


def _shortage_reason(cause: Cause, pod: str, placed: int) -> GangReason | None:
    """Describe a lack of resources in a queue or in the whole cluster; None for other causes."""
    taken = "taken"
    if placed:
        taken = f"would be taken, counting {format_count(placed, 'pod')} of this gang"
    match cause:
        case queues.QueueFull(queue=queue, shortages=shortages):
            state = f"has {_describe_lack(shortages)} left to admit it"
            rows = (
                _needs_row(shortages, "the gang"),
                Row(Label.QUOTA, f"{_describe_usage(shortages)} taken"),
            )
            # A gang that asks for more than the limit would not even fit the empty queue.
            is_too_large = any(shortage.asked > shortage.limit for shortage in shortages)
            return GangReason.of_queue(
                queue, state, rows, STAYS if is_too_large else _UNTIL_QUEUE_HAS_ROOM
            )
        case queues.ClusterOvercommitted(shortages=shortages):
            reason = f"the cluster has {_describe_lack(shortages)} left to admit it"
            return GangReason(
                reason, tuple(_overcommit_rows(shortages)), waiting_outlook("other gangs end")
            )
        case queues.QueueShareExceeded(queue=queue, shortages=shortages):
            limit = "limit for" if cause.at_most else "fair share of"
            state = f"would exceed its {limit} {_name_resources(shortages)}"
            quota = Row(Label.QUOTA, f"{_describe_usage(shortages)} {taken}")
            return GangReason.of_queue(
                queue, state, (_needs_row(shortages, pod), quota), _UNTIL_QUEUE_HAS_ROOM
            )
        case queues.ClusterFull(shortages=shortages):
            reason = f"the cluster has {_describe_lack(shortages, 'free ')}"
            nodes = Row(Label.NODES, f"in all, {_describe_usage(shortages)} {taken}")
            outlook = waiting_outlook("the cluster has room for the whole gang")
            return GangReason(reason, (_needs_row(shortages, pod), nodes), outlook)
    return None


def _queue_reason(cause: Cause) -> GangReason | None:
    """Describe a missing, closed or overused queue, or a missing PodGroup; else return None."""
    match cause:
        case queues.QueueMissing(queue=queue):
            return GangReason(f"its queue {queue} does not exist", outlook=STAYS)
        case queues.QueueNotOpen(queue=queue, state=state):
            outlook = STAYS if state else None  # a new queue has no state yet
            return GangReason(f"its queue {queue} is {state or 'not open'}", outlook=outlook)
        case queues.QueueOverused(queue=queue):
            state = "already has its share of every resource"
            return GangReason.of_queue(queue, state, (), _UNTIL_QUEUE_HAS_ROOM)
        case queues.GroupMissing(group=""):
            outlook = waiting_outlook(
                "Volcano's controller creates one, which takes seconds if it runs"
            )
            return GangReason("it has no PodGroup yet", outlook=outlook)
        case queues.GroupMissing(group=group):
            return GangReason(f"Volcano has no PodGroup {group.rpartition('/')[2]}")
    return None


def _member_reason(cause: Cause, pod: str) -> GangReason:
    """Describe a cause that concerns the gang's pods. Any other cause gets its own general text."""
    match cause:
        case queues.TooFewPods(pods=pods, needed=needed, role=role):
            who = f"task {role}" if role else "the gang"
            exist = f"only {pods} {inflect(pods, 'exists', 'exist')}" if pods else "none exists"
            reason = f"{who} needs {format_count(needed, 'pod')}, and {exist}"
            return GangReason(
                reason, outlook=waiting_outlook("its controller creates the missing pods")
            )
        case SchedulingGated(gates=gates):
            reason = f"{pod} has the scheduling {noun_and_names('gate', gates)}"
            outlook = waiting_outlook("the controller that set the gate removes it")
            return GangReason(reason, outlook=outlook)
        case queues.RoomNotFreeYet(node=node):
            reason = f"it needs the room of pods that are leaving {node}"
            return GangReason(reason, outlook=waiting_outlook("those pods have terminated"))
    first_clause, *further_clauses = cause.clauses()
    return GangReason(first_clause, tuple(Row(Label.WHY, clause) for clause in further_clauses))


def _unit_of(shortage: queues.QueueShortage) -> Unit:
    """Return the unit, such as Gi, in which all amounts of the shortage are shown."""
    if shortage.resource == CPU:  # Whole cores stay cores, although shares are often fractions.
        return Unit.of(CPU, shortage.asked, ())
    return Unit.of(shortage.resource, shortage.asked, (shortage.taken, shortage.limit))


def _name_resources(shortages: Iterable[queues.QueueShortage]) -> str:
    """Return words such as "cpu and GPUs"."""
    return join_few_names([_unit_of(shortage).noun for shortage in shortages])


def _describe_lack(shortages: Sequence[queues.QueueShortage], adjective: str = "") -> str:
    """Return words such as "too few GPUs", or "too little free cpu" with the adjective "free "."""
    few = "few" if _unit_of(shortages[0]).is_gpu else "little"
    return f"too {few} {adjective}{_name_resources(shortages)}"


def _needs_row(shortages: Iterable[queues.QueueShortage], who: str) -> Row:
    """Return a row such as "Needs: 8 GPUs for the gang"."""
    amounts = [
        _unit_of(shortage).format_with_noun(shortage.asked, needed=True) for shortage in shortages
    ]
    return Row(Label.NEEDS, f"{join_few_names(amounts)} for {who}")


def _describe_usage(shortages: Iterable[queues.QueueShortage]) -> str:
    """Return words such as "38 of 40 GPUs"."""
    usages = []
    for shortage in shortages:
        unit = _unit_of(shortage)
        usages.append(
            f"{unit.format_number(shortage.taken)} of {unit.format_with_noun(shortage.limit)}"
        )
    return join_few_names(usages)


def _overcommit_rows(shortages: Sequence[queues.QueueShortage]) -> Iterator[Row]:
    """Yield what the gang needs, what the cluster can promise, and what is promised already."""
    yield _needs_row(shortages, "the gang")
    free = [_unit_of(shortage).format_with_noun(shortage.limit) for shortage in shortages]
    yield Row(Label.FREE, f"{join_few_names(free)}, up to Volcano's overcommit limit")
    taken = [
        _unit_of(shortage).format_with_noun(shortage.taken)
        for shortage in shortages
        if shortage.taken
    ]
    if taken:
        yield Row(
            Label.USED_BY, f"admitted gangs that still wait claim {join_few_names(taken)} of that"
        )
