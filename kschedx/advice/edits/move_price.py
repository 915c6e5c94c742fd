"""What it costs to move a running pod, and how many pods its workload has to spare."""

import enum
from collections import Counter
from collections.abc import Mapping

from kschedx.base.record import Record
from kschedx.model.api.pod import Pod
from kschedx.model.cluster.pod_workload import top_controller_key
from kschedx.model.cluster.views import ClusterView


class Price(enum.IntEnum):
    """What it costs to move a pod, from least to most."""

    HARMLESS = 0
    """It is a stateless replica, others stay Ready, and no work is lost."""
    RESTART = 1
    """It has a name or a volume of its own, or nothing shows that other replicas are Ready."""
    LOST_WORK = 2
    DOWNTIME = 3


class PodCounts(Record):
    """How many pods of a workload have a node, and how many of those are Ready."""

    placed: int
    ready: int


def count_pods(pod: Pod, cluster: ClusterView) -> PodCounts:
    """Return how many pods of this pod's workload have a node, and how many are Ready."""
    counts = cluster.cached_for_pods(_count_all, pod.namespace)
    key = top_controller_key(pod, cluster.snapshot)
    return PodCounts(
        counts.get((key, True), 0) + counts.get((key, False), 0), counts.get((key, True), 0)
    )


def _count_all(cluster: ClusterView, namespace: str) -> Mapping[tuple[object, bool], int]:
    pods = (view.pod for views in cluster.pods_in_namespace(namespace).values() for view in views)
    return Counter(
        (top_controller_key(pod, cluster.snapshot), pod.ready)
        for pod in pods
        if not pod.terminating
    )


def count_ready(pod: Pod, cluster: ClusterView) -> int:
    """Return how many pods of this pod's workload are Ready."""
    return count_pods(pod, cluster).ready
