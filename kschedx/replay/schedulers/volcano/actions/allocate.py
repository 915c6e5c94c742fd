"""Volcano's allocate action, which assigns pods to nodes, a whole gang at a time.

The tasks (pods) of a job (PodGroup) are placed tentatively in a `Statement`, which is a
transaction. They are bound only if the job becomes "ready", that is, if at least `minMember` of
them have a node. A task that fits only once terminating pods are gone is "pipelined": it reserves
the room, but is not bound in this session.

Upstream: pkg/scheduler/actions/allocate/allocate.go (v1.15).
Differences: network topologies and sub-jobs are not modelled.
"""

from kschedx.replay.schedulers.volcano.agenda import Agenda
from kschedx.replay.schedulers.volcano.heap import Heap
from kschedx.replay.schedulers.volcano.jobs import READY_STATUSES, JobInfo, Task, TaskStatus
from kschedx.replay.schedulers.volcano.nodes import NodeInfo
from kschedx.replay.schedulers.volcano.placing import (
    NodeSearch,
    best_node,
    filter_with_resources,
    nodes_with_idle_resources,
)
from kschedx.replay.schedulers.volcano.session import Session
from kschedx.replay.schedulers.volcano.statement import Statement
from kschedx.replay.schedulers.volcano.wording import FitErrors


def allocate(session: Session) -> None:
    """Run the allocate action, which assigns pending tasks to nodes.

    It repeatedly takes the queue that the plugins rank first, and tries that queue's next job.
    """
    agenda = _build_agenda(session)
    while agenda.queues:
        queue = agenda.queues.pop()
        if session.overused(queue):
            session.overused_queues.add(queue.name)
            continue
        if not agenda.jobs[queue.name]:
            continue
        job = agenda.next_job(queue.name)
        tasks = agenda.tasks[job.key]
        statement = _allocate_tasks(session, job, tasks)
        # If the job is only pipelined, its statement is neither committed nor discarded. That keeps
        # the room reserved against other jobs for the rest of the session.
        if statement is not None and session.job_ready(job):
            statement.commit()
            if tasks:  # tasks beyond the minimum compete with other jobs, one at a time
                agenda.add_job(job)
        agenda.queues.push(queue)


def _build_agenda(session: Session) -> Agenda:
    """Return the jobs that have tasks to place, with those tasks."""
    agenda = Agenda(session)
    for job in session.jobs.values():
        # Without the enqueue action, nothing else would ever admit the job.
        if job.not_enqueued and "enqueue" not in session.configuration.actions:
            job.phase = "Inqueue"
        if session.skips_job(job):
            continue
        # Tasks without requests are left to the backfill action. A task that has only Volcano's own
        # gate is included, because Volcano removes that gate once the queue has room for the task.
        waiting = [
            task
            for task in job.pending_tasks()
            if not task.best_effort and (not task.gated or task.only_queue_gate)
        ]
        if waiting:
            agenda.add_tasks(job, waiting)
    return agenda


def _allocate_tasks(session: Session, job: JobInfo, tasks: Heap[Task]) -> Statement | None:
    """Place a job's tasks on nodes until enough are placed for the job to start.

    Returns the placements as an uncommitted Statement if the job is ready, or will be once its
    pipelined tasks get their room. Otherwise, undoes them and returns None.
    """
    if not session.nodes:
        return None
    statement = Statement(session)
    search = NodeSearch(session, filter_with_resources)
    errors = session.fit_errors.setdefault(job.key, {})
    queue = session.queues[job.queue]
    while tasks:
        task = tasks.pop()
        cause = session.why_not_allocatable(queue, task)
        if cause is not None:
            session.queue_refusals[task.uid] = cause
            continue
        if task.gated:
            continue  # it has only Volcano's own gate, but is not placed while that is there
        # Volcano assumes that a task fits no node if another task of its role has found none.
        if task.role and any(job.tasks[uid].role == task.role for uid in errors):
            errors[task.uid] = FitErrors(
                custom_prefix=f"Task {task.view.name} with role spec {task.role} "
                "has already predicated failed, skip"
            )
            continue
        failure = _try_task(session, statement, task, search)
        if failure is not None:
            errors[task.uid] = failure
            if _can_still_start(job, errors):
                continue
            break
        if session.job_ready(job):
            break
    if session.job_ready(job) or session.job_pipelined(job):
        return statement
    statement.discard()
    return None


def _try_task(
    session: Session, statement: Statement, task: Task, search: NodeSearch
) -> FitErrors | None:
    """Place the task on a node, or return why it fits none. Its nominated node is tried first."""
    rejection = session.pre_predicate_rejection(task)
    if rejection is not None:
        return FitErrors.on_all_nodes(session.nodes, rejection)
    nominated = session.nodes.get(task.view.pod.status.nominated_node_name)
    if nominated is not None and not nominated.lacking_resources(task.request):
        fitting_nodes, _ = search.find_nodes(task, [nominated])
        if fitting_nodes:
            _place_on_best_node(session, statement, task, fitting_nodes)
            return None
    best = search.best_idle_node(task)  # a shortcut, which gives None if it does not apply
    if best is not None:
        statement.allocate(task, best)
        return None
    fitting_nodes, traces = search.find_nodes(task, list(session.nodes.values()))
    if not fitting_nodes:
        return FitErrors(traces)
    _place_on_best_node(session, statement, task, fitting_nodes)
    return None


def _place_on_best_node(
    session: Session, statement: Statement, task: Task, nodes: list[NodeInfo]
) -> None:
    """Place the task on the node with the best score.

    Nodes with enough idle resources are preferred. If there is none, the task is pipelined: it
    reserves resources that terminating pods will free.
    """
    idle_nodes = nodes_with_idle_resources(session, task, nodes)
    node = best_node(session, task, idle_nodes or nodes)
    if node is None:  # scoring has failed
        return
    if idle_nodes:
        statement.allocate(task, node)
    else:
        statement.pipeline(task, node, evicted=False)


def _can_still_start(job: JobInfo, errors: dict[str, FitErrors]) -> bool:
    """Return whether the job can still start without the tasks that fit no node.

    `errors` has an entry for each of those tasks, by UID. A role is a kind of task in the job, such
    as "worker", and can have a minimum of its own.
    """
    if job.min_available >= len(job.tasks):
        return False  # the job needs every one of its tasks
    failed_roles = {job.tasks[uid].role for uid in errors}
    if job.min_available < job.role_minimum_sum:
        # Volcano ignores the roles' minimums if their sum exceeds the job's minimum.
        still_possible = sum(task.role not in failed_roles for task in job.pending_tasks())
        return job.ready_count + still_possible >= job.min_available
    for role in failed_roles:
        ready_count = sum(
            task.role == role and _counts_as_ready(task) for task in job.tasks.values()
        )
        if ready_count < job.role_minimums.get(role, 0):
            return False
    return True


def _counts_as_ready(task: Task) -> bool:
    return task.status in READY_STATUSES or (task.status is TaskStatus.PENDING and task.best_effort)
