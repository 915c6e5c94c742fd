"""The work list of an action: the queues to process, with their jobs and tasks."""

from typing import Self

from kschedx.model.api.volcano import Queue
from kschedx.replay.schedulers.volcano.heap import Heap
from kschedx.replay.schedulers.volcano.jobs import JobInfo, Task
from kschedx.replay.schedulers.volcano.session import Session


class Agenda:
    """The queues, jobs and tasks that an action has to process, in the order set by the plugins."""

    def __init__(self, session: Session) -> None:
        self._session = session
        self.queues: Heap[Queue] = Heap(session.queue_before)
        self.jobs: dict[str, Heap[JobInfo]] = {}
        """The jobs to process, by queue name."""
        self.tasks: dict[str, Heap[Task]] = {}
        """The tasks to process, by job key."""
        self._added = 0
        self._taken = 0

    @classmethod
    def of_starving(cls, session: Session) -> Self:
        """Return the jobs that may evict other pods, with their tasks that wait for a node."""
        agenda = cls(session)
        for job in session.jobs.values():
            if not session.skips(job):
                agenda.add_queue(job.queue)
                if session.job_starving(job):
                    agenda.add_tasks(job, job.ungated())
        return agenda

    def add_queue(self, name: str) -> None:
        if name not in self.jobs:
            self.jobs[name] = Heap(self._session.job_before)
            self.queues.push(self._session.queues[name])

    def add_job(self, job: JobInfo) -> None:
        self.add_queue(job.queue)
        self.jobs[job.queue].push(job)
        self._added += 1

    def next_job(self, queue: str) -> JobInfo:
        self._session.on_progress("PodGroups", self._taken, self._added)
        self._taken += 1
        return self.jobs[queue].pop()

    def add_tasks(self, job: JobInfo, tasks: list[Task]) -> None:
        self.tasks[job.key] = Heap(self._session.task_before, tasks)
        self.add_job(job)
