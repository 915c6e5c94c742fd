"""Volcano's backfill action, which assigns pods without resource requests to nodes.

The allocate action skips these BestEffort "tasks" (pods). Backfill gives each the best node that
passes the filters. A task is bound only once its job (PodGroup) has enough tasks with a node to
start.

Upstream: pkg/scheduler/actions/backfill/backfill.go (v1.15).
Differences: none.
"""

from collections.abc import Iterator

from kschedx.replay.engine.plugin import CycleError
from kschedx.replay.schedulers.volcano.agenda import Agenda
from kschedx.replay.schedulers.volcano.jobs import Task, TaskStatus
from kschedx.replay.schedulers.volcano.placing import NodeSearch, best_node
from kschedx.replay.schedulers.volcano.session import Session
from kschedx.replay.schedulers.volcano.statement import bind, set_status, unassign
from kschedx.replay.schedulers.volcano.wording import FitErrors


def backfill(session: Session) -> None:
    """Run Volcano's backfill action, which places tasks that request no resources.

    It checks neither the queue's share of the cluster nor the node's free resources.
    """
    search = NodeSearch(session, Session.predicate_rejections)
    # The order is fixed in advance, so the placements below do not affect it.
    for task in list(_tasks_to_backfill(session)):
        job = task.job
        if job is None:
            continue
        errors = session.fit_errors.setdefault(job.key, {})
        rejection = session.pre_predicate_rejection(task)
        if rejection is not None:
            errors[task.uid] = FitErrors.on_all_nodes(session.nodes, rejection)
            continue
        nodes, traces = search.find_nodes(task, list(session.nodes.values()))
        if not nodes:
            errors[task.uid] = FitErrors(traces)
            continue
        node = best_node(session, task, nodes)
        if node is None:
            raise CycleError("the real scheduler crashes: backfill finds no best node")
        set_status(session, task, TaskStatus.ALLOCATED, node.name)
        if not session.notify_allocated(task):  # a plugin has failed, so undo the placement
            unassign(session, task)
            continue
        if session.job_ready(job):
            for allocated_task in list(job.by_status[TaskStatus.ALLOCATED].values()):
                bind(session, allocated_task)


def _tasks_to_backfill(session: Session) -> Iterator[Task]:
    """Yield the tasks without requests that need a node, ordered by queue, job and task."""
    agenda = Agenda(session)
    for job in session.jobs.values():
        if session.skips_job(job):
            continue
        waiting = [task for task in job.pending_tasks() if task.best_effort and not task.gated]
        # An earlier action may have "pipelined" such a task, so that it waits for room on a node.
        # Backfill drops that reservation and places the task anew.
        for task in list(job.by_status[TaskStatus.PIPELINED].values()):
            if task.best_effort:
                unassign(session, task)
                waiting.append(task)
        if waiting:
            agenda.add_tasks(job, waiting)
    while agenda.queues:
        queue = agenda.queues.pop()
        jobs = agenda.jobs[queue.name]
        while jobs:
            job = jobs.pop()
            tasks = agenda.tasks[job.key]
            while tasks:
                yield tasks.pop()
