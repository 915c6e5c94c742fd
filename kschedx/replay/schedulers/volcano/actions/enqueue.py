"""Volcano's enqueue action, which admits jobs (PodGroups) to their queues.

The plugins decide whether the queue and the cluster have room for a job's `minResources`. If so,
its phase changes from Pending to Inqueue. The later actions skip a job that is still Pending, so
its pods get no node.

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
        # A job without minResources is always admitted, even if its queue is closed.
        refusal = None if job.min_resources is None else session.job_enqueueable(job)
        if refusal is None:
            session.job_enqueued(job)
            job.phase = "Inqueue"
        else:
            session.enqueue_refusals[job.key] = refusal
        agenda.queues.push(queue)
