"""The API type HorizontalPodAutoscaler.

An autoscaler matters to kschedx in two ways. It overwrites the number of replicas that a user sets.
And if it scales on utilization, a lower request makes it add replicas, and a missing one stops it.

Upstream: api/autoscaling/v1 and v2 (v1.35.4), which share these fields except for the metrics.
"""

import msgspec

from kschedx.model.api.meta import Object
from kschedx.model.api.numbers import Int32
from kschedx.model.api.struct import Struct


class ScaleTarget(Struct, frozen=True):
    """A reference to the workload that an autoscaler acts on."""

    kind: str = ""
    name: str = ""
    api_version: str = ""
    """Older snapshot files lack it."""

    @property
    def group(self) -> str:
        return self.api_version.rpartition("/")[0]

    def refers_to_kind(self, kind: str) -> bool:
        """Return whether the target is of this kind. client-go also accepts it in lower case."""
        return self.kind in (kind, kind.lower())


class MetricTarget(Struct, frozen=True):
    average_utilization: Int32 | None = None


class ResourceMetric(Struct, frozen=True):
    name: str = ""
    target: MetricTarget = MetricTarget()
    container: str = ""
    """The container of a `containerResource` metric. Older snapshot files lack it."""


class MetricSpec(Struct, frozen=True):
    resource: ResourceMetric | None = None
    container_resource: ResourceMetric | None = None


class AutoscalerSpec(Struct, frozen=True):
    scale_target_ref: ScaleTarget = ScaleTarget()
    min_replicas: Int32 | None = None
    max_replicas: Int32 = 0
    metrics: tuple[MetricSpec, ...] = ()
    target_cpu_percent: Int32 | None = msgspec.field(
        name="targetCPUUtilizationPercentage", default=None
    )
    """The field that autoscaling/v1 has in place of `metrics`."""


class HorizontalPodAutoscaler(Object, frozen=True, kw_only=True):
    """An autoscaler that overwrites the number of replicas of a workload."""

    spec: AutoscalerSpec = AutoscalerSpec()

    @property
    def minimum(self) -> int:
        return 1 if self.spec.min_replicas is None else self.spec.min_replicas

    @property
    def maximum(self) -> int:
        return self.spec.max_replicas or self.minimum

    def may_scale_on_utilization(self, resource: str) -> bool:
        """Return whether the autoscaler may scale on the resource's use relative to its request."""
        if not self.spec.metrics:
            # Unknown: autoscaling/v1 has no `metrics`, and older snapshot files lack them.
            return True
        for metric in self.spec.metrics:
            source = metric.resource or metric.container_resource
            if source and source.name == resource and source.target.average_utilization:
                return True
        return False
