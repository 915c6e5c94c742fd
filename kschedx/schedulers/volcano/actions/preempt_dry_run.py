"""Preemption with enableTopologyAwarePreemption, which does dry runs like kube-scheduler.

Upstream: pkg/scheduler/actions/preempt/preempt.go, topologyAwarePreempt (v1.15).
Differences: the search begins with the first node, where upstream begins with any.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import Final

from kschedx.schedulers.volcano.configuration import Arguments
from kschedx.schedulers.volcano.jobs import Task
from kschedx.schedulers.volcano.nodes import Node
from kschedx.schedulers.volcano.session import Session
from kschedx.schedulers.volcano.statement import Statement

ENABLED: Final = "enableTopologyAwarePreemption"


def preempt_by_dry_run(
    statement: Statement,
    task: Task,
    nodes: Sequence[Node],
    candidates: Callable[[Node], list[Task]],
    reason: str,
) -> bool:
    """Evict pods on the node where that is least disruptive, and pipeline the task there.

    `candidates` returns the tasks that may be evicted from a node. Returns whether it succeeded.
    """
    session = statement.session
    wanted = _wanted(len(nodes), session.configuration.arguments_of("preempt"))
    found: list[tuple[Node, list[Task]]] = []
    for node in nodes:
        victims = _victims_on(session, task, node, candidates(node), reason)
        if victims is not None:
            found.append((node, victims))
        if len(found) >= wanted:
            break
    if not found:
        return False
    node, victims = min(found, key=lambda candidate: _harm(candidate[1]))
    for victim in victims:
        statement.evict(victim, reason, task)
    evicted = any(not victim.request.empty for victim in victims)
    return statement.pipeline(task, node, evicted=evicted)


def _wanted(nodes: int, arguments: Arguments) -> int:
    share = nodes * arguments.integer("minCandidateNodesPercentage", 10) // 100
    least = arguments.integer("minCandidateNodesAbsolute", 1)
    return min(max(share, least), arguments.integer("maxCandidateNodesAbsolute", 100))


def _victims_on(
    session: Session, task: Task, node: Node, victims: Sequence[Task], reason: str
) -> list[Task] | None:
    """Return the victims that must be evicted, or None if evicting all of them is not enough."""
    away = {}
    for victim in victims:
        away[victim.uid] = Statement(session)
        away[victim.uid].evict(victim, reason)

    def back(victim: Task) -> None:
        last = victim.last
        away.pop(victim.uid).discard()
        victim.last = last
        session.kube.restore(victim.view, node.name)

    needed = []
    possible = _fits(session, task, node)
    for victim in sorted(victims, key=_importance):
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
    return needed if possible else None


def _fits(session: Session, task: Task, node: Node) -> bool:
    return (
        task.job is not None
        and session.allocatable(session.queues[task.job.queue], task) is None
        and not node.lacks(task.request)
        and session.pre_predicate(task) is None
        and not session.predicate(task, node)
    )


def _importance(task: Task) -> tuple[int, str]:
    """Return a sort key that puts higher priority first, then earlier start time."""
    return -task.view.priority, task.view.pod.status.start_time or ""


def _harm(victims: Sequence[Task]) -> tuple[object, ...]:
    """Return a sort key that puts the least disruptive set of victims first.

    Victims that started later are preferred, so the characters of the start time are negated.
    """
    if not victims:
        return (float("-inf"), 0, 0, ())
    highest = max(victim.view.priority for victim in victims)
    starts = [v.view.pod.status.start_time or "" for v in victims if v.view.priority == highest]
    latest = tuple(-ord(character) for character in min(starts))
    return (highest, sum(victim.view.priority for victim in victims), len(victims), latest)
