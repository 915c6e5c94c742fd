"""Reads what a HorizontalPodAutoscaler (HPA) measures, and how that compares with its target.

This explains why a workload wants so many pods, as in "cpu is at 90% of the request, and the target
is 70%". kschedx's own class for an HPA has no status, so the values are read from the HPA's full
JSON, or from its facts in a saved snapshot.

Upstream: api/autoscaling/v1 and v2 for the fields, and GetResourceUtilizationRatio in
pkg/controller/podautoscaler/metrics for the utilization of a request.
"""

from collections.abc import Iterator
from typing import Any, Final

from kschedx.base.nested_values import list_or_empty, value_at
from kschedx.base.record import replace
from kschedx.model.api.horizontal_autoscaler import HorizontalPodAutoscaler
from kschedx.model.api.quantity import CPU, is_quantity, scheduler_amount
from kschedx.model.api.saved_facts import AVERAGE, UTILIZATION, Measure, ScalerStatus
from kschedx.model.api.workloads.workload import Workload
from kschedx.model.cluster.workloads.ownership import pods_of
from kschedx.model.cluster.workloads.use import use_of
from kschedx.model.snapshot.snapshot import Snapshot

_NAME_PATHS: Final = frozendict() | {
    "resource": "name",
    "containerResource": "name",
    "pods": "metric.name",
    "object": "metric.name",
    "external": "metric.name",
}
"""The sources of a metric in autoscaling/v2, and where each has its name."""


def scaler_status_of(scaler: HorizontalPodAutoscaler, snapshot: Snapshot) -> ScalerStatus:
    """Return the autoscaler's status. An older or redacted snapshot has only the targets."""
    if saved := scaler.metadata.facts.scaler_status:
        return saved
    manifest = snapshot.original_document(scaler)
    measures = tuple(_measures_in(manifest)) or tuple(_stored_targets(scaler))
    return ScalerStatus(measures, _as_text(value_at(manifest, "status.lastScaleTime")))


def deciding_measure(
    scaler: HorizontalPodAutoscaler, workload: Workload, snapshot: Snapshot
) -> Measure | None:
    """Return the metric that asks for the most replicas; None if no metric is known.

    If the autoscaler's status has no value for a utilization, the pods' metrics give it.
    """
    measures = []
    for measure in scaler_status_of(scaler, snapshot).measures:
        is_computable = measure.field == UTILIZATION and measure.ratio_to_target is None
        if is_computable and (percent := _utilization(measure, workload, snapshot)) is not None:
            measures.append(replace(measure, current=str(percent)))
        else:
            measures.append(measure)
    return max(measures, key=lambda measure: measure.ratio_to_target or 0, default=None)


def _measures_in(manifest: Any) -> Iterator[Measure]:
    """Yield the metrics in the full JSON of an HPA, of either autoscaling/v1 or v2."""
    conditions = list_or_empty(value_at(manifest, "status.conditions"))
    states = {
        (_as_text(value_at(condition, "type")), _as_text(value_at(condition, "status")))
        for condition in conditions
    }
    # An autoscaler that gets no metrics keeps their last values. These are stale, so ignore them.
    status = None if ("ScalingActive", "False") in states else value_at(manifest, "status")
    # autoscaling/v1 has this one field in place of the list of metrics.
    if target := _as_text(value_at(manifest, "spec.targetCPUUtilizationPercentage")):
        current = _as_text(value_at(status, "currentCPUUtilizationPercentage"))
        yield Measure(CPU, UTILIZATION, target, current)
    readings = list_or_empty(value_at(status, "currentMetrics"))
    for position, metric in enumerate(list_or_empty(value_at(manifest, "spec.metrics"))):
        # The status lists the metrics in the order of the spec.
        reading = readings[position] if position < len(readings) else None
        if measure := _measure_of(metric, reading):
            yield measure


def _measure_of(metric: Any, reading: Any) -> Measure | None:
    """Combine an item of `spec.metrics` with its `reading` from `status.currentMetrics`.

    Return None if the item has no name or no valid target.
    """
    for source, path in _NAME_PATHS.items():
        name = _as_text(value_at(metric, f"{source}.{path}"))
        for field in (UTILIZATION, AVERAGE, "value"):
            target = _as_text(value_at(metric, f"{source}.target.{field}"))
            if not (name and is_quantity(target)):
                continue
            is_same_metric = value_at(reading, f"{source}.{path}") == name
            current = (
                _as_text(value_at(reading, f"{source}.current.{field}")) if is_same_metric else ""
            )
            container = _as_text(value_at(metric, f"{source}.container"))
            return Measure(name, field, target, current if is_quantity(current) else "", container)
    return None


def _stored_targets(scaler: HorizontalPodAutoscaler) -> Iterator[Measure]:
    """Yield the utilization targets of an HPA whose full JSON is not available."""
    for metric in scaler.spec.metrics:
        if metric.resource and metric.resource.target.average_utilization:
            target = str(metric.resource.target.average_utilization)
            yield Measure(metric.resource.name, UTILIZATION, target)


def _as_text(value: Any) -> str:
    """Return a JSON string or number as text; empty for any other value."""
    return str(value) if isinstance(value, str | int | float) else ""


def _utilization(measure: Measure, workload: Workload, snapshot: Snapshot) -> int | None:
    """Return what the Ready pods use of their requests, in percent; None if that is not known."""
    used = requested = 0
    for pod in pods_of(snapshot.before_changes or snapshot, workload):
        use = use_of(pod, measure.name, snapshot, measure.container)
        if use is None or not pod.ready or pod.terminating:
            continue
        sidecars = (init for init in pod.spec.init_containers if init.restartable)
        for container in (*pod.spec.containers, *sidecars):
            if measure.container not in ("", container.name):
                continue
            if measure.name not in container.resources.requests:
                return None  # without a request, the real HPA computes no utilization either
            requested += scheduler_amount(measure.name, container.resources.requests[measure.name])
        used += use
    return used * 100 // requested if requested else None
