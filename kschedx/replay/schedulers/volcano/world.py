"""The state that one Volcano session (scheduling cycle) reads and changes.

`SessionState` is built from a cluster snapshot, and holds the queues, the nodes, the jobs
(PodGroups) and the tasks (pods). Volcano also runs kube-scheduler's filter and score plugins, which
read the same cluster through `SessionCluster`. `SessionCache` saves work between two placements,
since each changes only one node.

Upstream: pkg/scheduler/cache/cache.go Snapshot, framework/session.go openSession,
plugins/util/k8s/snapshot.go, api/node_info.go (v1.15).
Differences: none.
"""

from collections import defaultdict
from collections.abc import Callable, Hashable, Iterable, Iterator, Mapping, Sequence, Set
from typing import Any, Final

from kschedx.model.api.optional import VOLCANO
from kschedx.model.api.pod import Pod
from kschedx.model.api.scheduling import SYSTEM_PRIORITIES, PriorityClass
from kschedx.model.api.volcano import DEFAULT_QUEUE, PodGroup, Queue
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.model.cluster.views.node_view import NodeView
from kschedx.model.cluster.views.pod_view import PodView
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
        # The base class shares these two dicts, so it sees the changes that are made to them here.
        self._nodes = dict(cluster.nodes.items())
        super().__init__(cluster.snapshot, cluster.accounting, self._nodes, {}, by_namespace)
        self._session_pods_by_namespace = by_namespace
        """The pods by namespace, and then by node name."""
        # Volcano lists the nodes whose pods have pod affinity or anti-affinity only once, when a
        # session opens. Pods that it places later add no node to these lists.
        self._affinity_node_names = tuple(node.name for node in cluster.nodes_with_affinity_pods)
        self._anti_affinity_node_names = tuple(
            node.name for node in cluster.required_anti_affinity_nodes
        )
        self._refresh_affinity_nodes()

    def _refresh_affinity_nodes(self) -> None:
        """Set the base class's cached lists of nodes with affinity to the current node views."""
        attributes = self.__dict__
        attributes["nodes_with_affinity_pods"] = tuple(
            self.nodes[name] for name in self._affinity_node_names
        )
        attributes["required_anti_affinity_nodes"] = tuple(
            self.nodes[name] for name in self._anti_affinity_node_names
        )
        # These cached properties are derived from the lists, and have to be computed again.
        attributes.pop("required_anti_affinities", None)
        attributes.pop("nodes_by_anti_affinity", None)

    def nodes_that_may_score(self, pod: PodView) -> Iterable[NodeView]:
        """Return the nodes with a pod whose affinity may affect the scores of `pod`."""
        return self.nodes_with_affinity_pods

    def place(self, pod: PodView, node: str) -> None:
        self._replace_node(self.nodes[node].with_pod(pod), pod)

    def restore(self, pod: PodView, node: str) -> None:
        """Put the pod back on the node, unless it is already there."""
        if all(other.key != pod.key for other in self.nodes[node].pods):
            self.place(pod, node)

    def remove(self, pod: PodView, node: str) -> None:
        self._replace_node(self.nodes[node].without_pods((pod,)), pod)

    def _replace_node(self, view: NodeView, pod: PodView) -> None:
        """Store the new view of a node after `pod` was added to it or removed from it."""
        self._nodes[view.name] = view
        self.__dict__.pop("node_index", None)  # a cached property, which is now out of date
        namespace_pods = tuple(other for other in view.pods if other.namespace == pod.namespace)
        # This must be a new dict, because results about a namespace are cached by its identity.
        pods_by_node = dict(self._session_pods_by_namespace.get(pod.namespace, {}))
        self._session_pods_by_namespace[pod.namespace] = pods_by_node
        if namespace_pods:
            pods_by_node[view.name] = namespace_pods
        else:
            pods_by_node.pop(view.name, None)
            if not pods_by_node:
                del self._session_pods_by_namespace[pod.namespace]
        if view.name in self._affinity_node_names:
            self._refresh_affinity_nodes()


class SessionCache:
    """A cache of per-node results, each valid until the pods on its node change."""

    def __init__(self, nodes: Mapping[str, NodeInfo]) -> None:
        self._nodes = nodes
        self._changes: list[NodeInfo] = []
        """A log of the nodes whose pods have changed, in order."""
        self._positions: dict[Hashable, int] = {}
        """The length of the log when the results of each cache key were last updated."""
        self._results: dict[Hashable, dict[str, Any]] = defaultdict(dict)
        """The results, by cache key and then by node name."""
        self._groups: dict[Hashable, dict[float, set[str]]] = defaultdict(dict)
        """The results of `by_score`, by cache key."""

    def invalidate(self, node: NodeInfo) -> None:
        """Record that the node's pods have changed, so that its results are computed again."""
        self._changes.append(node)

    def _outdated_nodes(self, cache_key: Hashable) -> Iterator[NodeInfo]:
        """Yield the nodes that have no valid result under this key, and then mark them as valid."""
        position = self._positions.get(cache_key)
        if position is None:
            yield from self._nodes.values()
        else:
            yield from dict.fromkeys(self._changes[position:])
        self._positions[cache_key] = len(self._changes)

    def results_by_node[T](
        self, cache_key: Hashable, compute: Callable[[NodeInfo], T | None]
    ) -> Mapping[str, T]:
        """Return the results of `compute(node)` that are not None, by node name, in any order.

        Results are cached under the key `cache_key`, and recomputed only for nodes whose pods have
        changed. Calls with the same key must therefore pass equivalent functions.
        """
        results = self._results[cache_key]
        for node in self._outdated_nodes(cache_key):
            result = compute(node)
            if result is None:
                results.pop(node.name, None)
            else:
                results[node.name] = result
        return results

    def by_score(
        self, cache_key: Hashable, score: Callable[[NodeInfo], float | None]
    ) -> Mapping[float, Set[str]]:
        """Return the names of the nodes, grouped by `score(node)`, where that is not None.

        Results are cached as in `results_by_node`.
        """
        scores = self._results[cache_key]
        groups = self._groups[cache_key]
        for node in self._outdated_nodes(cache_key):
            old_score = scores.get(node.name)
            new_score = score(node)
            if old_score is not None:
                groups[old_score].remove(node.name)
                if not groups[old_score]:
                    del groups[old_score]
            scores[node.name] = new_score
            if new_score is not None:
                groups.setdefault(new_score, set()).add(node.name)
        return groups


QUEUE_OPEN: Final = "Open"
"""The state of a queue that accepts jobs."""


class SessionState:
    """The cluster state that plugins can read. Each session has its own mutable copy."""

    def __init__(self, cluster: ClusterView) -> None:
        self.cluster = cluster
        """The cluster as it was when the session opened."""
        self.kube_view = SessionCluster(cluster)
        """The changing cluster, in the form that kube-scheduler's plugins read."""
        self.nodes = {name: NodeInfo(view) for name, view in cluster.nodes.items()}
        self.positions = {name: index for index, name in enumerate(self.nodes)}
        """The position of each node in the cluster's order, by node name."""
        self.queues = dict(cluster.snapshot.all(Queue))
        self.total = Resources()
        """The allocatable resources of all nodes together."""
        for node in self.nodes.values():
            self.total.add(node.allocatable)
        self.jobs: dict[str, JobInfo] = {}
        """The PodGroups that take part in the session, by "namespace/name"."""
        self.groups_without_queue: dict[str, PodGroup] = {}
        """PodGroups whose queue does not exist, by "namespace/name"."""
        self.cache = SessionCache(self.nodes)
        self._read_groups()
        self.tasks = {}
        """All tasks of the session, by pod key."""
        for view in pods_of(cluster):
            task = Task(view)
            # Pods of other schedulers matter only once they take up room on a node.
            if task.status is TaskStatus.PENDING and view.pod.spec.scheduler_name != VOLCANO:
                continue
            self.tasks[view.key] = task
            job = self.jobs.get(group_of(view))
            if job is not None:
                job.add(task)
            if task.node in self.nodes and not view.pod.terminal:
                self.nodes[task.node].add(task)

    def _read_groups(self) -> None:
        """Create a job, still without tasks, for each PodGroup whose queue exists."""
        snapshot = self.cluster.snapshot
        classes = snapshot.all(PriorityClass)
        priority_by_class = SYSTEM_PRIORITIES | {
            name: priority_class.value for name, priority_class in classes.items()
        }
        default_priority = 0
        for priority_class in classes.values():
            if priority_class.global_default:
                default_priority = priority_class.value
                break
        for key, group in snapshot.all(PodGroup).items():
            queue = group.spec.queue or DEFAULT_QUEUE
            if queue not in self.queues:
                self.groups_without_queue[key] = group
                continue
            # A job's priority comes from its PodGroup alone, and not from its pods.
            priority = priority_by_class.get(group.spec.priority_class_name, default_priority)
            self.jobs[key] = JobInfo(group, queue, priority)

    def victims_in_order(self, evictor: Task, victims: Sequence[Task]) -> Heap[Task]:
        """Return the victims as a heap that pops them in eviction order."""
        raise NotImplementedError


def pods_of(cluster: ClusterView) -> Iterable[PodView]:
    """Yield all pods in the order of the snapshot.

    This includes finished pods, and pods whose node is missing from the snapshot.
    """
    views = cluster.pod_views()
    for key, pod in cluster.snapshot.all(Pod).items():
        view = views.pop(key, None)
        if view is not None:
            yield view
        elif pod.terminal or (pod.spec.node_name and pod.spec.node_name not in cluster.nodes):
            yield cluster.view(pod)
    yield from views.values()  # pods that were added to the cluster but are not in its snapshot
