"""HorizontalPodAutoscaler.

Upstream: api/autoscaling/v1 and v2 (v1.35.4), which share these fields except `metrics`.
"""

from kschedx.model.api.meta import Object, Struct
from kschedx.model.api.numbers import Int32


class ScaleTarget(Struct, frozen=True):
    kind: str = ""
    name: str = ""

    def names_kind(self, kind: str) -> bool:
        """Return whether it refers to this kind. client-go also finds a kind in lower case."""
        return self.kind in (kind, kind.lower())


class MetricTarget(Struct, frozen=True):
    average_utilization: Int32 | None = None


class ResourceMetric(Struct, frozen=True):
    name: str = ""
    target: MetricTarget = MetricTarget()


class MetricSpec(Struct, frozen=True):
    resource: ResourceMetric | None = None
    container_resource: ResourceMetric | None = None


class AutoscalerSpec(Struct, frozen=True):
    scale_target_ref: ScaleTarget = ScaleTarget()
    min_replicas: Int32 | None = None
    max_replicas: Int32 = 0
    metrics: tuple[MetricSpec, ...] = ()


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
        """Return whether it compares use with the request. v1 and older snapshots do not say."""
        sources = (each.resource or each.container_resource for each in self.spec.metrics)
        relative = (each.name for each in sources if each and each.target.average_utilization)
        return not self.spec.metrics or resource in relative
