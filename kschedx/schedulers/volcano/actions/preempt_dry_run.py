"""Preemption with enableTopologyAwarePreemption, which does dry runs like kube-scheduler.

Upstream: pkg/scheduler/actions/preempt/preempt.go, topologyAwarePreempt (v1.15).
Differences: the search begins at the first node; upstream may begin at any node. A dry run checks
all predicates; upstream checks only pod affinity and devices. If the queue has no room for the task
even after all victims are evicted, the dry run fails; upstream evicts them anyway.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import Final

from kschedx.engine.attempt import Candidate
from kschedx.engine.candidates import with_rank
from kschedx.schedulers.kube.preemption import CRITERIA
from kschedx.schedulers.volcano.configuration import Arguments
from kschedx.schedulers.volcano.jobs import Task
from kschedx.schedulers.volcano.nodes import NodeInfo
from kschedx.schedulers.volcano.session import Session
from kschedx.schedulers.volcano.statement import Statement

ENABLED: Final = "enableTopologyAwarePreemption"


def preempt_by_dry_run(
    statement: Statement,
    task: Task,
    nodes: Sequence[NodeInfo],
    candidates: Callable[[NodeInfo], list[Task]],
    reason: str,
) -> bool:
    """Evict pods to make room for the task, and return whether that succeeded.

    The node with the least disruptive evictions is chosen, and the freed resources are reserved for
    the task. `candidates` returns the tasks that may be evicted from a node.
    """
    session = statement.session
    wanted = _candidates_sought(len(nodes), session.configuration.arguments_of("preempt"))
    found: list[tuple[NodeInfo, list[Task]]] = []
    for node in nodes:
        victims = _victims_on(session, task, node, candidates(node), reason)
        if victims:
            found.append((node, victims))
        if len(found) >= wanted:
            break
    if not found:
        return False
    node, victims = max(found, key=lambda candidate: _rank(*candidate))
    for victim in victims:
        statement.evict(victim, reason, task)
    evicted = any(not victim.request.empty for victim in victims)
    return statement.pipeline(task, node, evicted=evicted)


def _candidates_sought(nodes: int, arguments: Arguments) -> int:
    share = nodes * arguments.integer("minCandidateNodesPercentage", 10) // 100
    least = arguments.integer("minCandidateNodesAbsolute", 1)
    return min(max(share, least), arguments.integer("maxCandidateNodesAbsolute", 100))


def _victims_on(
    session: Session, task: Task, node: NodeInfo, victims: Sequence[Task], reason: str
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
        away[victim.uid].evict(victim, reason)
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
            trial.evict(victim, reason)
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
    return with_rank(Candidate(node.name, views, violations=0), CRITERIA).rank
