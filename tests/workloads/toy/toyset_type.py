"""ToySet: a toy kind with replicas and a template."""

from __future__ import annotations

from kschedx.model.api.meta import LabelSelector
from kschedx.model.api.numbers import Int32
from kschedx.model.api.pod import PodTemplate
from kschedx.model.api.struct import Struct
from kschedx.model.api.workloads.rollable import Rollable
from kschedx.model.api.workloads.workload import Scalable


class ToySetSpec(Struct, frozen=True):
    replicas: Int32 | None = None
    selector: LabelSelector | None = None
    template: PodTemplate = PodTemplate()


class ToySet(Scalable, Rollable, frozen=True, kw_only=True):
    spec: ToySetSpec = ToySetSpec()

    @property
    def surge_pods(self) -> int:
        return 1

    @property
    def strategy_summary(self) -> str:
        return "one more pod at a time"

    @property
    def needs_spare_capacity(self) -> bool:
        return True

    @property
    def has_simple_rollout(self) -> bool:
        return True
