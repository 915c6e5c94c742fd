"""The backfill action, which assigns tasks without resource requests to nodes.

Upstream: pkg/scheduler/actions/backfill/backfill.go (v1.15).
Differences: none.
"""

from collections.abc import Iterator

from kschedx.replay.engine.plugin import CycleError
from kschedx.replay.schedulers.volcano.agenda import Agenda
from kschedx.replay.schedulers.volcano.jobs import Task, TaskStatus
from kschedx.replay.schedulers.volcano.placing import NodeSearch, best_node
from kschedx.replay.schedulers.volcano.session import Session
from kschedx.replay.schedulers.volcano.statement import bind, release, set_status
from kschedx.replay.schedulers.volcano.wording import FitErrors


def backfill(session: Session) -> None:
    """Run Volcano's backfill action, which places tasks that request no resources.

    It checks neither the queue's share of the cluster nor the node's free resources.
    """
    search = NodeSearch(session, Session.predicate)
    for task in list(_tasks(session)):
        job = task.job
        if job is None:
            continue
        errors = session.fit_errors.setdefault(job.key, {})
        rejection = session.pre_predicate(task)
        if rejection is not None:
            errors[task.uid] = FitErrors.everywhere(session.nodes, rejection)
            continue
        nodes, traces = search.find_nodes(task, list(session.nodes.values()))
        if not nodes:
            errors[task.uid] = FitErrors(traces)
            continue
        node = best_node(session, task, nodes)
        if node is None:
            raise CycleError("the real scheduler crashes: backfill finds no best node")
        set_status(session, task, TaskStatus.ALLOCATED, node.name)
        if not session.notify_allocated(task):
            release(session, task)
            continue
        if session.job_ready(job):
            for ready in list(job.by_status[TaskStatus.ALLOCATED].values()):
                bind(session, ready)


def _tasks(session: Session) -> Iterator[Task]:
    agenda = Agenda(session)
    for job in session.jobs.values():
        if session.skips(job):
            continue
        waiting = [task for task in job.pending() if task.best_effort and not task.gated]
        for task in list(job.by_status[TaskStatus.PIPELINED].values()):
            if task.best_effort:
                release(session, task)
                waiting.append(task)
        if waiting:
            agenda.add_tasks(job, waiting)
    while agenda.queues:
        jobs = agenda.jobs[agenda.queues.pop().name]
        while jobs:
            tasks = agenda.tasks[jobs.pop().key]
            while tasks:
                yield tasks.pop()
