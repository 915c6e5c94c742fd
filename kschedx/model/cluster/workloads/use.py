"""Measures how much cpu and memory pods really use, and how low their requests may therefore be.

Nodes are often full only on paper: a container requests 4 cpu and uses 200m. Before kschedx advises
lowering such a request, it weighs the evidence in a `ContainerUse`: the PodMetrics of all pods of
the workload (as `kubectl top` shows them), and the recommendation of a VerticalPodAutoscaler (VPA).
Amounts are millicores or bytes.
"""

from collections.abc import Sequence
from typing import Final, Self

from kschedx.base.record import Record
from kschedx.model.api.metrics import PodMetrics
from kschedx.model.api.pod import Pod
from kschedx.model.api.quantity import CPU, MEMORY, scheduler_amount
from kschedx.model.api.vertical_autoscaler import VerticalPodAutoscaler, VpaUpdates
from kschedx.model.cluster.clock import seconds_between
from kschedx.model.cluster.mutations.vertical import autoscaler_of, with_same_target
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.model.cluster.wording.references import ObjectIdentity
from kschedx.model.cluster.workloads.ownership import (
    Owner,
    pods_of,
    template_owner,
    top_controller_of,
)
from kschedx.model.cluster.workloads.scalers import scaler_of, scaler_of_reference
from kschedx.model.snapshot.snapshot import Snapshot

MEASURED_RESOURCES: Final = (CPU, MEMORY)
"""The resources that the metrics API reports."""
HEADROOM: Final = 2
"""A request is oversized only beyond this multiple of the use."""
_WARM_UP_SECONDS: Final = 600
"""How long a pod must have been Ready before its metrics count as typical."""


def use_of(pod: Pod, resource: str, snapshot: Snapshot, container: str = "") -> int | None:
    """Return what a pod uses of a resource, or one `container` of it; None without metrics.

    If only the pod's sum is known, that sum is returned for a container too.
    """
    sample = snapshot.get(PodMetrics, pod.key)
    if sample is None or pod.terminal or not pod.spec.node_name:
        return None
    if seconds_between(pod.metadata.creation_timestamp, sample.timestamp) < 0:
        return None  # the sample is of an earlier pod with this name
    measured = {row.name for row in sample.containers}
    wanted = [container] if container else [spec.name for spec in pod.spec.containers]
    # A row without a name is the pod's sum, which prometheus-adapter may give beside the others.
    if measured.issuperset(wanted):
        usages = [
            row.usage for row in sample.containers if row.name and container in ("", row.name)
        ]
    else:
        usages = [row.usage for row in sample.containers if not row.name]
    if not usages or any(resource not in usage for usage in usages):
        return None
    return sum(scheduler_amount(resource, usage[resource]) for usage in usages)


def have_metrics_failed(snapshot: Snapshot) -> bool:
    """Return whether reading PodMetrics has failed, and no input file provides them instead."""
    return snapshot.coverage.is_unreadable(PodMetrics.kind_name) and not snapshot.all(PodMetrics)


def running_replicas(pod: Pod, snapshot: Snapshot) -> list[Pod]:
    """Return the pods of `pod`'s workload that have a node in the real cluster.

    The real cluster counts, because a pod's metrics are still evidence about its workload after a
    simulation has stopped that pod.
    """
    return [
        replica
        for replica in _real_replicas(pod, snapshot)
        if replica.spec.node_name and not replica.terminal
    ]


def _real_replicas(pod: Pod, snapshot: Snapshot) -> Sequence[Pod]:
    """Return the real pods of `pod`'s workload; only the pod itself if no workload is known."""
    workload = template_owner(pod, snapshot)
    real_cluster = snapshot.before_changes or snapshot
    if workload is None:
        real_pod = real_cluster.get(Pod, pod.key)
        return [real_pod] if real_pod else []
    return pods_of(real_cluster, workload)


def is_past_warm_up(pod: Pod, cluster: ClusterView) -> bool:
    """Return whether the pod has metrics from a time when it had been Ready for long enough."""
    sample = cluster.snapshot.get(PodMetrics, pod.key)
    ready = pod.condition("Ready")
    if sample is None or not pod.ready or pod.terminating:
        return False
    since = ready.last_transition_time if ready else None
    since = since or pod.status.start_time or pod.metadata.creation_timestamp
    sampled = sample.timestamp or cluster.calendar.timestamp(0)  # the time of the snapshot
    return seconds_between(since, sampled) >= _WARM_UP_SECONDS


class ContainerUse(Record):
    """What one container uses of one resource, over all pods of its workload."""

    highest: int
    """The highest use in any of the running pods."""
    measured_pods: int
    """The number of pods that have metrics and are past their warm-up: see `is_past_warm_up`."""
    running_pod_count: int
    """The number of the workload's pods that have a node."""
    recommended: int
    """The most that a VPA thinks the container needs; 0 if there is no recommendation."""
    bounding_vpa: str
    """The name of that VPA, if `recommended` can be trusted as an upper bound; else empty."""
    is_autoscaled: bool
    """Whether a VPA sets the request, or an HPA may answer a lower request with more replicas."""

    @classmethod
    def of(cls, pod: Pod, container: str, resource: str, cluster: ClusterView) -> Self | None:
        """Measure a container in all pods of `pod`'s workload; None without usable metrics."""
        snapshot = cluster.snapshot
        if resource not in MEASURED_RESOURCES or not snapshot.all(PodMetrics):
            return None
        workload = template_owner(pod, snapshot)
        running = running_replicas(pod, snapshot)
        uses = {replica.key: use_of(replica, resource, snapshot, container) for replica in running}
        measured_pods = sum(
            uses[replica.key] is not None and is_past_warm_up(replica, cluster)
            for replica in running
        )
        if not measured_pods:
            return None

        vpa = autoscaler_of(Owner.of(workload) if workload else None, snapshot)
        if vpa is None:  # the pod's annotation may still show that a VPA has changed it
            is_set_by_vpa = VpaUpdates.of(pod).has_set_request(pod, container, resource)
        else:
            is_set_by_vpa = not vpa.is_off and vpa.policy_for(container).controls(resource)
        autoscalers = with_same_target(vpa, snapshot) if vpa else []
        recommended, bounding_vpa = _highest_recommendation(autoscalers, container, resource)
        # After an OOM kill, a working recommender raises its bound above the limit. So a bound that
        # would allow a lower request cannot be trusted then.
        if resource == MEMORY and any(
            was_oom_killed(replica, container) for replica in _real_replicas(pod, snapshot)
        ):
            bounding_vpa = ""
        highest = max(use or 0 for use in uses.values())
        is_autoscaled = is_set_by_vpa or _has_hpa_for(resource, pod, snapshot)
        return cls(highest, measured_pods, len(running), recommended, bounding_vpa, is_autoscaled)

    @property
    def lowest_safe_request(self) -> int:
        """The lowest request that leaves headroom above the use, and meets the recommendation."""
        return max(HEADROOM * self.highest, self.recommended)


def _highest_recommendation(
    autoscalers: Sequence[VerticalPodAutoscaler], container: str, resource: str
) -> tuple[int, str]:
    """Return the highest recommendation, and the name of its autoscaler.

    The name is empty unless all recommendations are upper bounds that can be trusted.
    """
    highest = 0
    name = ""
    is_trusted = True
    for autoscaler in autoscalers:
        recommendation = autoscaler.recommendation_for(container)
        upper = scheduler_amount(resource, recommendation.upper_bound.get(resource, 0))
        uncapped = scheduler_amount(resource, recommendation.uncapped_target.get(resource, 0))
        _, max_allowed = autoscaler.policy_for(container).bounds(resource)
        # A VPA cuts its recommendation off at `maxAllowed`, and the real need may then be higher.
        # Each of the three amounts is 0 if it is not set.
        is_capped = 0 < max_allowed <= upper or uncapped > upper
        if is_capped or (upper and autoscaler.has_unreliable_recommendation):
            is_trusted = False
        if max(upper, uncapped) > highest:
            highest = max(upper, uncapped)
            name = autoscaler.name
    return highest, name if is_trusted else ""


def was_oom_killed(pod: Pod, container: str) -> bool:
    """Return whether the container's present or last run ended for lack of memory."""
    statuses = (*pod.status.container_statuses, *pod.status.init_container_statuses)
    return any(
        state.terminated is not None and state.terminated.reason == "OOMKilled"
        for status in statuses
        if status.name == container
        for state in (status.state, status.last_state)
    )


def _has_hpa_for(resource: str, pod: Pod, snapshot: Snapshot) -> bool:
    """Return whether an HPA may scale the pod's workload by its utilization of the resource."""
    workload = template_owner(pod, snapshot)
    top = top_controller_of(pod, snapshot)
    scalers = (
        workload and scaler_of(ObjectIdentity.of(workload), snapshot),
        top and scaler_of_reference(top, pod.namespace, snapshot),
    )
    return any(scaler and scaler.may_scale_on_utilization(resource) for scaler in scalers)
