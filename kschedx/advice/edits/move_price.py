"""What it costs to move a running pod to another node, and the counts that decide it.

One way to make room for a Pending pod is to evict another pod, whose replacement then runs
elsewhere. That is harmless for one of many Ready replicas, but means downtime for a single one.
"""

import enum
from collections import Counter
from collections.abc import Mapping

from kschedx.base.record import Record
from kschedx.model.api.pod import Pod
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.model.cluster.workloads.pod_workload import top_controller_key


class MovePrice(enum.IntEnum):
    """What it costs to move a pod, from least to most."""

    HARMLESS = 0
    """The pod is a stateless replica, others stay Ready, and no work is lost."""
    RESTART = 1
    """The pod has a name, a volume or an operator, or no other replica is known to be Ready."""
    LOST_WORK = 2
    """The pod runs to completion, as in a Job, and has to start again."""
    DOWNTIME = 3
    """The pod is its workload's only one with a node."""


class PodCounts(Record):
    """How many pods of a workload have a node, and how many of those are Ready."""

    placed: int
    ready: int


def count_pods(pod: Pod, cluster: ClusterView) -> PodCounts:
    """Return how many pods of this pod's workload have a node, and how many are Ready."""
    counts = cluster.cached_for_pods(_count_all, pod.namespace)
    key = top_controller_key(pod, cluster.snapshot)
    ready = counts.get((key, True), 0)
    not_ready = counts.get((key, False), 0)
    return PodCounts(placed=ready + not_ready, ready=ready)


def _count_all(cluster: ClusterView, namespace: str) -> Mapping[tuple[object, bool], int]:
    """Count the namespace's pods that have a node, by (workload, whether the pod is Ready)."""
    pods = (view.pod for views in cluster.pods_in_namespace(namespace).values() for view in views)
    return Counter(
        (top_controller_key(pod, cluster.snapshot), pod.ready)
        for pod in pods
        if not pod.terminating
    )


def count_ready(pod: Pod, cluster: ClusterView) -> int:
    """Return how many pods of this pod's workload are Ready."""
    return count_pods(pod, cluster).ready
