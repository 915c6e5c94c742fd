"""OpenKruise's StatefulSet, which its documentation calls Advanced StatefulSet.

It extends the built-in StatefulSet: a rollout can be paused, can follow another order, and can
update a pod in place instead of recreating it. The overridden members are documented in the base
classes `Workload` and `Rollable`.

Upstream: openkruise/kruise apis/apps/v1beta1/statefulset_types.go,
pkg/webhook/statefulset/validating/statefulset_validation.go (1.9).
"""

from collections.abc import Iterator
from typing import ClassVar, Self

from kschedx.base.record import replace
from kschedx.model.api.meta import IntOrString
from kschedx.model.api.numbers import Int32
from kschedx.model.api.struct import Struct
from kschedx.model.api.validation import InvalidField
from kschedx.model.api.workloads.cloneset import UpdateOrder
from kschedx.model.api.workloads.kruise import (
    IN_PLACE,
    IN_PLACE_IF_POSSIBLE,
    IN_PLACE_ONLY,
    Lifecycle,
)
from kschedx.model.api.workloads.statefulset import (
    RollingUpdateStatefulSet,
    StatefulSet,
    StatefulSetSpec,
    StatefulSetUpdateStrategy,
)
from kschedx.model.api.workloads.strategy import ON_DELETE, ROLLING_UPDATE


class UnorderedUpdate(Struct, frozen=True):
    priority_strategy: UpdateOrder | None = None


class AdvancedRollingUpdate(RollingUpdateStatefulSet, frozen=True):
    pod_update_policy: str = ""
    paused: bool = False
    unordered_update: UnorderedUpdate | None = None
    min_ready_seconds: Int32 = 0


class AdvancedUpdateStrategy(StatefulSetUpdateStrategy, frozen=True):
    rolling_update: AdvancedRollingUpdate | None = None


class AdvancedStatefulSetSpec(StatefulSetSpec, frozen=True):
    update_strategy: AdvancedUpdateStrategy = AdvancedUpdateStrategy()
    reserve_ordinals: tuple[IntOrString, ...] = ()
    lifecycle: Lifecycle | None = None


class AdvancedStatefulSet(StatefulSet, frozen=True, kw_only=True):
    spec: AdvancedStatefulSetSpec = AdvancedStatefulSetSpec()

    kind_name: ClassVar[str] = "StatefulSet.apps.kruise.io"
    immutable_fields: ClassVar[tuple[str, ...]] = ("podManagementPolicy", "serviceName")
    other_strategies: ClassVar[tuple[str, ...]] = (ON_DELETE,)

    @property
    def rolling_update(self) -> AdvancedRollingUpdate:
        return self.spec.update_strategy.rolling_update or AdvancedRollingUpdate()

    @property
    def min_ready_seconds(self) -> int:
        return self.rolling_update.min_ready_seconds

    @property
    def stops_at_once_with_gate(self) -> int:
        return 0  # OpenKruise's own controller follows maxUnavailable without a gate

    @property
    def paused(self) -> bool:
        return self.rolling_update.paused

    @property
    def pod_update_policy(self) -> str:
        return self.rolling_update.pod_update_policy

    def allowing_recreation(self) -> Self:
        """Return a copy with InPlaceIfPossible for InPlaceOnly, so that any change is allowed."""
        if self.pod_update_policy != IN_PLACE_ONLY:
            return self
        rolling = replace(self.rolling_update, pod_update_policy=IN_PLACE_IF_POSSIBLE)
        return self._with_spec(update_strategy=AdvancedUpdateStrategy(ROLLING_UPDATE, rolling))

    @property
    def strategy_summary(self) -> str:
        policy = self.pod_update_policy
        summary = super().strategy_summary
        return f"{summary}, {policy}" if policy in IN_PLACE else summary

    @property
    def has_simple_rollout(self) -> bool:
        """Always False: only a simulation can tell whether the rollout completes."""
        return False

    def with_partition(self, partition: int) -> Self:
        rolling = replace(self.rolling_update, partition=partition)
        return self._with_spec(update_strategy=AdvancedUpdateStrategy(ROLLING_UPDATE, rolling))

    def one_pod_at_a_time(self) -> Self:
        """Return a copy with a default rolling update, to imitate deleting old pods by hand."""
        return self._with_spec(update_strategy=AdvancedUpdateStrategy(ROLLING_UPDATE))

    def validate(self) -> Iterator[InvalidField]:
        yield from super().validate()
        rolling = self.rolling_update
        field = "spec.updateStrategy.rollingUpdate"
        if self.creates_pods_in_order and rolling.max_unavailable not in (None, 1):
            yield InvalidField(f"{field}.maxUnavailable", "needs podManagementPolicy Parallel")
        if self.creates_pods_in_order and rolling.unordered_update is not None:
            yield InvalidField(f"{field}.unorderedUpdate", "needs podManagementPolicy Parallel")
