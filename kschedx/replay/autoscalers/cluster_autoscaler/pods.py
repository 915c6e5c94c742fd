"""The pods for which Cluster Autoscaler adds nodes, and the running pods that it does not see.

Not every pending pod triggers a scale-up: DaemonSet pods and pods that wait for a preemption do
not. Nor do *expendable* pods, whose priority is below the autoscaler's cutoff. If such pods are
running, the autoscaler treats their room as free.

Upstream: core/podlistprocessor; core/utils/expendable.go; core/scaleup/equivalence;
core/static_autoscaler.go filterOutYoungPods (1.37).
Differences: a pod with a delay counts at once, and only its node comes later.
"""

from collections.abc import Iterable

from kschedx.base.durations import parse_nanoseconds
from kschedx.base.record import Record
from kschedx.model.api.cluster_autoscaler import SCALE_UP_DELAY_ANNOTATION
from kschedx.model.api.pod import Pod
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.model.cluster.views.pod_view import PodView
from kschedx.model.cluster.workloads.ownership import is_one_per_node
from kschedx.model.ecosystem.node_groups import EXPENDABLE_PRIORITY_CUTOFF
from kschedx.replay.autoscalers.reasons import Reason, Why
from kschedx.replay.autoscalers.scale_up import IGNORES_DAEMON_PODS
from kschedx.replay.engine.scheduler import Scheduler


class EqualPods(Record, eq=False):
    """Waiting pods that the scheduler treats alike. Upstream: PodEquivalenceGroup."""

    pods: tuple[PodView, ...]
    has_node_local_rules: bool
    """Whether only the node itself decides if these pods fit it, and no other node does.

    Their filter rules can then be prepared once, and stay valid while nodes and pods are added.
    """


def why_ignored(pod: Pod) -> Reason | None:
    """Return why the autoscaler ignores a waiting pod; None if it considers the pod."""
    if is_one_per_node(pod):
        return IGNORES_DAEMON_PODS
    if pod.status.nominated_node_name:
        return Reason(Why.AWAITS_PREEMPTION)
    if (pod.spec.priority or 0) < EXPENDABLE_PRIORITY_CUTOFF:
        return Reason(Why.EXPENDABLE)
    return None


def scale_up_delay_of(pod: Pod) -> int:
    """Return the seconds by which the pod's annotation delays a scale-up; 0 if it sets none."""
    if not (text := pod.metadata.annotations.get(SCALE_UP_DELAY_ANNOTATION)):
        return 0
    return max((parse_nanoseconds(text) or 0) // 10**9, 0)


def without_expendable_pods(cluster: ClusterView) -> ClusterView:
    """Return the cluster as the autoscaler sees it: without the pods below its priority cutoff."""
    expendable_keys: list[str] = []
    for lowest_priority, node_names in cluster.by_lowest_priority.items():
        if lowest_priority >= EXPENDABLE_PRIORITY_CUTOFF:
            continue
        for name in node_names:
            pods = cluster.nodes[name].pods
            expendable_keys += (
                pod.key for pod in pods if pod.priority < EXPENDABLE_PRIORITY_CUTOFF
            )
    return cluster.without_pods(expendable_keys) if expendable_keys else cluster


def pods_to_help(
    pods: Iterable[PodView], cluster: ClusterView, scheduler: Scheduler
) -> list[EqualPods]:
    """Return the pending pods that the autoscaler considers, grouped, in the scheduler's order."""
    equivalent_pods: dict[str, list[PodView]] = {}
    for pod in sorted(pods, key=_queue_order):
        is_ignored = pod.terminating or why_ignored(pod.pod)
        if not is_ignored and scheduler.pre_enqueue_rejection(pod, cluster) is None:
            equivalent_pods.setdefault(scheduler.equivalence_key(pod), []).append(pod)
    anti_affinity_terms = {
        term for replicas in equivalent_pods.values() for term in replicas[0].affinity.required_anti
    }

    def is_local(pod: PodView) -> bool:
        # The anti-affinity of another pending pod starts to matter once that pod is placed.
        is_repelled = any(term.may_match(pod.namespace, pod.labels) for term in anti_affinity_terms)
        return not (is_repelled or scheduler.depends_on_other_nodes(pod, cluster))

    return [
        EqualPods(tuple(replicas), is_local(replicas[0])) for replicas in equivalent_pods.values()
    ]


def _queue_order(pod: PodView) -> tuple[int, str, str]:
    return -pod.priority, pod.pod.metadata.creation_timestamp or "", pod.key
