"""Reads from a live cluster how much CPU and memory the pods that matter really use.

If a pod lacks room, it helps to know that its neighbours request much more than they use. "Use"
here means that usage, as PodMetrics of the metrics API report it. Reading it for all pods of a
large cluster is too costly. This module therefore chooses the pods that lack room and those on the
nodes where they come closest to fitting, and covers their workloads with few API requests.
"""

from collections import Counter, defaultdict
from collections.abc import Iterable, Iterator, Sequence
from itertools import zip_longest
from typing import Final

from kschedx.answers.question.setup import Setup
from kschedx.base.caching import LazyDict
from kschedx.base.record import replace
from kschedx.diagnosis.evidence import Evidence
from kschedx.input.live.metrics import MetricsQuery
from kschedx.model.api.metrics import PodMetrics
from kschedx.model.api.pod import Pod
from kschedx.model.api.quantity import CPU, MEMORY
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.model.cluster.workloads.pod_workload import top_workload
from kschedx.model.cluster.workloads.use import running_replicas
from kschedx.model.snapshot.snapshot import Snapshot, key_of
from kschedx.replay.engine.scheduler import Ability

MAX_REQUESTS: Final = 40
"""The most requests to the metrics API for one answer."""
MAX_PODS: Final = 5000
"""The most pods that all requests together may select."""
_MAX_REPLAYS: Final = 10
"""The most pods for which the scheduler is run to find their closest nodes."""
_MAX_REPLAYED_NODES: Final = 2000
"""The most nodes that those scheduler runs may look at in total, not counting the first run."""


def with_metrics_near(
    pods: Iterable[Pod], snapshot: Snapshot, setup: Setup
) -> tuple[Snapshot, Setup]:
    """Add the PodMetrics that concern those of `pods` for which the nodes lack CPU or memory.

    The returned `Setup` remembers the view of the cluster, so that it is not built again.
    """
    waiting = [pod for pod in pods if pod.pending and not pod.spec.node_name]
    if not waiting:
        return snapshot, setup
    cluster = setup.view_of(snapshot, setup.scheduler)
    queries = queries_for(_pods_near(waiting, cluster, setup), cluster)
    snapshot = _with_metrics(queries, snapshot, setup)
    return snapshot, replace(setup, known_cluster=cluster.with_snapshot(snapshot))


def with_metrics_after_simulation(
    waiting: Sequence[Pod], end: ClusterView, snapshot: Snapshot, setup: Setup
) -> Snapshot:
    """Add the PodMetrics that concern the pods which a simulation leaves without CPU or memory.

    `end` is the cluster after the simulation, and `waiting` has its pods without a node. If nothing
    is added, `snapshot` itself is returned.
    """
    relevant_pods = list(_pods_near(waiting, end, setup))
    if not relevant_pods:
        return snapshot
    # The metrics API knows only the real pods, which those of the simulation may have replaced.
    real_pods = (_real_pod(pod, end.snapshot, snapshot) for pod in relevant_pods)
    queries = queries_for(filter(None, real_pods), setup.view_of(snapshot, setup.scheduler))
    return _with_metrics(queries, snapshot, setup)


def _real_pod(pod: Pod, end: Snapshot, snapshot: Snapshot) -> Pod | None:
    """Return the real pod with a simulated pod's name, or else a running replica of it, if any."""
    return snapshot.get(Pod, pod.key) or next(iter(running_replicas(pod, end)), None)


def with_metrics_to_save(snapshot: Snapshot, setup: Setup) -> Snapshot:
    """Add the PodMetrics of all pods for a snapshot file; in a large cluster, what `why` reads."""
    pods = snapshot.all(Pod).values()
    if len(pods) > MAX_PODS:
        with_metrics, _ = with_metrics_near(pods, snapshot, setup)
        return with_metrics
    queries = [
        MetricsQuery(namespace) for namespace in snapshot.coverage.covered_namespaces or ("",)
    ]
    return _with_metrics(queries, snapshot, setup)


def _with_metrics(queries: Sequence[MetricsQuery], snapshot: Snapshot, setup: Setup) -> Snapshot:
    """Run the queries, and return the snapshot with their PodMetrics, or marked as lacking them."""
    items = setup.read_metrics(queries) if setup.read_metrics else ()
    if items is None:  # The metrics could not be read.
        return snapshot.with_unreadable(PodMetrics.kind_name)
    if not items:
        return snapshot
    # PodMetrics that the snapshot already has come from the user's --with, and take precedence.
    by_key = {key_of(item): item for item in items} | dict(snapshot.all(PodMetrics))
    return replace(snapshot, objects={**snapshot.objects, PodMetrics: by_key})


def _pods_near(waiting: Sequence[Pod], cluster: ClusterView, setup: Setup) -> Iterator[Pod]:
    """Yield the pods that lack room and those on their closest nodes, the most important first."""
    # Pods that the scheduler treats alike form a group, and need only one scheduler run.
    pods_by_key = defaultdict[str, list[Pod]](list)
    for pod in sorted(waiting, key=key_of):
        scheduler = setup.scheduler_for(pod)
        # A batch scheduler is left out, because it would have to schedule all pods once more.
        if Ability.BATCH not in scheduler.abilities:
            pods_by_key[scheduler.equivalence_key(cluster.view(pod))].append(pod)
    max_groups = min(_MAX_REPLAYS, 1 + _MAX_REPLAYED_NODES // max(1, len(cluster.nodes)))
    groups = list(pods_by_key.values())[:max_groups]
    nodes_of_groups = [_closest_nodes(group[0], cluster, setup) for group in groups]
    groups_without_room = [
        group for group, nodes in zip(groups, nodes_of_groups, strict=True) if nodes
    ]

    yield from (group[0] for group in groups_without_room)
    # The requests are limited, so each group gets its closest node before any gets its second.
    nodes_by_rank = zip_longest(*nodes_of_groups)
    node_names = dict.fromkeys(name for names in nodes_by_rank for name in names if name)
    for name in node_names:
        yield from (view.pod for view in cluster.nodes[name].pods)
    for group in groups_without_room:
        yield from group[1:]


def _closest_nodes(pod: Pod, cluster: ClusterView, setup: Setup) -> list[str]:
    """Return the nodes where the pod almost fits but lacks CPU or memory, the closest first."""
    attempt = setup.scheduler_for(pod).attempt(cluster.view(pod), cluster, dry_runs=False)
    shortage = Evidence(attempt, cluster).shortage
    if shortage is None:
        return []
    nodes = dict.fromkeys((shortage.closest_node, *shortage.nodes_lacking_only_scarcest))
    return [node for node in nodes if shortage.lacking_on(node).keys() & {CPU, MEMORY}]


class _Namespace:
    """The scheduled pods of one namespace, indexed for choosing label selectors."""

    def __init__(self, name: str, cluster: ClusterView) -> None:
        self._snapshot = cluster.snapshot
        self._workload_cache: dict[object, object] = {}
        pods_by_node = cluster.pods_in_namespace(name)
        self._pods = [view.pod for views in pods_by_node.values() for view in views]
        self._value_counts: dict[str, Counter[str | None]] = {}
        self.uncovered = defaultdict[object, list[Pod]](list)
        """The pods of each workload that no label selector covers yet."""
        for pod in self._pods:
            self.uncovered[self.workload_of(pod)].append(pod)

    def workload_of(self, pod: Pod) -> object:
        """Return the pod's top-level workload, such as its Deployment."""
        cache_key = pod.metadata.owner_references or pod.name
        workload = self._workload_cache.get(cache_key)
        if workload is None:
            workload = top_workload(pod, self._snapshot)
            self._workload_cache[cache_key] = workload
        return workload

    def count(self, key: str, value: str) -> int:
        """Count the pods with the label `key=value`."""
        if key not in self._value_counts:
            self._value_counts[key] = Counter([pod.metadata.labels.get(key) for pod in self._pods])
        return self._value_counts[key][value]


def queries_for(pods: Iterable[Pod], cluster: ClusterView) -> list[MetricsQuery]:
    """Return few requests that cover all pods of these pods' workloads, within the limits.

    Each workload is selected by a label that all its pods have. Workloads whose labels have the
    same key share a request, such as "app in (db,web)". If a workload is too large or has no such
    label, only the given pods are asked for, by name.
    """
    namespaces = LazyDict[str, _Namespace](lambda name: _Namespace(name, cluster))
    # For now, a query's `labels` holds only the label key. The values are collected beside it.
    values_by_query: dict[MetricsQuery, set[str]] = {}
    remaining_pods = MAX_PODS
    for pod in pods:
        if len(values_by_query) >= MAX_REQUESTS:
            break
        namespace = namespaces[pod.namespace]
        replicas = namespace.uncovered[namespace.workload_of(pod)]
        if not replicas:
            continue
        shared_labels = set(replicas[0].labels.items()).intersection(
            *(replica.labels.items() for replica in replicas)
        )
        # Prefer the label that selects the fewest pods, and then one that needs no new request.
        choices = (
            (
                namespace.count(key, value),
                MetricsQuery(pod.namespace, key) not in values_by_query,
                key,
                value,
            )
            for key, value in shared_labels
        )
        # The key is empty if the replicas share no label.
        pod_count, _, key, value = min(choices, default=(0, False, "", ""))
        # One large workload, such as a DaemonSet, must leave some of the limit for the others.
        if key and pod_count <= remaining_pods // 2:
            values_by_query.setdefault(MetricsQuery(pod.namespace, key), set()).add(value)
            remaining_pods -= pod_count
            replicas.clear()
        elif pod.spec.node_name:  # Only a pod on a node has metrics.
            values_by_query[MetricsQuery(pod.namespace, name=pod.name)] = set()

    queries = []
    for query, values in values_by_query.items():
        if values:
            selector = f"{query.labels} in ({','.join(sorted(values))})"
            queries.append(query._replace(labels=selector))
        else:
            queries.append(query)
    return queries
