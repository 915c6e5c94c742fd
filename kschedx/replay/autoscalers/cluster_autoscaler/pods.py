"""The pods for which Cluster Autoscaler adds nodes, and the running pods that it does not see.

Upstream: core/podlistprocessor; core/utils/expendable.go; core/scaleup/equivalence;
core/static_autoscaler.go filterOutYoungPods (1.37).
Differences: a pod with a delay counts at once, and only its node comes later.
"""

from collections.abc import Iterable

from kschedx.base.durations import parse_nanoseconds
from kschedx.base.record import Record
from kschedx.model.api.cluster_autoscaler import SCALE_UP_DELAY
from kschedx.model.api.pod import Pod
from kschedx.model.cluster.ownership import is_one_per_node
from kschedx.model.cluster.pod_view import PodView
from kschedx.model.cluster.views import ClusterView
from kschedx.model.ecosystem.node_groups import EXPENDABLE_PRIORITY_CUTOFF
from kschedx.replay.autoscalers.reasons import Reason, Why
from kschedx.replay.autoscalers.scale_up import IGNORES_DAEMON_PODS
from kschedx.replay.engine.scheduler import Scheduler


class EqualPods(Record, eq=False):
    """Waiting pods that the scheduler treats alike. Upstream: PodEquivalenceGroup."""

    pods: tuple[PodView, ...]
    is_local: bool
    """Whether only the node itself decides if they fit it, so that their rules stay valid."""


def why_ignored(pod: Pod) -> Reason | None:
    """Return why the autoscaler ignores a waiting pod; None if it considers the pod."""
    if is_one_per_node(pod):
        return IGNORES_DAEMON_PODS
    if pod.status.nominated_node_name:
        return Reason(Why.AWAITS_PREEMPTION)
    if (pod.spec.priority or 0) < EXPENDABLE_PRIORITY_CUTOFF:
        return Reason(Why.EXPENDABLE)
    return None


def delay_of(pod: Pod) -> int:
    """Return the age in seconds that the pod must have before it gets a node, by its annotation."""
    if not (text := pod.metadata.annotations.get(SCALE_UP_DELAY)):
        return 0
    return max((parse_nanoseconds(text) or 0) // 10**9, 0)


def without_expendable_pods(cluster: ClusterView) -> ClusterView:
    """Return the cluster as the autoscaler sees it."""
    groups = cluster.by_lowest_priority
    low = (groups[priority] for priority in groups if priority < EXPENDABLE_PRIORITY_CUTOFF)
    nodes = (cluster.nodes[name] for names in low for name in names)
    keys = [p.key for node in nodes for p in node.pods if p.priority < EXPENDABLE_PRIORITY_CUTOFF]
    return cluster.without_pods(keys) if keys else cluster


def pods_to_help(
    pods: Iterable[PodView], cluster: ClusterView, scheduler: Scheduler
) -> list[EqualPods]:
    """Return those of the waiting pods that the autoscaler considers, in the scheduler's order."""
    by_key: dict[str, list[PodView]] = {}
    for pod in sorted(pods, key=_queue_order):
        is_ignored = pod.terminating or why_ignored(pod.pod)
        if not is_ignored and scheduler.hold_verdict(pod, cluster) is None:
            by_key.setdefault(scheduler.equivalence_key(pod), []).append(pod)
    repelling = {term for first, *_ in by_key.values() for term in first.affinity.required_anti}

    def is_local(pod: PodView) -> bool:
        is_repelled = any(term.may_match(pod.namespace, pod.labels) for term in repelling)
        return not (is_repelled or scheduler.reads_beyond_node(pod, cluster))

    return [EqualPods(tuple(equal), is_local(equal[0])) for equal in by_key.values()]


def _queue_order(pod: PodView) -> tuple[int, str, str]:
    return -pod.priority, pod.pod.metadata.creation_timestamp or "", pod.key
