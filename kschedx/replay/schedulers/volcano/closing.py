"""The phases and conditions that a session writes to the cluster when it closes.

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
    COMPLETED,
    HOLDING,
    SCHEDULED,
    JobInfo,
    Task,
    TaskStatus,
    TransactionContext,
)
from kschedx.replay.schedulers.volcano.session import Session
from kschedx.replay.schedulers.volcano.wording import ReasonCache

UNSCHEDULABLE: Final = "Unschedulable"
_REPORTED: Final = (TaskStatus.ALLOCATED, TaskStatus.PENDING, TaskStatus.PIPELINED)


class UnschedulableCondition(Record):
    """The PodScheduled=False condition that a Volcano session writes to a pod."""

    reason: str
    message: str
    nominated: str = ""
    """The node that is also written to the pod's status.nominatedNodeName, if any."""


class Closing(Record):
    """The statuses that a session writes to its PodGroups and pods."""

    groups: Mapping[str, PodGroupStatus] = field(default_factory=dict)
    pods: Mapping[str, UnschedulableCondition] = field(default_factory=dict)
    """The PodScheduled conditions that have changed, by pod key."""
    messages: Mapping[str, str] = field(default_factory=dict)
    """Volcano's status message for each job, by job key."""


def close(session: Session) -> Closing:
    """Close the session, and return the statuses and conditions that it writes."""
    groups: dict[str, PodGroupStatus] = {}
    pods: dict[str, UnschedulableCondition] = {}
    messages = {}
    gang = session.plugin("gang") is not None
    reasons = ReasonCache()
    for job in session.jobs.values():
        errors = {
            uid: fit_errors.text(reasons)
            for uid, fit_errors in session.fit_errors.get(job.key, {}).items()
        }
        text = messages[job.key] = _fit_error(job, errors)
        condition = _gang_condition(job, text) if gang and job.tasks else None
        groups[job.key] = _group_status(job, condition)
        for task in job.tasks.values():
            if task.status not in _REPORTED or task.gated:
                continue
            report = _reason(task, errors)
            report = replace(report, message=report.message or text)
            if _is_new(task, report):
                pods[task.key] = report
    return Closing(groups, pods, messages)


def _fit_error(job: JobInfo, errors: Mapping[str, str]) -> str:
    """Return Volcano's message about whether a job is ready and why its tasks are pending.

    `errors` holds the messages of its tasks that fit no node, by task UID.
    """
    counts = [f"{len(tasks)} {status.value}" for status, tasks in job.by_status.items() if tasks]
    counts.append(f"{job.min_available} minAvailable")
    ready = "pod group is ready" if job.ready else "pod group is not ready"
    text = f"{ready}, {', '.join(sorted(counts))}"
    pending = job.by_status[TaskStatus.PENDING].values()
    if pending:
        found = Counter(_reason(task, errors).reason for task in pending)
        text += f"; Pending: {', '.join(sorted(f'{n} {reason}' for reason, n in found.items()))}"
    for uid, error in errors.items():
        return f"{text}. Origin reason is {job.tasks[uid].view.name}: {error}"
    return text


def _reason(task: Task, errors: Mapping[str, str]) -> UnschedulableCondition:
    """Return the reason and message for the PodScheduled condition of a task's pod.

    The message is empty if there is nothing specific to say about this task. The message of the
    task's job is then used instead.
    """
    now = task.last or TransactionContext(task.status, task.node, task.evicted)
    if now.status is TaskStatus.ALLOCATED:
        place = f"Pod {task.key} can possibly be assigned to {now.node}"
        return UnschedulableCondition("Schedulable", f"{place}, once minAvailable is satisfied")
    if now.status is TaskStatus.PIPELINED:
        place = f"Pod {task.key} can possibly be assigned to {now.node}"
        text = f"{place}, once resource is released and minAvailable is satisfied"
        return UnschedulableCondition(UNSCHEDULABLE, text, now.node if now.evicted else "")
    if now.status is TaskStatus.PENDING:
        return UnschedulableCondition(UNSCHEDULABLE, errors.get(task.uid, ""))
    return UnschedulableCondition(now.status.value, "")


def _is_new(task: Task, report: UnschedulableCondition) -> bool:
    pod = task.view.pod
    if report.nominated and report.nominated != pod.status.nominated_node_name:
        return True
    known = pod.condition("PodScheduled")
    return known is None or (known.status, known.reason, known.message) != (
        "False",
        report.reason,
        report.message,
    )


def _gang_condition(job: JobInfo, text: str) -> PodGroupCondition | None:
    if job.ready:
        reason = "tasks in gang are ready to be scheduled"
        return PodGroupCondition(type="Scheduled", status="True", reason=reason)
    leaving = sum(bool(task.node) for task in job.by_status[TaskStatus.RELEASING].values())
    waiting = job.by_status[TaskStatus.PENDING] or job.by_status[TaskStatus.PIPELINED]
    if leaving and not waiting and job.count(SCHEDULED) + leaving >= job.min_available:
        return None
    placed = job.ready_count + sum(
        task.last is not None and task.last.status in HOLDING
        for task in job.by_status[TaskStatus.PENDING].values()
    )
    missing = job.min_available - placed
    return PodGroupCondition(
        type=UNSCHEDULABLE,
        status="True",
        reason="NotEnoughResources",
        message=f"{missing}/{len(job.tasks)} tasks in gang unschedulable: {text}",
    )


def _group_status(job: JobInfo, condition: PodGroupCondition | None) -> PodGroupStatus:
    conditions = list(without_times(job.group.status).conditions)
    if condition is not None:
        places = [n for n, existing in enumerate(conditions) if existing.type == condition.type]
        if places:
            conditions[places[0]] = condition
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
    if job.by_status[TaskStatus.RUNNING] and unschedulable:
        return "Unknown"
    leaving = sum(bool(task.node) for task in job.by_status[TaskStatus.RELEASING].values())
    scheduled = job.count(SCHEDULED) + leaving
    if scheduled >= job.min_available:
        return "Completed" if scheduled == job.count(COMPLETED) else "Running"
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
