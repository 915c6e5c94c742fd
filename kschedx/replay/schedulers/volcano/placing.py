"""Find the nodes that a Volcano task (a pod) fits, and choose the best one.

The actions allocate, backfill, preempt and reclaim all search for nodes this way, each with its own
filter. A filter returns "verdicts", one for each plugin that rejects the node, and a `NodeTrace`
holds those of one node. Tasks that the plugins cannot tell apart have the same "shape", which is
the key under which their results are cached until a node's pods change. The shape is None if the
results also depend on other nodes, and so cannot be cached.

Upstream: pkg/scheduler/util/predicate_helper.go, scheduler_helper.go (v1.15).
Differences: all nodes are checked. Of several best nodes the first wins, not a random one.
"""

from collections.abc import Callable, Hashable, Iterable, Mapping, Sequence
from functools import partial

from kschedx.replay.engine.causes.cause import FilterResult
from kschedx.replay.engine.causes.room import InsufficientResource
from kschedx.replay.engine.plugin import CycleError
from kschedx.replay.engine.traces import NodeTrace, PluginResult
from kschedx.replay.schedulers.volcano.jobs import Task
from kschedx.replay.schedulers.volcano.nodes import NodeInfo
from kschedx.replay.schedulers.volcano.resources import to_kschedx_units
from kschedx.replay.schedulers.volcano.session import Session

NodeCheck = Callable[[Session, Task, NodeInfo], tuple[PluginResult, ...]]
"""A function that checks a task against a node and returns the rejections, if any."""
_Role = tuple[str, str]
"""The tasks of one job that have the same role, as (job key, role)."""


class NodeSearch:
    """A search for the nodes that each task fits.

    Once a node rejects a task, it is assumed to reject the job's other tasks that have the same
    role, such as "worker".
    """

    def __init__(self, session: Session, test: NodeCheck) -> None:
        self._session = session
        self._filter = test
        self._rejections_by_role: dict[_Role | None, Mapping[str, NodeTrace]] = {}
        """The rejections so far, by role and then by node name."""

    def find_nodes(
        self, task: Task, nodes: Sequence[NodeInfo]
    ) -> tuple[list[NodeInfo], Mapping[str, NodeTrace]]:
        """Return the nodes that the task fits, and the rejections on the other nodes."""
        shape = self._session.shape("predicate", task)
        # The cache evaluates all nodes of the cluster, which is not worth it for a single node.
        if shape is None or len(nodes) == 1:
            already_rejected = self._rejections_by_role.get(_role_of(task), {})
            traces = (
                self._rejection(task, node) for node in nodes if node.name not in already_rejected
            )
            rejections = {trace.node: trace for trace in traces if trace is not None}
        else:
            cached = self._cached_rejections(task, shape)
            # The cache has no fixed order, so restore that of the cluster's nodes.
            rejections = {name: cached[name] for name in self._session.nodes if name in cached}
        all_rejections = self._merge_with_role(task, rejections)
        return [node for node in nodes if node.name not in all_rejections], all_rejections

    def best_idle_node(self, task: Task) -> NodeInfo | None:
        """Return the best node whose idle resources fit the task, scoring only changed nodes.

        This is a faster way to the result of calling `find_nodes`, `nodes_with_idle_resources` and
        `best_node` in turn. Returns None if there is no such node, or if the shortcut does not
        apply because a node's results depend on other nodes.
        """
        session = self._session
        if task.key in session.score_observers:  # an observer needs all nodes
            return None
        filter_shape = session.shape("predicate", task)
        score_shape = session.shape("node_order", task)
        if filter_shape is None or score_shape is None:
            return None
        uniform_score = session.uniform_score(task)
        if uniform_score is None:  # the plugins that compare nodes may not score them all the same
            return None
        rejections = self._cached_rejections(task, filter_shape)

        def score(node: NodeInfo) -> float | None:
            if node.name in rejections or not task.request.fits_within(node.idle):
                return None
            return session.node_score(task, node) + uniform_score

        cache_key = (self._filter, filter_shape, score_shape, uniform_score)
        nodes_by_score = session.cache.by_score(cache_key, score)
        already_rejected = self._rejections_by_role.get(_role_of(task), {})
        for highest in sorted(nodes_by_score, reverse=True):
            best_names = [name for name in nodes_by_score[highest] if name not in already_rejected]
            if best_names:
                self._merge_with_role(task, rejections)
                in_cluster_order = sorted(best_names, key=session.positions.__getitem__)
                return _break_tie(session, task, in_cluster_order)
        return None

    def _rejection(self, task: Task, node: NodeInfo) -> NodeTrace | None:
        """Run the filter on one node. Return its rejections, or None if the task fits."""
        verdicts = self._filter(self._session, task, node)
        return NodeTrace(node.name, verdicts) if verdicts else None

    def _cached_rejections(self, task: Task, shape: Hashable) -> Mapping[str, NodeTrace]:
        """Return the rejections on all nodes by node name, filtering only the changed nodes."""
        return self._session.cache.results_by_node(
            (self._filter, shape), partial(self._rejection, task)
        )

    def _merge_with_role(
        self, task: Task, rejections: Mapping[str, NodeTrace]
    ) -> Mapping[str, NodeTrace]:
        """Add the rejections to those of the task's role, and return them all."""
        role = _role_of(task)
        all_rejections = {**rejections, **self._rejections_by_role.get(role, {})}
        if role is not None:
            self._rejections_by_role[role] = all_rejections
        return all_rejections


def _role_of(task: Task) -> _Role | None:
    """Return the key under which the task shares rejections; None if it has no role."""
    return (task.job.key, task.role) if task.role and task.job is not None else None


def filter_with_resources(session: Session, task: Task, node: NodeInfo) -> tuple[PluginResult, ...]:
    """Return the verdicts that reject the task on the node, checking resources first.

    The plugins' predicates run only if the node has enough free resources.
    """
    lacking = node.lacking_resources(task.request)
    if not lacking:
        return session.predicate_rejections(task, node)
    name = lacking[0]  # Volcano reports only the first resource that is lacking
    total = to_kschedx_units(name, node.allocatable.get(name))
    free = to_kschedx_units(name, node.future_idle.get(name))
    requested = to_kschedx_units(name, task.request.get(name))
    return (
        PluginResult("allocate", (InsufficientResource(name, requested, total - free, total),)),
    )


def filter_for_eviction(session: Session, task: Task, node: NodeInfo) -> tuple[PluginResult, ...]:
    """Return why the task cannot run on the node even if pods were evicted from it.

    The result is empty if the task passes all predicates, or if evictions might make it pass.
    """
    verdicts = session.predicate_rejections(task, node)
    return verdicts if is_unresolvable(verdicts) else ()


class LastingRejections:
    """The rules, such as a node selector, that keep a task off every node whatever ends there.

    Volcano checks the queue's share and the free resources first, and so may never report them.
    """

    def __init__(self, session: Session) -> None:
        self._session = session
        self._by_shape: dict[Hashable, Mapping[str, NodeTrace]] = {}

    def of(self, task: Task) -> Mapping[str, NodeTrace]:
        """Return the rejections by node name; empty if some node could take the task."""
        shape = self._session.shape("predicate", task)
        if shape is None:
            return self._on_every_node(task)
        if shape not in self._by_shape:
            self._by_shape[shape] = self._on_every_node(task)
        return self._by_shape[shape]

    def _on_every_node(self, task: Task) -> Mapping[str, NodeTrace]:
        session = self._session
        if session.pre_predicate_rejection(task) is not None:
            return {}
        traces = {}
        for name, node in session.nodes.items():
            verdicts = filter_for_eviction(session, task, node)
            # An affinity may be to pods of the same gang, whose placement has been undone.
            lasting = tuple(verdict for verdict in verdicts if verdict.plugin != "InterPodAffinity")
            if not is_unresolvable(lasting):
                return {}
            traces[name] = NodeTrace(name, lasting)
        return traces


def nodes_with_idle_resources(
    session: Session, task: Task, nodes: Sequence[NodeInfo]
) -> list[NodeInfo]:
    """Return the nodes whose idle resources fit the task without waiting for pods to end."""
    request = task.request
    # The function itself is part of the key, to keep its results apart from those of others.
    cache_key = nodes_with_idle_resources, request.key
    fits = session.cache.results_by_node(cache_key, lambda node: request.fits_within(node.idle))
    return [node for node in nodes if fits[node.name]]


def fits_future_idle(session: Session, task: Task) -> Mapping[str, bool]:
    """Return, by node name, whether the task fits once terminating pods are gone."""
    request = task.request
    cache_key = fits_future_idle, request.key
    return session.cache.results_by_node(
        cache_key, lambda node: request.fits_within(node.future_idle)
    )


def is_unresolvable(verdicts: Iterable[PluginResult]) -> bool:
    """Return whether any verdict is a rejection that eviction cannot resolve."""
    return any(verdict.outcome is FilterResult.UNRESOLVABLE for verdict in verdicts)


def best_node(session: Session, task: Task, nodes: Sequence[NodeInfo]) -> NodeInfo | None:
    """Return the node with the highest score for the task, or None if scoring fails."""
    node = _highest_scoring_node(session, task, nodes)
    if node is not None and (observe := session.score_observers.get(task.key)):
        observe(task, nodes, node)
    return node


def _highest_scoring_node(
    session: Session, task: Task, nodes: Sequence[NodeInfo]
) -> NodeInfo | None:
    session.ties.pop(task.uid, None)
    if len(nodes) == 1:
        return nodes[0]
    try:
        scores = session.scores(task, nodes)
    except CycleError:
        return None
    highest = max(scores.values())
    return _break_tie(session, task, [name for name, score in scores.items() if score == highest])


def _break_tie(session: Session, task: Task, best_names: Sequence[str]) -> NodeInfo:
    """Return the first of the nodes that tie for the best score, and record the tie, if any."""
    session.ties.pop(task.uid, None)
    if len(best_names) > 1:
        session.ties[task.uid] = tuple(best_names)
    return session.nodes[best_names[0]]


def nodes_sorted_by_score(
    session: Session, task: Task, nodes: Sequence[NodeInfo], wanted: Callable[[NodeInfo], bool]
) -> list[NodeInfo]:
    """Return the nodes for which `wanted` is true, the highest score for the task first.

    The list is empty if scoring fails.
    """
    try:
        scores = session.scores(task, nodes)
    except CycleError:
        return []
    return sorted(filter(wanted, nodes), key=lambda node: -scores[node.name])
