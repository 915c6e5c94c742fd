"""The API type Deployment, with the limits and the validation of its rollout strategy.

The limits decide whether a rollout can proceed in a full cluster. For example, with 3 replicas the
default maxUnavailable of 25% rounds down to 0, so a new pod must run before an old one stops. The
overridden members are documented in the base classes `Workload` and `Rollable`.

Upstream: api/apps/v1, pkg/apis/apps/validation/validation.go (v1.35.4).
"""

from collections.abc import Iterator
from typing import ClassVar, Self

from kschedx.base.words import format_count
from kschedx.model.api.meta import IntOrString, LabelSelector
from kschedx.model.api.numbers import Int32, Int64, scaled_value
from kschedx.model.api.pod import PodTemplate
from kschedx.model.api.struct import Struct
from kschedx.model.api.validation import InvalidField
from kschedx.model.api.workloads.rollable import Rollable
from kschedx.model.api.workloads.strategy import (
    RECREATE,
    ROLLING_UPDATE,
    RolloutLimits,
    validate_limits,
    validate_type,
)
from kschedx.model.api.workloads.workload import TEMPLATE_HASH_LABEL, Scalable, WorkloadCondition


class RollingUpdateDeployment(Struct, frozen=True):
    max_unavailable: IntOrString | None = None
    max_surge: IntOrString | None = None


class DeploymentStrategy(Struct, frozen=True):
    type: str = ""
    rolling_update: RollingUpdateDeployment | None = None


class DeploymentSpec(Struct, frozen=True):
    replicas: Int32 | None = None
    selector: LabelSelector | None = None
    template: PodTemplate = PodTemplate()
    strategy: DeploymentStrategy = DeploymentStrategy()
    min_ready_seconds: Int32 = 0
    revision_history_limit: Int32 | None = None
    paused: bool = False
    progress_deadline_seconds: Int32 | None = None


class DeploymentStatus(Struct, frozen=True):
    replicas: Int32 = 0
    updated_replicas: Int32 = 0
    ready_replicas: Int32 = 0
    available_replicas: Int32 = 0
    observed_generation: Int64 = 0
    conditions: tuple[WorkloadCondition, ...] = ()


class Deployment(Scalable, Rollable, frozen=True, kw_only=True):
    spec: DeploymentSpec = DeploymentSpec()
    status: DeploymentStatus = DeploymentStatus()

    uses_replica_sets: ClassVar[bool] = True
    compares_amounts: ClassVar[bool] = True
    revision_label: ClassVar[str] = TEMPLATE_HASH_LABEL

    @property
    def reported_ready_pods(self) -> int:
        return self.status.ready_replicas

    @property
    def progress_deadline(self) -> int | None:
        return self.spec.progress_deadline_seconds

    @property
    def recreates(self) -> bool:
        return self.spec.strategy.type == RECREATE

    @property
    def rollout_limits(self) -> RolloutLimits:
        """The limits of a rolling update: maxSurge is rounded up, and maxUnavailable down.

        If both are 0, one pod may be unavailable.
        Upstream: pkg/controller/deployment/util ResolveFenceposts.
        """
        replicas = self.replicas
        if self.recreates or replicas == 0:
            return RolloutLimits(0, 0)
        rolling = self.spec.strategy.rolling_update or RollingUpdateDeployment()
        surge = scaled_value(rolling.max_surge, replicas, default="25%", round_up=True)
        unavailable = scaled_value(rolling.max_unavailable, replicas, default="25%", round_up=False)
        if surge == 0 and unavailable == 0:
            unavailable = 1
        return RolloutLimits(surge, min(unavailable, replicas))

    @property
    def drains_old_replica_sets(self) -> bool:
        return not self.paused

    @property
    def replica_limits(self) -> RolloutLimits | None:
        return None if self.recreates else self.rollout_limits

    @property
    def why_no_pod_may_be_unavailable(self) -> str:
        """A clause on why no pod may be unavailable, for a Deployment in which that is so."""
        rolling = self.spec.strategy.rolling_update or RollingUpdateDeployment()
        if rolling.max_unavailable in (0, "0%"):
            return super().why_no_pod_may_be_unavailable
        pods = format_count(self.replicas, "pod")
        return f"maxUnavailable {rolling.max_unavailable or '25%'} of {pods} rounds down to 0"

    def ready_pods_kept(self, ready: int, pending_ordinal: int | None) -> int:
        """Return how many pods stay Ready during a rollout."""
        return 0 if self.recreates else self.replicas - self.rollout_limits.max_unavailable

    def with_limits(self, max_surge: int, max_unavailable: int) -> Self:
        rolling = RollingUpdateDeployment(max_unavailable, max_surge)
        return self._with_spec(strategy=DeploymentStrategy(ROLLING_UPDATE, rolling))

    @property
    def strategy(self) -> object:
        """All settings that control the rollout, as one value that can be compared."""
        return self.spec.strategy, self.spec.paused

    @property
    def strategy_summary(self) -> str:
        if self.recreates:
            return RECREATE
        limits = self.rollout_limits
        return f"surge {limits.max_surge}, unavailable {limits.max_unavailable}"

    @property
    def is_rolling_out(self) -> bool:
        return self.status.replicas > 0 and self.status.updated_replicas < self.replicas

    @property
    def surge_pods(self) -> int:
        return self.rollout_limits.max_surge

    @property
    def needs_spare_capacity(self) -> bool:
        return not self.recreates and self.replicas > 0 and self.rollout_limits.max_unavailable == 0

    @property
    def has_simple_rollout(self) -> bool:
        """Whether a capacity check can stand in for a simulation of the rollout."""
        return not self.paused and not self.recreates

    def validate(self) -> Iterator[InvalidField]:
        yield from super().validate()
        spec = self.spec
        field = "spec.strategy"
        rolling = spec.strategy.rolling_update
        yield from validate_type(
            field, spec.strategy.type, RECREATE, has_rolling=rolling is not None
        )
        if rolling is not None and spec.strategy.type == ROLLING_UPDATE:
            yield from validate_limits(field, rolling.max_unavailable, rolling.max_surge)
        deadline = spec.progress_deadline_seconds
        if deadline is not None and deadline <= spec.min_ready_seconds:
            yield InvalidField(
                "spec.progressDeadlineSeconds", "must be greater than minReadySeconds"
            )
