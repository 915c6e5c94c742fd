"""Volcano's reclaim action, in which a queue takes back its share by evicting other queues' pods.

Volcano calls a PodGroup a "job" and a pod a "task". A job may reclaim if the plugins call it
"starving", typically because fewer than `minMember` of its tasks have a node, and if its queue is
still within its share. Evictions are tentative steps in a `Statement`, a transaction that is undone
unless it makes enough room for the job to start.

Upstream: pkg/scheduler/actions/reclaim/reclaim.go (v1.15).
Differences: network topologies and sub-jobs are not modelled.
"""

from typing import Final

from kschedx.replay.schedulers.volcano.agenda import Agenda
from kschedx.replay.schedulers.volcano.heap import Heap
from kschedx.replay.schedulers.volcano.jobs import JobInfo, Task, TaskStatus
from kschedx.replay.schedulers.volcano.nodes import NodeInfo
from kschedx.replay.schedulers.volcano.placing import NodeSearch, filter_for_eviction
from kschedx.replay.schedulers.volcano.session import Session
from kschedx.replay.schedulers.volcano.statement import Statement

ACTION_NAME: Final = "reclaim"
"""The name of this action, which is also the reason recorded for its evictions."""


def reclaim(session: Session) -> None:
    """Run Volcano's reclaim action.

    A task that evicts others only reserves the freed resources (it is "pipelined"). It is bound
    later, after its victims have terminated.
    """
    agenda = Agenda.of_starving_jobs(session)
    search = NodeSearch(session, filter_for_eviction)
    while agenda.queues:
        queue = agenda.queues.pop()
        if session.overused(queue):
            continue
        while agenda.jobs[queue.name]:
            job = agenda.next_job(queue.name)
            _reclaim_for_job(session, search, job, agenda.tasks[job.key])


def _reclaim_for_job(session: Session, search: NodeSearch, job: JobInfo, tasks: Heap[Task]) -> None:
    """Evict pods of other queues for these tasks. Undo it all unless the job can then start."""
    statement = Statement(session)
    while session.job_starving(job) and tasks:
        reclaim_for_task(session, search, statement, tasks.pop())
    statement.commit_if_pipelined(job)


def reclaim_for_task(
    session: Session, search: NodeSearch, statement: Statement, task: Task
) -> bool:
    """Try to reserve room for one task by evicting others, and return whether that succeeded.

    The steps are added to `statement`.
    """
    assert task.job is not None
    # The two calls return a reason against the task, or None if there is none.
    may_reclaim = (
        not task.never_preempts
        and session.why_cannot_reclaim(session.queues[task.job.queue], task) is None
        and session.pre_predicate_rejection(task) is None
    )
    if not may_reclaim:
        return False
    nodes, _ = search.find_nodes(task, session.resolvable_nodes(task))
    # Unlike preempt, reclaim does not score the nodes. It takes the first one that works.
    return any(_reclaim_on_node(session, statement, task, node) for node in nodes)


def may_evict(session: Session, reclaimer: Task, victim: Task) -> bool:
    """Return whether `victim` passes the basic checks for being evicted by `reclaimer`.

    It must be running, be preemptable, and belong to another queue that is `reclaimable`. Plugins
    are consulted separately.
    """
    victim_job = victim.job
    reclaimer_job = reclaimer.job
    return (
        victim_job is not None
        and reclaimer_job is not None
        and victim.status is TaskStatus.RUNNING
        and victim.preemptable
        and victim_job.queue != reclaimer_job.queue
        and session.queues[victim_job.queue].spec.reclaimable
    )


def _reclaim_on_node(session: Session, statement: Statement, task: Task, node: NodeInfo) -> bool:
    """Evict pods of other queues until the task fits the node, and reserve the room for it.

    On success, add the steps to `statement` and return True. Otherwise, undo them.
    """
    candidates = [
        candidate for candidate in node.tasks.values() if may_evict(session, task, candidate)
    ]
    if not candidates:
        return False
    victims = session.victims("reclaimable", task, candidates)
    if not node.fits_without(task.request, victims):
        return False
    available = node.future_idle
    trial = Statement(session)
    evicted = False
    remaining_victims = session.victims_in_order(task, victims)
    while remaining_victims and not task.request.fits_within(available):
        victim = remaining_victims.pop()
        trial.evict(victim, ACTION_NAME, task)
        available.add(victim.request)
        evicted = True
    fits = task.request.fits_within(available)
    if not fits or not trial.pipeline(task, node, evicted=evicted):
        trial.discard()
        return False
    statement.merge(trial)
    return True
