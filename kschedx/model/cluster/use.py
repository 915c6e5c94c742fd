"""What pods really use of their cpu and memory, and how low a request may therefore be."""

from collections.abc import Sequence
from typing import Final, Self

from kschedx.base.record import Record
from kschedx.model.api.metrics import PodMetrics
from kschedx.model.api.pod import Pod
from kschedx.model.api.quantity import CPU, MEMORY, scheduler_amount
from kschedx.model.api.vertical_autoscaler import VerticalPodAutoscaler, VpaUpdates
from kschedx.model.cluster.clock import seconds_between
from kschedx.model.cluster.mutations.vertical import autoscaler_of, with_same_target
from kschedx.model.cluster.ownership import Owner, pods_of, template_owner, top_controller_of
from kschedx.model.cluster.references import ObjectIdentity
from kschedx.model.cluster.scalers import scaler_of
from kschedx.model.cluster.views import ClusterView
from kschedx.model.snapshot.snapshot import Snapshot

MEASURED: Final = (CPU, MEMORY)
HEADROOM: Final = 2
"""A request is oversized only beyond this multiple of the use."""
_WARM_UP_SECONDS: Final = 600


def use_of(pod: Pod, resource: str, snapshot: Snapshot, container: str = "") -> int | None:
    """Return what a pod or one of its containers uses; None without metrics.

    If only the pod's sum is known, a container may use all of it.
    """
    sample = snapshot.get(PodMetrics, pod.key)
    if sample is None or pod.terminal or not pod.spec.node_name:
        return None
    if seconds_between(pod.metadata.creation_timestamp, sample.timestamp) < 0:
        return None  # it is of an earlier pod with this name
    names = {each.name for each in sample.containers}
    wanted = [container] if container else [each.name for each in pod.spec.containers]
    # A row without a name is the pod's sum, which prometheus-adapter may give beside the others.
    if names.issuperset(wanted):
        parts = [e.usage for e in sample.containers if e.name and container in ("", e.name)]
    else:
        parts = [e.usage for e in sample.containers if not e.name]
    if not parts or any(resource not in each for each in parts):
        return None
    return sum(scheduler_amount(resource, each[resource]) for each in parts)


def have_metrics_failed(snapshot: Snapshot) -> bool:
    """Return whether the cluster has a metrics API that gave no answer, and no file makes up."""
    return PodMetrics.kind_name in snapshot.unread and not snapshot.all(PodMetrics)


def running_replicas(pod: Pod, snapshot: Snapshot) -> list[Pod]:
    """Return the pods of `pod`'s workload that have a node in the real cluster.

    What a pod uses still speaks for its workload after a simulation has stopped that pod.
    """
    return [each for each in _replicas(pod, snapshot) if each.spec.node_name and not each.terminal]


def _replicas(pod: Pod, snapshot: Snapshot) -> Sequence[Pod]:
    item = template_owner(pod, snapshot)
    real = snapshot.as_read or snapshot
    if item is None:
        return [each for each in [real.get(Pod, pod.key)] if each]
    return pods_of(real, item)


def is_settled(pod: Pod, cluster: ClusterView) -> bool:
    """Return whether the pod had been Ready for long enough to show its usual use."""
    sample = cluster.snapshot.get(PodMetrics, pod.key)
    ready = pod.condition("Ready")
    if sample is None or not pod.ready or pod.terminating:
        return False
    since = ready.last_transition_time if ready else None
    since = since or pod.status.start_time or pod.metadata.creation_timestamp
    sampled = sample.timestamp or cluster.calendar.timestamp(0)
    return seconds_between(since, sampled) >= _WARM_UP_SECONDS


class ContainerUse(Record):
    """What one container uses of one resource, over all pods of its workload."""

    highest: int
    witnesses: int
    """The number of settled pods with metrics."""
    running: int
    recommended: int
    """The most that a VerticalPodAutoscaler thinks it needs; 0 without one."""
    bounded_by: str
    """That autoscaler, if `recommended` is an upper bound that is current and not capped."""
    is_autoscaled: bool
    """Whether an autoscaler sets the request, or would answer a lower one with more replicas."""

    @classmethod
    def of(cls, pod: Pod, container: str, resource: str, cluster: ClusterView) -> Self | None:
        """Return the use in the pod's workload; None if none of its pods gives evidence."""
        snapshot = cluster.snapshot
        if resource not in MEASURED or not snapshot.all(PodMetrics):
            return None
        item = template_owner(pod, snapshot)
        running = running_replicas(pod, snapshot)
        uses = {each.key: use_of(each, resource, snapshot, container) for each in running}
        witnesses = sum(uses[e.key] is not None and is_settled(e, cluster) for e in running)
        if not witnesses:
            return None
        vertical = autoscaler_of(Owner.of(item) if item else None, snapshot)
        if vertical is None:
            is_set = VpaUpdates.of(pod).has_set(pod, container, resource)
        else:
            is_set = not vertical.is_off and vertical.policy_for(container).controls(resource)
        autoscalers = with_same_target(vertical, snapshot) if vertical else []
        recommended, bounded_by = _bound(autoscalers, container, resource)
        # After such a kill, a working recommender raises its bound above the limit.
        if resource == MEMORY and any(
            was_oom_killed(e, container) for e in _replicas(pod, snapshot)
        ):
            bounded_by = ""
        highest = max(each or 0 for each in uses.values())
        is_autoscaled = is_set or _scales_on(resource, pod, snapshot)
        return cls(highest, witnesses, len(running), recommended, bounded_by, is_autoscaled)

    @property
    def least_request(self) -> int:
        return max(HEADROOM * self.highest, self.recommended)


def _bound(
    autoscalers: Sequence[VerticalPodAutoscaler], container: str, resource: str
) -> tuple[int, str]:
    """Return the highest recommendation, and the name of its autoscaler.

    The name is empty unless all recommendations are upper bounds that can be trusted.
    """
    highest = 0
    name = ""
    is_trusted = True
    for autoscaler in autoscalers:
        found = autoscaler.recommendation_for(container)
        upper = scheduler_amount(resource, found.upper_bound.get(resource, 0))
        uncapped = scheduler_amount(resource, found.uncapped_target.get(resource, 0))
        _, allowed = autoscaler.policy_for(container).bounds(resource)
        is_capped = 0 < allowed <= upper or uncapped > upper
        if is_capped or (upper and autoscaler.doubts_recommendation):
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


def _scales_on(resource: str, pod: Pod, snapshot: Snapshot) -> bool:
    owners = template_owner(pod, snapshot), top_controller_of(pod, snapshot)
    targets = (ObjectIdentity(each.kind, pod.namespace, each.name) for each in owners if each)
    scalers = (scaler_of(target, snapshot) for target in targets)
    return any(each.may_scale_on_utilization(resource) for each in scalers if each)
