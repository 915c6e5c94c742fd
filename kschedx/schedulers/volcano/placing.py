"""Filtering of the nodes that a task fits, and selection of the best one.

Upstream: pkg/scheduler/util/predicate_helper.go, scheduler_helper.go (v1.15).
Differences: all nodes are checked. Of several best nodes the first wins, where upstream draws one.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping, Sequence

from kschedx.engine.causes.cause import Outcome
from kschedx.engine.causes.room import InsufficientResource
from kschedx.engine.plugin import CycleError
from kschedx.engine.verdict import NodeTrace, Verdict
from kschedx.schedulers.volcano.jobs import Task
from kschedx.schedulers.volcano.nodes import Node
from kschedx.schedulers.volcano.resources import unit_amount
from kschedx.schedulers.volcano.session import Session

Test = Callable[[Session, Task, Node], tuple[Verdict, ...]]
"""A function that returns the verdicts which reject a task on a node; empty if it fits."""


class Search:
    """A search for the nodes that tasks fit.

    A node that rejects one task counts as rejected for all tasks of the job with the same role.
    """

    def __init__(self, session: Session, test: Test) -> None:
        self._session = session
        self._test = test
        self._known: dict[tuple[str, str], Mapping[str, NodeTrace]] = {}

    def fitting(
        self, task: Task, nodes: Sequence[Node]
    ) -> tuple[list[Node], Mapping[str, NodeTrace]]:
        """Return the nodes that the task fits, and the rejections on the other nodes."""
        role = (task.job.key, task.role) if task.role and task.job is not None else None
        known = self._known.get(role, {}) if role is not None else {}
        rejected = {**self._rejected(task, nodes, known), **known}
        if role is not None:
            self._known[role] = rejected
        return [node for node in nodes if node.name not in rejected], rejected

    def _rejected(
        self, task: Task, nodes: Sequence[Node], known: Mapping[str, NodeTrace]
    ) -> dict[str, NodeTrace]:
        session = self._session

        def ask(node: Node) -> NodeTrace | None:
            verdicts = self._test(session, task, node)
            return NodeTrace(node.name, verdicts) if verdicts else None

        found: Iterable[tuple[str, NodeTrace | None]]
        shape = session.shape("predicate", task)
        if shape is None or len(nodes) == 1:
            found = ((node.name, ask(node)) for node in nodes if node.name not in known)
        else:
            found = session.memory.of_each_node((self._test, shape), ask).items()
        return {name: trace for name, trace in found if trace is not None}


def with_resources(session: Session, task: Task, node: Node) -> tuple[Verdict, ...]:
    """Check the node's free resources for the task, and run the predicates if they suffice."""
    lacking = node.lacks(task.request)
    if not lacking:
        return session.predicate(task, node)
    name = lacking[0]
    total = unit_amount(name, node.allocatable.get(name))
    free = unit_amount(name, node.future_idle.get(name))
    asked = unit_amount(name, task.request.get(name))
    return (Verdict("allocate", (InsufficientResource(name, asked, total - free, total),)),)


def without_resources(session: Session, task: Task, node: Node) -> tuple[Verdict, ...]:
    """Run the predicates without checking resources, for tasks that request none."""
    return session.predicate(task, node)


def where_evictions_help(session: Session, task: Task, node: Node) -> tuple[Verdict, ...]:
    """Run the predicates, but reject the node only if no eviction could make the task fit."""
    verdicts = session.predicate(task, node)
    return verdicts if unresolvable(verdicts) else ()


def with_room_now(session: Session, task: Task, nodes: Sequence[Node]) -> list[Node]:
    """Return the nodes whose idle resources fit the task without waiting for pods to end."""
    request = task.request
    question = with_room_now, request.key
    fits = session.memory.of_each_node(question, lambda node: request.within(node.idle))
    return [node for node in nodes if fits[node.name]]


def room_later(session: Session, task: Task) -> Mapping[str, bool]:
    """Return, by node name, whether the task fits once terminating pods are gone."""
    request = task.request
    question = room_later, request.key
    return session.memory.of_each_node(question, lambda node: request.within(node.future_idle))


def unresolvable(verdicts: Iterable[Verdict]) -> bool:
    """Return whether any verdict is a rejection that eviction cannot resolve."""
    return any(verdict.outcome is Outcome.UNRESOLVABLE for verdict in verdicts)


def best(session: Session, task: Task, nodes: Sequence[Node]) -> Node | None:
    """Return the node with the highest score for the task, or None if scoring fails."""
    session.ties.pop(task.uid, None)
    if len(nodes) == 1:
        return nodes[0]
    try:
        scores = session.scores(task, nodes)
    except CycleError:
        return None
    highest = max(scores.values())
    top = [node for node in nodes if scores[node.name] == highest]
    if len(top) > 1:
        session.ties[task.uid] = tuple(node.name for node in top)
    return top[0]


def by_score(
    session: Session, task: Task, nodes: Sequence[Node], wanted: Callable[[Node], bool]
) -> list[Node]:
    """Return the nodes that pass `wanted`, sorted by descending score."""
    try:
        scores = session.scores(task, nodes)
    except CycleError:
        return []
    return sorted(filter(wanted, nodes), key=lambda node: -scores[node.name])
