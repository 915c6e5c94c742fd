"""The preempt action, in which starving jobs evict pods of jobs in the same queue.

With enableTopologyAwarePreemption, it does dry runs like kube-scheduler.

Upstream: pkg/scheduler/actions/preempt/preempt.go, with topologyAwarePreempt (v1.15).
Differences: network topologies and sub-jobs are not modelled. The dry runs begin at the first node;
upstream may begin at any node. A dry run checks all predicates; upstream checks only pod affinity
and devices. If the queue has no room for the task even after all victims are evicted, the dry run
fails; upstream evicts them anyway.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import Final

from kschedx.replay.engine.attempt import PreemptionCandidate
from kschedx.replay.engine.candidates import with_rank
from kschedx.replay.schedulers.kube.preemption import CRITERIA
from kschedx.replay.schedulers.volcano.agenda import Agenda
from kschedx.replay.schedulers.volcano.configuration import Arguments
from kschedx.replay.schedulers.volcano.heap import Heap
from kschedx.replay.schedulers.volcano.jobs import EVICTABLE, JobInfo, Task, TaskStatus
from kschedx.replay.schedulers.volcano.nodes import NodeInfo
from kschedx.replay.schedulers.volcano.placing import (
    NodeSearch,
    by_score,
    filter_for_eviction,
    fits_future_idle,
    unresolvable,
)
from kschedx.replay.schedulers.volcano.session import Session
from kschedx.replay.schedulers.volcano.statement import Statement

REASON: Final = "preempt"


def preempt(session: Session) -> None:
    """Run Volcano's preempt action.

    A task that evicts others only reserves the freed resources (it is "pipelined"). It is bound
    later, after its victims have terminated.
    """
    agenda = Agenda.of_starving(session)
    starving = [session.jobs[key] for key in agenda.tasks]
    search = NodeSearch(session, filter_for_eviction)
    while agenda.queues:
        queue = agenda.queues.pop()
        while agenda.jobs[queue.name]:
            job = agenda.next_job(queue.name)
            _preempt_others(session, search, job, agenda.tasks[job.key])
        for job in starving:
            if job.queue == queue.name:
                _preempt_within_job(session, search, job)


def _preempt_others(session: Session, search: NodeSearch, job: JobInfo, tasks: Heap[Task]) -> None:
    statement = Statement(session)
    while session.job_starving(job) and tasks:
        _preempt(session, search, statement, tasks.pop(), within_job=False)
    statement.commit_if_pipelined(job)


def _preempt_within_job(session: Session, search: NodeSearch, job: JobInfo) -> None:
    tasks = Heap(session.task_before, job.ungated())
    while tasks:
        statement = Statement(session)
        if not _preempt(session, search, statement, tasks.pop(), within_job=True):
            statement.discard()
            break
        statement.commit()


def may_evict(preemptor: Task, victim: Task, *, within_job: bool) -> bool:
    """Return whether `victim` passes the basic checks for being evicted by `preemptor`.

    Plugins are consulted separately. If `within_job` is true, both tasks must belong to the same
    job. Otherwise, they must belong to different jobs in the same queue.
    """
    job = victim.job
    preemptor_job = preemptor.job
    if (
        job is None
        or preemptor_job is None
        or victim.status not in EVICTABLE
        or not victim.preemptable
    ):
        return False
    if preemptor.best_effort and not victim.best_effort:
        return False
    return (
        job is preemptor_job
        if within_job
        else job is not preemptor_job and job.queue == preemptor_job.queue
    )


def _preempt(
    session: Session, search: NodeSearch, statement: Statement, task: Task, *, within_job: bool
) -> bool:
    if task.never_preempts or _waits_for_nominated(session, task):
        return False
    if session.pre_predicate(task) is not None:
        return False
    nodes, _ = search.find_nodes(task, session.resolvable_nodes(task))

    def candidates(node: NodeInfo) -> list[Task]:
        pool = [
            candidate
            for candidate in node.tasks.values()
            if may_evict(task, candidate, within_job=within_job)
        ]
        return session.victims("preemptable", task, pool)

    arguments = session.configuration.arguments_of(REASON)
    if arguments.boolean("enableTopologyAwarePreemption", default=False):
        return _preempt_by_dry_run(statement, task, nodes, candidates)
    return any(
        _preempt_on(session, statement, task, node, candidates(node))
        for node in by_score(session, task, nodes, _candidate_node_test(session, task))
    )


def _candidate_node_test(session: Session, task: Task) -> Callable[[NodeInfo], bool]:
    """Return a function that tells whether preemption should try a node for the task.

    A node qualifies if it has bound or running pods from the task's queue. It also qualifies if the
    task will fit there once terminating pods are gone, provided that the queue has room for the
    task.
    """
    queue = task.job.queue if task.job is not None else ""
    queues = session.cache.of_each_node(_queues_on, _queues_on)
    if session.allocatable(session.queues[queue], task) is not None:
        return lambda node: queue in queues[node.name]
    room = fits_future_idle(session, task)
    return lambda node: room[node.name] or queue in queues[node.name]


def _queues_on(node: NodeInfo) -> frozenset[str]:
    tasks = node.tasks.values()
    return frozenset(
        task.job.queue for task in tasks if task.job is not None and task.status in EVICTABLE
    )


def _preempt_on(
    session: Session, statement: Statement, task: Task, node: NodeInfo, victims: list[Task]
) -> bool:
    if not victims and node.lacks(task.request):
        return False
    if not node.fits_without(task.request, victims):
        return False

    def fits() -> bool:
        return (
            task.job is not None
            and session.allocatable(session.queues[task.job.queue], task) is None
            and not node.lacks(task.request)
            and not session.predicate(task, node)
        )

    session.found_victims = True
    trial = Statement(session)
    evicted = False
    heap = session.victims_in_order(task, victims)
    fit = fits()
    while heap and not fit:
        victim = heap.pop()
        trial.evict(victim, REASON, task)
        evicted = evicted or not victim.request.empty
        fit = fits()
    if not fit or not trial.pipeline(task, node, evicted=evicted):
        trial.discard()
        return False
    statement.merge(trial)
    return True


def _waits_for_nominated(session: Session, task: Task) -> bool:
    """Return whether the task should wait for its nominated node instead of preempting again."""
    name = task.view.pod.status.nominated_node_name
    if not name:
        return False
    node = session.nodes.get(name)
    if node is None:
        return True
    verdicts = session.predicate(task, node)
    if not verdicts:
        return True
    if unresolvable(verdicts):
        return False
    return any(_leaves_for(task, other) for other in node.tasks.values())


def _leaves_for(task: Task, other: Task) -> bool:
    if other.status is not TaskStatus.RELEASING or other.view.priority >= task.view.priority:
        return False
    target = other.view.pod.condition("DisruptionTarget")
    return (
        target is not None and target.status == "True" and target.reason == "PreemptionByScheduler"
    )


def _preempt_by_dry_run(
    statement: Statement,
    task: Task,
    nodes: Sequence[NodeInfo],
    candidates: Callable[[NodeInfo], list[Task]],
) -> bool:
    """Evict pods to make room for the task, and return whether that succeeded.

    The node with the least disruptive evictions is chosen, and the freed resources are reserved for
    the task. `candidates` returns the tasks that may be evicted from a node.
    """
    session = statement.session
    wanted = _candidates_sought(len(nodes), session.configuration.arguments_of(REASON))
    found: list[tuple[NodeInfo, list[Task]]] = []
    for node in nodes:
        victims = _victims_on(session, task, node, candidates(node))
        if victims:
            found.append((node, victims))
        if len(found) >= wanted:
            break
    if not found:
        return False
    node, victims = max(found, key=lambda candidate: _rank(*candidate))
    for victim in victims:
        statement.evict(victim, REASON, task)
    evicted = any(not victim.request.empty for victim in victims)
    return statement.pipeline(task, node, evicted=evicted)


def _candidates_sought(nodes: int, arguments: Arguments) -> int:
    share = nodes * arguments.integer("minCandidateNodesPercentage", 10) // 100
    least = arguments.integer("minCandidateNodesAbsolute", 1)
    return min(max(share, least), arguments.integer("maxCandidateNodesAbsolute", 100))


def _victims_on(
    session: Session, task: Task, node: NodeInfo, victims: Sequence[Task]
) -> list[Task]:
    """Return the victims that must be evicted for the task to fit the node.

    The most important victim comes first. The list is empty if the task fits without evictions, or
    if it does not fit even after all victims are evicted.
    """
    heap = session.victims_in_order(task, victims)
    # Evictions change the order of jobs, which upstream's dry run does not.
    ordered = [heap.pop() for _ in victims]
    away = {}
    possible = False
    for victim in ordered:
        away[victim.uid] = Statement(session)
        away[victim.uid].evict(victim, REASON)
        if possible := _fits(session, task, node):
            break

    def back(victim: Task) -> None:
        last = victim.last
        away.pop(victim.uid).discard()
        victim.last = last
        session.kube.restore(victim.view, node.name)

    needed = []
    for victim in reversed(ordered[: len(away)]):
        if not possible:
            back(victim)
            continue
        trial = away[victim.uid]
        back(victim)
        if not _fits(session, task, node):
            away[victim.uid] = trial
            trial.evict(victim, REASON)
            needed.append(victim)
    for victim in needed:
        back(victim)
    return needed


def _fits(session: Session, task: Task, node: NodeInfo) -> bool:
    return (
        task.job is not None
        and session.allocatable(session.queues[task.job.queue], task) is None
        and not node.lacks(task.request)
        and session.pre_predicate(task) is None
        and not session.predicate(task, node)
    )


def _rank(node: NodeInfo, victims: Sequence[Task]) -> tuple[float, ...]:
    """Return a sort key for choosing the node to preempt on. The highest key is best.

    Volcano uses the criteria of kube-scheduler's pickOneNodeForPreemption, except that it ignores
    PodDisruptionBudgets.
    """
    views = tuple(victim.view for victim in victims)
    return with_rank(PreemptionCandidate(node.name, views, violations=0), CRITERIA).rank
