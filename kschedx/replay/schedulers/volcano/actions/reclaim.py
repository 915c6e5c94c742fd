"""The reclaim action, in which starving jobs evict pods of queues that exceed their share.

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

REASON: Final = "reclaim"


def reclaim(session: Session) -> None:
    """Run Volcano's reclaim action.

    A task that evicts others only reserves the freed resources (it is "pipelined"). It is bound
    later, after its victims have terminated.
    """
    agenda = Agenda.of_starving(session)
    search = NodeSearch(session, filter_for_eviction)
    while agenda.queues:
        queue = agenda.queues.pop()
        if session.overused(queue):
            continue
        while agenda.jobs[queue.name]:
            job = agenda.next_job(queue.name)
            _reclaim(session, search, job, agenda.tasks[job.key])


def _reclaim(session: Session, search: NodeSearch, job: JobInfo, tasks: Heap[Task]) -> None:
    statement = Statement(session)
    queue = session.queues[job.queue]
    while session.job_starving(job) and tasks:
        task = tasks.pop()
        if (
            not task.never_preempts
            and session.preemptive(queue, task) is None
            and session.pre_predicate(task) is None
        ):
            nodes, _ = search.find_nodes(task, session.resolvable_nodes(task))
            for node in nodes:
                if _reclaim_on(session, statement, task, node):
                    break
    statement.commit_if_pipelined(job)


def may_evict(session: Session, reclaimer: Task, victim: Task) -> bool:
    """Return whether `victim` passes the basic checks for being evicted by `reclaimer`.

    It must be running, be preemptable, and belong to another queue that is `reclaimable`. Plugins
    are consulted separately.
    """
    job = victim.job
    reclaimer_job = reclaimer.job
    return (
        job is not None
        and reclaimer_job is not None
        and victim.status is TaskStatus.RUNNING
        and victim.preemptable
        and job.queue != reclaimer_job.queue
        and session.queues[job.queue].spec.reclaimable
    )


def _reclaim_on(session: Session, statement: Statement, task: Task, node: NodeInfo) -> bool:
    pool = [candidate for candidate in node.tasks.values() if may_evict(session, task, candidate)]
    if not pool:
        return False
    victims = session.victims("reclaimable", task, pool)
    if not node.fits_without(task.request, victims):
        return False
    available = node.future_idle
    trial = Statement(session)
    evicted = False
    heap = session.victims_in_order(task, victims)
    while heap and not task.request.within(available):
        victim = heap.pop()
        trial.evict(victim, REASON, task)
        available.add(victim.request)
        evicted = True
    fits = task.request.within(available)
    if not fits or not trial.pipeline(task, node, evicted=evicted):
        trial.discard()
        return False
    statement.merge(trial)
    return True
