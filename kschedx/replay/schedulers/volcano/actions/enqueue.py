"""The enqueue action, which admits jobs to their queues.

Upstream: pkg/scheduler/actions/enqueue/enqueue.go (v1.15).
Differences: none.
"""

from kschedx.replay.schedulers.volcano.agenda import Agenda
from kschedx.replay.schedulers.volcano.session import Session


def enqueue(session: Session) -> None:
    """Run the enqueue action. A job that is not admitted does not block the jobs behind it."""
    agenda = Agenda(session)
    for job in session.jobs.values():
        agenda.add_queue(job.queue)
        if job.not_enqueued:
            agenda.add_job(job)
    while agenda.queues:
        queue = agenda.queues.pop()
        if not agenda.jobs[queue.name]:
            continue
        job = agenda.next_job(queue.name)
        cause = None if job.min_resources is None else session.job_enqueueable(job)
        if cause is None:
            session.job_enqueued(job)
            job.phase = "Inqueue"
        else:
            session.refused[job.key] = cause
        agenda.queues.push(queue)
