"""Filtering of the nodes that a task fits, and selection of the best one.

Upstream: pkg/scheduler/util/predicate_helper.go, scheduler_helper.go (v1.15).
Differences: all nodes are checked. Of several best nodes the first wins, not a random one.
"""

from __future__ import annotations

from collections.abc import Callable, Hashable, Iterable, Mapping, Sequence
from functools import partial

from kschedx.replay.engine.causes.cause import FilterResult
from kschedx.replay.engine.causes.room import InsufficientResource
from kschedx.replay.engine.plugin import CycleError
from kschedx.replay.engine.traces import NodeTrace, PluginResult
from kschedx.replay.schedulers.volcano.jobs import Task
from kschedx.replay.schedulers.volcano.nodes import NodeInfo
from kschedx.replay.schedulers.volcano.resources import unit_amount
from kschedx.replay.schedulers.volcano.session import Session

Test = Callable[[Session, Task, NodeInfo], tuple[PluginResult, ...]]
"""A function that checks a task against a node and returns the rejections, if any."""
_Role = tuple[str, str]
"""The tasks of one job that have the same role, as (job key, role)."""


class NodeSearch:
    """A search for the nodes that each task fits.

    Once a node rejects a task, it is assumed to reject the job's other tasks that have the same
    role, such as "worker".
    """

    def __init__(self, session: Session, test: Test) -> None:
        self._session = session
        self._test = test
        self._known: dict[_Role | None, Mapping[str, NodeTrace]] = {}

    def find_nodes(
        self, task: Task, nodes: Sequence[NodeInfo]
    ) -> tuple[list[NodeInfo], Mapping[str, NodeTrace]]:
        """Return the nodes that the task fits, and the rejections on the other nodes."""
        shape = self._session.shape("predicate", task)
        if shape is None or len(nodes) == 1:
            known = self._known.get(_role_of(task), {})
            traces = (self._rejection(task, node) for node in nodes if node.name not in known)
            found = {trace.node: trace for trace in traces if trace is not None}
        else:
            cached = self._cached_rejections(task, shape)
            found = {name: cached[name] for name in self._session.nodes if name in cached}
        rejected = self._remember(task, found)
        return [node for node in nodes if node.name not in rejected], rejected

    def best_idle_node(self, task: Task) -> NodeInfo | None:
        """Return the best node whose idle resources fit the task, scoring only changed nodes.

        The result is that of `find_nodes`, `nodes_with_idle_resources` and `best_node`. Returns
        None if there is no such node, or if a node's results depend on other nodes.
        """
        session = self._session
        filtering = session.shape("predicate", task)
        scoring = session.shape("node_order", task)
        uniform = None if filtering is None or scoring is None else session.uniform_score(task)
        if uniform is None:
            return None
        rejections = self._cached_rejections(task, filtering)

        def score(node: NodeInfo) -> float | None:
            fits = node.name not in rejections and task.request.within(node.idle)
            return session.node_score(task, node) + uniform if fits else None

        groups = session.cache.by_score((self._test, filtering, scoring, uniform), score)
        known = self._known.get(_role_of(task), {})
        for highest in sorted(groups, reverse=True):
            top = [name for name in groups[highest] if name not in known]
            if top:
                self._remember(task, rejections)
                return _first_of(session, task, sorted(top, key=session.positions.__getitem__))
        return None

    def _rejection(self, task: Task, node: NodeInfo) -> NodeTrace | None:
        verdicts = self._test(self._session, task, node)
        return NodeTrace(node.name, verdicts) if verdicts else None

    def _cached_rejections(self, task: Task, shape: Hashable) -> Mapping[str, NodeTrace]:
        return self._session.cache.of_each_node((self._test, shape), partial(self._rejection, task))

    def _remember(self, task: Task, found: Mapping[str, NodeTrace]) -> Mapping[str, NodeTrace]:
        """Add the rejections to those of the task's role, and return them all."""
        role = _role_of(task)
        rejected = {**found, **self._known.get(role, {})}
        if role is not None:
            self._known[role] = rejected
        return rejected


def _role_of(task: Task) -> _Role | None:
    return (task.job.key, task.role) if task.role and task.job is not None else None


def filter_with_resources(session: Session, task: Task, node: NodeInfo) -> tuple[PluginResult, ...]:
    """Return the verdicts that reject the task on the node, checking resources first.

    The plugins' predicates run only if the node has enough free resources.
    """
    lacking = node.lacks(task.request)
    if not lacking:
        return session.predicate(task, node)
    name = lacking[0]
    total = unit_amount(name, node.allocatable.get(name))
    free = unit_amount(name, node.future_idle.get(name))
    asked = unit_amount(name, task.request.get(name))
    return (PluginResult("allocate", (InsufficientResource(name, asked, total - free, total),)),)


def filter_for_eviction(session: Session, task: Task, node: NodeInfo) -> tuple[PluginResult, ...]:
    """Return why the task cannot run on the node even if pods were evicted from it.

    The result is empty if the task passes all predicates, or if evictions might make it pass.
    """
    verdicts = session.predicate(task, node)
    return verdicts if unresolvable(verdicts) else ()


def nodes_with_idle_resources(
    session: Session, task: Task, nodes: Sequence[NodeInfo]
) -> list[NodeInfo]:
    """Return the nodes whose idle resources fit the task without waiting for pods to end."""
    request = task.request
    question = nodes_with_idle_resources, request.key
    fits = session.cache.of_each_node(question, lambda node: request.within(node.idle))
    return [node for node in nodes if fits[node.name]]


def fits_future_idle(session: Session, task: Task) -> Mapping[str, bool]:
    """Return, by node name, whether the task fits once terminating pods are gone."""
    request = task.request
    question = fits_future_idle, request.key
    return session.cache.of_each_node(question, lambda node: request.within(node.future_idle))


def unresolvable(verdicts: Iterable[PluginResult]) -> bool:
    """Return whether any verdict is a rejection that eviction cannot resolve."""
    return any(verdict.outcome is FilterResult.UNRESOLVABLE for verdict in verdicts)


def best_node(session: Session, task: Task, nodes: Sequence[NodeInfo]) -> NodeInfo | None:
    """Return the node with the highest score for the task, or None if scoring fails."""
    session.ties.pop(task.uid, None)
    if len(nodes) == 1:
        return nodes[0]
    try:
        scores = session.scores(task, nodes)
    except CycleError:
        return None
    highest = max(scores.values())
    return _first_of(session, task, [name for name, score in scores.items() if score == highest])


def _first_of(session: Session, task: Task, top: Sequence[str]) -> NodeInfo:
    """Return the first of the nodes with the best score, and record whether there is a tie."""
    session.ties.pop(task.uid, None)
    if len(top) > 1:
        session.ties[task.uid] = tuple(top)
    return session.nodes[top[0]]


def by_score(
    session: Session, task: Task, nodes: Sequence[NodeInfo], wanted: Callable[[NodeInfo], bool]
) -> list[NodeInfo]:
    """Return the nodes for which `wanted` is true, the highest score for the task first."""
    try:
        scores = session.scores(task, nodes)
    except CycleError:
        return []
    return sorted(filter(wanted, nodes), key=lambda node: -scores[node.name])
