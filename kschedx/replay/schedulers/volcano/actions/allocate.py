"""The allocate action, which assigns the tasks of a job to nodes, a whole gang at a time.

Upstream: pkg/scheduler/actions/allocate/allocate.go (v1.15).
Differences: network topologies and sub-jobs are not modelled.
"""

from kschedx.replay.schedulers.volcano.agenda import Agenda
from kschedx.replay.schedulers.volcano.heap import Heap
from kschedx.replay.schedulers.volcano.jobs import READY, JobInfo, Task, TaskStatus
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
    agenda = _agenda(session)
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
        if statement is not None and session.job_ready(job):
            statement.commit()
            if tasks:
                agenda.add_job(job)
        agenda.queues.push(queue)


def _agenda(session: Session) -> Agenda:
    agenda = Agenda(session)
    for job in session.jobs.values():
        if job.not_enqueued and "enqueue" not in session.configuration.actions:
            job.phase = "Inqueue"
        if session.skips(job):
            continue
        waiting = [
            task
            for task in job.pending()
            if not task.best_effort and (not task.gated or task.only_queue_gate)
        ]
        if waiting:
            agenda.add_tasks(job, waiting)
    return agenda


def _allocate_tasks(session: Session, job: JobInfo, tasks: Heap[Task]) -> Statement | None:
    """Place a job's tasks on nodes until enough are placed for the job to start.

    Returns the placements as an uncommitted Statement. If the job cannot start, undoes them and
    returns None.
    """
    if not session.nodes:
        return None
    statement = Statement(session)
    search = NodeSearch(session, filter_with_resources)
    errors = session.fit_errors.setdefault(job.key, {})
    queue = session.queues[job.queue]
    while tasks:
        task = tasks.pop()
        cause = session.allocatable(queue, task)
        if cause is not None:
            session.held_back[task.uid] = cause
            continue
        if task.gated:
            continue
        if task.role and any(job.tasks[uid].role == task.role for uid in errors):
            head = (
                f"Task {task.view.name} with role spec {task.role} has already predicated failed, "
                "skip"
            )
            errors[task.uid] = FitErrors(head=head)
            continue
        failure = _try_task(session, statement, task, search)
        if failure is not None:
            errors[task.uid] = failure
            if _need_continue(job, errors):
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
    rejection = session.pre_predicate(task)
    if rejection is not None:
        return FitErrors.everywhere(session.nodes, rejection)
    nominated = session.nodes.get(task.view.pod.status.nominated_node_name)
    if nominated is not None and not nominated.lacks(task.request):
        found, _ = search.find_nodes(task, [nominated])
        if found:
            _place(session, statement, task, found)
            return None
    best = search.best_idle_node(task)
    if best is not None:
        statement.allocate(task, best)
        return None
    found, traces = search.find_nodes(task, list(session.nodes.values()))
    if not found:
        return FitErrors(traces)
    _place(session, statement, task, found)
    return None


def _place(session: Session, statement: Statement, task: Task, nodes: list[NodeInfo]) -> None:
    """Place the task on the node with the best score.

    Nodes with enough idle resources are preferred. If there is none, the task is pipelined: it
    reserves resources that terminating pods will free.
    """
    free = nodes_with_idle_resources(session, task, nodes)
    node = best_node(session, task, free or nodes)
    if node is None:
        return
    if free:
        statement.allocate(task, node)
    else:
        statement.pipeline(task, node, evicted=False)


def _need_continue(job: JobInfo, errors: dict[str, FitErrors]) -> bool:
    """Return whether the job can still start without the tasks that fit no node."""
    if job.min_available >= len(job.tasks):
        return False
    failed = {job.tasks[uid].role for uid in errors}
    if job.min_available < job.role_total:
        left = sum(task.role not in failed for task in job.pending())
        return job.ready_count + left >= job.min_available
    for role in failed:
        least = job.role_min.get(role, 0)
        done = sum(
            task.role == role
            and (task.status in READY or (task.status is TaskStatus.PENDING and task.best_effort))
            for task in job.tasks.values()
        )
        if least > 0 and done < least:
            return False
    return True
