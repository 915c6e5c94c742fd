"""Which requests a HorizontalPodAutoscaler (HPA) needs, in order to compute a utilization.

A target such as "70% of cpu" is relative to the pods' requests. If one container lacks the request,
the HPA reports FailedGetResourceMetric. It then never scales down, and scales up only if another
metric asks for that.

Upstream: pkg/controller/podautoscaler/replica_calculator.go calculateRequests (v1.34).
"""

from typing import Final, NamedTuple

from kschedx.model.api.horizontal_autoscaler import HorizontalPodAutoscaler
from kschedx.model.api.pod import Container, Pod
from kschedx.model.api.quantity import CPU
from kschedx.model.cluster.scheduling.accounting import (
    Accounting,
    pod_requests,
    supported_at_pod_level,
)


class UtilizationTarget(NamedTuple):
    """A resource whose use an HPA compares with its request."""

    resource: str
    container: str = ""
    """The only container that is measured; empty if the whole pod is."""


DEFAULT_TARGET: Final = UtilizationTarget(CPU)
"""The target that the API server gives to an HPA without metrics."""


def utilization_targets(scaler: HorizontalPodAutoscaler) -> list[UtilizationTarget]:
    """Return the utilization targets that an HPA states, without `DEFAULT_TARGET`."""
    targets = [UtilizationTarget(CPU)] if scaler.spec.target_cpu_percent else []
    for metric in scaler.spec.metrics:
        source = metric.resource or metric.container_resource
        if source is None or not source.target.average_utilization:
            continue
        # An older snapshot does not say which container is measured.
        if source is metric.resource or source.container:
            targets.append(UtilizationTarget(source.name, source.container))
    return list(dict.fromkeys(targets))


def measured_containers(pod: Pod, target: UtilizationTarget) -> list[Container]:
    """Return the containers and sidecars that count. It is empty if the named one is missing."""
    sidecars = (container for container in pod.spec.init_containers if container.restartable)
    containers = (*pod.spec.containers, *sidecars)
    return [container for container in containers if target.container in ("", container.name)]


def containers_without_request(
    pod: Pod, target: UtilizationTarget, accounting: Accounting
) -> list[Container]:
    """Return the containers whose missing request keeps an HPA from computing the utilization.

    `pod` is as the API server stores it, so a limit or a LimitRange has supplied its requests.
    """
    pod_level = pod.spec.resources.requests if pod.spec.resources else {}
    has_pod_level = accounting.uses_pod_level_resources and any(
        map(supported_at_pod_level, pod_level)
    )
    # With pod-level requests, the HPA takes the pod's total, for which any one request is enough.
    uses_total = has_pod_level and not target.container
    if uses_total and target.resource in pod_requests(pod, accounting, use_status=False):
        return []
    return [
        container
        for container in measured_containers(pod, target)
        if target.resource not in container.resources.requests
    ]
