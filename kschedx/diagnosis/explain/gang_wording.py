"""The reason, the rows and the outlook for each cause that keeps a gang of pods from starting."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from typing import Final

from kschedx.base.record import Record
from kschedx.base.words import format_count, inflect, join_few_names, noun_and_names
from kschedx.diagnosis.explain.evidence import Evidence
from kschedx.diagnosis.explain.forecasts.outlook import STAYS, Outlook, waiting_outlook
from kschedx.diagnosis.explain.rejections.funnel import FunnelStage, RejectionGroup
from kschedx.diagnosis.explain.rejections.funnel_rows import describe_rejection
from kschedx.diagnosis.rows.row import Label, Row
from kschedx.model.cluster.units import Unit
from kschedx.replay.engine.causes import queues
from kschedx.replay.engine.causes.cause import Cause
from kschedx.replay.engine.causes.never_tried import SchedulingGated
from kschedx.replay.engine.causes.room import InsufficientResource

CONSEQUENCES: Final = (queues.GroupIncomplete, queues.GroupNotAdmitted, queues.OtherMemberFailed)
"""Causes that are only symptoms of another problem in the PodGroup, such as a failed member."""
_QUEUE_HAS_ROOM: Final = waiting_outlook("its queue has room for the whole gang")
_MAX_OTHER_CAUSES: Final = 2


class GangReason(Record):
    """One reason why a gang of pods does not start, as a card shows it."""

    reason: str
    """A short clause for the verdict, such as "its queue q1 does not exist"."""
    rows: tuple[Row, ...] = ()
    outlook: Outlook | None = None
    reason_in_queue: str = ""
    """`reason` for a sentence that has named the queue already; empty if it is the same."""

    @classmethod
    def of_queue(
        cls, queue: str, state: str, rows: tuple[Row, ...], outlook: Outlook
    ) -> GangReason:
        return cls(f"queue {queue} {state}", rows, outlook, f"the queue {state}")


def wording_of(cause: Cause, pod: str = "the pod", placed: int = 0) -> GangReason:
    """Return the wording of a cause.

    `pod` is how it refers to the blocked pod, and `placed` the number of pods placed before it.
    """
    return _of_shortage(cause, pod, placed) or _of_queue(cause) or _of_members(cause, pod)


def no_node_wording(pod: str, evidence: Evidence) -> GangReason:
    """Return why one pod of a gang fits no node.

    Its outlook is never STAYS, because no autoscaler is simulated for a gang.
    """
    groups = evidence.funnel.groups
    by_node = evidence.causes.by_node
    short = evidence.funnel.causes(InsufficientResource, evidence.funnel.left)
    if not short or groups[-1].stage is not FunnelStage.CAPACITY:
        *others, last = groups
        reason = (
            f"{pod} fits no node, as {join_few_names(last.nodes)} "
            f"{describe_rejection(last, evidence)}"
        )
        outlook = None if last.stage.permanent else waiting_outlook(f"a node can take {pod}")
        return GangReason(reason, tuple(_node_rows(others, evidence)), outlook)

    def distance(node: str) -> tuple[bool, int, float]:
        lacking = [each for each in by_node[node] if isinstance(each, InsufficientResource)]
        too_small = any(each.requested > each.allocatable for each in lacking)
        return too_small, len(by_node[node]), short[node].short_by() / max(1, short[node].requested)

    node = min(short, key=distance)
    cause = short[node]
    others = [group for group in groups if node not in group.causes]
    unit = evidence.unit(cause.resource)
    usable = " that it may use" if others else ""
    free = unit.amount(max(0, cause.allocatable - cause.used))
    rows = (
        Row(Label.NEEDS, f"{unit.amount(cause.requested, needed=True)} for {pod}"),
        Row(Label.FREE, f"{free} would be left for it on {node}, which comes closest"),
        *_node_rows(others, evidence),
    )
    reason = f"no node{usable} has enough free {unit.noun} for {pod}"
    if any(not group.stage.permanent for group in others):
        reason = f"{pod} finds too {'few' if unit.is_gpu else 'little'} free {unit.noun}"
    has_room = waiting_outlook("the nodes have room for the whole gang")
    return GangReason(reason, rows, None if distance(node)[0] else has_room)


def _node_rows(groups: Sequence[RejectionGroup], evidence: Evidence) -> Iterator[Row]:
    for group in groups[-_MAX_OTHER_CAUSES:]:
        text = f"{evidence.nodes_in_words(group.nodes)} {describe_rejection(group, evidence)}"
        yield Row(Label.NODES, text, is_replayed=True)


def _of_shortage(cause: Cause, pod: str, placed: int) -> GangReason | None:
    with_gang = f"would be taken, counting {format_count(placed, 'pod')} of this gang"
    taken = with_gang if placed else "taken"
    match cause:
        case queues.QueueFull(queue=queue, shortages=shortages):
            state = f"has {_too_little(shortages)} left to admit it"
            rows = _needs(shortages, "the gang"), Row(Label.QUOTA, f"{_use(shortages)} taken")
            is_too_large = any(each.asked > each.limit for each in shortages)
            return GangReason.of_queue(
                queue, state, rows, STAYS if is_too_large else _QUEUE_HAS_ROOM
            )
        case queues.ClusterOvercommitted(shortages=shortages):
            reason = f"the cluster has {_too_little(shortages)} left to admit it"
            return GangReason(
                reason, tuple(_overcommitted(shortages)), waiting_outlook("other gangs end")
            )
        case queues.BeyondDeserved(queue=queue, shortages=shortages):
            limit = "limit for" if cause.at_most else "fair share of"
            state = f"would exceed its {limit} {_nouns(shortages)}"
            quota = Row(Label.QUOTA, f"{_use(shortages)} {taken}")
            return GangReason.of_queue(
                queue, state, (_needs(shortages, pod), quota), _QUEUE_HAS_ROOM
            )
        case queues.ClusterFull(shortages=shortages):
            reason = f"the cluster has {_too_little(shortages, 'free ')}"
            nodes = Row(Label.NODES, f"in all, {_use(shortages)} {taken}")
            outlook = waiting_outlook("the cluster has room for the whole gang")
            return GangReason(reason, (_needs(shortages, pod), nodes), outlook)
    return None


def _of_queue(cause: Cause) -> GangReason | None:
    match cause:
        case queues.QueueMissing(queue=queue):
            return GangReason(f"its queue {queue} does not exist", outlook=STAYS)
        case queues.QueueNotOpen(queue=queue, state=state):
            outlook = STAYS if state else None  # a new queue has no state yet
            return GangReason(f"its queue {queue} is {state or 'not open'}", outlook=outlook)
        case queues.QueueOverused(queue=queue):
            state = "already has its share of every resource"
            return GangReason.of_queue(queue, state, (), _QUEUE_HAS_ROOM)
        case queues.GroupMissing(group=""):
            outlook = waiting_outlook(
                "Volcano's controller creates one, which takes seconds if it runs"
            )
            return GangReason("it has no PodGroup yet", outlook=outlook)
        case queues.GroupMissing(group=group):
            return GangReason(f"Volcano has no PodGroup {group.rpartition('/')[2]}")
    return None


def _of_members(cause: Cause, pod: str) -> GangReason:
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
    first, *more = cause.clauses()
    return GangReason(first, tuple(Row(Label.WHY, clause) for clause in more))


def _unit(shortage: queues.QueueShortage) -> Unit:
    return Unit.of(shortage.resource, shortage.asked, (shortage.taken, shortage.limit))


def _nouns(shortages: Iterable[queues.QueueShortage]) -> str:
    return join_few_names([_unit(each).noun for each in shortages])


def _too_little(shortages: Sequence[queues.QueueShortage], adjective: str = "") -> str:
    return f"too {'few' if _unit(shortages[0]).is_gpu else 'little'} {adjective}{_nouns(shortages)}"


def _needs(shortages: Iterable[queues.QueueShortage], who: str) -> Row:
    amounts = [_unit(each).amount(each.asked, needed=True) for each in shortages]
    return Row(Label.NEEDS, f"{join_few_names(amounts)} for {who}")


def _use(shortages: Iterable[queues.QueueShortage]) -> str:
    """Return words such as "38 of 40 GPUs"."""
    units = ((_unit(each), each) for each in shortages)
    return join_few_names(
        [f"{unit.number(s.taken)} of {unit.amount(s.limit)}" for unit, s in units]
    )


def _overcommitted(shortages: Sequence[queues.QueueShortage]) -> Iterator[Row]:
    yield _needs(shortages, "the gang")
    free = [_unit(each).amount(each.limit) for each in shortages]
    yield Row(Label.FREE, f"{join_few_names(free)}, up to Volcano's overcommit limit")
    if taken := [_unit(each).amount(each.taken) for each in shortages if each.taken]:
        yield Row(
            Label.USED_BY, f"admitted gangs that still wait claim {join_few_names(taken)} of that"
        )
