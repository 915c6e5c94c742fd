"""Turn a finished Volcano session (scheduling cycle) into the `Batch` that reports are built from.

A `Batch` has the state of every queue, PodGroup ("job") and pod ("task"). It also has what Volcano
itself does not publish: a typed "cause" for each group or pod that does not start, such as a queue
that has used up its share. A "pipelined" task has reserved room on a node, and waits for
terminating pods to free it. `task.last` is the task's last placement or eviction that the session
has undone, or None.
"""

from collections import Counter
from collections.abc import Iterator

from kschedx.base.record import replace
from kschedx.model.api.quantity import scheduler_amount
from kschedx.model.api.volcano import Queue
from kschedx.replay.engine.batch import Batch, BatchEviction, Group, GroupMember, QueueState
from kschedx.replay.engine.causes.cause import Cause, SnapshotLacks
from kschedx.replay.engine.causes.never_tried import SchedulingGated
from kschedx.replay.engine.causes.queues import (
    ClusterFull,
    GroupIncomplete,
    GroupNotAdmitted,
    OtherMemberFailed,
    QueueMissing,
    QueueOverused,
    QueueShareExceeded,
    RoomNotFreeYet,
)
from kschedx.replay.schedulers.volcano.closing import WrittenStatuses
from kschedx.replay.schedulers.volcano.jobs import ALLOCATED_STATUSES, JobInfo, Task, TaskStatus
from kschedx.replay.schedulers.volcano.placing import LastingRejections
from kschedx.replay.schedulers.volcano.plugins.queues import QueueAccount
from kschedx.replay.schedulers.volcano.resources import Resources, to_kschedx_units
from kschedx.replay.schedulers.volcano.session import Session

_PENDING = "Pending"
"""The phase to report for a PodGroup whose status has none yet."""


def queue_states(session: Session) -> dict[str, QueueState]:
    """Return the initial state of each queue. Call this before the session's actions run."""
    capacity = session.plugin("capacity")
    plugin = capacity or session.plugin("proportion")
    # Only these two plugins keep accounts for the queues, and a configuration may have neither.
    accounts: dict[str, QueueAccount] = getattr(plugin, "accounts", {})
    return {
        name: _queue_state(queue, accounts.get(name), session, may_borrow=capacity is not None)
        for name, queue in session.queues.items()
    }


def _queue_state(
    queue: Queue, account: QueueAccount | None, session: Session, *, may_borrow: bool
) -> QueueState:
    """Return the settings and the resource usage of one queue.

    `account` is None if no plugin computes shares. `may_borrow` tells whether the queue may use
    more than its deserved share.
    """
    spec = queue.spec
    capability = {
        name: scheduler_amount(name, quantity) for name, quantity in spec.capability.items()
    }
    state = QueueState(
        queue.name,
        weight=spec.weight,
        priority=spec.priority,
        state=queue.status.state,
        reclaimable=spec.reclaimable,
        parent=spec.parent,
        capability=capability or None,
        guarantee=Resources.of(spec.guarantee.resource).amounts(),
    )
    if account is None:
        allocated = Resources()
        requested = Resources()
        for job in session.jobs.values():
            if job.queue == queue.name:
                allocated.add(job.allocated)
                requested.add(job.allocated)
                for task in job.pending_tasks():
                    requested.add(task.request)
        return replace(state, allocated=allocated.amounts(), request=requested.amounts())
    limit = account.hard_limit if may_borrow else account.deserved
    return replace(
        state,
        hard_limit=account.hard_limit.amounts(),
        deserved=account.deserved.amounts(),
        limit=limit.amounts(),
        allocated=account.allocated.amounts(),
        request=account.request.amounts(),
        inqueue=account.inqueue.amounts(),
        share=account.share,
    )


def batch_of(session: Session, closing: WrittenStatuses, queues: dict[str, QueueState]) -> Batch:
    """Collect the results of a finished Volcano session in a Batch, which reports read.

    `queues` holds the state of each queue before the session, as returned by `queue_states`.
    """
    lasting = LastingRejections(session)
    groups = {
        job.key: _group_result(job, session, closing, lasting) for job in session.jobs.values()
    }
    queues_read = session.cluster.snapshot.was_read(Queue)
    # Volcano silently ignores a PodGroup whose queue does not exist. The Batch says so instead.
    for key, group in session.groups_without_queue.items():
        missing: Cause = QueueMissing(group.spec.queue)
        if not queues_read:
            missing = SnapshotLacks.for_object("Queue", group.spec.queue)
        phase = group.status.phase or _PENDING
        groups[key] = Group(
            key,
            group.spec.queue,
            priority=0,
            min_member=group.spec.min_member,
            min_resources=None,
            phase_before=phase,
            phase=phase,
            not_admitted_causes=(missing,),
        )
    phases: dict[str, Counter[str]] = {name: Counter() for name in queues}
    for pod_group in groups.values():
        if pod_group.queue in phases:
            phases[pod_group.queue][pod_group.phase] += 1
    queue_features = tuple(_unmodelled_queue_features(session))
    unmodelled_features = (*_unmodelled_group_features(session), *queue_features)
    # Of the plugins that model queues, only capacity looks at a queue's parent.
    admitting_features = queue_features if session.configuration.has_hierarchy("capacity") else ()
    if session.configuration.plugin("resourcequota"):
        admitting_features = (*admitting_features, "resourcequota")
    return Batch(
        queues={
            name: replace(queue, group_count_by_phase=dict(phases[name]))
            for name, queue in queues.items()
        },
        groups=groups,
        binds=dict(session.binds),
        evictions=tuple(
            BatchEviction(task.key, reason, for_task.key if for_task is not None else "")
            for task, reason, for_task in session.evictions
        ),
        actions=session.configuration.actions,
        depends_on_chance=session.depends_on_chance,
        not_modelled=(*session.configuration.not_modelled, *unmodelled_features),
        unmodelled_blocking_features=(
            *session.configuration.unmodelled_blockers,
            *unmodelled_features,
        ),
        unmodelled_admitting_features=admitting_features,
        unmodelled_evicting_features=session.configuration.gang_eviction_actions,
        default_config_reason=session.configuration.default_config_reason,
    )


def _unmodelled_group_features(session: Session) -> Iterator[str]:
    """Yield the features that the cluster's PodGroups use and kschedx does not model."""
    specs = [job.group.spec for job in session.jobs.values()]
    if any(spec.network_topology is not None for spec in specs):
        yield "network topologies (HyperNodes)"
    if any(spec.sub_group_policy for spec in specs):
        yield "sub-groups"


def _unmodelled_queue_features(session: Session) -> Iterator[str]:
    """Yield the features that the cluster's queues use and kschedx does not model."""
    if any(queue.spec.parent not in ("", "root") for queue in session.queues.values()):
        yield "queues below other queues"
    root = session.queues.get("root")
    if root and root.spec.capability and session.configuration.has_hierarchy("capacity"):
        yield "the capability of queue root"


def _group_result(
    job: JobInfo, session: Session, closing: WrittenStatuses, lasting: LastingRejections
) -> Group:
    """Return a PodGroup's state after the session, with the causes that keep it from starting."""
    enqueue_refusal = session.enqueue_refusals.get(job.key)
    phase = closing.groups[job.key].phase
    waits: list[Cause] = []
    if enqueue_refusal is None and phase not in ("Running", "Completed"):
        invalid = session.job_valid(job)
        if invalid is not None:
            waits.append(invalid)
        elif _was_skipped_with_its_queue(job, session):
            waits.append(QueueOverused(job.queue))
    return Group(
        job.key,
        job.queue,
        job.priority,
        job.min_available,
        None if job.min_resources is None else job.min_resources.amounts(),
        phase_before=job.group.status.phase or _PENDING,
        phase=phase,
        members=tuple(_member_result(task, job, session, lasting) for task in job.tasks.values()),
        not_admitted_causes=(enqueue_refusal,) if enqueue_refusal is not None else (),
        waiting_causes=tuple(waits),
        message=closing.messages[job.key],
    )


def _was_skipped_with_its_queue(job: JobInfo, session: Session) -> bool:
    """Return whether the job's pending tasks were never tried, because its queue is overused."""
    if not job.pending_tasks() or job.queue not in session.overused_queues:
        return False
    was_tried = bool(session.fit_errors.get(job.key)) or any(
        uid in session.queue_refusals or task.last is not None for uid, task in job.tasks.items()
    )
    return not was_tried


def _member_result(
    task: Task, job: JobInfo, session: Session, lasting: LastingRejections
) -> GroupMember:
    """Return the state of one pod of a PodGroup after the session."""
    status = task.status
    node = task.node
    if status is TaskStatus.PENDING and task.last is not None:
        # The task had found a node, but that was undone because its gang cannot start.
        status = task.last.status
        node = task.last.node
    errors = session.fit_errors.get(job.key, {}).get(task.uid)
    if task.status is TaskStatus.PIPELINED and not _will_get_room(task, job, session):
        status = TaskStatus.PENDING
        node = ""
    traces = errors.traces if errors is not None else {}
    lacks_share = isinstance(session.queue_refusals.get(task.uid), QueueShareExceeded)
    if not node and not task.gated and (traces or lacks_share):
        traces = lasting.of(task) or traces
    return GroupMember(
        task.key,
        status.value,
        node,
        tied_nodes=session.ties.get(task.uid, ()),
        causes=tuple(_why_not_started(task, status, job, session)),
        traces=traces,
    )


def _will_get_room(task: Task, job: JobInfo, session: Session) -> bool:
    """Return whether a pipelined task waits for pods that really leave its node.

    A quirk of Volcano can make a task wait forever. After the preempt action has undone a pod's
    eviction, the filters no longer see that pod. The action may then pipeline a task beside a pod
    that the task must avoid. This repeats in every session, and nothing is evicted or bound.
    """
    # Room is on its way if the session evicts a pod from the task's node, or for the task's job.
    for victim, _, evictor in session.evictions:
        if victim.node == task.node or (evictor is not None and evictor.job is job):
            return True
    node_tasks = session.nodes[task.node].tasks.values()
    # Otherwise a pod must be leaving already, and no attempt may have found that the task fits
    # no node.
    has_terminating_pod = any(other.status is TaskStatus.RELEASING for other in node_tasks)
    return has_terminating_pod and task.uid not in session.fit_errors.get(job.key, ())


def _why_not_started(
    task: Task, status: TaskStatus, job: JobInfo, session: Session
) -> Iterator[Cause]:
    """Yield the reason why an unbound task does not start, such as a scheduling gate.

    `status` is the status to report, which differs from `task.status` if, for example, the task's
    placement was undone. Rejections by individual nodes are not included.
    """
    is_bound = (
        task.node and task.status in ALLOCATED_STATUSES and task.status is not TaskStatus.ALLOCATED
    )
    if is_bound:
        return
    if task.status in (TaskStatus.SUCCEEDED, TaskStatus.FAILED, TaskStatus.RELEASING):
        return
    placed_count = sum(
        member.status in ALLOCATED_STATUSES
        or member.status is TaskStatus.PIPELINED
        or member.last is not None
        for member in job.tasks.values()
    )
    failed_pods = [job.tasks[uid].key for uid in session.fit_errors.get(job.key, ())]
    queue_refusal = session.queue_refusals.get(task.uid)
    if task.gated:
        yield SchedulingGated(tuple(gate.name for gate in task.view.pod.spec.scheduling_gates))
    elif job.not_enqueued:
        yield GroupNotAdmitted(job.key)
    elif status is TaskStatus.PIPELINED:
        yield RoomNotFreeYet(task.node or (task.last.node if task.last is not None else ""))
    elif status is TaskStatus.ALLOCATED:
        yield GroupIncomplete(job.key, placed_count, job.min_available)
    elif queue_refusal is not None:
        yield _blame_full_cluster(queue_refusal, session)
    elif failed_pods and task.key not in failed_pods:
        yield OtherMemberFailed(tuple(failed_pods))


def _blame_full_cluster(cause: Cause, session: Session) -> Cause:
    """Blame the full cluster, not the queue, if a queue's share is already the whole cluster.

    A QueueShareExceeded cause becomes ClusterFull if the share is the whole cluster for every
    lacking resource. Other causes are returned unchanged.
    """
    if not isinstance(cause, QueueShareExceeded):
        return cause
    for shortage in cause.shortages:
        cluster_total = to_kschedx_units(shortage.resource, session.total.get(shortage.resource))
        if shortage.limit < cluster_total:
            return cause
    return ClusterFull(cause.shortages)
