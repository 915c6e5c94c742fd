"""The statuses and messages that Volcano writes to PodGroups and pods at the end of a session.

A session is one scheduling cycle. Volcano calls a PodGroup a "job", and a pod a "task". This module
computes what a user would see with `kubectl describe`: each PodGroup's phase, and texts such as
"1/3 tasks in gang unschedulable: pod group is not ready, 3 Pending, 3 minAvailable".

A job is `ready` if enough of its tasks have a node for it to start. A PIPELINED task has reserved
room that terminating pods still hold. `task.last` is the task's last step that was undone, or None.

Upstream: pkg/scheduler/framework/session.go (closeSession, jobStatus), job_updater.go,
cache/cache.go (RecordJobStatusEvent), api/job_info.go (FitError, TaskSchedulingReason),
plugins/gang (OnSessionClose) (v1.15).
Differences: none.
"""

from collections import Counter
from collections.abc import Mapping
from typing import Final

from kschedx.base.record import Record, field, replace
from kschedx.model.api.volcano import PodGroupCondition, PodGroupStatus
from kschedx.replay.schedulers.volcano.jobs import (
    ALLOCATED_STATUSES,
    COMPLETED_STATUSES,
    SCHEDULED_STATUSES,
    JobInfo,
    Task,
    TaskStatus,
    TransactionContext,
)
from kschedx.replay.schedulers.volcano.session import Session
from kschedx.replay.schedulers.volcano.wording import ReasonCache

UNSCHEDULABLE: Final = "Unschedulable"
_REPORTED_STATUSES: Final = (TaskStatus.ALLOCATED, TaskStatus.PENDING, TaskStatus.PIPELINED)
"""The statuses of the tasks whose pods get a PodScheduled=False condition."""


class UnschedulableCondition(Record):
    """The PodScheduled=False condition that a Volcano session writes to a pod."""

    reason: str
    message: str
    nominated: str = ""
    """The node that is also written to the pod's status.nominatedNodeName, if any."""


class WrittenStatuses(Record):
    """The statuses that a session writes to its PodGroups and pods."""

    groups: Mapping[str, PodGroupStatus] = field(default_factory=dict)
    """The new status of each PodGroup, by "namespace/name"."""
    pods: Mapping[str, UnschedulableCondition] = field(default_factory=dict)
    """The PodScheduled conditions that have changed, by pod key."""
    messages: Mapping[str, str] = field(default_factory=dict)
    """Volcano's status message for each job, by job key."""


def close_session(session: Session) -> WrittenStatuses:
    """Close the session, and return the statuses and conditions that it writes."""
    groups: dict[str, PodGroupStatus] = {}
    pods: dict[str, UnschedulableCondition] = {}
    messages: dict[str, str] = {}
    # Only the gang plugin writes conditions to PodGroups.
    has_gang_plugin = session.plugin("gang") is not None
    reason_cache = ReasonCache()
    for job in session.jobs.values():
        errors = {
            uid: fit_errors.text(reason_cache)
            for uid, fit_errors in session.fit_errors.get(job.key, {}).items()
        }
        job_message = _job_message(job, errors)
        messages[job.key] = job_message
        condition = _gang_condition(job, job_message) if has_gang_plugin and job.tasks else None
        groups[job.key] = _group_status(job, condition)
        for task in job.tasks.values():
            # A gated pod keeps the SchedulingGated condition that the API server gave it.
            if task.status not in _REPORTED_STATUSES or task.gated:
                continue
            pod_condition = _pod_condition(task, errors)
            pod_condition = replace(pod_condition, message=pod_condition.message or job_message)
            if _changes_pod_status(task, pod_condition):
                pods[task.key] = pod_condition
    return WrittenStatuses(groups, pods, messages)


def _job_message(job: JobInfo, errors: Mapping[str, str]) -> str:
    """Return Volcano's message about whether a job is ready and why its tasks are pending.

    `errors` holds the messages of its tasks that fit no node, by task UID.
    """
    counts = [f"{len(tasks)} {status.value}" for status, tasks in job.by_status.items() if tasks]
    counts.append(f"{job.min_available} minAvailable")
    readiness = "pod group is ready" if job.ready else "pod group is not ready"
    text = f"{readiness}, {', '.join(sorted(counts))}"
    pending = job.by_status[TaskStatus.PENDING].values()
    if pending:
        reasons = Counter(_pod_condition(task, errors).reason for task in pending)
        reason_counts = sorted(f"{count} {reason}" for reason, count in reasons.items())
        text += f"; Pending: {', '.join(reason_counts)}"
    if errors:
        # Volcano quotes the error of only one task.
        uid, error = next(iter(errors.items()))
        text += f". Origin reason is {job.tasks[uid].view.name}: {error}"
    return text


def _pod_condition(task: Task, errors: Mapping[str, str]) -> UnschedulableCondition:
    """Return the reason and message for the PodScheduled condition of a task's pod.

    The message is empty if there is nothing specific to say about this task. The message of the
    task's job is then used instead.
    """
    # If the task's placement was undone, the message tells where the task would have gone.
    placement = task.last or TransactionContext(task.status, task.node, task.evicted)
    if placement.status is TaskStatus.ALLOCATED:
        return UnschedulableCondition(
            "Schedulable",
            f"Pod {task.key} can possibly be assigned to {placement.node}, "
            "once minAvailable is satisfied",
        )
    if placement.status is TaskStatus.PIPELINED:  # it waits for terminating pods to free its node
        return UnschedulableCondition(
            UNSCHEDULABLE,
            f"Pod {task.key} can possibly be assigned to {placement.node}, "
            "once resource is released and minAvailable is satisfied",
            # The pod is nominated only if other pods were evicted for it.
            nominated=placement.node if placement.evicted else "",
        )
    if placement.status is TaskStatus.PENDING:
        return UnschedulableCondition(UNSCHEDULABLE, errors.get(task.uid, ""))
    return UnschedulableCondition(placement.status.value, "")


def _changes_pod_status(task: Task, condition: UnschedulableCondition) -> bool:
    """Return whether writing the condition would change the status of the task's pod."""
    pod = task.view.pod
    if condition.nominated and condition.nominated != pod.status.nominated_node_name:
        return True
    current = pod.condition("PodScheduled")
    return (
        current is None
        or current.status != "False"
        or current.reason != condition.reason
        or current.message != condition.message
    )


def _gang_condition(job: JobInfo, job_message: str) -> PodGroupCondition | None:
    """Return the condition that the gang plugin writes to the PodGroup; None if it writes none."""
    if job.ready:
        return PodGroupCondition(
            type="Scheduled", status="True", reason="tasks in gang are ready to be scheduled"
        )
    # A job that is below its minimum only because its pods are shutting down is not unschedulable.
    terminating = _count_terminating(job)
    waiting = job.by_status[TaskStatus.PENDING] or job.by_status[TaskStatus.PIPELINED]
    if (
        terminating
        and not waiting
        and job.count(SCHEDULED_STATUSES) + terminating >= job.min_available
    ):
        return None
    # Tasks that had found a node before the gang's placement was undone do not count as missing.
    undone = sum(
        task.last is not None and task.last.status in ALLOCATED_STATUSES
        for task in job.by_status[TaskStatus.PENDING].values()
    )
    missing = job.min_available - job.ready_count - undone
    return PodGroupCondition(
        type=UNSCHEDULABLE,
        status="True",
        reason="NotEnoughResources",
        message=f"{missing}/{len(job.tasks)} tasks in gang unschedulable: {job_message}",
    )


def _count_terminating(job: JobInfo) -> int:
    """Return the number of the job's pods that are terminating on a node."""
    return sum(bool(task.node) for task in job.by_status[TaskStatus.RELEASING].values())


def _group_status(job: JobInfo, condition: PodGroupCondition | None) -> PodGroupStatus:
    """Return the PodGroup's new status. `condition` replaces an old one of the same type."""
    conditions = list(without_times(job.group.status).conditions)
    if condition is not None:
        types = [existing.type for existing in conditions]
        if condition.type in types:
            conditions[types.index(condition.type)] = condition
        else:
            conditions.append(condition)
    unschedulable = condition is not None and condition.type == UNSCHEDULABLE
    return PodGroupStatus(
        phase=_phase(job, unschedulable=unschedulable),
        conditions=tuple(conditions),
        running=len(job.by_status[TaskStatus.RUNNING]),
        succeeded=len(job.by_status[TaskStatus.SUCCEEDED]),
        failed=len(job.by_status[TaskStatus.FAILED]),
    )


def _phase(job: JobInfo, *, unschedulable: bool) -> str:
    """Return the PodGroup's new phase.

    `unschedulable` tells whether this session has given it an Unschedulable condition.
    """
    if job.by_status[TaskStatus.RUNNING] and unschedulable:
        return "Unknown"  # Volcano's phase for a gang that runs only in part
    scheduled = job.count(SCHEDULED_STATUSES) + _count_terminating(job)
    if scheduled >= job.min_available:
        return "Completed" if scheduled == job.count(COMPLETED_STATUSES) else "Running"
    return "Inqueue" if job.phase == "Inqueue" else "Pending"


def without_times(status: PodGroupStatus) -> PodGroupStatus:
    """Return a PodGroup status without timestamps, which do not count as a change."""
    conditions = tuple(
        PodGroupCondition(
            type=condition.type,
            status=condition.status,
            reason=condition.reason,
            message=condition.message,
        )
        for condition in status.conditions
    )
    return replace(status, conditions=conditions)
