"""Conversion of a session's results into the Batch that the rest of kschedx reads."""

from collections import Counter
from collections.abc import Iterator

from kschedx.base.record import replace
from kschedx.model.api.quantity import scheduler_amount
from kschedx.model.api.volcano import Queue
from kschedx.replay.engine.batch import Batch, BatchEviction, Group, GroupMember, QueueState
from kschedx.replay.engine.causes.cause import Cause, SnapshotLacks
from kschedx.replay.engine.causes.never_tried import SchedulingGated
from kschedx.replay.engine.causes.queues import (
    BeyondDeserved,
    ClusterFull,
    GroupIncomplete,
    GroupNotAdmitted,
    OtherMemberFailed,
    QueueMissing,
    QueueOverused,
    RoomNotFreeYet,
)
from kschedx.replay.schedulers.volcano.closing import Closing
from kschedx.replay.schedulers.volcano.jobs import HOLDING, JobInfo, Task, TaskStatus
from kschedx.replay.schedulers.volcano.plugins.queues import QueueAccount
from kschedx.replay.schedulers.volcano.resources import Resources, unit_amount
from kschedx.replay.schedulers.volcano.session import Session

_PENDING = "Pending"


def queue_states(session: Session) -> dict[str, QueueState]:
    """Return the initial state of each queue. Call this before the session's actions run."""
    capacity = session.plugin("capacity")
    plugin = capacity or session.plugin("proportion")
    accounts: dict[str, QueueAccount] = getattr(plugin, "accounts", {})
    return {
        name: _queue_state(queue, accounts.get(name), session, lends=capacity is not None)
        for name, queue in session.queues.items()
    }


def _queue_state(
    queue: Queue, account: QueueAccount | None, session: Session, *, lends: bool
) -> QueueState:
    spec = queue.spec
    state = QueueState(
        queue.name,
        weight=spec.weight,
        priority=spec.priority,
        state=queue.status.state,
        reclaimable=spec.reclaimable,
        parent=spec.parent,
        capability={
            name: scheduler_amount(name, quantity) for name, quantity in spec.capability.items()
        }
        or None,
        guarantee=Resources.of(spec.guarantee.resource).amounts(),
    )
    if account is None:
        held = Resources()
        asked = Resources()
        for job in session.jobs.values():
            if job.queue == queue.name:
                held.add(job.allocated)
                asked.add(job.allocated)
                for task in job.pending():
                    asked.add(task.request)
        return replace(state, allocated=held.amounts(), request=asked.amounts())
    return replace(
        state,
        at_most=account.at_most.amounts(),
        deserved=account.deserved.amounts(),
        limit=(account.at_most if lends else account.deserved).amounts(),
        allocated=account.allocated.amounts(),
        request=account.request.amounts(),
        inqueue=account.inqueue.amounts(),
        share=account.share,
    )


def batch_of(session: Session, closing: Closing, queues: dict[str, QueueState]) -> Batch:
    """Collect the results of a finished Volcano session in a Batch, which reports read.

    `queues` holds the state of each queue before the session, as returned by `queue_states`.
    """
    groups = {job.key: _group(job, session, closing) for job in session.jobs.values()}
    queues_read = session.cluster.snapshot.read(Queue)
    for key, group in session.ignored.items():
        missing: Cause = QueueMissing(group.spec.queue)
        if not queues_read:
            missing = SnapshotLacks.named("Queue", group.spec.queue)
        phase = group.status.phase or _PENDING
        groups[key] = Group(
            key,
            group.spec.queue,
            0,
            group.spec.min_member,
            None,
            phase,
            phase,
            not_admitted=(missing,),
        )
    phases: dict[str, Counter[str]] = {name: Counter() for name in queues}
    for pod_group in groups.values():
        if pod_group.queue in phases:
            phases[pod_group.queue][pod_group.phase] += 1
    by_groups = tuple(_unmodelled_features(session))
    return Batch(
        queues={name: replace(queue, phases=dict(phases[name])) for name, queue in queues.items()},
        groups=groups,
        binds=dict(session.binds),
        evictions=tuple(
            BatchEviction(task.key, reason, for_task.key if for_task is not None else "")
            for task, reason, for_task in session.evictions
        ),
        by_chance=session.by_chance,
        not_modelled=(*session.configuration.not_modelled, *by_groups),
        may_refuse=(*session.configuration.may_refuse, *by_groups),
        may_evict=session.configuration.gang_evictions,
        assumed=session.configuration.assumed,
    )


def _unmodelled_features(session: Session) -> Iterator[str]:
    specs = [job.group.spec for job in session.jobs.values()]
    if any(spec.network_topology is not None for spec in specs):
        yield "network topologies (HyperNodes)"
    if any(spec.sub_group_policy for spec in specs):
        yield "sub-groups"
    if any(queue.spec.parent not in ("", "root") for queue in session.queues.values()):
        yield "queues below other queues"


def _group(job: JobInfo, session: Session, closing: Closing) -> Group:
    refused = session.refused.get(job.key)
    phase = closing.groups[job.key].phase
    waits: list[Cause] = []
    if refused is None and phase not in ("Running", "Completed"):
        invalid = session.job_valid(job)
        if invalid is not None:
            waits.append(invalid)
        elif job.pending() and job.queue in session.overused_queues and not _tried(job, session):
            waits.append(QueueOverused(job.queue))
    return Group(
        job.key,
        job.queue,
        job.priority,
        job.min_available,
        None if job.min_resources is None else job.min_resources.amounts(),
        phase_before=job.group.status.phase or _PENDING,
        phase=phase,
        members=tuple(_member(task, job, session) for task in job.tasks.values()),
        not_admitted=(refused,) if refused is not None else (),
        waits=tuple(waits),
        message=closing.messages[job.key],
    )


def _tried(job: JobInfo, session: Session) -> bool:
    """Return whether the allocate action has tried any of the job's tasks."""
    return bool(session.fit_errors.get(job.key)) or any(
        uid in session.held_back or task.last is not None for uid, task in job.tasks.items()
    )


def _member(task: Task, job: JobInfo, session: Session) -> GroupMember:
    status = task.status
    node = task.node
    if status is TaskStatus.PENDING and task.last is not None:  # planned, but its gang cannot start
        status = task.last.status
        node = task.last.node
    errors = session.fit_errors.get(job.key, {}).get(task.uid)
    if task.status is TaskStatus.PIPELINED and not _gets_room(task, job, session):
        status = TaskStatus.PENDING
        node = ""
    return GroupMember(
        task.key,
        status.value,
        node,
        session.ties.get(task.uid, ()),
        tuple(_causes(task, status, job, session)),
        errors.traces if errors is not None else {},
    )


def _gets_room(task: Task, job: JobInfo, session: Session) -> bool:
    """Return whether a pipelined task waits for pods that really leave.

    After preempt has undone an eviction, its filters overlook that pod. It then pipelines a task
    beside a pod that the task must avoid, in every session, and never evicts or binds.
    """
    if any(gone.node == task.node or (by and by.job is job) for gone, _, by in session.evictions):
        return True
    leaves = any(t.status is TaskStatus.RELEASING for t in session.nodes[task.node].tasks.values())
    return leaves and task.uid not in session.fit_errors.get(job.key, ())


def _causes(task: Task, status: TaskStatus, job: JobInfo, session: Session) -> Iterator[Cause]:
    """Yield the reasons why an unbound task does not start, such as a scheduling gate.

    Rejections by individual nodes are not included.
    """
    if task.node and task.status in HOLDING and task.status is not TaskStatus.ALLOCATED:
        return
    if task.status in (TaskStatus.SUCCEEDED, TaskStatus.FAILED, TaskStatus.RELEASING):
        return
    placed = sum(
        member.status in HOLDING or member.status is TaskStatus.PIPELINED or member.last is not None
        for member in job.tasks.values()
    )
    failed = [job.tasks[uid].key for uid in session.fit_errors.get(job.key, ())]
    held = session.held_back.get(task.uid)
    if task.gated:
        yield SchedulingGated(tuple(gate.name for gate in task.view.pod.spec.scheduling_gates))
    elif job.not_enqueued:
        yield GroupNotAdmitted(job.key)
    elif status is TaskStatus.PIPELINED:
        yield RoomNotFreeYet(task.node or (task.last.node if task.last is not None else ""))
    elif status is TaskStatus.ALLOCATED:
        yield GroupIncomplete(job.key, placed, job.min_available)
    elif held is not None:
        yield _blame_full_cluster(held, session)
    elif failed and task.key not in failed:
        yield OtherMemberFailed(tuple(failed))


def _blame_full_cluster(cause: Cause, session: Session) -> Cause:
    """Blame the full cluster, not the queue, if a queue's share is already the whole cluster.

    A BeyondDeserved cause ("the queue would exceed its share") becomes ClusterFull if that holds
    for every lacking resource. Other causes are returned unchanged.
    """
    if isinstance(cause, BeyondDeserved) and all(
        each.limit >= unit_amount(each.resource, session.total.get(each.resource))
        for each in cause.shortages
    ):
        return ClusterFull(cause.shortages)
    return cause
