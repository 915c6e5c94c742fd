"""Chooses the pods whose use an answer needs, and adds their PodMetrics from a live cluster."""

from collections import Counter, defaultdict
from collections.abc import Iterable, Iterator, Sequence
from itertools import zip_longest
from typing import Final

from kschedx.answers.setup import Setup
from kschedx.base.caching import LazyDict
from kschedx.base.record import replace
from kschedx.diagnosis.explain.evidence import Evidence
from kschedx.model.api.metrics import PodMetrics
from kschedx.model.api.pod import Pod
from kschedx.model.api.quantity import CPU, MEMORY
from kschedx.model.cluster.pod_workload import top_workload
from kschedx.model.cluster.use import running_replicas
from kschedx.model.cluster.views import ClusterView
from kschedx.model.snapshot.live.metrics import MetricsQuery
from kschedx.model.snapshot.snapshot import Snapshot, key_of
from kschedx.replay.engine.scheduler import Ability

MAX_REQUESTS: Final = 40
MAX_PODS: Final = 5000
"""The number of pods that all requests together may select."""
_MAX_REPLAYS: Final = 10
_MAX_REPLAYED_NODES: Final = 2000
"""The number of nodes that all replays but the first may look at."""


def with_use_near(pods: Iterable[Pod], snapshot: Snapshot, setup: Setup) -> tuple[Snapshot, Setup]:
    """Add the use that concerns those of these pods for which the nodes lack cpu or memory."""
    waiting = [pod for pod in pods if pod.pending and not pod.spec.node_name]
    if not waiting:
        return snapshot, setup
    cluster = setup.view_of(snapshot, setup.scheduler)
    queries = queries_for(_pods_near(waiting, cluster, setup), cluster)
    snapshot = _with_metrics(queries, snapshot, setup)
    return snapshot, replace(setup, known_cluster=cluster.with_snapshot(snapshot))


def with_use_after(
    waiting: Sequence[Pod], end: ClusterView, snapshot: Snapshot, setup: Setup
) -> Snapshot:
    """Add the use that concerns the pods for which a simulation ends without cpu or memory.

    `end` is the cluster after the simulation. If nothing is added, `snapshot` itself is returned.
    """
    near = list(_pods_near(waiting, end, setup))
    if not near:
        return snapshot
    # The metrics API knows only the real pods, which those of the simulation may have replaced.
    real = (_real_pod(pod, end.snapshot, snapshot) for pod in near)
    queries = queries_for(filter(None, real), setup.view_of(snapshot, setup.scheduler))
    return _with_metrics(queries, snapshot, setup)


def _real_pod(pod: Pod, end: Snapshot, snapshot: Snapshot) -> Pod | None:
    """Return a pod of a simulation as the cluster has it, or else another one of its workload."""
    return snapshot.get(Pod, pod.key) or next(iter(running_replicas(pod, end)), None)


def with_use_to_save(snapshot: Snapshot, setup: Setup) -> Snapshot:
    """Add the use of all pods. In a large cluster, add what `why` would read."""
    pods = snapshot.all(Pod).values()
    if len(pods) > MAX_PODS:
        return with_use_near(pods, snapshot, setup)[0]
    return _with_metrics([MetricsQuery(snapshot.only_namespace or "")], snapshot, setup)


def _with_metrics(queries: Sequence[MetricsQuery], snapshot: Snapshot, setup: Setup) -> Snapshot:
    items = setup.read_metrics(queries) if setup.read_metrics else ()
    if items is None:
        return replace(snapshot, unread=snapshot.unread | {PodMetrics.kind_name})
    if not items:
        return snapshot
    by_key = {key_of(item): item for item in items} | dict(snapshot.all(PodMetrics))  # of --with
    return replace(snapshot, objects={**snapshot.objects, PodMetrics: by_key})


def _pods_near(waiting: Sequence[Pod], cluster: ClusterView, setup: Setup) -> Iterator[Pod]:
    """Yield the pods that lack room and those on their closest nodes, the most important first."""
    alike = defaultdict[str, list[Pod]](list)
    for pod in sorted(waiting, key=key_of):
        scheduler = setup.scheduler_for(pod)
        if Ability.BATCH not in scheduler.abilities:  # it would schedule all pods once more
            alike[scheduler.equivalence_key(cluster.view(pod))].append(pod)
    replays = min(_MAX_REPLAYS, 1 + _MAX_REPLAYED_NODES // max(1, len(cluster.nodes)))
    groups = [
        (pods, _closest_nodes(pods[0], cluster, setup)) for pods in list(alike.values())[:replays]
    ]
    lacking = [pods for pods, nodes in groups if nodes]
    yield from (pods[0] for pods in lacking)
    # The requests are limited, so each group gets its closest node before any gets its second.
    by_rank = zip_longest(*(nodes for _, nodes in groups))
    for name in dict.fromkeys(name for names in by_rank for name in names if name):
        yield from (view.pod for view in cluster.nodes[name].pods)
    yield from (pod for pods in lacking for pod in pods[1:])


def _closest_nodes(pod: Pod, cluster: ClusterView, setup: Setup) -> list[str]:
    attempt = setup.scheduler_for(pod).attempt(cluster.view(pod), cluster, dry_runs=False)
    shortage = Evidence(attempt, cluster).shortage
    if shortage is None:
        return []
    nodes = dict.fromkeys((shortage.closest, *shortage.near_nodes))
    return [node for node in nodes if shortage.lacks(node).keys() & {CPU, MEMORY}]


class _Namespace:
    """The pods on nodes in one namespace, by workload."""

    def __init__(self, name: str, cluster: ClusterView) -> None:
        self._snapshot = cluster.snapshot
        self._workloads: dict[object, object] = {}
        self._pods = [each.pod for on in cluster.pods_in_namespace(name).values() for each in on]
        self._counts: dict[str, Counter[str | None]] = {}
        self.unasked = defaultdict[object, list[Pod]](list)
        for pod in self._pods:
            self.unasked[self.workload_of(pod)].append(pod)

    def workload_of(self, pod: Pod) -> object:
        owners = pod.metadata.owner_references or pod.name
        if (found := self._workloads.get(owners)) is None:
            found = self._workloads[owners] = top_workload(pod, self._snapshot)
        return found

    def count(self, key: str, value: str) -> int:
        """Count the pods with a label."""
        if key not in self._counts:
            self._counts[key] = Counter([pod.metadata.labels.get(key) for pod in self._pods])
        return self._counts[key][value]


def queries_for(pods: Iterable[Pod], cluster: ClusterView) -> list[MetricsQuery]:
    """Return few requests for all pods of these pods' workloads, as far as the limits allow.

    Workloads that have a label with the same key share a request. Of a workload that is too large,
    only the given pods are asked for.
    """
    namespaces = LazyDict[str, _Namespace](lambda name: _Namespace(name, cluster))
    values: dict[MetricsQuery, set[str]] = {}  # these queries have only the key of their label
    left = MAX_PODS
    for pod in pods:
        if len(values) >= MAX_REQUESTS:
            break
        place = pod.namespace
        namespace = namespaces[pod.namespace]
        if not (own := namespace.unasked[namespace.workload_of(pod)]):
            continue
        shared = set(own[0].labels.items()).intersection(*(each.labels.items() for each in own))
        choices = (
            (namespace.count(key, value), MetricsQuery(place, key) not in values, key, value)
            for key, value in shared
        )
        count, _, key, value = min(choices, default=(0, False, "", ""))
        if key and count <= left // 2:  # a DaemonSet must leave something for the others
            values.setdefault(MetricsQuery(place, key), set()).add(value)
            left -= count
            own.clear()
        elif pod.spec.node_name:
            values[MetricsQuery(place, name=pod.name)] = set()
    return [
        query._replace(labels=f"{query.labels} in ({','.join(sorted(own))})") if own else query
        for query, own in values.items()
    ]
