"""The jobs, nodes and queues that one session reads and changes.

Upstream: pkg/scheduler/cache/cache.go Snapshot, framework/session.go openSession (v1.15).
Differences: none.
"""

from collections.abc import Iterable, Sequence
from typing import Final

from kschedx.api.pod import Pod
from kschedx.api.scheduling import SYSTEM_PRIORITIES, PriorityClass
from kschedx.api.volcano import DEFAULT_QUEUE, VOLCANO, PodGroup, Queue
from kschedx.cluster.pod_view import PodView
from kschedx.cluster.views import ClusterView
from kschedx.schedulers.volcano.heap import Heap
from kschedx.schedulers.volcano.jobs import JobInfo, Task, TaskStatus, group_of
from kschedx.schedulers.volcano.live_cluster import SessionCluster
from kschedx.schedulers.volcano.node_cache import SessionCache
from kschedx.schedulers.volcano.nodes import NodeInfo
from kschedx.schedulers.volcano.resources import Resources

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
        self.events: list[tuple[str, str, str, str]] = []
        """The events recorded so far, as (object, type, reason, message)."""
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
        values = SYSTEM_PRIORITIES | {name: own.value for name, own in classes.items()}
        default = next((own.value for own in classes.values() if own.global_default), 0)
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
