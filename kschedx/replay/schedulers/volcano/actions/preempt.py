"""Volcano's preempt action, in which a PodGroup evicts other pods of its own queue.

Volcano calls a PodGroup a "job" and a pod a "task". A job may preempt if the plugins call it
"starving", typically because fewer than `minMember` of its tasks have a node. Evictions are
tentative steps in a `Statement`, a transaction that is undone if it does not make enough room. By
default, the highest-scoring node on which evictions help is taken. With
enableTopologyAwarePreemption, the action instead compares dry runs on several nodes, like
kube-scheduler.

The session's `why_not_allocatable` (for the task's queue), `pre_predicate_rejection` (for all nodes
at once) and `predicate_rejections` (for one node) return the reasons against a task. None or ()
means that there are none.

Upstream: pkg/scheduler/actions/preempt/preempt.go, with topologyAwarePreempt (v1.15).
Differences: network topologies and sub-jobs are not modelled. The dry runs begin at the first node;
upstream may begin at any node. A dry run checks all predicates; upstream checks only pod affinity
and devices. If the queue has no room for the task even after all victims are evicted, the dry run
fails; upstream evicts them anyway.
"""

from collections.abc import Callable, Sequence
from typing import Final

from kschedx.replay.engine.attempt import PreemptionCandidate
from kschedx.replay.engine.candidates import with_rank
from kschedx.replay.schedulers.kube.preemption import CRITERIA
from kschedx.replay.schedulers.volcano.agenda import Agenda
from kschedx.replay.schedulers.volcano.configuration import Arguments
from kschedx.replay.schedulers.volcano.heap import Heap
from kschedx.replay.schedulers.volcano.jobs import EVICTABLE_STATUSES, JobInfo, Task, TaskStatus
from kschedx.replay.schedulers.volcano.nodes import NodeInfo
from kschedx.replay.schedulers.volcano.placing import (
    NodeSearch,
    filter_for_eviction,
    fits_future_idle,
    is_unresolvable,
    nodes_sorted_by_score,
)
from kschedx.replay.schedulers.volcano.session import Session
from kschedx.replay.schedulers.volcano.statement import Statement

ACTION_NAME: Final = "preempt"
"""The name of this action, which is also the reason recorded for its evictions."""


def preempt(session: Session) -> None:
    """Run Volcano's preempt action.

    A task that evicts others only reserves the freed resources (it is "pipelined"). It is bound
    later, after its victims have terminated.
    """
    agenda = Agenda.of_starving_jobs(session)
    starving = [session.jobs[key] for key in agenda.tasks]
    search = NodeSearch(session, filter_for_eviction)
    while agenda.queues:
        queue = agenda.queues.pop()
        while agenda.jobs[queue.name]:
            job = agenda.next_job(queue.name)
            _preempt_other_jobs(session, search, job, agenda.tasks[job.key])
        for job in starving:
            if job.queue == queue.name:
                _preempt_within_job(session, search, job)


def _preempt_other_jobs(
    session: Session, search: NodeSearch, job: JobInfo, tasks: Heap[Task]
) -> None:
    """Evict pods of other jobs for these tasks. Undo it all unless the job can then start."""
    statement = Statement(session)
    while session.job_starving(job) and tasks:
        preempt_for_task(session, search, statement, tasks.pop(), within_job=False)
    statement.commit_if_pipelined(job)


def _preempt_within_job(session: Session, search: NodeSearch, job: JobInfo) -> None:
    """Let the job's pending tasks evict other tasks of the same job, until one of them fails to."""
    tasks = Heap(session.task_before, job.ungated_pending_tasks())
    while tasks:
        statement = Statement(session)
        if not preempt_for_task(session, search, statement, tasks.pop(), within_job=True):
            statement.discard()
            break
        statement.commit()


def may_evict(preemptor: Task, victim: Task, *, within_job: bool) -> bool:
    """Return whether `victim` passes the basic checks for being evicted by `preemptor`.

    Plugins are consulted separately. If `within_job` is true, both tasks must belong to the same
    job. Otherwise, they must belong to different jobs in the same queue.
    """
    victim_job = victim.job
    preemptor_job = preemptor.job
    if (
        victim_job is None
        or preemptor_job is None
        or victim.status not in EVICTABLE_STATUSES
        or not victim.preemptable
    ):
        return False
    # A task without requests may evict only other tasks without requests.
    if preemptor.best_effort and not victim.best_effort:
        return False
    if within_job:
        return victim_job is preemptor_job
    return victim_job is not preemptor_job and victim_job.queue == preemptor_job.queue


def preempt_for_task(
    session: Session, search: NodeSearch, statement: Statement, task: Task, *, within_job: bool
) -> bool:
    """Try to reserve room for one task by evicting others, and return whether that succeeded.

    The steps are added to `statement`. With `within_job`, the victims are tasks of the same job.
    """
    if task.never_preempts or waits_for_nominated_node(session, task):
        return False
    if session.pre_predicate_rejection(task) is not None:
        return False
    nodes, _ = search.find_nodes(task, session.resolvable_nodes(task))

    def allowed_victims(node: NodeInfo) -> list[Task]:
        candidates = [
            candidate
            for candidate in node.tasks.values()
            if may_evict(task, candidate, within_job=within_job)
        ]
        return session.victims("preemptable", task, candidates)

    if compares_dry_runs(session):
        return _preempt_by_dry_run(statement, task, nodes, allowed_victims)
    for node in nodes_sorted_by_score(session, task, nodes, _candidate_node_test(session, task)):
        if _preempt_on_node(session, statement, task, node, allowed_victims(node)):
            return True
    return False


def compares_dry_runs(session: Session) -> bool:
    """Return whether the action chooses the node by dry runs, and not by its score."""
    arguments = session.configuration.arguments_of(ACTION_NAME)
    return arguments.boolean("enableTopologyAwarePreemption", default=False)


def _candidate_node_test(session: Session, task: Task) -> Callable[[NodeInfo], bool]:
    """Return a function that tells whether preemption should try a node for the task.

    A node qualifies if it has bound or running pods from the task's queue. It also qualifies if the
    task will fit there once terminating pods are gone, provided that the queue has room for the
    task.
    """
    queue = task.job.queue if task.job is not None else ""
    # The function serves as its own cache key.
    queues_by_node = session.cache.results_by_node(_queues_on, _queues_on)
    if session.why_not_allocatable(session.queues[queue], task) is not None:
        return lambda node: queue in queues_by_node[node.name]
    fits_by_node = fits_future_idle(session, task)
    return lambda node: fits_by_node[node.name] or queue in queues_by_node[node.name]


def _queues_on(node: NodeInfo) -> frozenset[str]:
    """Return the names of the queues that have bound or running pods on the node."""
    tasks = node.tasks.values()
    return frozenset(
        task.job.queue
        for task in tasks
        if task.job is not None and task.status in EVICTABLE_STATUSES
    )


def _preempt_on_node(
    session: Session, statement: Statement, task: Task, node: NodeInfo, victims: list[Task]
) -> bool:
    """Evict `victims` one by one until the task fits the node, and reserve the room for it.

    On success, add the steps to `statement` and return True. Otherwise, undo them.
    """
    if not victims and node.lacking_resources(task.request):
        return False
    if not node.fits_without(task.request, victims):  # even evicting all of them is not enough
        return False

    def fits() -> bool:
        # The queue is checked each time, because an eviction also frees a part of its share.
        return (
            task.job is not None
            and session.why_not_allocatable(session.queues[task.job.queue], task) is None
            and not node.lacking_resources(task.request)
            and not session.predicate_rejections(task, node)
        )

    session.found_victims = True
    trial = Statement(session)
    freed_resources = False
    remaining_victims = session.victims_in_order(task, victims)
    task_fits = fits()
    while remaining_victims and not task_fits:
        victim = remaining_victims.pop()
        trial.evict(victim, ACTION_NAME, task)
        freed_resources = freed_resources or not victim.request.empty
        task_fits = fits()
    if not task_fits or not trial.pipeline(task, node, evicted=freed_resources):
        trial.discard()
        return False
    statement.merge(trial)
    return True


def waits_for_nominated_node(session: Session, task: Task) -> bool:
    """Return whether the task should wait for its nominated node instead of preempting again."""
    name = task.view.pod.status.nominated_node_name
    if not name:
        return False
    node = session.nodes.get(name)
    if node is None:  # as upstream, a task does not preempt while its nominated node is unknown
        return True
    verdicts = session.predicate_rejections(task, node)
    if not verdicts:  # the node passes the filters already
        return True
    if is_unresolvable(verdicts):  # the node will not pass them even after its victims are gone
        return False
    return any(_is_terminating_victim(task, other) for other in node.tasks.values())


def _is_terminating_victim(task: Task, other: Task) -> bool:
    """Return whether `other` is a preempted pod of lower priority that is still terminating."""
    if other.status is not TaskStatus.RELEASING or other.view.priority >= task.view.priority:
        return False
    condition = other.view.pod.condition("DisruptionTarget")
    return (
        condition is not None
        and condition.status == "True"
        and condition.reason == "PreemptionByScheduler"
    )


def _preempt_by_dry_run(
    statement: Statement,
    task: Task,
    nodes: Sequence[NodeInfo],
    allowed_victims: Callable[[NodeInfo], list[Task]],
) -> bool:
    """Evict pods to make room for the task, and return whether that succeeded.

    The node with the least disruptive evictions is chosen, and the freed resources are reserved for
    the task. `allowed_victims` returns the tasks that may be evicted from a node.
    """
    session = statement.session
    max_choices = _max_candidate_nodes(len(nodes), session.configuration.arguments_of(ACTION_NAME))
    choices: list[tuple[NodeInfo, list[Task]]] = []
    for node in nodes:
        victims = _dry_run_victims(session, task, node, allowed_victims(node))
        if victims:
            choices.append((node, victims))
        if len(choices) >= max_choices:
            break
    if not choices:
        return False
    node, victims = max(choices, key=lambda choice: _rank_node(*choice))
    for victim in victims:
        statement.evict(victim, ACTION_NAME, task)
    freed_resources = any(not victim.request.empty for victim in victims)
    return statement.pipeline(task, node, evicted=freed_resources)


def _max_candidate_nodes(node_count: int, arguments: Arguments) -> int:
    """Return after how many successful dry runs the search stops. The defaults are Volcano's."""
    by_percentage = node_count * arguments.integer("minCandidateNodesPercentage", 10) // 100
    minimum = arguments.integer("minCandidateNodesAbsolute", 1)
    maximum = arguments.integer("maxCandidateNodesAbsolute", 100)
    return min(max(by_percentage, minimum), maximum)


def _dry_run_victims(
    session: Session, task: Task, node: NodeInfo, victims: Sequence[Task]
) -> list[Task]:
    """Return the victims that must be evicted for the task to fit the node.

    The most important victim comes first. The list is empty if the task fits without evictions, or
    if it does not fit even after all victims are evicted. This is a dry run: it evicts in the
    session, but undoes every eviction before it returns.
    """
    heap = session.victims_in_order(task, victims)
    # Fix the order first. Evictions here change the order of jobs, but those of upstream's dry run
    # do not.
    ordered = [heap.pop() for _ in victims]

    # Evict the least important victims until the task fits. Each eviction has its own Statement,
    # so that it can be undone alone.
    evictions: dict[str, Statement] = {}
    can_fit = False
    for victim in ordered:
        evictions[victim.uid] = Statement(session)
        evictions[victim.uid].evict(victim, ACTION_NAME)
        can_fit = _fits_in_dry_run(session, task, node)
        if can_fit:
            break

    def put_back(victim: Task) -> None:
        # A plain `discard` would leave marks: it sets `victim.last`, and it may not return the pod
        # to the view of the node that the filters read.
        last = victim.last
        evictions.pop(victim.uid).discard()
        victim.last = last
        session.kube_view.restore(victim.view, node.name)

    # Put the victims back, the most important first. Evict again those that are in the way.
    needed = []
    for victim in reversed(ordered[: len(evictions)]):
        statement = evictions[victim.uid]
        put_back(victim)
        if can_fit and not _fits_in_dry_run(session, task, node):
            evictions[victim.uid] = statement
            statement.evict(victim, ACTION_NAME)
            needed.append(victim)
    for victim in needed:
        put_back(victim)
    return needed


def _fits_in_dry_run(session: Session, task: Task, node: NodeInfo) -> bool:
    """Return whether the task fits its queue and the node, with the filters prepared anew."""
    return (
        task.job is not None
        and session.why_not_allocatable(session.queues[task.job.queue], task) is None
        and not node.lacking_resources(task.request)
        and session.pre_predicate_rejection(task) is None
        and not session.predicate_rejections(task, node)
    )


def _rank_node(node: NodeInfo, victims: Sequence[Task]) -> tuple[float, ...]:
    """Return a sort key for choosing the node to preempt on. The highest key is best.

    Volcano uses the criteria of kube-scheduler's pickOneNodeForPreemption, except that it ignores
    PodDisruptionBudgets.
    """
    views = tuple(victim.view for victim in victims)
    return with_rank(PreemptionCandidate(node.name, views, budget_violation_count=0), CRITERIA).rank
