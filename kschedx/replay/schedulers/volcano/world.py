"""The jobs, nodes and queues that one session reads and changes, and its caches of them.

Upstream: pkg/scheduler/cache/cache.go Snapshot, framework/session.go openSession,
plugins/util/k8s/snapshot.go, api/node_info.go (v1.15).
Differences: none.
"""

from collections import defaultdict
from collections.abc import Callable, Hashable, Iterable, Iterator, Mapping, Sequence, Set
from typing import Any, Final, TypeVar

from kschedx.model.api.optional import VOLCANO
from kschedx.model.api.pod import Pod
from kschedx.model.api.scheduling import SYSTEM_PRIORITIES, PriorityClass
from kschedx.model.api.volcano import DEFAULT_QUEUE, PodGroup, Queue
from kschedx.model.cluster.node_view import NodeView
from kschedx.model.cluster.pod_view import PodView
from kschedx.model.cluster.views import ClusterView
from kschedx.replay.schedulers.volcano.heap import Heap
from kschedx.replay.schedulers.volcano.jobs import JobInfo, Task, TaskStatus, group_of
from kschedx.replay.schedulers.volcano.nodes import NodeInfo
from kschedx.replay.schedulers.volcano.resources import Resources


class SessionCluster(ClusterView):
    """The cluster as kube-scheduler's plugins see it, updated as pods are placed and evicted."""

    def __init__(self, cluster: ClusterView) -> None:
        by_namespace = {
            namespace: dict(cluster.pods_in_namespace(namespace))
            for namespace in cluster.namespaces_with_pods
        }
        nodes = self._nodes = dict(cluster.nodes.items())
        super().__init__(cluster.snapshot, cluster.accounting, nodes, {}, by_namespace)
        self._spread = by_namespace
        # The lists of nodes whose pods have inter-pod terms are made once, when a session opens.
        self._affinity = tuple(node.name for node in cluster.affinity_nodes)
        self._anti = tuple(node.name for node in cluster.required_anti_affinity_nodes)
        self._list_nodes()

    def _list_nodes(self) -> None:
        attributes = self.__dict__
        attributes["affinity_nodes"] = tuple(self.nodes[name] for name in self._affinity)
        attributes["required_anti_affinity_nodes"] = tuple(self.nodes[name] for name in self._anti)
        attributes.pop("required_anti_affinities", None)
        attributes.pop("nodes_by_anti_affinity", None)

    def nodes_that_may_score(self, pod: PodView) -> Iterable[NodeView]:
        return self.affinity_nodes

    def place(self, pod: PodView, node: str) -> None:
        self._change(self.nodes[node].with_pod(pod), pod)

    def restore(self, pod: PodView, node: str) -> None:
        if all(other.key != pod.key for other in self.nodes[node].pods):
            self.place(pod, node)

    def remove(self, pod: PodView, node: str) -> None:
        self._change(self.nodes[node].without((pod,)), pod)

    def _change(self, view: NodeView, pod: PodView) -> None:
        self._nodes[view.name] = view
        self.__dict__.pop("index", None)
        mine = tuple(other for other in view.pods if other.namespace == pod.namespace)
        # A new mapping, because results about a namespace are cached by its identity.
        on_nodes = self._spread[pod.namespace] = dict(self._spread.get(pod.namespace, {}))
        if mine:
            on_nodes[view.name] = mine
        else:
            on_nodes.pop(view.name, None)
            if not on_nodes:
                del self._spread[pod.namespace]
        if view.name in self._affinity:
            self._list_nodes()


T = TypeVar("T")


class SessionCache:
    """A cache of per-node results, each valid until the pods on its node change."""

    def __init__(self, nodes: Mapping[str, NodeInfo]) -> None:
        self._nodes = nodes
        self._changes: list[NodeInfo] = []
        """A log of the nodes whose pods have changed, in order."""
        self._positions: dict[Hashable, int] = {}
        """The length of the log when the results of each cache key were last updated."""
        self._answers: dict[Hashable, dict[str, Any]] = defaultdict(dict)
        self._groups: dict[Hashable, dict[float, set[str]]] = defaultdict(dict)

    def invalidate(self, node: NodeInfo) -> None:
        self._changes.append(node)

    def _outdated(self, question: Hashable) -> Iterator[NodeInfo]:
        """Yield the nodes that have no valid result under this cache key."""
        then = self._positions.get(question)
        yield from self._nodes.values() if then is None else dict.fromkeys(self._changes[then:])
        self._positions[question] = len(self._changes)

    def of_each_node(
        self, question: Hashable, ask: Callable[[NodeInfo], T | None]
    ) -> Mapping[str, T]:
        """Return the results of `ask(node)` that are not None, by node name, in any order.

        Results are cached under the key `question`, and recomputed only for nodes whose pods have
        changed. Calls with the same key must therefore pass equivalent functions.
        """
        answers = self._answers[question]
        for node in self._outdated(question):
            answer = ask(node)
            if answer is None:
                answers.pop(node.name, None)
            else:
                answers[node.name] = answer
        return answers

    def by_score(
        self, question: Hashable, ask: Callable[[NodeInfo], float | None]
    ) -> Mapping[float, Set[str]]:
        """Return the names of the nodes, grouped by the result of `ask(node)` unless it is None.

        Results are cached as in `of_each_node`.
        """
        scores = self._answers[question]
        groups = self._groups[question]
        for node in self._outdated(question):
            old = scores.get(node.name)
            new = ask(node)
            if old is not None:
                groups[old].remove(node.name)
                if not groups[old]:
                    del groups[old]
            scores[node.name] = new
            if new is not None:
                groups.setdefault(new, set()).add(node.name)
        return groups


OPEN: Final = "Open"


class SessionState:
    """The cluster state that plugins can read. Each session has its own mutable copy."""

    def __init__(self, cluster: ClusterView) -> None:
        self.cluster = cluster
        self.kube = SessionCluster(cluster)
        self.nodes = {name: NodeInfo(view) for name, view in cluster.nodes.items()}
        self.positions = {name: index for index, name in enumerate(self.nodes)}
        self.queues = dict(cluster.snapshot.all(Queue))
        self.total = Resources()
        for node in self.nodes.values():
            self.total.add(node.allocatable)
        self.jobs: dict[str, JobInfo] = {}
        self.ignored: dict[str, PodGroup] = {}
        """PodGroups whose queue does not exist, by "namespace/name"."""
        self.cache = SessionCache(self.nodes)
        self._read_groups()
        self.tasks = {}
        """All tasks of the session, by pod key."""
        for view in pods_of(cluster):
            task = Task(view)
            if task.status is TaskStatus.PENDING and view.pod.spec.scheduler_name != VOLCANO:
                continue
            self.tasks[view.key] = task
            job = self.jobs.get(group_of(view))
            if job is not None:
                job.add(task)
            if task.node in self.nodes and not view.pod.terminal:
                self.nodes[task.node].add(task)

    def _read_groups(self) -> None:
        snapshot = self.cluster.snapshot
        classes = snapshot.all(PriorityClass)
        values = SYSTEM_PRIORITIES | {
            name: priority_class.value for name, priority_class in classes.items()
        }
        default = next(
            (
                priority_class.value
                for priority_class in classes.values()
                if priority_class.global_default
            ),
            0,
        )
        for key, group in snapshot.all(PodGroup).items():
            queue = group.spec.queue or DEFAULT_QUEUE
            if queue not in self.queues:
                self.ignored[key] = group
                continue
            priority = values.get(group.spec.priority_class_name, default)
            self.jobs[key] = JobInfo(group, queue, priority)

    def victims_in_order(self, evictor: Task, victims: Sequence[Task]) -> Heap[Task]:
        """Return the victims as a heap that pops them in eviction order."""
        raise NotImplementedError


def pods_of(cluster: ClusterView) -> Iterable[PodView]:
    """Yield all pods in the order of the snapshot.

    This includes finished pods, and pods whose node is missing from the snapshot.
    """
    known = cluster.pod_views()
    for key, pod in cluster.snapshot.all(Pod).items():
        view = known.pop(key, None)
        if view is not None:
            yield view
        elif pod.terminal or (pod.spec.node_name and pod.spec.node_name not in cluster.nodes):
            yield cluster.view(pod)
    yield from known.values()
