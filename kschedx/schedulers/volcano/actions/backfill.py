"""The backfill action, which assigns tasks without resource requests to nodes.

Upstream: pkg/scheduler/actions/backfill/backfill.go (v1.15).
Differences: none.
"""

from __future__ import annotations

from collections.abc import Iterator

from kschedx.engine.plugin import CycleError
from kschedx.schedulers.volcano.agenda import Agenda
from kschedx.schedulers.volcano.fit_errors import FitErrors
from kschedx.schedulers.volcano.jobs import Status, Task
from kschedx.schedulers.volcano.placing import Search, best, without_resources
from kschedx.schedulers.volcano.session import Session
from kschedx.schedulers.volcano.statement import release, set_status
from kschedx.schedulers.volcano.wording import pre_predicate_failed


def backfill(session: Session) -> None:
    """Run the backfill action, which ignores both queue shares and node resources."""
    search = Search(session, without_resources)
    for task in list(_tasks(session)):
        job = task.job
        if job is None:
            continue
        errors = session.fit_errors.setdefault(job.key, {})
        rejection = session.pre_predicate(task)
        if rejection is not None:
            text = pre_predicate_failed(rejection)
            errors[task.uid] = FitErrors.everywhere(session.nodes, rejection, text)
            continue
        nodes, traces = search.fitting(task, list(session.nodes.values()))
        if not nodes:
            errors[task.uid] = FitErrors(traces)
            continue
        node = best(session, task, nodes)
        if node is None:
            raise CycleError("the real scheduler crashes: backfill finds no best node")
        set_status(session, task, Status.ALLOCATED, node.name)
        if not session.tell_allocated(task):
            release(session, task)
            continue
        if session.job_ready(job):
            for ready in list(job.by_status[Status.ALLOCATED].values()):
                session.bind(ready)
                set_status(session, ready, Status.BINDING)


def _tasks(session: Session) -> Iterator[Task]:
    agenda = Agenda(session)
    for job in session.jobs.values():
        if session.skips(job):
            continue
        waiting = [task for task in job.pending() if task.best_effort and not task.gated]
        for task in list(job.by_status[Status.PIPELINED].values()):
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
