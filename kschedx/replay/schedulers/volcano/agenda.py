"""The work list of one Volcano action, such as allocate or preempt.

An action goes through the queues, through each queue's jobs (PodGroups), and through each job's
tasks (pods). An `Agenda` keeps a heap for each of these levels, ordered as the session's plugins
say, for example by priority or by fair share.
"""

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
        # These two counts are only for the progress display.
        self._jobs_added = 0
        self._jobs_taken = 0

    @classmethod
    def of_starving_jobs(cls, session: Session) -> Self:
        """Return an agenda of the "starving" jobs, with their pending tasks that have no gate.

        A job is starving if the plugins let it evict other pods to get more resources.
        """
        agenda = cls(session)
        for job in session.jobs.values():
            if not session.skips_job(job):
                agenda.add_queue(job.queue)
                if session.job_starving(job):
                    agenda.add_tasks(job, job.ungated_pending_tasks())
        return agenda

    def add_queue(self, name: str) -> None:
        """Add the queue with this name, unless it was added before."""
        if name not in self.jobs:
            self.jobs[name] = Heap(self._session.job_before)
            self.queues.push(self._session.queues[name])

    def add_job(self, job: JobInfo) -> None:
        self.add_queue(job.queue)
        self.jobs[job.queue].push(job)
        self._jobs_added += 1

    def next_job(self, queue: str) -> JobInfo:
        """Remove and return the first job of the queue with this name, and report the progress."""
        self._session.on_progress("PodGroups", self._jobs_taken, self._jobs_added)
        self._jobs_taken += 1
        return self.jobs[queue].pop()

    def add_tasks(self, job: JobInfo, tasks: list[Task]) -> None:
        """Add the job, with these of its tasks to process."""
        self.tasks[job.key] = Heap(self._session.task_before, tasks)
        self.add_job(job)
