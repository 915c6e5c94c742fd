"""HorizontalPodAutoscaler.

Upstream: api/autoscaling/v1 and v2 (v1.35.4), which share these fields.
"""

from kschedx.model.api.meta import Object, Struct
from kschedx.model.api.numbers import Int32


class ScaleTarget(Struct, frozen=True):
    kind: str = ""
    name: str = ""


class AutoscalerSpec(Struct, frozen=True):
    scale_target_ref: ScaleTarget = ScaleTarget()
    min_replicas: Int32 | None = None
    max_replicas: Int32 = 0


class HorizontalPodAutoscaler(Object, frozen=True, kw_only=True):
    """An autoscaler that overwrites the number of replicas of a workload."""

    spec: AutoscalerSpec = AutoscalerSpec()

    @property
    def minimum(self) -> int:
        return 1 if self.spec.min_replicas is None else self.spec.min_replicas

    @property
    def maximum(self) -> int:
        return self.spec.max_replicas or self.minimum
